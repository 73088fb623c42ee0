using System.Runtime.CompilerServices;
using System.Threading;

namespace CoreEngine.IO.Transport;

/// <summary>One count per <see cref="FrameFault"/>.</summary>
[InlineArray(Length)]
internal struct FrameFaultCounts
{
    internal const int Length = (int)FrameFault.Address + 1;

    private long _first;
}

/// <summary>One count per <see cref="HelloRefusal"/>.</summary>
[InlineArray(Length)]
internal struct HelloRefusalCounts
{
    internal const int Length = (int)HelloRefusal.OtherUser + 1;

    private long _first;
}

/// <summary>A transport's cumulative counters. Each field is read atomically, but a copy is not a snapshot.</summary>
internal struct TransportCounters
{
    /// <summary>Frames delivered to the shard.</summary>
    internal long FramesIn;

    /// <summary>Bytes of the frames delivered, headers included.</summary>
    internal long BytesIn;

    /// <summary>Frames queued for a peer.</summary>
    internal long FramesOut;

    /// <summary>Bytes of the frames queued, headers included.</summary>
    internal long BytesOut;

    /// <summary>Frames not sent because the link was down.</summary>
    internal long DroppedLinkDown;

    /// <summary>Frames not sent because the connection's queue was full.</summary>
    internal long DroppedQueueFull;

    /// <summary>Times that a send could not finish at once and was left to the send thread or the ring.</summary>
    internal long SendsDeferred;

    /// <summary>Times that receiving paused because the shard lagged.</summary>
    internal long ReceivesPaused;

    /// <summary>Dialed and accepted connections whose hello succeeded.</summary>
    internal long ConnectionsOpened;

    /// <summary>Connections that ended after their hello had succeeded.</summary>
    internal long ConnectionsClosed;

    /// <summary>Connections that a newer one of the same peer replaced.</summary>
    internal long ConnectionsReplaced;

    /// <summary>Times that a link came up again after the first.</summary>
    internal long Reconnects;

    /// <summary>Links moved or reconnected to use new credentials.</summary>
    internal long LinksRenewed;

    /// <summary>Dials that failed to resolve or connect.</summary>
    internal long DialsFailed;

    /// <summary>Failed attempts to accept a connection.</summary>
    internal long AcceptsFailed;

    /// <summary>Connections closed for a bad frame, by <see cref="FrameFault"/>.</summary>
    internal FrameFaultCounts BadFrames;

    /// <summary>Connections closed before they carried a frame, by <see cref="HelloRefusal"/>.</summary>
    internal HelloRefusalCounts RefusedHellos;

    internal readonly long Bad(FrameFault fault) => BadFrames[(int)fault];

    internal readonly long Refused(HelloRefusal refusal) => RefusedHellos[(int)refusal];

    /// <summary>The sum of <see cref="RefusedHellos"/>.</summary>
    internal readonly long RefusedHellosInAll
    {
        get
        {
            long sum = 0;
            foreach (long count in (System.ReadOnlySpan<long>)RefusedHellos)
            {
                sum += count;
            }

            return sum;
        }
    }

    /// <summary>Counts a bad frame. Safe from any thread.</summary>
    internal void Count(FrameFault fault) => Interlocked.Increment(ref BadFrames[(int)fault]);

    /// <summary>Counts a refused hello. Safe from any thread.</summary>
    internal void Count(HelloRefusal refusal) => Interlocked.Increment(ref RefusedHellos[(int)refusal]);
}
