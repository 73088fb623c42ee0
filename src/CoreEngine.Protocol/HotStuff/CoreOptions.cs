using System;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>Settings of a <see cref="HotStuffCore"/>.</summary>
internal sealed record CoreOptions
{
    /// <summary>Up to this size, a needless retransmission costs little.</summary>
    internal const int SmallBytes = 32 * 1024;

    /// <summary>The timeout grows to at most this multiple of the base.</summary>
    internal const int MaxBackoff = 64;

    /// <summary>How long pending work may go without a new QC before the replica times out.</summary>
    public required long BaseTimeoutNs { get; init; }

    /// <summary>How far a block's timestamp may be from a voter's wall clock.</summary>
    public required long MaxClockSkewNs { get; init; }

    /// <summary>The length of a term; 0 keeps a leader until it fails. Safety requires the same value on all
    /// replicas for the whole epoch.</summary>
    public int RoundsPerLeader { get; init; }

    /// <summary>The repeating sequence of member indexes that lead; empty for round robin.</summary>
    public ReadOnlyMemory<int> LeaderOrder { get; init; }

    /// <summary>No transfer excuses a leader that keeps an origin's next batch waiting for this long.</summary>
    public long BatchWaitNsMax { get; init; } = long.MaxValue;

    /// <summary>Differs for each start of the replica, so that answers to earlier reads cannot be replayed.</summary>
    public uint BootId { get; init; }

    /// <summary>The retransmission interval.</summary>
    internal long RetryNs => long.Max(BaseTimeoutNs / 3, 1);

    /// <summary>The longest that transfers may delay a round: what a link of 4 Mbit/s needs to carry a full block to
    /// every member and, if leaders rotate, a full queue of batches before it.</summary>
    internal long TransferNsMax(int members) => long.Min(
        members * (Block.MaxBytes + (RoundsPerLeader > 0 ? BatchQueue.MaxBytes : 0L)) * 2000,
        MaxBackoff * BaseTimeoutNs);

    /// <summary>A large message is more often slow than lost, and copies would slow it further. It is sent again only
    /// in time to prevent a timeout.</summary>
    internal long RetryNsFor(int bytes, long timeoutNs) =>
        bytes <= SmallBytes ? RetryNs : long.Max(timeoutNs / 3 * 2, 1);
}
