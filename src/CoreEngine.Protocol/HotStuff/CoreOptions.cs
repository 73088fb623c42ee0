using System;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>Settings of a <see cref="HotStuffCore"/>.</summary>
internal sealed record CoreOptions
{
    /// <summary>How long pending work may go without a new QC before the replica times out.</summary>
    public required long BaseTimeoutNs { get; init; }

    /// <summary>How far a block's timestamp may be from a voter's wall clock.</summary>
    public required long MaxClockSkewNs { get; init; }

    /// <summary>The length of a term; 0 keeps a leader until it fails. Safety requires the same value on all
    /// replicas for the whole epoch.</summary>
    public int RoundsPerLeader { get; init; }

    /// <summary>The repeating sequence of member indexes that lead; empty for round robin.</summary>
    public ReadOnlyMemory<int> LeaderOrder { get; init; }

    /// <summary>The retransmission interval.</summary>
    internal long RetryNs => long.Max(BaseTimeoutNs / 3, 1);
}
