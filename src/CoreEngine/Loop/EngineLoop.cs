using System;
using System.Collections.Generic;
using System.Threading;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Peers;
using CoreEngine.Proposals;
using CoreEngine.Storage;
using CoreEngine.Threading;

namespace CoreEngine.Loop;

/// <summary>The event loop of a shard: one thread, one I/O ring, one log and any number of groups.</summary>
/// <remarks>
/// <see cref="Turn"/> never awaits or waits for I/O. The simulator calls it directly; in an engine a thread parks
/// between turns. The fast path does not allocate in steady state, but cold paths do.
/// A turn does take short locks that other threads share: when a group's frontiers move (FrontierWaiters), a batch goes
/// to a worker (ApplicationCalls), a proposal queue grows or is released, or a message is logged, and on cold paths
/// such as leadership transfers, snapshots and membership changes. Feeds, documents and transports have their own.
/// Inline state machines and inline continuations run within the turn, and stall it if they block.
/// </remarks>
internal sealed class EngineLoop
{
    private const int EventsMax = 256;

    /// <summary>I/O completions. Only the shard's thread uses them.</summary>
    private readonly IoEvent[] _events = new IoEvent[EventsMax];

    /// <summary>Set once, by the first fault.</summary>
    private EngineFault? _fault;

    /// <summary>Serializes the threads that refuse late calls after the shard's thread has ended.</summary>
    private readonly Lock _drainLock = new();

    private bool _stopped;

    /// <summary>The completions that <see cref="Park"/> left in <see cref="_events"/> for the next turn.</summary>
    private int _eventCount;

    /// <summary>When timeouts and peer connections are checked next. Monotonic nanoseconds.</summary>
    private long _timersAt;

    /// <summary>Whether the log was full in the previous turn.</summary>
    private bool _wasLogFull;

    internal EngineLoop(LoopSetup setup, LostRanges unknown, StateLossRecords stateLosses)
    {
        Parking = new ShardParking(this);
        Shard = new ShardContext(setup, new Completions(setup.Workers, Parking.CallersResumed), Stop);
        Requests = new ShardRequests(setup.Ring);
        Proposals = new ProposalTracker(Shard);
        BatchDelay = new BatchDelay(this);
        Work = new GroupWork(this);
        Stages = new TurnStages(this);
        Peers = setup.Peers;
        PeerConnections = new PeerConnections(Shard, Peers, Services);
        Identities = new IdentityCheck(Shard);
        UnknownRanges = unknown;
        StateLosses = stateLosses;
        Campaigns = new CampaignPace(ShardContext.Nanoseconds(setup.Options.Heartbeat));

        // This must precede the log's first turn, which may delete the corrupt segment.
        _ = StateLosses.TryStage(Shard.Log);
    }

    internal ShardContext Shard { get; }

    internal ShardParking Parking { get; }

    /// <summary>Decides whether a group has work, and when its proposals are dequeued.</summary>
    internal GroupWork Work { get; }

    internal TurnStages Stages { get; }

    /// <summary>Tracks the slots and timeouts of the proposals of all groups.</summary>
    internal ProposalTracker Proposals { get; }

    internal PeerConnections PeerConnections { get; }

    /// <summary>Null in a simulation whose links have no round trip to measure.</summary>
    internal PeerMonitor? PeerMonitor { get; set; }

    /// <summary>Keeps frames from reaching a group that the sender knows under another identity.</summary>
    internal IdentityCheck Identities { get; }

    /// <summary>The work of a turn that belongs to no single group.</summary>
    internal ShardServices Services { get; } = new();

    /// <summary>Any thread. Actions to run at the start of the next turn.</summary>
    internal ShardRequests Requests { get; }

    internal BatchDelay BatchDelay { get; }

    /// <summary>Samples write and commit latencies; null if they are not measured.</summary>
    internal LatencyTaps? Latencies { get; set; }

    /// <summary>The one accepted incarnation of each peer.</summary>
    internal PeerIncarnations Peers { get; }

    /// <summary>The corrupt ranges of the log whose records recovery could not identify.</summary>
    internal LostRanges UnknownRanges { get; }

    /// <summary>Possible state loss that is not in the log yet. No segment is deleted while any is pending.</summary>
    internal StateLossRecords StateLosses { get; }

    /// <summary>All open groups, and those that have work in this turn.</summary>
    internal GroupSchedule Schedule { get; } = new();

    /// <summary>Limits how many groups may start an election.</summary>
    internal CampaignPace Campaigns { get; }

    /// <summary>Buffers for applied batches and their replies, lent to one group at a time.</summary>
    internal ApplyMemoryPool ApplyMemory { get; } = new();

    /// <summary>Any thread. Why the shard stopped; null while it runs.</summary>
    internal EngineFault? Fault => Volatile.Read(ref _fault);

    /// <summary>Any thread. The shard's thread has ended, so callers must drain what they enqueue.</summary>
    internal bool IsStopped
    {
        get => Volatile.Read(ref _stopped);
        set => Volatile.Write(ref _stopped, value);
    }

    /// <summary>The most bytes staged at once: half a batch, so that they fit an empty one with its overhead.</summary>
    internal int StageBytesMax => Shard.Log.Options.BatchBytes / 2;

    /// <summary>Runs every stage once. Returns true if the loop must turn again before parking.</summary>
    internal bool Turn(long monotonicNs, long wallNs)
    {
        Shard.BeginTurn(monotonicNs, wallNs);
        Campaigns.Begin(Shard.Now);
        bool any = Requests.Run();
        bool hasLogMoved = Reap();
        BatchDelay.LogMoved();
        Shard.LogWait.Update();
        Latencies?.LogMoved(Shard.Log.DurableEnd, Shard.Now);
        any |= hasLogMoved;
        bool timersDue = Shard.Now >= _timersAt;
        Schedule.ActivateReady(this, hasLogMoved);
        ActivateAllIfSpaceChanged();
        List<GroupRuntime> groups = Schedule.Active;
        any |= !Stages.AreMany && Stages.Begin(groups);
        any |= Ingress.Receive(this);
        any |= Stages.RunSlices(groups);
        any |= Services.Turn();
        any |= Stages.Decide(groups);
        BatchDelay.TurnTaken();
        Services.BeforeWrite();

        // Callers whose proposals are already complete need not wait for this turn's sends and writes.
        Shard.Completions.Dispatch();
        any |= Stages.Write(groups) | Shard.Log.Compression.Turn();
        any |= Stages.Complete(groups);
        if (timersDue)
        {
            Proposals.Expire();
            PeerConnections.Turn();
        }

        Schedule.EndTurn(this, groups);
        any |= Shard.Completions.EndTurn(Shard.Now);
        _timersAt = timersDue ? Shard.Now + ProposalTracker.PeriodNs : _timersAt;
        if ((Shard.Log.Fault?.ToString() ?? Shard.Snapshots.Fault) is { } diskFault)
        {
            Stop(new EngineFault($"{diskFault}; the shard has stopped and acknowledges nothing more", null));
        }

        any |= Shard.TurnAgain;
        Shard.TurnAgain = false;
        Campaigns.End(any);
        return any;
    }

    /// <summary>The shard's thread: adds a group, which runs from the next turn on.</summary>
    internal void Add(GroupRuntime group)
    {
        Invariant.Holds(Find(group.Id) is null);
        Schedule.Add(group);
        Shard.Groups.Add(group.Context);
        Identities.Add(group.Context);
        Shard.Roster?.Update(group.Options, Protocol.Membership.Configuration.None, group.Configuration);
        group.Publish();
        PeerConnections.Opened(group.Configuration);
        if (group.Options.InitialMembers is not null || group.Options.Join)
        {
            PeerConnections.KeepConfigured();
        }
    }

    /// <summary>Takes a stopped group out of the shard. Late calls can still signal it, and are refused.</summary>
    internal void Remove(GroupRuntime group)
    {
        Invariant.Holds(group.Fault is not null);
        Services.GroupRemoved(group, Schedule.Remove(group));
        _ = Shard.Groups.Remove(group.Context);
        Shard.GroupsClosed++;
        Shard.Roster?.Update(group.Options, group.Context.Configuration, Protocol.Membership.Configuration.None);
        Identities.Remove(group.Context);
        Proposals.SlotPool.GroupClosed();
        Latencies?.GroupClosed(group);
        group.Snapshots.Mute();
        group.Queue.ReleaseBuffers();
        group.Log.Close();
    }

    internal ReadOnlySpan<GroupRuntime> Groups => Schedule.All;

    internal GroupRuntime? Find(uint id) => Schedule.Find(id);

    /// <summary>Includes a group in this turn. Must precede any call to its core and any use of its outputs.</summary>
    internal void Activate(GroupRuntime group)
    {
        _ = Schedule.Activate(group);
        _ = Stages.Begin(group);
    }

    /// <summary>Stops one group only. Its proposals in flight end as Unknown, and new ones are refused.</summary>
    internal void Fail(GroupRuntime group, EngineFault fault)
    {
        if (group.Fault is not null)
        {
            return;
        }

        group.Context.RecordFault(fault);
        group.Context.ReportStop(fault);
        Proposals.EndAll(group.Proposals);
        Drain(group);
        group.Snapshots.Stop();
        group.Waiters.Fail(() => new InvalidOperationException($"the group stopped: {fault.Reason}", fault.Cause));
        Services.GroupStopping(group);
        group.PublishEvents();
    }

    /// <summary>Stops the shard with all its groups.</summary>
    internal void Stop(EngineFault fault)
    {
        Interlocked.CompareExchange(ref _fault, fault, null);
        foreach (GroupRuntime group in Groups)
        {
            Fail(group, fault);
        }

        Shard.Completions.Flush(Shard.Now);
    }

    /// <summary>Refuses the calls that have reached a stopped group. Repeated for calls that arrive later.</summary>
    internal void Drain(GroupRuntime group)
    {
        RefusalCode code = group.IsClosing ? RefusalCode.Closing : RefusalCode.GroupFaulted;
        group.Applier.Abandon(code);
        Ingress.RefuseAll(group, new Refusal(code));
        group.Reads.DrainRefused(new Refusal(code), Shard.Completions);
        group.Driver.Stop(new Refusal(code));
        foreach (IGroupStage stage in group.Stages.All)
        {
            stage.Stop(new Refusal(code));
        }

        Shard.Completions.Flush(Shard.Now);
    }

    /// <summary>Any thread, after the shard's thread has ended: refuses late calls in all groups.</summary>
    internal void DrainAll()
    {
        lock (_drainLock)
        {
            foreach (GroupRuntime group in Groups)
            {
                Drain(group);
            }

            Schedule.ForEachArrival(Drain);
            Shard.Completions.HelpAll();
        }
    }

    /// <summary>The number of log writes started so far.</summary>
    internal long Submissions => Stages.Submissions;

    /// <summary>Sleeps until something may have happened.</summary>
    internal void Park() => _eventCount = Parking.Park(_events);

    /// <inheritdoc cref="ShardServices.Get"/>
    internal T Service<T>()
        where T : class, IShardService => Services.Get<T>();

    /// <summary>Switches off everything in the shard that acts on a peer's unproven claims.</summary>
    internal void StopTrustingPeers()
    {
        Shard.TrustsPeers = false;
        Services.StopTrustingPeers();
        Peers.AcceptAll();
    }

    /// <summary>Any thread: runs an action on the shard's thread at the start of a turn. A cold path.</summary>
    /// <param name="lost">Runs instead if the shard has stopped.</param>
    internal void Post(Action request, Action? lost = null) => Requests.Add(request, lost);

    /// <summary>The latest time for the next turn. Monotonic nanoseconds.</summary>
    internal long NextDeadline()
    {
        long deadline = long.Min(Shard.Now + 1_000_000_000, long.Min(Schedule.NextDeadline, Services.NextDeadline));
        deadline = long.Min(deadline, long.Min(Shard.Log.Compression.NextDeadline, BatchDelay.Until));

        // Small proposals do not wake a shard whose write is in flight, and that write may hang.
        bool isTimed = Proposals.HasTimeouts || Schedule.Active.Count > 0 || Shard.Log.InFlight > 0;
        deadline = isTimed ? long.Min(deadline, _timersAt) : deadline;
        return Shard.Completions.IsWaiting ? long.Min(deadline, Shard.Now + Completions.RescuePeriodNs) : deadline;
    }

    /// <summary>Every group, even an idle one, must learn that the log has filled up or has space again.</summary>
    private void ActivateAllIfSpaceChanged()
    {
        if (Shard.IsLogFull == _wasLogFull)
        {
            return;
        }

        _wasLogFull = Shard.IsLogFull;
        foreach (GroupRuntime group in Groups)
        {
            _ = Schedule.Activate(group);
        }
    }

    private bool Reap()
    {
        int count = _eventCount > 0 ? _eventCount : Shard.Ring.SubmitAndReap(_events, 0);
        _eventCount = 0;
        for (int i = 0; i < count; i++)
        {
            IoEvent completion = _events[i];
            bool owned = Shard.Log.OnEvent(completion) || Shard.Snapshots.OnEvent(completion);
            Invariant.Holds(owned);
        }

        return count > 0;
    }
}
