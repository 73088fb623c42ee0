using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Threading;
using CoreEngine.IO.Transport;
using Xunit;

namespace CoreEngine.IO.Tests.Transport;

/// <summary>A peer reconnects while the threads of its closed connections, held by the test, use all slots.</summary>
public sealed class ConnectionSlotsTests
{
    private const int Slots = 4;

    [Fact]
    public void AQuickReconnect_WaitsForASlot()
    {
        using var full = new FullTransport(TimeSpan.FromMinutes(1));
        using RawPeer peer = full.DialAndWait();
        full.Release();
        Assert.Equal(HelloRefusal.None, VerdictOf(peer));
        Assert.Equal(0, full.Rig.Counters.Refused(HelloRefusal.PeerLimit));
    }

    [Fact]
    public void AReconnect_IsRefusedIfTooManyWait()
    {
        using var full = new FullTransport(TimeSpan.FromMinutes(2));
        RawPeer[] peers = [.. Enumerable.Range(0, Slots + 1).Select(_ => full.DialAndWait())];

        // A thread that waits for a lock looks like one that waits for a slot, so any of them may arrive last.
        full.Rig.Until(() => peers.Any(static peer => peer.HasBytes), "one is refused");
        Assert.Equal(HelloRefusal.PeerLimit, VerdictOf(Assert.Single(peers, static peer => peer.HasBytes)));
        Array.ForEach(peers, static peer => peer.Dispose());
    }

    [Fact]
    public void AWaitForASlot_TimesOutAndTakesNone()
    {
        var slots = new ConnectionSlots(1);
        Assert.True(slots.TryEnter(TimeSpan.Zero));
        Assert.False(slots.TryEnter(TimeSpan.FromMilliseconds(10)));
        slots.Leave();
        Assert.True(slots.TryEnter(TimeSpan.Zero));
        Assert.False(slots.TryEnter(TimeSpan.Zero));
    }

    private static HelloRefusal VerdictOf(RawPeer peer)
    {
        byte[] frame = peer.ReceiveExactly(Hello.FrameBytes);
        Assert.True(Hello.TryReadBody(frame.AsSpan(FrameCodec.HeaderBytes), out Hello answer));
        return answer.Verdict;
    }

    private sealed class FullTransport : IDisposable
    {
        private readonly ManualResetEventSlim _released = new();
        private readonly ConcurrentStack<Thread> _accepted = [];
        private ulong _session;
        private int _held;

        internal FullTransport(TimeSpan handshakeTimeout)
        {
            Rig = new TransportRig(
                5,
                505,
                options => options with
                {
                    ConnectionsPerPeerMax = Slots,
                    HandshakeTimeout = handshakeTimeout,
                    Log = Hold,
                    StartThread = Start,
                },
                TransportRig.Silent(1));
            for (int i = 1; i <= Slots; i++)
            {
                using (RawPeer peer = new(Rig.Endpoint))
                {
                    Assert.Equal(HelloRefusal.None, peer.Greet(NextHello()).Verdict);
                }

                Rig.Until(() => Volatile.Read(ref _held) == i, "the closed connection's thread is held");
            }
        }

        internal TransportRig Rig { get; }

        /// <summary>Returns when the hello has been answered or its thread waits.</summary>
        internal RawPeer DialAndWait()
        {
            _accepted.Clear();
            RawPeer peer = new(Rig.Endpoint);
            peer.Send(RawPeer.Bytes(NextHello()));

            // The first thread reads the hello, and the second answers it.
            Rig.Until(
                () => peer.HasBytes || (_accepted.ToArray() is [Thread second, Thread first] && !first.IsAlive
                    && second.ThreadState.HasFlag(ThreadState.WaitSleepJoin)),
                "the hello is handled");
            return peer;
        }

        internal void Release() => _released.Set();

        public void Dispose()
        {
            Release();
            Rig.Dispose();
            _released.Dispose();
        }

        private Hello NextHello() => RawPeer.GoodHello(1, 5, Lane.Control, ++_session);

        private void Hold(LogEvent kind, string line)
        {
            if (kind == LogEvent.ConnectionClosed)
            {
                Interlocked.Increment(ref _held);
                _released.Wait();
            }
        }

        private void Start(Thread thread)
        {
            if (thread.Name!.StartsWith("coreengine-accepted", StringComparison.Ordinal))
            {
                _accepted.Push(thread);
            }

            thread.Start();
        }
    }
}
