using System;
using System.Diagnostics;
using System.IO;
using System.Net;
using System.Threading;
using CoreEngine.Cli.Bench;
using CoreEngine.IO.Fabric;
using CoreEngine.IO.Transport;
using CoreEngine.Load.Raw;
using CoreEngine.Model;

namespace CoreEngine.Load.Fabric;

/// <summary>A frame there and back between two fabric transports, one thread driving both ends: the path of a frame
/// without anybody's wake-up.</summary>
internal sealed class FabricRoundTrip : IDisposable
{
    private const byte FrameType = 0x20;
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    private readonly string _provider;
    private readonly int _bodyBytes;
    private readonly FabricTransport _near;
    private readonly FabricTransport _far;

    /// <param name="provider">As libfabric names it.</param>
    /// <param name="bodyBytes">Bytes of a frame behind its 64 bytes of header.</param>
    /// <exception cref="InvalidOperationException">The provider is not to be had.</exception>
    internal FabricRoundTrip(string provider, int bodyBytes)
    {
        _provider = provider;
        _bodyBytes = bodyBytes;
        _far = Make(2, new TransportPeer(1, new IPEndPoint(IPAddress.Loopback, 9)));
        try
        {
            _near = Make(1, new TransportPeer(2, _far.BoundEndpoint));
        }
        catch (InvalidOperationException)
        {
            _far.Dispose();
            throw;
        }
    }

    /// <summary>Links the two, then plays for a while.</summary>
    internal Measurement Measure(double seconds, CancellationToken cancellationToken)
    {
        Link();
        byte[] body = new byte[_bodyBytes];
        var key = new RowKey($"fabric-{_provider}", _bodyBytes, 1);
        _ = RoundTrips.Measure(key, seconds / 2, RoundTrip, cancellationToken);
        Measurement row = RoundTrips.Measure(key, seconds, RoundTrip, cancellationToken);
        return row with { Remark = "round trips, one thread drives both ends" };

        void RoundTrip()
        {
            Send(_near, from: 1, to: 2, body);
            Receive(_far);
            Send(_far, from: 2, to: 1, body);
            Receive(_near);
        }
    }

    public void Dispose()
    {
        _near.Dispose();
        _far.Dispose();
    }

    private FabricTransport Make(uint replica, TransportPeer peer)
    {
        var transport = new FabricTransport(
            new TransportOptions
            {
                Replica = replica,
                Incarnation = replica,
                Cluster = new ClusterId(1, 2),
                Listen = new IPEndPoint(IPAddress.Loopback, 0),
                Peers = [peer],
                Seed = replica,
                Wake = static () => { },
                Log = static (_, line) => Console.Error.WriteLine(line),
            },
            new FabricOptions(_provider));
        try
        {
            transport.Start();
            return transport;
        }
        catch (InvalidOperationException)
        {
            transport.Dispose();
            throw;
        }
    }

    private void Link()
    {
        bool isNearUp = false;
        bool isFarUp = false;
        long started = Stopwatch.GetTimestamp();
        while (!isNearUp || !isFarUp)
        {
            isNearUp |= _near.TryReceiveEvent(out LinkEvent change) && change.Connected;
            isFarUp |= _far.TryReceiveEvent(out change) && change.Connected;
            if (Stopwatch.GetElapsedTime(started) > Patience)
            {
                throw new IOException($"the two ends over {_provider} cannot connect; the log says why");
            }

            Thread.Yield();
        }
    }

    private static void Send(FabricTransport transport, uint from, uint to, ReadOnlySpan<byte> body)
    {
        var header = new FrameHeader(FrameType, 0, 1, from, to, 0, 0, 0);
        if (!transport.TrySend(to, Lane.Control, header, body, default))
        {
            throw new IOException("the fabric rejected a frame");
        }

        transport.Flush();
    }

    private void Receive(FabricTransport transport)
    {
        // The clock is read only when the frame is late, so that it adds nothing to a fast round trip.
        long? since = null;
        while (!transport.TryReceive(out _, out _))
        {
            // The other end moves on too: providers without a thread of their own need it.
            FabricTransport other = ReferenceEquals(transport, _near) ? _far : _near;
            other.Flush();
            _ = other.TryReceiveEvent(out _);
            if (Stopwatch.GetElapsedTime(since ??= Stopwatch.GetTimestamp()) > Patience)
            {
                throw new IOException("a frame did not come through the fabric");
            }
        }
    }
}
