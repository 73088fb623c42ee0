using System;
using System.Threading;
using CoreEngine.IO.Ring;

namespace CoreEngine.Loop;

/// <summary>Puts an idle shard to sleep and decides which calls wake it.</summary>
internal sealed class ShardParking(EngineLoop loop)
{
    private const int ParkedForAll = 1;
    private const int ParkedForFullBatch = 2;
    private const int ParkedForCallers = 3;

    private int _parked;

    /// <summary>Sleeps until an I/O completion, a frame, a call or a deadline.</summary>
    /// <returns>The number of I/O completions stored in <paramref name="events"/>.</returns>
    internal int Park(Span<IoEvent> events)
    {
        long timeout = long.Max(0, loop.NextDeadline() - loop.Shard.Now);

        // Set the flag, fence, check for work, then sleep. Producers enqueue, fence, then read the flag.
        Interlocked.Exchange(ref _parked, WakeCondition());
        bool isCalled = !loop.Requests.IsEmpty || loop.Schedule.AnyArrival(loop);
        for (int i = 0; i < loop.Schedule.Active.Count && !isCalled; i++)
        {
            isCalled = loop.Work.HasWork(loop.Schedule.Active[i]);
        }

        timeout = isCalled ? 0 : timeout;
        return loop.Shard.Ring.SubmitAndReap(events, timeout);
    }

    /// <summary>Before a turn: tells callers that the shard is awake. A simulated shard sleeps only after
    /// <see cref="Park"/> has returned.</summary>
    internal void Resume()
    {
        if (Volatile.Read(ref _parked) != 0)
        {
            Volatile.Write(ref _parked, 0);
        }
    }

    /// <summary>Any thread: a proposal was queued.</summary>
    internal void ProposalArrived(GroupRuntime group)
    {
        loop.Schedule.Signal(group);
        if (loop.IsStopped)
        {
            loop.DrainAll();
            return;
        }

        int parked = Volatile.Read(ref _parked);
        if (parked == 0)
        {
            return;
        }

        bool isFullBatch = group.Queue.Bytes >= loop.Shard.Log.Options.SubmitBytesMin;
        bool isWanted = parked == ParkedForAll || group.Inbox.SkipsBatchDelay
            || (parked == ParkedForFullBatch && GroupWork.StartsWait(group));
        if (isFullBatch || (isWanted && !loop.Shard.Completions.TryCoalesceWake()))
        {
            Unpark();
        }
    }

    /// <summary>Any thread: a read or a leadership transfer was queued.</summary>
    internal void RequestArrived(GroupRuntime group)
    {
        loop.Schedule.Signal(group);
        if (loop.IsStopped)
        {
            loop.DrainAll();
        }
        else if (Volatile.Read(ref _parked) != 0 && !loop.Shard.Completions.TryCoalesceWake())
        {
            Unpark();
        }
    }

    /// <summary>Any thread: a batch of callers has resumed, and may have queued new calls.</summary>
    internal void CallersResumed(bool haveCalled)
    {
        int parked = Volatile.Read(ref _parked);
        if (parked == ParkedForCallers || (haveCalled && parked != 0))
        {
            Unpark();
        }
    }

    private int WakeCondition() =>
        loop.Shard.Log.InFlight == 1 || loop.BatchDelay.IsTimed ? ParkedForFullBatch
        : loop.BatchDelay.IsForCallers ? ParkedForCallers
        : ParkedForAll;

    private void Unpark()
    {
        if (Interlocked.Exchange(ref _parked, 0) != 0)
        {
            loop.Shard.Ring.Wake();
        }
    }
}
