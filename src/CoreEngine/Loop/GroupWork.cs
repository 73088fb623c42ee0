namespace CoreEngine.Loop;

/// <summary>Decides whether a group has work now, and when its queued proposals are taken.</summary>
internal sealed class GroupWork(EngineLoop loop)
{
    /// <summary>
    /// Proposals wait while a write is in flight, unless many have come: started one by one they would cut the load
    /// into crumbs, for the disk and for the followers. The completion of the write takes them all. Where writes follow
    /// each other without a pause, for another group perhaps, a group waits for its own alone. They gather beyond the
    /// write's end where others are expected: see <see cref="BatchDelay"/>. Who asked for the leader's memory alone
    /// waits for no write.
    /// </summary>
    internal bool MayTakeProposals(GroupRuntime group)
    {
        long bytes = group.Queue.Bytes;
        return bytes > 0 && group.QueueHeldSince == 0
            && (bytes >= loop.Shard.Log.Options.SubmitBytesMin || group.Inbox.IsHurried || loop.Shard.Log.IsWriteBlocked
                || ((loop.Shard.Log.InFlight == 0 || IsOnlyBehindOthers(group)) && !loop.BatchDelay.Holds(group)));
    }

    /// <summary>Takes a group's proposals in, if it is time to.</summary>
    internal bool TakeProposals(GroupRuntime group)
    {
        if (!MayTakeProposals(group) && group.QueueHeldSince == 0)
        {
            return false;
        }

        group.Inbox.EndHurry();
        bool any = Ingress.Propose(loop, group);
        if (any)
        {
            loop.BatchDelay.Taken();
        }

        return any;
    }

    /// <summary>Hosts have left something at this group that can be taken in now.</summary>
    internal bool HasWork(GroupRuntime group) =>
        (group.Reads.Inbox.HasQueued && group.Reads.HasRoom) || MayTakeProposals(group) || group.Driver.HasWork;

    /// <summary>The turn is over and the group is not through: it takes part in the next one.</summary>
    internal bool HasUnfinished(GroupRuntime group) => group.Fault is null
        && (HasWork(group) || group.QueueHeldSince != 0 || Gathers(group) || group.Reads.IsHeld || group.Applier.HasMore
            || group.Log.IsLoading || group.Snapshots.IsBusy || !group.Outputs.IsEmpty
            || group.Checkpoints is { Proofs.IsBusy: true } || group.Feed is { IsBusy: true });

    /// <summary>The durable position from which the log may serve a group; <see cref="ulong.MaxValue"/> if the group
    /// does not wait for it.</summary>
    internal static ulong AwaitedEnd(GroupRuntime group) =>
        !group.IsAwaitingLog ? ulong.MaxValue
        : !group.Backlog.IsEmpty || group.Queue.Bytes > 0 ? 0
        : group.Driver.DefersDurable && group.Log.Held.IsEmpty ? ulong.MaxValue
        : group.Backlog.AwaitedEnd;

    /// <summary>The log has moved: the group, which waited for that, can go on.</summary>
    internal bool MayLogServe(GroupRuntime group) =>
        !group.Backlog.IsEmpty || group.Backlog.MayRelease(loop.Shard.Log.DurableEnd) || MayTakeProposals(group)
        || Gathers(group);

    private bool IsOnlyBehindOthers(GroupRuntime group) =>
        (loop.Shard.Log.InFlight > 1 || loop.Schedule.LedAwake >= loop.Shard.Options.CrowdedGroups)
        && group.Backlog.IsEmpty && !group.Backlog.IsAwaited;

    /// <summary>No write's end will let its proposals go: it stays in the turns until they may.</summary>
    private bool Gathers(GroupRuntime group) => group.Queue.Bytes > 0 && loop.BatchDelay.Holds(group);
}
