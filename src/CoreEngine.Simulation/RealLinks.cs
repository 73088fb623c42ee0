using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.IO.Transport;
using CoreEngine.Model;

namespace CoreEngine.Simulation;

/// <summary>
/// Carries frames as TCP does: each pair has a round trip and two connections, and a replica's connections share its
/// uplink. Frames are lost only when their connection ends.
/// </summary>
internal sealed class RealLinks
{
    private const long Second = 1_000_000_000;

    /// <summary>A control frame this large carries data, such as a document's state.</summary>
    private const int DataFrameBytesMin = 1024;

    /// <summary>TCP, TLS and the hello.</summary>
    private const int HandshakeRoundTrips = 3;

    private readonly SimulatedNetwork _network;
    private readonly Prng _random;
    private readonly Uplink[] _uplinks;
    private readonly Dictionary<(uint, uint), Route> _routes = [];
    private readonly PriorityQueue<(uint A, uint B), long> _redials = new();

    internal RealLinks(SimulatedNetwork network, int replicas, ulong seed)
    {
        (_network, _random) = (network, new Prng(seed));
        _uplinks = [.. Enumerable.Range(0, replicas).Select(static _ => new Uplink())];
        for (uint from = 1; from <= replicas; from++)
        {
            for (uint to = 1; to <= replicas; to++)
            {
                var route = new Route([new(from, to, Lane.Control), new(from, to, Lane.Bulk)]);
                _routes[(from, to)] = route;
                _uplinks[from - 1].Streams.AddRange(from == to ? [] : route.Lanes);
            }
        }
    }

    /// <summary>A segment's delay varies by up to this share.</summary>
    internal int JitterPercent { get; init; }

    /// <summary>Segments per thousand that are lost once and take an extra round trip.</summary>
    internal int LossPerMille { get; init; }

    /// <summary>How long the queue in front of a busy uplink gets. Control frames wait in it too.</summary>
    internal long QueueNs { get; init; }

    /// <summary>Frames refused because a send buffer was full.</summary>
    internal long FramesRefused { get; private set; }

    /// <summary>How often a link was reset or timed out.</summary>
    internal int Resets { get; private set; }

    /// <summary>No connection has anything left to send.</summary>
    internal bool IsDrained => Array.TrueForAll(_uplinks, static uplink => uplink.WakeNs == long.MaxValue);

    internal long NextInstant
    {
        get
        {
            long next = _redials.TryPeek(out _, out long due) ? due : long.MaxValue;
            foreach (Uplink uplink in _uplinks)
            {
                next = long.Min(next, uplink.WakeNs);
            }

            return next;
        }
    }

    internal void SetRoundTrip(uint a, uint b, long roundTripNs) =>
        _routes[(a, b)].RoundTripNs = _routes[(b, a)].RoundTripNs = roundTripNs;

    internal long RoundTripNs(uint a, uint b) => _routes[(a, b)].RoundTripNs;

    internal void SetUplink(uint replica, long bytesPerSecond) => _uplinks[replica - 1].BytesPerSecond = bytesPerSecond;

    /// <summary>All bytes that have left one replica for another, with frame headers.</summary>
    internal long BytesSent(uint from, uint to) => _routes[(from, to)].Bytes;

    /// <summary>The bytes that have left on the current bulk connection.</summary>
    internal ulong BulkBytesSent(uint from, uint to) =>
        _routes.TryGetValue((from, to), out Route? route) ? (ulong)route.Lanes[(int)Lane.Bulk].SentBytes : 0;

    /// <summary>The bytes of bulk frames and large control frames that have left for a replica, from anyone.</summary>
    internal long DataBytesTo(uint to) => _routes.Where(pair => pair.Key.Item2 == to).Sum(static p => p.Value.Data);

    /// <summary>Stops or resumes one lane in one direction. A stall ends the link after the socket's timeout.</summary>
    internal void Stall(uint from, uint to, Lane lane, bool isStalled = true)
    {
        TcpStream stream = _routes[(from, to)].Lanes[(int)lane];
        (stream.IsStalled, stream.BlockedSinceNs) = (isStalled, 0);
        Flush(from);
    }

    /// <summary>Ends both connections of a pair. They are back after <paramref name="downNs"/> and a handshake.
    /// </summary>
    internal void Reset(uint a, uint b, long downNs = 10_000_000)
    {
        Resets++;
        _network.Disconnect(a, b);
        _redials.Enqueue((a, b), _network.Now + downNs + (HandshakeRoundTrips * RoundTripNs(a, b)));
    }

    /// <summary>Discards what a pair has buffered for each other.</summary>
    internal void Close(uint a, uint b)
    {
        Array.ForEach(_routes[(a, b)].Lanes, static stream => stream.Close());
        Array.ForEach(_routes[(b, a)].Lanes, static stream => stream.Close());
    }

    /// <summary>Queues a frame on a link that is up. Returns false if its send buffer is full.</summary>
    internal bool TrySend(Lane lane, in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records)
    {
        Route route = _routes[(header.From, header.To)];
        TcpStream stream = route.Lanes[(int)lane];
        stream.Acknowledge(_network.Now);
        if (!stream.HasRoomFor(FrameCodec.HeaderBytes + body.Length + records.Length))
        {
            FramesRefused++;
            return false;
        }

        stream.Write(_network.Accept(header, body, records), _network.Now, route.RoundTripNs);
        return true;
    }

    /// <summary>Does what is due now.</summary>
    internal void Turn()
    {
        while (_redials.TryPeek(out (uint A, uint B) pair, out long due) && due <= _network.Now)
        {
            _ = _redials.Dequeue();
            if (_routes[pair].Lanes[0].IsStalled || _routes[(pair.B, pair.A)].Lanes[0].IsStalled)
            {
                _redials.Enqueue(pair, _network.Now + Second);
            }
            else
            {
                _network.Connect(pair.A, pair.B);
            }
        }

        for (uint replica = 1; replica <= _uplinks.Length; replica++)
        {
            if (_uplinks[replica - 1].WakeNs <= _network.Now)
            {
                Flush(replica);
            }
        }
    }

    /// <summary>Lets a replica's connections take turns on its uplink, while its queue has room.</summary>
    internal void Flush(uint replica)
    {
        (Uplink uplink, long now) = (_uplinks[replica - 1], _network.Now);
        for (int idle = 0; idle < uplink.Streams.Count && uplink.FreeNs <= now + QueueNs;)
        {
            TcpStream stream = uplink.Streams[uplink.Next];
            uplink.Next = (uplink.Next + 1) % uplink.Streams.Count;
            stream.Acknowledge(now);
            idle = TrySendSegment(uplink, stream) ? 0 : idle + 1;
        }

        uplink.WakeNs = long.MaxValue;
        foreach (TcpStream stream in uplink.Streams)
        {
            stream.Acknowledge(now);
            long wakeNs = stream.UnsentBytes == 0 ? long.MaxValue
                : stream.IsStalled ? TimeOut(stream)
                : stream.SendableBytes > 0 ? uplink.FreeNs - QueueNs
                : stream.NextAcknowledgementNs;
            uplink.WakeNs = long.Min(uplink.WakeNs, wakeNs);
        }
    }

    private bool TrySendSegment(Uplink uplink, TcpStream stream)
    {
        // Two milliseconds of the uplink at a time keep the number of events low.
        long bytes = long.Min(stream.SendableBytes, long.Clamp(uplink.BytesPerSecond / 500, 1500, 64 * 1024));
        if (bytes == 0)
        {
            return false;
        }

        Route route = _routes[(stream.From, stream.To)];
        long oneWayNs = route.RoundTripNs / 2;
        long delayNs = oneWayNs + _random.Between(0, (oneWayNs * JitterPercent / 100) + 1)
            + (_random.Chance(LossPerMille, 1000) ? route.RoundTripNs : 0);
        uplink.FreeNs = long.Max(uplink.FreeNs, _network.Now) + (bytes * Second / uplink.BytesPerSecond);
        long arrivalNs = stream.Send(bytes, uplink.FreeNs + delayNs, oneWayNs);
        route.Bytes += bytes;
        while (stream.TakeSent() is { } frame)
        {
            bool isData = stream.Lane == Lane.Bulk || frame.Body.Length >= DataFrameBytesMin;
            route.Data += isData ? FrameCodec.HeaderBytes + frame.Body.Length : 0;
            _network.Deliver(frame, arrivalNs);
        }

        return true;
    }

    /// <summary>Applies the sockets' TCP_USER_TIMEOUT to a stalled stream, and returns when to look again.</summary>
    private long TimeOut(TcpStream stream)
    {
        stream.BlockedSinceNs = stream.BlockedSinceNs == 0 ? _network.Now : stream.BlockedSinceNs;
        long endNs = stream.BlockedSinceNs + ((stream.Lane == Lane.Control ? 5 : 30) * Second);
        if (endNs > _network.Now)
        {
            return endNs;
        }

        Reset(stream.From, stream.To);
        return long.MaxValue;
    }

    /// <summary>One direction between two replicas.</summary>
    private sealed class Route(TcpStream[] lanes)
    {
        internal TcpStream[] Lanes => lanes;

        internal long RoundTripNs { get; set; }

        internal long Bytes { get; set; }

        internal long Data { get; set; }
    }

    private sealed class Uplink
    {
        internal List<TcpStream> Streams { get; } = [];

        internal long BytesPerSecond { get; set; }

        /// <summary>The stream whose turn is next.</summary>
        internal int Next { get; set; }

        /// <summary>When the last queued segment has left.</summary>
        internal long FreeNs { get; set; }

        internal long WakeNs { get; set; } = long.MaxValue;
    }
}
