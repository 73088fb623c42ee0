namespace CoreEngine;

/// <summary>The status of a HotStuff group on this replica.</summary>
public readonly record struct HotStuffStatus
{
    /// <summary>The membership epoch. It starts at 1 and rises with each reconfiguration.</summary>
    public ulong Epoch { get; init; }

    /// <summary>The leader's term within the epoch.</summary>
    public ulong Term { get; init; }

    /// <summary>The number of blocks committed in the epoch.</summary>
    public ulong Height { get; init; }

    /// <summary>Whether this replica is a member with a usable key.</summary>
    public bool IsVoting { get; init; }

    /// <summary>The number of faulty members that the epoch tolerates.</summary>
    public int ToleratedFaults { get; init; }

    /// <summary>How many more faults the group tolerates now: <see cref="ToleratedFaults"/> less the members that are
    /// unreachable, do not vote, have a wrong clock or a full disk, or appear in <see cref="Group.Evidence"/>. It is -1
    /// if there are too many of those.</summary>
    public int RemainingFaults { get; init; }

    /// <summary>The messages dropped since the group was opened.</summary>
    internal DroppedMessages Dropped { get; init; }
}

/// <summary>Counts of dropped messages, by reason.</summary>
internal readonly record struct DroppedMessages
{
    /// <summary>The message could not be decoded, broke a protocol rule or came with other group settings.</summary>
    public long Malformed { get; init; }

    /// <summary>A signature or certificate was invalid.</summary>
    public long Forged { get; init; }

    /// <summary>The message was late, repeated or from another epoch. This also happens in a healthy group.</summary>
    public long Stale { get; init; }

    /// <summary>The sender was not a member.</summary>
    public long NonMember { get; init; }

    /// <summary>The sender exceeded its share of work, or this replica's disk was stalled.</summary>
    public long OverBudget { get; init; }
}
