using System;
using System.Diagnostics;
using CoreEngine.IO.Tests.Transport.Tls;
using CoreEngine.IO.Transport;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.IO.Tests.Transport;

/// <summary>What a frame on the ring costs in memory.</summary>
/// <remarks>
/// Goal: nothing is allocated per frame, and no collection runs, also where frames straddle buffers. Method: two sides
/// turned in one thread, as their rings demand; the process-wide count of allocated bytes before and after.
/// </remarks>
[Collection(TransportAloneCollection.Name)]
public sealed class RingAllocationTests
{
    private const int Frames = 100_000;

    /// <summary>The runner reports in the background of this process: in some rounds; a frame's cost is in all.
    /// </summary>
    private const int Rounds = 3;

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void Io_RingTransport_FramesAllocateNothing(bool sendsFirst, bool isEncrypted)
    {
        using TrialCluster trial = new();
        using CredentialStore? dialer = isEncrypted ? trial.OpenGood(1) : null;
        using CredentialStore? acceptor = isEncrypted ? trial.OpenGood(2) : null;
        using TransportRig two = New(2, 202, sendsFirst, acceptor, TransportRig.Silent(1));
        using TransportRig one = New(1, 101, sendsFirst, dialer, new TransportPeer(2, two.Endpoint));
        one.Until(() => one.Connected(2) && two.Connected(1), "up", two);
        Turner first = new(one.Transport, self: 1, peer: 2);
        Turner second = new(two.Transport, self: 2, peer: 1);
        Exchange(first, second);
        long allocated = long.MaxValue;
        int collections = int.MaxValue;
        for (int round = 0; round < Rounds; round++)
        {
            long before = GC.GetTotalAllocatedBytes(precise: true);
            int collected = GC.CollectionCount(0);
            Exchange(first, second);
            collections = int.Min(collections, GC.CollectionCount(0) - collected);
            allocated = long.Min(allocated, GC.GetTotalAllocatedBytes(precise: true) - before);
        }

        double perFrame = (double)allocated / (2 * Frames);
        Assert.True(perFrame < 0.1, $"{perFrame} bytes per frame ({allocated} in all)");
        Assert.Equal(0, collections);
    }

    private static TransportRig New(
        uint replica, ulong incarnation, bool sendsFirst, CredentialStore? store, TransportPeer peer) => new(
            options => PumpedTransport.Make(options with { Credentials = store }, sendsFirst),
            replica,
            incarnation,
            null,
            peer);

    private static void Exchange(Turner first, Turner second)
    {
        Stopwatch waited = Stopwatch.StartNew();
        first.Begin();
        second.Begin();
        while (first.Turn() | second.Turn())
        {
            Assert.True(waited.Elapsed < TimeSpan.FromSeconds(60), "stuck");
        }
    }

    /// <summary>A shard without a protocol: sends a batch, flushes, takes what came.</summary>
    private sealed class Turner(ITransport transport, uint self, uint peer)
    {
        private readonly byte[] _body = new byte[96];
        private readonly byte[] _records = new byte[100_000];
        private int _sent;
        private int _taken;

        internal void Begin() => _sent = _taken = 0;

        /// <returns>True while something is to be sent or taken.</returns>
        internal bool Turn()
        {
            bool isTaken = true;
            for (int i = 0; i < 64 && _sent < Frames && isTaken; i++)
            {
                Lane lane = (Lane)(_sent & 1);
                FrameHeader header = new(0x20, 0, 1, self, peer, 0, (ulong)_sent, 0);
                int records = lane == Lane.Bulk && _sent % 128 == 1 ? _records.Length : 0;
                isTaken = transport.TrySend(peer, lane, header, _body, _records.AsSpan(0, records));
                _sent += isTaken ? 1 : 0;
            }

            transport.Flush();
            while (transport.TryReceive(out _, out ReadOnlySpan<byte> body))
            {
                Invariant.Holds(body.Length >= _body.Length);
                _taken++;
            }

            return _sent < Frames || _taken < Frames;
        }
    }
}
