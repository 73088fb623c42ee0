using System;
using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Threading;
using CoreEngine.IO.Fabric;
using CoreEngine.IO.Tests.Transport;
using CoreEngine.IO.Transport;

namespace CoreEngine.IO.Tests.Fabric;

/// <summary>Opens two fabric transports, loads them both ways and disposes them while frames are under way, again and
/// again. What is left undone inside a provider at the end of one kills the process at that or a later round.</summary>
internal static class FabricTurnover
{
    private enum Way
    {
        /// <summary>Before the link is up: its first writes are under way.</summary>
        Greeting,

        /// <summary>Both at the same time.</summary>
        Together,

        /// <summary>The other goes on writing to where nobody is any more, and hears of it.</summary>
        Apart,

        /// <summary>The other does not read meanwhile: it finds the half of a write.</summary>
        HalfWritten,
    }

    internal static void Run(string provider, int rounds)
    {
        for (int round = 0; round < rounds; round++)
        {
            using Side two = new(provider, 2, TransportRig.Silent(1));
            using Side one = new(provider, 1, new TransportPeer(2, two.Endpoint));
            one.Start();
            two.Start();
            bool isOneFirst = round % 2 == 0;
            End((Way)(round / 2 % 4), isOneFirst ? one : two, isOneFirst ? two : one);
        }
    }

    private static void End(Way way, Side first, Side second)
    {
        if (way == Way.Greeting)
        {
            first.Until(static side => side.HasBegun);
        }
        else
        {
            first.Until(static side => side.Received > 50);
            second.Until(static side => side.Received > 50);
        }

        if (way == Way.HalfWritten)
        {
            second.Rest(true);
            long refused = first.Refused;
            first.Until(side => side.Refused > refused + 10);
        }

        first.Stop();
        if (way != Way.Together)
        {
            first.Join();
        }

        second.Rest(false);
        if (way is Way.Apart or Way.HalfWritten)
        {
            second.Until(static side => !side.IsUp);
        }

        second.Stop();
        second.Join();
        first.Join();
    }

    /// <summary>A transport with a thread of its own, as a shard has: it sends as much as is taken, reads, and disposes
    /// in the middle of that.</summary>
    private sealed class Side : IDisposable
    {
        private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

        private readonly ConcurrentQueue<string> _lines = [];
        private readonly FabricTransport _transport;
        private readonly Thread _thread;
        private readonly uint _replica;
        private readonly byte[] _body = new byte[60_000];
        private volatile bool _isStopping;
        private volatile bool _isUp;
        private volatile bool _isResting;
        private volatile bool _hasBegun;
        private volatile Exception? _failure;
        private long _received;

        internal Side(string provider, uint replica, TransportPeer peer)
        {
            _replica = replica;
            _transport = new FabricTransport(
                new TransportOptions
                {
                    Replica = replica,
                    Incarnation = replica,
                    Cluster = TransportRig.Cluster,
                    Listen = new IPEndPoint(IPAddress.Loopback, 0),
                    Peers = [peer],
                    Seed = replica,
                    Wake = static () => { },
                    Log = (_, line) => _lines.Enqueue(line),
                    BackoffMax = TimeSpan.FromMilliseconds(50),
                },
                new FabricOptions(provider));
            _transport.Start();
            _thread = new Thread(Work) { Name = $"shard-{replica}", IsBackground = true };
        }

        internal IPEndPoint Endpoint => _transport.BoundEndpoint;

        internal long Received => Volatile.Read(ref _received);

        /// <summary>Frames that were not taken, for the other side has not read.</summary>
        internal long Refused => _transport.Counters.DroppedQueueFull;

        internal bool IsUp => _isUp;

        /// <summary>The control link stands, so the fabric's has begun.</summary>
        internal bool HasBegun => _hasBegun;

        internal void Start() => _thread.Start();

        internal void Stop() => _isStopping = true;

        /// <summary>Does nothing for a while, as a shard that is held up.</summary>
        internal void Rest(bool rests) => _isResting = rests;

        internal void Join()
        {
            if (!_thread.Join(Patience))
            {
                throw new InvalidOperationException($"replica {_replica} does not end: {Text}");
            }

            if (_failure is not null)
            {
                throw new InvalidOperationException($"replica {_replica} failed: {Text}", _failure);
            }
        }

        internal void Until(Func<Side, bool> condition)
        {
            long start = Stopwatch.GetTimestamp();
            while (!condition(this))
            {
                if (_failure is not null || Stopwatch.GetElapsedTime(start) > Patience)
                {
                    throw new InvalidOperationException($"replica {_replica} does not get on: {Text}", _failure);
                }

                Thread.Yield();
            }
        }

        public void Dispose() => _transport.Dispose();

        private string Text => string.Join(" / ", _lines);

        private void Work()
        {
            try
            {
                while (!_isStopping)
                {
                    if (_isResting)
                    {
                        Thread.Yield();
                    }
                    else
                    {
                        Turn();
                    }
                }

                _transport.Dispose();
            }
            catch (Exception error)
            {
                // The test fails with whatever its thread threw.
                _failure = error;
            }
        }

        private void Turn()
        {
            while (_transport.TryReceiveEvent(out LinkEvent change))
            {
                _isUp = change.Connected;
            }

            _hasBegun |= _transport.Counters.ConnectionsOpened >= 2;
            uint peer = 3 - _replica;
            for (Lane lane = Lane.Control; lane <= Lane.Bulk; lane++)
            {
                var header = new FrameHeader(0x20, 0, 1, _replica, peer, 0, 0, 0);
                int length = lane == Lane.Control ? 100 : _body.Length;
                _ = _transport.TrySend(peer, lane, header, _body.AsSpan(0, length), default);
            }

            _transport.Flush();
            while (!_isStopping && _transport.TryReceive(out _, out _))
            {
                Interlocked.Increment(ref _received);
            }
        }
    }
}
