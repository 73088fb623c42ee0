using System;
using System.Threading;

namespace CoreEngine.Loop;

/// <summary>Parking and waking: when the shard sleeps, and who may end its sleep.</summary>
internal sealed partial class EngineLoop
{
    private const int ParkedForAll = 1;
    private const int ParkedForMuch = 2;
    private const int ParkedForHosts = 3;

    private int _parked;

    /// <summary>Any thread: the calls into application code that have not returned.</summary>
    internal ApplicationCalls Calls { get; } = new();

    /// <summary>Monotonic nanoseconds, read again: for what must not be believed of a process that stood still since
    /// the turn began.</summary>
    internal long FreshNow() => long.Max(Now, _clock());

    /// <summary>Sleeps until something may have happened: an event of the ring, a frame, a proposal, a timer.</summary>
    internal void Park()
    {
        long timeout = long.Max(0, NextDeadline() - Now);

        // Store the flag, full fence, look again, then sleep: whoever enqueues does the same in the other order.
        Interlocked.Exchange(ref _parked, WhatEndsSleep());
        bool isCalled = !Requests.IsEmpty || Schedule.AnyArrival(this);
        for (int i = 0; i < Schedule.Active.Count && !isCalled; i++)
        {
            isCalled = HasWork(Schedule.Active[i]);
        }

        timeout = isCalled ? 0 : timeout;
        Counters.Parks++;
        _eventCount = Ring.SubmitAndReap(_events, timeout);
        Volatile.Write(ref _parked, 0);
    }

    private int WhatEndsSleep() =>
        Log.InFlight == 1 || Gathering.IsTimed ? ParkedForMuch
        : Gathering.IsForHosts ? ParkedForHosts
        : ParkedForAll;

    /// <summary>
    /// Proposals wait while a write is in flight, unless many have come: started one by one they would cut the load
    /// into crumbs, for the disk and for the followers. The completion of the write takes them all. Where writes follow
    /// each other without a pause, for another group perhaps, a group waits for its own alone. They gather beyond the
    /// write's end where others are expected: see <see cref="Loop.Gathering"/>. Who asked for the leader's memory alone
    /// waits for no write.
    /// </summary>
    internal bool MayTakeProposals(GroupRuntime group)
    {
        long bytes = group.Queue.Bytes;
        return bytes > 0 && group.QueueHeldSince == 0
            && (bytes >= Log.Options.SubmitBytesMin || group.IsHurried || Log.IsWriteBlocked
                || ((Log.InFlight == 0 || IsOnlyBehindOthers(group)) && !Gathering.Holds(group)));
    }

    /// <summary>Takes a group's proposals in, if it is time to.</summary>
    private bool TakeProposals(GroupRuntime group)
    {
        if (!MayTakeProposals(group) && group.QueueHeldSince == 0)
        {
            return false;
        }

        group.EndHurry();
        bool any = Ingress.Propose(this, group);
        if (any)
        {
            Gathering.Taken();
        }

        return any;
    }

    private bool IsOnlyBehindOthers(GroupRuntime group) =>
        Log.InFlight > 1 && group.Backlog.IsEmpty && !group.Backlog.IsAwaited;

    /// <summary>Hosts have left something at this group that can be taken in now.</summary>
    internal bool HasWork(GroupRuntime group) =>
        (group.HasReadsQueued && group.Reads.HasRoom) || MayTakeProposals(group) || group.HasTransferUnasked;

    /// <summary>The turn is over and the group is not through: it takes part in the next one.</summary>
    internal bool HasUnfinished(GroupRuntime group) => group.Fault is null
        && (HasWork(group) || group.QueueHeldSince != 0 || Gathers(group) || group.Reads.IsHeld || group.Applier.HasMore
            || group.IsLoading || group.Snapshots.IsBusy || !group.Outputs.IsEmpty);

    /// <summary>The log has moved: the group, which waited for that, can go on.</summary>
    internal bool MayLogServe(GroupRuntime group) =>
        !group.Backlog.IsEmpty || group.Backlog.MayRelease(Log.DurableEnd) || MayTakeProposals(group)
        || Gathers(group);

    /// <summary>No write's end will let its proposals go: it stays in the turns until they may.</summary>
    private bool Gathers(GroupRuntime group) => group.Queue.Bytes > 0 && Gathering.Holds(group);

    /// <summary>Any thread: a proposal was queued.</summary>
    internal void ProposalArrived(GroupRuntime group)
    {
        Schedule.Signal(group);
        if (IsStopped)
        {
            DrainAll();
            return;
        }

        int parked = Volatile.Read(ref _parked);
        if (parked == 0)
        {
            return;
        }

        bool isMuch = group.Queue.Bytes >= Log.Options.SubmitBytesMin;
        bool isWanted = parked == ParkedForAll || group.IsHurried;
        if (isMuch || (isWanted && !Completions.TryGather()))
        {
            Unpark();
        }
    }

    /// <summary>Any thread: a read, or a wish for another leader, was queued.</summary>
    internal void RequestArrived(GroupRuntime group)
    {
        Schedule.Signal(group);
        if (IsStopped)
        {
            DrainAll();
        }
        else if (Volatile.Read(ref _parked) != 0 && !Completions.TryGather())
        {
            Unpark();
        }
    }

    /// <summary>Any thread: runs an action on the shard's thread at the start of a turn. A cold path.</summary>
    /// <param name="request">What is to be done.</param>
    /// <param name="lost">Runs instead when the shard turns no more.</param>
    internal void Post(Action request, Action? lost = null) => Requests.Add(request, lost);

    /// <summary>Any thread: hosts that were resumed together have gone on, and perhaps left something here.</summary>
    private void CallFromHosts(bool haveCalled)
    {
        int parked = Volatile.Read(ref _parked);
        if (parked == ParkedForHosts || (haveCalled && parked != 0))
        {
            Unpark();
        }
    }

    private void Unpark()
    {
        if (Interlocked.Exchange(ref _parked, 0) != 0)
        {
            Ring.Wake();
        }
    }

    /// <summary>When the loop must turn at the latest, if nothing happens before. Monotonic nanoseconds.</summary>
    internal long NextDeadline()
    {
        long deadline = long.Min(Now + 1_000_000_000, long.Min(Schedule.NextDeadline, Liveness.NextDeadline));
        deadline = long.Min(deadline, long.Min(Scrubber.NextDeadline, Strangers.NextDeadline));
        deadline = long.Min(deadline, long.Min(Documents.NextDeadline, Log.Compression.NextDeadline));
        deadline = long.Min(deadline, Gathering.Until);
        bool isTimed = Undecided.Count + Undecided.InLog + Retrying.Count > 0 || Schedule.Active.Count > 0;
        deadline = isTimed ? long.Min(deadline, _timersAt) : deadline;
        return Completions.IsWaiting ? long.Min(deadline, Now + Completions.RescuePeriodNs) : deadline;
    }
}
