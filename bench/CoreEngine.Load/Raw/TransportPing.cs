using System;
using System.Diagnostics;
using System.IO;
using System.Net;
using System.Threading;
using CoreEngine.Cli.Bench;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport;
using CoreEngine.Model;

namespace CoreEngine.Load.Raw;

/// <summary>What the engine's transport makes of the network: 64 bytes there and back, which is a frame without a body,
/// between two transports of this process, each turned by a thread that parks in its ring.</summary>
internal static class TransportPing
{
    private const long ParkNs = 100_000_000;
    private const double WarmSeconds = 0.3;
    private static readonly TimeSpan LinkPatience = TimeSpan.FromSeconds(20);

    /// <summary>What a row of this transport is called.</summary>
    internal static string LayerOf(PeerTransport kind) => kind == PeerTransport.IoUring ? "tcp-ring" : "tcp-pipes";

    /// <summary>Plays for a while, on threads of its own: a ring belongs to the thread that turns it.</summary>
    /// <param name="kind">Which transport; not <see cref="PeerTransport.Auto"/>.</param>
    /// <param name="directory">Made and removed again: rings are of directories.</param>
    /// <param name="seconds">Measured time.</param>
    /// <param name="cancellationToken">Gives up.</param>
    /// <exception cref="IOException">io_uring is not granted, or the link did not come up.</exception>
    internal static Measurement Measure(
        PeerTransport kind, string directory, double seconds, CancellationToken cancellationToken)
    {
        Directory.CreateDirectory(directory);
        try
        {
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            using var listens = new ManualResetEventSlim();
            Measurement? measured = null;
            Exception? failure = null;
            IPEndPoint? address = null;
            Thread far = Start(() => Echo(kind, directory, endpoint =>
            {
                address = endpoint;
                listens.Set();
            },
            stop.Token));
            Thread near = Start(() =>
            {
                listens.Wait(stop.Token);
                measured = Play(kind, directory, address!, seconds, stop.Token);
            });
            near.Join();
            stop.Cancel();
            far.Join();
            cancellationToken.ThrowIfCancellationRequested();
            return measured
                ?? throw new IOException($"the round-trip row of {kind} failed: {failure?.Message}", failure);

            Thread Start(Action body)
            {
                var thread = new Thread(() =>
                {
                    try
                    {
                        body();
                    }
                    catch (Exception error) when (error is IOException or OperationCanceledException)
                    {
                        failure ??= error;
                        stop.Cancel();
                    }
                });
                thread.Start();
                return thread;
            }
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    private static void Echo(
        PeerTransport kind, string directory, Action<IPEndPoint> listens, CancellationToken cancellationToken)
    {
        using var side = new Side(kind, directory, replica: 2, new IPEndPoint(IPAddress.Loopback, 9));
        listens(side.Endpoint);
        while (!cancellationToken.IsCancellationRequested)
        {
            side.TakeEvents();
            while (side.Transport.TryReceive(out FrameHeader header, out _))
            {
                side.Send(header.Sequence);
            }

            side.Park();
        }
    }

    private static Measurement Play(
        PeerTransport kind, string directory, IPEndPoint address, double seconds, CancellationToken cancellationToken)
    {
        using var side = new Side(kind, directory, replica: 1, address);
        long deadline = Stopwatch.GetTimestamp() + (long)(LinkPatience.TotalSeconds * Stopwatch.Frequency);
        while (!side.TakeEvents())
        {
            side.Park();
            if (Stopwatch.GetTimestamp() > deadline)
            {
                throw new IOException($"the link did not come up within {LinkPatience}");
            }
        }

        ulong sequence = 0;
        var key = new RowKey(LayerOf(kind), PingPong.MessageBytes, 1);
        _ = RoundTrips.Measure(key, WarmSeconds, RoundTrip, cancellationToken);
        Measurement row = RoundTrips.Measure(key, seconds, RoundTrip, cancellationToken);
        return row with { Remark = "round trips, the engine's transport" };

        void RoundTrip()
        {
            side.Send(++sequence);
            while (!side.Transport.TryReceive(out _, out _))
            {
                side.Park();
                if (!side.TakeEvents())
                {
                    throw new IOException("the link of the round-trip row broke");
                }

                cancellationToken.ThrowIfCancellationRequested();
            }
        }
    }

    /// <summary>One end: a ring to park in, and a transport. Of the thread that made it.</summary>
    private sealed class Side : IDisposable
    {
        private readonly IoEvent[] _events = new IoEvent[16];
        private readonly UringIoRing _ring;
        private readonly uint _replica;
        private bool _isUp;

        internal Side(PeerTransport kind, string directory, uint replica, IPEndPoint peer)
        {
            _replica = replica;
            _ring = UringIoRing.TryOpen(directory, out string reason) ?? throw new IOException(reason);
            var options = new TransportOptions
            {
                Replica = replica,
                Incarnation = replica,
                Cluster = new ClusterId(1, 1),
                Listen = new IPEndPoint(IPAddress.Loopback, 0),
                Peers = [new TransportPeer(3 - replica, peer)],
                Seed = replica,
                Wake = _ring.Wake,
                Log = static (_, _) => { },
            };
#pragma warning disable CA2000 // Disposed as the transport.
            if (kind == PeerTransport.IoUring)
            {
                UringNetwork network =
                    _ring.TryOpenNetwork(RingTransport.NewBuffers, out reason) ?? throw new IOException(reason);
                var ring = new RingTransport(options, network);
                ring.Start();
                (Transport, Endpoint) = (ring, ring.BoundEndpoint);
            }
            else
            {
                var pipes = new PipeTransport(options);
                pipes.Start();
                (Transport, Endpoint) = (pipes, pipes.BoundEndpoint);
            }
#pragma warning restore CA2000
        }

        internal ITransport Transport { get; }

        internal IPEndPoint Endpoint { get; }

        /// <returns>True while the link stands.</returns>
        internal bool TakeEvents()
        {
            while (Transport.TryReceiveEvent(out LinkEvent change))
            {
                _isUp = change.Connected;
            }

            return _isUp;
        }

        internal void Park() => _ = _ring.SubmitAndReap(_events, ParkNs);

        internal void Send(ulong sequence)
        {
            var header = new FrameHeader(FrameCodec.MessageTypeMin, 0, 1, _replica, 3 - _replica, 0, sequence, 0);
            _ = Transport.TrySend(3 - _replica, Lane.Control, header, default, default);
            Transport.Flush();
        }

        public void Dispose()
        {
            Transport.Dispose();
            _ring.Dispose();
        }
    }
}
