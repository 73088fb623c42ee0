using System;

namespace CoreEngine;

/// <summary>What this replica knows about another member of a group.</summary>
public sealed record PeerStatus
{
    /// <summary>The member's replica ID.</summary>
    public required uint Replica { get; init; }

    /// <summary>Whether this engine has a connection to it.</summary>
    public bool IsConnected { get; init; }

    /// <summary>The time since its last message in this group, or null if unknown. Idle Raft groups send nothing, and
    /// Raft followers do not talk to each other.</summary>
    public TimeSpan? SinceLastContact { get; init; }

    /// <summary>The last log index that it holds, or null if unknown. In Raft only the leader knows it, once the member
    /// has accepted its entries. In HotStuff it is the member's own unverified report.</summary>
    public ulong? MatchIndex { get; init; }

    /// <summary>The entries in this replica's log after <see cref="MatchIndex"/>, or null if that is unknown.</summary>
    public ulong? Lag { get; init; }

    /// <summary>Whether it lacks entries that this replica has trimmed.</summary>
    public bool NeedsSnapshot { get; init; }

    /// <summary>Whether a HotStuff member says that it votes. Null if unknown, and in Raft.</summary>
    public bool? IsVoting { get; init; }

    /// <summary>How far a HotStuff member says that its clock is ahead of this replica's, less the network delay. Null
    /// if unknown, and in Raft.</summary>
    public TimeSpan? ClockOffset { get; init; }
}
