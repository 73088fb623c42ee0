using System;

namespace CoreEngine;

/// <summary>The first condition that prevents a group's progress.</summary>
public enum ProgressCondition : byte
{
    /// <summary>Nothing prevents progress.</summary>
    None = 0,

    /// <summary>There is no leader.</summary>
    Authority = 1,

    /// <summary>Too few voters are reachable, or store the leader's entries.</summary>
    Quorum = 2,

    /// <summary>The disk is not completing writes.</summary>
    Medium = 3,

    /// <summary>The state machine is stalled or paused, or application code is blocking the shard's thread.</summary>
    Apply = 4,

    /// <summary>A queue or the disk is full.</summary>
    Room = 5,

    /// <summary>The group has stopped at this replica, after a fault or disposal. See <see cref="Group.Fault"/>.
    /// </summary>
    Stopped = 6,
}

/// <summary>Why a group makes no progress at this replica, as far as this replica can know.</summary>
/// <param name="Failing">The condition that fails; None when nothing does.</param>
/// <param name="For">How long it has failed.</param>
/// <param name="Statement">The cause and remedy, or empty if nothing fails.</param>
public readonly record struct ProgressReport(ProgressCondition Failing, TimeSpan For, string Statement)
{
    /// <summary>Condition, time and statement.</summary>
    public override string ToString() => Failing == ProgressCondition.None
        ? "progress"
        : $"{Failing} fails for {(long)For.TotalMilliseconds} ms: {Statement}";
}
