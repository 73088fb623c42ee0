using System.Linq;

namespace CoreEngine.Loop;

/// <summary>Decides whether a group has work now, and when its proposals are dequeued.</summary>
internal sealed class GroupWork(EngineLoop loop)
{
    /// <summary>The longest wait for a write in flight. The other replicas can commit without this disk.</summary>
    private const long LeaderWaitNs = 100_000_000;
    private const long FollowerWaitNs = 5_000_000;

    /// <summary>
    /// Group commit: a small batch waits for the write in flight, because tiny batches are costly for the disk and the
    /// followers. If other groups keep the log busy, a group waits only for its own write. <see cref="BatchDelay"/> may
    /// extend the wait. A proposal with memory durability never waits.
    /// </summary>
    internal bool MayTakeProposals(GroupRuntime group)
    {
        long bytes = group.Queue.Bytes;
        return bytes > 0 && group.QueueHeldSince == 0
            && (bytes >= loop.Shard.Log.Options.SubmitBytesMin || group.Inbox.SkipsBatchDelay
                || loop.Shard.Log.IsWriteBlocked
                || ((loop.Shard.Log.InFlight == 0 || IsOnlyBehindOthers(group) || loop.Shard.Now >= WaitEnd(group))
                    && !loop.BatchDelay.Holds(group)));
    }

    /// <summary>When queued proposals stop waiting for the write in flight. Monotonic nanoseconds.</summary>
    internal static long WaitEnd(GroupRuntime group) => group.Proposals.QueuedSinceNs == 0
        ? long.MaxValue
        : group.Proposals.QueuedSinceNs + (group.IsLeader ? LeaderWaitNs : FollowerWaitNs);

    /// <summary>Any thread: a follower's first queued proposal needs a turn, which starts its short wait.</summary>
    internal static bool StartsWait(GroupRuntime group) => !group.IsLeader && group.Proposals.QueuedSinceNs == 0;

    /// <summary>Passes a group's queued proposals to its driver, if they are due.</summary>
    internal bool TakeProposals(GroupRuntime group)
    {
        group.Proposals.UpdateAge();
        if (!MayTakeProposals(group) && group.QueueHeldSince == 0 && !group.Proposals.HasRetries)
        {
            return false;
        }

        group.Inbox.ResetSkipDelay();
        bool any = Ingress.Propose(loop, group);
        if (any)
        {
            loop.BatchDelay.Taken();
        }

        return any;
    }

    /// <summary>Whether callers have queued work that the group can start now.</summary>
    internal bool HasWork(GroupRuntime group) =>
        group.Reads.CanDrain || MayTakeProposals(group) || group.Driver.HasWork
        || (StartsWait(group) && group.Queue.Bytes > 0);

    /// <summary>Whether the group has work left at the end of a turn, and must stay active.</summary>
    internal bool HasUnfinished(GroupRuntime group) => group.Fault is null
        && (HasWork(group) || group.QueueHeldSince != 0 || IsDelayed(group) || group.Reads.IsHeld
            || group.Applier.HasMore || group.Log.IsLoading || group.Snapshots.IsBusy || !group.Outputs.IsEmpty
            || group.Stages.All.Any(static stage => stage.IsBusy) || group.Proposals.HasRetries);

    /// <summary>The durable position from which the log may serve a group; <see cref="ulong.MaxValue"/> if the group
    /// does not wait for it.</summary>
    internal static ulong AwaitedEnd(GroupRuntime group) =>
        !group.IsAwaitingLog ? ulong.MaxValue
        : !group.Backlog.IsEmpty || group.Queue.Bytes > 0 ? 0
        : group.Driver.DefersDurable && group.Log.Held.IsEmpty ? ulong.MaxValue
        : group.Backlog.AwaitedEnd;

    /// <summary>Whether a group that waits for the log can continue, now that a write has completed.</summary>
    internal bool MayLogServe(GroupRuntime group) =>
        !group.Backlog.IsEmpty || group.Backlog.MayRelease(loop.Shard.Log.DurableEnd) || MayTakeProposals(group)
        || IsDelayed(group);

    private bool IsOnlyBehindOthers(GroupRuntime group) =>
        (loop.Shard.Log.InFlight > 1 || loop.Schedule.LedAwake >= loop.Shard.Options.CrowdedGroups)
        && group.Backlog.IsEmpty && !group.Backlog.IsAwaited;

    /// <summary>No completed write will release proposals in a batch delay, so their group must stay active.</summary>
    private bool IsDelayed(GroupRuntime group) => group.Queue.Bytes > 0 && loop.BatchDelay.Holds(group);
}
