using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Proposals;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;
using CoreEngine.Reads;
using CoreEngine.Snapshots;
using CoreEngine.Storage;

namespace CoreEngine.Loop;

/// <summary>One open group: assembles its stages and its protocol driver, and publishes its status.</summary>
/// <remarks>
/// Shard's thread only, unless a member says otherwise. The constructor's order of allocations matters:
/// <c>Prefetch.Between</c> loads everything from this object to <see cref="Inbox"/>.
/// </remarks>
internal sealed class GroupRuntime : IGroupControl
{
    private readonly EngineLoop _loop;

    /// <summary>Null until first use, then never replaced. Any thread may create it.</summary>
    private GroupEvents? _events;

    /// <summary>The core's status at the last <see cref="Publish"/>, for detecting changes.</summary>
    private CoreStatus _lastStatus;

    /// <summary>The frontiers at the last <see cref="Publish"/>.</summary>
    private FrontierValues _lastFrontiers;

    /// <summary>The group's scheduling state. Other threads touch only its link in the list of arrivals.</summary>
    internal ScheduleEntry Schedule;

    internal GroupStages Stages;

    internal GroupRuntime(
        EngineLoop loop,
        GroupSetup setup,
        Func<GroupRuntime, IGroupDriver> createDriver,
        Func<GroupRuntime, ImmutableArray<IGroupStage>> createStages)
    {
        _loop = loop;
        ShardContext shard = loop.Shard;
        Context = new GroupContext(shard, setup, this);
        Log = new GroupLog(shard, Context);
        Proposals = new GroupProposals(Context, loop.Proposals);
        Reads = new ReadScheduler(shard, Context);
        Applier = new Applier(shard, Context, Proposals, Reads, Log.ApplyWindow, loop.ApplyMemory);
        Snapshots = new GroupSnapshots(shard, Context, Applier);
        Driver = createDriver(this);
        Applier.Snapshots = Snapshots;
        Applier.Observer = Driver;
        Snapshots.Transfer = Driver.SnapshotTransfer!;
        Stages = new GroupStages(createStages(this));
        Inbox = new GroupInbox(loop, this);
    }

    internal EngineLoop Loop => _loop;

    internal GroupContext Context { get; }

    /// <summary>Any thread. The entry point for the application's calls.</summary>
    internal GroupInbox Inbox { get; }

    internal GroupProposals Proposals { get; }

    /// <summary>Any thread. On a leader, the members that lack an entry which was committed seconds ago.</summary>
    internal uint[] Lagging { get; set; } = [];

    /// <summary>The group's pending writes to the shard's log, and its reads from it.</summary>
    internal GroupLog Log { get; }

    /// <summary>The reads that wait for a read index or for the state machine.</summary>
    internal ReadScheduler Reads { get; }

    /// <summary>Applies committed entries, and alone advances the applied index.</summary>
    internal Applier Applier { get; }

    internal GroupSnapshots Snapshots { get; }

    /// <summary>The protocol's adapter to the loop. It receives the group's frames and proposals.</summary>
    internal IGroupDriver Driver { get; }

    internal string Name => Context.Name;

    internal uint Id => Context.Id;

    internal IStateMachine Machine => Context.Machine;

    internal GroupOptions Options => Context.Options;

    internal EngineOptions EngineOptions => Context.EngineOptions;

    internal Contract Contract => Context.Contract;

    internal MediumClass Medium => Context.Medium;

    internal IProtocolCore Core => Context.Core;

    internal LogSuffix Suffix => Context.Suffix;

    internal Frontiers Frontiers => Context.Frontiers;

    internal Outputs Outputs => Context.Outputs;

    internal Configuration Configuration => Context.Configuration;

    internal GroupView View => Context.View;

    internal EngineFault? Fault => Context.Fault;

    internal bool IsClosing => Context.IsClosing;

    /// <summary>For a local log: whether closing must wait until peers have its last changes.</summary>
    internal Func<bool>? OwesPeers { get; set; }

    /// <summary>Asked once the shard has drained: whether its shutdown must wait for this group's last work.</summary>
    internal Func<bool>? DelaysStop { get; set; }

    internal ulong IdentityHash => Context.IdentityHash;

    internal CommitCertificate CommitProof
    {
        get => Context.CommitProof;
        set => Context.CommitProof = value;
    }

    internal ProposalQueue Queue => Proposals.Queue;

    internal ProposalSlots Slots => Proposals.Slots;

    internal PendingEntries Pending => Proposals.Pending;

    internal PersistBacklog Backlog => Log.Backlog;

    internal SessionStage Sessions => Applier.Sessions;

    /// <summary>Any thread. The callers that wait for a frontier to reach an index.</summary>
    internal FrontierWaiters Waiters { get; } = new();

    /// <summary>Any thread. Created on first use.</summary>
    internal GroupEvents Events
    {
        get
        {
            if (_events is null && Interlocked.CompareExchange(ref _events, new GroupEvents(Context), null) is null)
            {
                _loop.Post(PublishEvents, PublishEvents);
            }

            return _events!;
        }
    }

    /// <summary>Since when the head of the queue has been blocked; 0 while it moves. Monotonic ns.</summary>
    internal long QueueHeldSince { get; set; }

    /// <summary>Whether this replica led the group at the last <see cref="Publish"/>.</summary>
    internal bool IsLeader => _lastStatus.Role == Role.Leader;

    /// <summary>The group has records to stage, an fsync to wait for, or queued proposals.</summary>
    internal bool IsAwaitingLog => Fault is null && (!Backlog.IsEmpty || Backlog.IsAwaited || Queue.Bytes > 0);

    /// <summary>The latest time for the group's next turn. Monotonic nanoseconds.</summary>
    internal long Deadline =>
        long.Min(long.Min(Core.Deadline, Driver.Deadline), long.Min(Snapshots.Deadline, Stages.Deadline));

    /// <summary>Any thread: adds identity conflicts to the reason for a stall.</summary>
    internal ProgressReport WithConflicts(ProgressReport report) => _loop.Identities.Explain(Id, report);

    public void Fail(EngineFault fault) => _loop.Fail(this, fault);

    public bool TryReplaceWithSnapshot(ulong index)
    {
        if (!Snapshots.IsSupported || index > Frontiers.Applied)
        {
            return false;
        }

        Snapshots.Reclaim(ulong.Max(index, Snapshots.ReclaimIndex), maySnapshot: true);
        Signal();
        return true;
    }

    public void Signal() => _loop.Schedule.Signal(this);

    public void RequestArrived() => _loop.Parking.RequestArrived(this);

    public void Interrupt() => Applier.Interrupt();

    public void ProposalsWaited(long sinceNs)
    {
        Proposals.UpdateAge();
        Proposals.Age?.Backdate(sinceNs);
    }

    public void ProposalsCompleted() => _loop.BatchDelay.ProposalsCompleted();

    /// <summary>Any thread: the status of the other members, or none if the group has stopped.</summary>
    internal Task<IReadOnlyList<PeerStatus>> GetPeersAsync(CancellationToken cancellationToken) =>
        _loop.Requests.CallAsync<IReadOnlyList<PeerStatus>>(
            () =>
            [
                .. from member in Configuration.Members.ToArray()
                   where Fault is null && member.Replica != _loop.Shard.Replica
                   select StatusOf(member.Replica),
            ],
            static () => [],
            cancellationToken);

    /// <summary>Refuses new calls and starts to transfer leadership.</summary>
    internal void BeginClose()
    {
        Context.IsClosing = true;
        _loop.Services.GroupStopping(this);
        PublishEvents();
        if (Fault is null)
        {
            Driver.BeginClose();
        }
    }

    internal void PublishEvents()
    {
        if (Context.OldestTerm == 0 && Context.Suffix.LastIndex > 0)
        {
            Context.OldestTerm = Context.Suffix.TermAt(ulong.Max(Context.Suffix.BaseIndex, 1));
        }

        Volatile.Read(ref _events)?.Update();
        Slots.Waiters?.Pulse();
    }

    /// <summary>Releases the buffers of a quiescent group.</summary>
    internal void ReleaseBuffers()
    {
        Proposals.ReleaseBuffers();

        // The check of a batch's results looks ahead in the log's cache.
        if (Applier.Gate is not { MayHold: true } || Frontiers.Applied == Frontiers.Committed)
        {
            Log.ReleaseBuffers();
        }
    }

    /// <summary>Makes this turn's changes visible to other threads.</summary>
    internal void Publish()
    {
        CoreStatus status = Core.Status;
        if (status.Role != _lastStatus.Role || status.Term != _lastStatus.Term || status.Leader != _lastStatus.Leader)
        {
            _loop.Shard.Counters.ViewChanges += status.Term != _lastStatus.Term ? 1 : 0;
            bool isRotation = Driver.RotatesLeaders && status.Mode == _lastStatus.Mode;
            if (!isRotation)
            {
                ReportRole(status);
            }
        }

        RepairStatus last = _lastStatus.Repair;
        bool hasChanged = status.Repair.IsIntact != last.IsIntact || status.Repair.IsStuck != last.IsStuck
            || status.Repair.PossibleLoss != last.PossibleLoss;
        if (hasChanged)
        {
            LogEvent kind = status.Repair.IsIntact ? LogEvent.RepairCompleted : LogEvent.RepairPending;
            Context.Report(kind, $"{status.Repair}");
        }

        _lastStatus = status;
        Configuration latest = Suffix.Configurations.Latest;
        if (!ReferenceEquals(latest, Configuration))
        {
            Driver.MembersChanged(Configuration, latest);
            _loop.Shard.Roster?.Update(Options, Configuration, latest);
            _loop.PeerConnections.Changed(Configuration, latest);
            Context.Configuration = latest;
        }

        Context.RecordFirstMembers(Suffix.Configurations.Base);
        Inbox.Compressor.Agreed(Suffix.Configurations.Base);
        FrontierValues frontiers = Frontiers.Values;
        ProgressSample sample = View.Sample.Next(
            _loop.Shard.Now, _lastFrontiers, Context, status.Leader, QueueHeldSince, Driver.AwaitsCommit);
        long readNs = long.Min(Reads.OldestSinceNs, Reads.ArrivalOf(Applier.HeldQuery));
        sample = sample with { ProposalSinceNs = Driver.ProposalWaitsSinceNs, ReadSinceNs = readNs };
        _lastFrontiers = frontiers;
        BootstrapWait.Log(_loop.Shard, Context, View.Sample, sample);
        CommitWait.Log(Context, status, View.Sample, sample);
        _loop.Shard.Counters.Count(View.Sample.Core, sample.Core);
        View.Publish(frontiers, status, sample);
        Waiters.Advance(Frontiers.Values);
        if (Context.UpdateHasLeft())
        {
            // Reads, feeds and document watches end in the next turn.
            Waiters.Fail(Context.HasLeft ? Context.RemovedError : null);
            Signal();
        }

        PublishEvents();
    }

    internal bool IsLinked(uint replica) => _loop.Peers.IsLinked(replica);

    private void ReportRole(in CoreStatus status)
    {
        string cause = Driver.ExplainRole(_lastStatus) is { } reason ? $"; {reason}" : "";
        Context.Report(LogEvent.RoleChanged, $"{status.Role} in term {status.Term}, leader {status.Leader}{cause}");
    }

    private PeerStatus StatusOf(uint replica)
    {
        (long contactNs, ulong? match, bool needsSnapshot, bool? isVoting, long? clockNs) = Driver.ProgressOf(replica);
        return new PeerStatus
        {
            Replica = replica,
            IsConnected = IsLinked(replica),
            SinceLastContact = contactNs == 0 ? null : TimeSpan.FromTicks((_loop.Shard.Now - contactNs) / 100),
            MatchIndex = match,
            Lag = match > Suffix.LastIndex ? 0 : Suffix.LastIndex - match,
            NeedsSnapshot = needsSnapshot,
            IsVoting = isVoting,
            ClockOffset = clockNs is { } ns ? TimeSpan.FromTicks(ns / 100) : null,
        };
    }
}
