using System;
using System.Collections.Generic;
using System.Threading;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.Feed;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Peers;
using CoreEngine.Proposals;
using CoreEngine.Storage;
using CoreEngine.Threading;

namespace CoreEngine.Loop;

/// <summary>One shard: one thread, one ring, one log, any number of groups. Reads in the order of a turn.</summary>
/// <remarks>
/// <see cref="Turn"/> never blocks and can be stepped from outside; production wraps it in a thread that parks
/// between turns.
/// Nothing locks, awaits or allocates inside a turn.
/// </remarks>
internal sealed class EngineLoop
{
    private const int EventsMax = 256;

    private readonly IoEvent[] _events = new IoEvent[EventsMax];
    private EngineFault? _fault;
    private readonly Lock _drainLock = new();
    private bool _stopped;
    private int _eventCount;
    private long _timersAt;
    private bool _wasLogFull;

    internal EngineLoop(LoopSetup setup, LostRanges unknown, StateLossRecords doubts)
    {
        Parking = new ShardParking(this);
        Shard = new ShardContext(setup, new Completions(setup.Workers, Parking.CallFromHosts), Stop);
        Requests = new ShardRequests(setup.Ring);
        Proposals = new ProposalTracker(Shard);
        BatchDelay = new BatchDelay(this);
        Work = new GroupWork(this);
        Stages = new TurnStages(this);
        Peers = setup.Peers;
        PeerConnections = new PeerConnections(Shard, Peers, Services);
        Identities = new IdentityCheck(Shard);
        Unknown = unknown;
        Doubts = doubts;
        Campaigns = new CampaignPace(ShardContext.Nanoseconds(setup.Options.Heartbeat));

        // Before the log is turned for the first time: it may give up a segment then.
        _ = Doubts.TryStage(Shard.Log);
    }

    internal ShardContext Shard { get; }

    internal ShardParking Parking { get; }

    internal GroupWork Work { get; }

    internal TurnStages Stages { get; }

    internal ProposalTracker Proposals { get; }

    internal PeerConnections PeerConnections { get; }

    /// <summary>Null in the simulator.</summary>
    internal PeerMonitor? PeerMonitor { get; set; }

    internal IdentityCheck Identities { get; }

    internal ShardServices Services { get; } = new();

    /// <summary>Any thread: what is to be done at the start of the next turn.</summary>
    internal ShardRequests Requests { get; }

    /// <summary>For whom small writes wait.</summary>
    internal BatchDelay BatchDelay { get; }

    /// <summary>Takes the times of writes and commits; null: nobody measures.</summary>
    internal LatencyTaps? Latencies { get; set; }

    internal PeerIncarnations Peers { get; }

    internal LostRanges Unknown { get; }

    /// <summary>What recovery doubts and the log does not say yet.</summary>
    internal StateLossRecords Doubts { get; }

    /// <summary>The groups, and which of them have something to do.</summary>
    internal GroupSchedule Schedule { get; } = new();

    /// <summary>Which of the groups may campaign now.</summary>
    internal CampaignPace Campaigns { get; }

    /// <summary>Memory of the machines' batches and replies.</summary>
    internal ApplyMemoryPool ApplyMemory { get; } = new();

    internal FeedBudget FeedBudget { get; } = new();

    /// <summary>Any thread. Why the shard stopped.</summary>
    internal EngineFault? Fault => Volatile.Read(ref _fault);

    /// <summary>Any thread. The shard's thread has ended: whoever enqueues now must drain himself.</summary>
    internal bool IsStopped
    {
        get => Volatile.Read(ref _stopped);
        set => Volatile.Write(ref _stopped, value);
    }

    /// <summary>
    /// Largest piece handed to the log at once: half a batch, so that it fits into an empty one with its overheads.
    /// </summary>
    internal int StageBytesMax => Shard.Log.Options.BatchBytes / 2;

    /// <summary>
    /// One round of everything. Returns true when there was something to do: then turn again before parking.
    /// </summary>
    internal bool Turn(long monotonicNs, long wallNs)
    {
        Shard.BeginTurn(monotonicNs, wallNs);
        Campaigns.Begin(Shard.Now);
        bool any = Requests.Run();
        bool hasLogMoved = Reap();
        BatchDelay.LogMoved();
        Latencies?.LogMoved(Shard.Log.DurableEnd, Shard.Now);
        any |= hasLogMoved;
        bool timersDue = Shard.Now >= _timersAt;
        Schedule.Gather(this, hasLogMoved);
        ActivateAllIfRoomChanged();
        List<GroupRuntime> groups = Schedule.Active;
        any |= !Stages.AreMany && Stages.Begin(groups);
        any |= Ingress.Receive(this);
        any |= Stages.RunSlices(groups);
        any |= Services.Turn();
        any |= Stages.Decide(groups);
        BatchDelay.TurnTaken();
        Services.BeforeWrite();

        // Who was answered by this replica alone need not wait for what is sent and written now.
        Shard.Completions.Dispatch();
        any |= Stages.Write(groups) | Shard.Log.Compression.Turn();
        any |= Stages.Complete(groups);
        if (timersDue)
        {
            Proposals.Expire();
            PeerConnections.Turn();
        }

        Schedule.Settle(this, groups);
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

    /// <summary>The shard's thread: a group takes part from the next turn on.</summary>
    internal void Add(GroupRuntime group)
    {
        Invariant.Holds(Find(group.Number) is null);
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
        Proposals.Places.GroupClosed();
        Latencies?.GroupClosed(group);
        group.Snapshots.Mute();
        group.Queue.Rest();
        group.Log.Close();
    }

    internal ReadOnlySpan<GroupRuntime> Groups => Schedule.All;

    internal GroupRuntime? Find(uint number) => Schedule.Find(number);

    /// <summary>Takes a group into this turn, if it is not part of it yet. Comes before any call of its core, and
    /// before its outputs are touched.</summary>
    internal void Activate(GroupRuntime group)
    {
        _ = Schedule.Activate(group);
        _ = Stages.Begin(group);
    }

    /// <summary>
    /// Stops one group: what waits ends as Unknown, what is new is refused, the rest of the shard goes on.
    /// </summary>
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
        group.Waiters.Fail(fault);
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

    /// <summary>
    /// Refuses whatever reached a stopped group. After the shard's thread ended, disposal calls it once more.
    /// </summary>
    internal void Drain(GroupRuntime group)
    {
        RefusalCode code = group.IsClosing ? RefusalCode.Closing : RefusalCode.GroupFaulted;
        group.Applier.Abandon(code);
        Ingress.RefuseAll(group, new Refusal(code));
        group.Reads.DrainRefused(new Refusal(code), Shard.Completions);
        group.Driver.Stop(new Refusal(code));
        group.Checkpoints?.Stop(new Refusal(code));
        group.Feed?.Stop(new Refusal(code));
        group.Releases?.Stop(new Refusal(code));
        Shard.Completions.Flush(Shard.Now);
    }

    /// <summary>Any thread, after the shard's thread has ended: refuses what came too late.</summary>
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

    /// <summary>Writes started so far.</summary>
    internal long Submissions => Stages.Submissions;

    /// <summary>Sleeps until something may have happened.</summary>
    internal void Park() => _eventCount = Parking.Park(_events);

    /// <inheritdoc cref="ShardServices.Get"/>
    internal T Service<T>()
        where T : class, IShardService => Services.Get<T>();

    /// <summary>Switches off everything in the shard that acts on a peer's unproven claims.</summary>
    internal void EnterByzantineMode()
    {
        Services.StopTrustingPeers();
        Peers.AcceptAll();
    }

    /// <summary>Any thread: runs an action on the shard's thread at the start of a turn. A cold path.</summary>
    /// <param name="request">What is to be done.</param>
    /// <param name="lost">Runs instead when the shard turns no more.</param>
    internal void Post(Action request, Action? lost = null) => Requests.Add(request, lost);

    /// <summary>When the loop must turn at the latest, if nothing happens before. Monotonic nanoseconds.</summary>
    internal long NextDeadline()
    {
        long deadline = long.Min(Shard.Now + 1_000_000_000, long.Min(Schedule.NextDeadline, Services.NextDeadline));
        deadline = long.Min(deadline, long.Min(Shard.Log.Compression.NextDeadline, BatchDelay.Until));
        bool isTimed = Proposals.HasTimeouts || Schedule.Active.Count > 0;
        deadline = isTimed ? long.Min(deadline, _timersAt) : deadline;
        return Shard.Completions.IsWaiting ? long.Min(deadline, Shard.Now + Completions.RescuePeriodNs) : deadline;
    }

    /// <summary>Room in the log is every group's business, also of those that have nothing else to do.</summary>
    private void ActivateAllIfRoomChanged()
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
