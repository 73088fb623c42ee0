using System.Collections.Generic;
using CoreEngine.IO.Transport;

namespace CoreEngine.Simulation;

/// <summary>One direction of one TCP connection: a bounded send buffer and a congestion window.</summary>
/// <remarks>Offsets count the stream's bytes: acknowledged &lt;= sent &lt;= written.</remarks>
internal sealed class TcpStream(uint from, uint to, Lane lane)
{
    /// <summary>Ten packets (RFC 6928).</summary>
    internal const long InitialWindowBytes = 14_600;

    /// <summary>Linux's default limit on a socket's send buffer, and so on the window.</summary>
    internal const long WindowBytesMax = 4 * 1024 * 1024;

    /// <summary>Linux's shortest retransmission timeout, which is added to the round trip.</summary>
    private const long IdleNs = 200_000_000;

    private readonly Queue<(SimulatedFrame Frame, long End)> _frames = new();
    private readonly Queue<(long TimeNs, long Offset)> _acknowledgements = new();
    private long _written;
    private long _sent;
    private long _acknowledged;
    private long _window = InitialWindowBytes;
    private long _largestFlight;
    private long _lastArrivalNs;

    internal uint From => from;

    internal uint To => to;

    internal Lane Lane => lane;

    /// <summary>Nothing leaves, as when every packet is dropped. This outlasts a reset.</summary>
    internal bool IsStalled { get; set; }

    /// <summary>When bytes first waited for the stall to end, or 0.</summary>
    internal long BlockedSinceNs { get; set; }

    internal long SentBytes => _sent;

    internal long UnsentBytes => _written - _sent;

    /// <summary>How many bytes the window admits now.</summary>
    internal long SendableBytes => IsStalled ? 0 : long.Min(UnsentBytes, _window - (_sent - _acknowledged));

    internal long NextAcknowledgementNs =>
        _acknowledgements.TryPeek(out (long TimeNs, long) next) ? next.TimeNs : long.MaxValue;

    /// <summary>The transport's default send queue is in front of the socket's buffer.</summary>
    internal bool HasRoomFor(int bytes) =>
        _written - _acknowledged + bytes <= WindowBytesMax + ((lane == Lane.Control ? 1 : 8) * 1024 * 1024);

    internal void Write(SimulatedFrame frame, long nowNs, long roundTripNs)
    {
        // An idle connection halves its window once per retransmission timeout (RFC 2861).
        long halvings = _written == _acknowledged ? (nowNs - _lastArrivalNs) / (IdleNs + roundTripNs) : 0;
        if (halvings > 0)
        {
            (_window, _largestFlight) = (long.Max(InitialWindowBytes, _window >> (int)long.Min(halvings, 32)), 0);
        }

        _written += FrameCodec.HeaderBytes + frame.Body.Length;
        _frames.Enqueue((frame, _written));
    }

    /// <summary>Takes the acknowledgements that have arrived. The window grows only as far as it is used.</summary>
    internal void Acknowledge(long nowNs)
    {
        while (NextAcknowledgementNs <= nowNs)
        {
            long offset = _acknowledgements.Dequeue().Offset;
            long grown = long.Min(_window + offset - _acknowledged, 2 * _largestFlight);
            (_window, _acknowledged) = (long.Clamp(grown, _window, WindowBytesMax), offset);
        }
    }

    /// <summary>Sends a segment, and returns when the receiver can read it: never before an earlier one.</summary>
    internal long Send(long bytes, long arrivalNs, long returnNs)
    {
        _sent += bytes;
        _largestFlight = long.Max(_largestFlight, _sent - _acknowledged);
        _lastArrivalNs = long.Max(_lastArrivalNs, arrivalNs);
        _acknowledgements.Enqueue((_lastArrivalNs + returnNs, _sent));
        return _lastArrivalNs;
    }

    /// <summary>Takes the next frame whose last byte was sent, or returns null.</summary>
    internal SimulatedFrame? TakeSent() =>
        _frames.TryPeek(out (SimulatedFrame, long End) next) && next.End <= _sent ? _frames.Dequeue().Frame : null;

    /// <summary>Discards everything, for a new connection.</summary>
    internal void Close()
    {
        _frames.Clear();
        _acknowledgements.Clear();
        (_written, _sent, _acknowledged, _largestFlight, _lastArrivalNs, BlockedSinceNs) = (0, 0, 0, 0, 0, 0);
        _window = InitialWindowBytes;
    }
}
