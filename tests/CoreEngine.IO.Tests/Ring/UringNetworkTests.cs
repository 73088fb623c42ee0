// Goal: sockets and files share a ring; what is received is whole and in order, sends and receives end as they should,
// and no end of a socket reaches another one in the same place. Method: pairs of sockets on a real kernel.
using System;
using System.Collections.Generic;
using System.Net;
using System.Net.Sockets;
using CoreEngine.IO.Ring;
using Xunit;

namespace CoreEngine.IO.Tests.Ring;

public sealed class UringNetworkTests : IDisposable
{
    private const int BufferBytes = 100;
    private const int Buffers = 4;
    private const long LongNs = 20_000_000_000;

    private readonly ScratchDirectory _directory = new();
    private readonly UringIoRing _ring;
    private readonly UringNetwork _network;
    private readonly IoEvent[] _events = new IoEvent[16];

    public UringNetworkTests()
    {
        UringIoRing? ring = UringIoRing.TryOpen(_directory.Path, out string reason);
        Assert.True(ring is not null, reason);
        _ring = ring;
        UringNetwork? network = _ring.TryOpenNetwork(
            static () => [new UringBuffers(0, Buffers, BufferBytes)], out reason);
        Assert.True(network is not null, reason);
        _network = network;
    }

    [Fact]
    public void Uring_ReceivesOnAndOnBesideWritesToAFile()
    {
        using var slab = new AlignedSlab(4096);
        int file = Run(new IoOp(IoKind.Open, IoFlags.Create | IoFlags.Direct, 0, 0, 0, 0, "a"));
        (Socket near, Socket far) = Pair();
        using (near)
        using (far)
        {
            Noted noted = Attach(near);
            for (byte i = 1; i <= 50; i++)
            {
                far.Send([i, i, i]);
                Assert.True(_ring.TryEnqueue(
                    new IoOp(IoKind.Write, IoFlags.Durable, file, 0, slab.Address, 4096), i));
                int ended = 0;
                while (ended == 0 || noted.Bytes.Count < 3 * i)
                {
                    ended += Turn(LongNs);
                }
            }

            Assert.Equal(150, noted.Bytes.Count);
            Assert.Equal(50, noted.Bytes[^1]);
            Detach(noted);
        }
    }

    [Fact]
    public void Uring_AReceiverWithoutBuffersIsToldAndGoesOnWhenTheyComeBack()
    {
        (Socket near, Socket far) = Pair();
        using (near)
        using (far)
        {
            Noted noted = Attach(near);
            noted.Keeps = true;
            byte[] sent = new byte[1000];
            Random.Shared.NextBytes(sent);
            far.Send(sent);
            While(() => noted.StarvedTimes == 0);
            Assert.Equal(Buffers, noted.Kept.Count);
            Assert.Equal(Buffers * BufferBytes, noted.Bytes.Count);
            noted.Keeps = false;
            noted.GiveBack();
            While(() => noted.Bytes.Count < sent.Length);
            Assert.Equal(sent, noted.Bytes);
            Detach(noted);
        }
    }

    [Fact]
    public void Uring_AStoppedReceiverTakesNothingUntilItMay()
    {
        (Socket near, Socket far) = Pair();
        using (near)
        using (far)
        {
            Noted noted = Attach(near);
            far.Send([1]);
            While(() => noted.Bytes.Count < 1);
            _network.StopReceiving(noted.Slot);
            Turn(0);
            far.Send([2, 3]);
            Turn(1_000_000);
            Assert.Equal([1], noted.Bytes);
            _network.Receive(noted.Slot);
            While(() => noted.Bytes.Count < 3);
            Assert.Equal([1, 2, 3], noted.Bytes);
            Assert.Null(noted.Ended);
            Detach(noted);
        }
    }

    [Fact]
    public void Uring_AFullSocketHoldsASendAndDetachingEndsIt()
    {
        (Socket near, Socket far) = Pair();
        using (near)
        using (far)
        {
            Noted noted = Attach(near);
            byte[] bytes = GC.AllocateArray<byte>(4 * 1024 * 1024, pinned: true);
            nint address = System.Runtime.InteropServices.Marshal.UnsafeAddrOfPinnedArrayElement(bytes, 0);
            long sent = 0;
            while (true)
            {
                noted.Sends.Clear();
                _network.Send(noted.Slot, address, bytes.Length);
                Turn(1_000_000);
                Turn(1_000_000);
                if (noted.Sends.Count == 0)
                {
                    break;
                }

                sent += noted.Sends[0];
            }

            Assert.True(sent > 0);
            Detach(noted);
            Assert.Empty(noted.Sends);
        }
    }

    [Fact]
    public void Uring_TheEndOfTheOtherSideIsToldOnceAndAPlaceIsUsedAgain()
    {
        Noted? before = null;
        for (int life = 0; life < 3 * UringNetwork.SlotsMax; life++)
        {
            (Socket near, Socket far) = Pair();
            using (near)
            {
                Noted noted = Attach(near);
                Assert.Equal(before?.Slot ?? noted.Slot, noted.Slot);
                far.Send([1, 2]);
                far.Dispose();
                While(() => noted.Ended is null);
                Assert.Equal(0, noted.Ended);
                Assert.Equal([1, 2], noted.Bytes);
                Assert.Equal(before is null ? 0 : 2, before?.Bytes.Count ?? 0);
                Detach(noted);
                before = noted;
            }
        }

        Assert.Equal(0, _network.Strays);
    }

    [Fact]
    public void Uring_PlacesAreLimited()
    {
        (Socket near, Socket far) = Pair();
        using (near)
        using (far)
        {
            var all = new List<Noted>();
            for (int i = 0; i < UringNetwork.SlotsMax; i++)
            {
                all.Add(Attach(near));
            }

            Assert.False(_network.TryAttach((int)near.Handle, 0, new Noted(_network), out _));
            Assert.Equal(UringNetwork.SlotsMax, _network.Attached);
            all.ForEach(Detach);
        }
    }

    public void Dispose()
    {
        _network.Close();
        Assert.Equal(0, _network.Attached);
        Assert.Equal(0, _network.Strays);
        _ring.Dispose();
        _directory.Dispose();
    }

    private static (Socket Near, Socket Far) Pair()
    {
        using var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen(1);
        var near = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        near.Connect(listener.LocalEndPoint!);
        return (near, listener.Accept());
    }

    private Noted Attach(Socket socket)
    {
        var noted = new Noted(_network);
        Assert.True(_network.TryAttach((int)socket.Handle, 0, noted, out int slot));
        _network.Receive(slot);
        noted.Slot = slot;
        return noted;
    }

    private void Detach(Noted noted)
    {
        _network.Detach(noted.Slot);
        While(() => !noted.IsReleased);
    }

    private void While(Func<bool> condition)
    {
        long giveUp = Environment.TickCount64 + 30_000;
        while (condition())
        {
            Turn(1_000_000);
            Assert.True(Environment.TickCount64 < giveUp, "not reached");
        }
    }

    private int Turn(long timeoutNs) => _ring.SubmitAndReap(_events, timeoutNs);

    private int Run(in IoOp op)
    {
        Assert.True(_ring.TryEnqueue(op, 0));
        while (Turn(LongNs) == 0)
        {
            // Woken by a socket.
        }

        return _events[0].Result;
    }

    /// <summary>Notes what a socket is told.</summary>
    private sealed class Noted(UringNetwork network) : IUringSocket
    {
        internal int Slot { get; set; } = -1;

        internal List<byte> Bytes { get; } = [];

        internal List<int> Sends { get; } = [];

        internal List<int> Kept { get; } = [];

        /// <summary>Buffers are not given back at once.</summary>
        internal bool Keeps { get; set; }

        internal int StarvedTimes { get; private set; }

        internal int? Ended { get; private set; }

        internal bool IsReleased { get; private set; }

        public void Received(int buffer, int length)
        {
            Bytes.AddRange(network.Bytes(0, buffer, 0, length));
            Kept.Add(buffer);
            if (!Keeps)
            {
                GiveBack();
            }
        }

        public void Starved() => StarvedTimes++;

        public void ReceiveEnded(int result)
        {
            Assert.Null(Ended);
            Ended = result;
        }

        public void Sent(int result) => Sends.Add(result);

        public void Released()
        {
            Assert.False(IsReleased);
            IsReleased = true;
        }

        internal void GiveBack()
        {
            foreach (int buffer in Kept)
            {
                network.Return(0, buffer);
            }

            Kept.Clear();
        }
    }
}
