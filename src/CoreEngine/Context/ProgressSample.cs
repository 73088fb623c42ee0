using CoreEngine.Model;
using CoreEngine.Protocol;

namespace CoreEngine.Context;

/// <summary>A group's progress at the end of a turn. Times are monotonic nanoseconds; 0 means no stall.</summary>
/// <param name="LeaderlessSinceNs">Since when no leader has been known.</param>
/// <param name="ApplyWaitsSinceNs">Since when committed entries have waited with none being applied.</param>
/// <param name="QueueHeldSinceNs">Since when the proposal queue has been blocked.</param>
/// <param name="IsLogFull">The disk has no space for another segment.</param>
/// <param name="CommitWaitsSinceNs">Since when work has waited for a known leader with nothing committed.</param>
internal readonly record struct ProgressSample(
    long TurnNs,
    long LeaderlessSinceNs,
    long ApplyWaitsSinceNs,
    long QueueHeldSinceNs,
    bool IsLogFull,
    CoreProgress Core,
    long CommitWaitsSinceNs = 0)
{
    /// <summary>Since when the driver's oldest proposal has waited; long.MaxValue for none.</summary>
    internal long ProposalSinceNs { get; init; } = long.MaxValue;

    /// <summary>Since when the oldest dequeued read has waited; long.MaxValue for none.</summary>
    internal long ReadSinceNs { get; init; } = long.MaxValue;

    /// <summary>The sample that follows this one.</summary>
    internal ProgressSample Next(
        long nowNs, in FrontierValues before, GroupContext group, uint leader, long queueHeldSinceNs, bool hasWork)
    {
        FrontierValues at = group.Frontiers.Values;
        bool waits = at.Applied < at.Committed;
        bool hasMoved = at.Applied != before.Applied;
        return new ProgressSample(
            nowNs,
            leader != 0 ? 0 : Since(LeaderlessSinceNs, nowNs),
            !waits ? 0 : hasMoved ? nowNs : Since(ApplyWaitsSinceNs, nowNs),
            queueHeldSinceNs,
            group.Shard.IsLogFull,
            group.Core.Progress,
            !hasWork || leader == 0 ? 0 : at.Committed != before.Committed ? nowNs : Since(CommitWaitsSinceNs, nowNs));
    }

    private static long Since(long known, long nowNs) => known != 0 ? known : nowNs;
}
