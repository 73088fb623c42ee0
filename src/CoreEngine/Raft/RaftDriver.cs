using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Members.Founding;
using CoreEngine.Members.Records;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Wire;
using CoreEngine.Recovery;
using CoreEngine.Releases;
using CoreEngine.Snapshots;
using CoreEngine.Threading;
using CoreEngine.Typed;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Raft;

/// <summary>Runs a Raft core in the event loop, with the exchanges that the core does not handle itself.</summary>
/// <remarks>These exchanges trust their sender, which is safe only under crash faults.</remarks>
internal sealed class RaftDriver(EngineLoop loop, GroupRuntime group, IRaftCore core) : IGroupDriver
{
    /// <summary>Under load, this limits a shard to 25,000 commit notices a second for each follower.</summary>
    private const long NoticeNsPerGroup = 40_000;

    private readonly NodeLiveness _nodes = loop.Service<NodeLiveness>();
    private readonly StateDigests _digests = new(loop.Shard, group);
    private readonly SnapshotTransfers _snapshots = new(loop.Shard, group, core);
    private readonly RowMachine? _rows = group.Sessions.Rows as RowMachine;

    // Created on first use, to keep idle groups small.
    private EarlyAcknowledger? _early;
    private RaftSubmitter? _submitter;
    private SessionExpiry? _sessions;
    private MemberChanges? _memberChanges;
    private LeaderTransfers? _transfers;

    /// <summary>The state digest, between <see cref="Executed"/> and <see cref="Applied"/>.</summary>
    private ulong _digest;
    private long _nodesVersion;
    private bool _isStopped;

    /// <summary>The transport's count of bulk bytes from the leader, at its last heartbeat.</summary>
    private ulong _bulkBytes;

    /// <summary>The earliest time to tell the leader again that forwarded proposals are overdue.</summary>
    private long _overdueAtNs;

    // Even a quiescent follower must notice that its forwarded proposals do not commit.
    public long Deadline => long.Min(
        long.Min(Sessions?.Deadline ?? long.MaxValue, _memberChanges?.DeadlineAfter(loop.Shard.Now) ?? long.MaxValue),
        long.Min(
            group.Proposals.Forwarded > 0 ? ForwardDeadline : long.MaxValue, Executions?.Deadline ?? long.MaxValue));

    public bool AwaitsCommit =>
        group.IsLeader ? group.Frontiers.Committed < group.Suffix.LastIndex : group.Proposals.Forwarded > 0;

    public bool HasWork => Volatile.Read(ref _transfers) is { HasUnsubmitted: true };

    public bool IsQuiescent => core.IsQuiescent;

    public bool DefersDurable => core.DefersDurable && _early is not { IsWaiting: true };

    public bool HasSlowHeartbeats => core.HasSlowHeartbeats;

    public bool DelaysClose => Volatile.Read(ref _transfers) is { IsPending: true };

    public bool IsRewriting => core.IsCopying;

    public Refusal SubQuorumRefusal => default;

    public ISnapshotTransfer SnapshotTransfer => _snapshots;

    internal IRaftCore Core => core;

    /// <summary>Null unless a setting needs it.</summary>
    internal GroupLayout? Layout { get; set; }

    /// <summary>Null unless commands run only at the leader.</summary>
    internal Executions? Executions => _rows is null ? null
        : Submitter.Forwarding.Executions ??= new(loop.Shard, group, core, _rows, Submitter.Forwarding);

    internal bool HasMissedNodeChanges => _nodesVersion != _nodes.Version && !group.Options.IsLocal;

    internal MemberChanges MemberChanges => _memberChanges ??= new(loop.Shard, loop.Peers, group.Context, core);

    internal MemberIncarnations Incarnations { get; } = new(loop, group);

    private long ForwardDeadline =>
        group.QueueHeldSince != 0 && group.Proposals.Order?.ReturnsDueNs is { } dueNs && dueNs > loop.Shard.Now
            ? dueNs
            : loop.Shard.Now + (loop.Shard.LeaderlessTimeoutNs / 2);

    private RaftSubmitter Submitter => _submitter ??= new RaftSubmitter(loop, group, core);

    internal EarlyAcknowledger Early => _early ??= new(loop.Shard, group);

    private SessionExpiry? Sessions => _sessions ??=
        group.Sessions.Open > 0 || SessionExpiry.KeyLevelOf(group) > 0 ? new(loop.Shard, group, core) : null;

    private LeaderTransfers Transfers => LazyInitializer.EnsureInitialized(ref _transfers, static () => new());

    public bool TryPropose(ReadOnlySpan<byte> batch) =>
        core.Propose(new ProposalReader(batch), group.Outputs).Accepted == 1;

    /// <summary>The driver of a group that is known to use Raft.</summary>
    internal static RaftDriver Of(GroupRuntime runtime) => (RaftDriver)runtime.Driver;

    /// <summary>Tells the core which nodes have changed. Needs the core's tick, and precedes frames and requests.
    /// </summary>
    internal void TakeNodeChanges()
    {
        if (HasMissedNodeChanges)
        {
            _nodes.ReportChanges(core, _nodesVersion);
            _nodesVersion = _nodes.Version;
        }
    }

    public void PrefetchState()
    {
        // Each is followed in memory by the objects that were created with it.
        const int PeerBytes = 240;
        const int QuorumBytes = 256;
        const int OptionsBytes = 256;
        const int SmallBytes = 128;
        if (core is RaftCore { State: var state })
        {
            Prefetch.Object(state.Options, OptionsBytes);
            Prefetch.Object(state.Peers, 3 * PeerBytes);
            Prefetch.Object(state.Quorum, QuorumBytes);
            Prefetch.Object(state.Configuration, SmallBytes);
            Prefetch.Object(_submitter, 1);
        }
    }

    public void BeginTurn()
    {
        core.ReportLogProgress(loop.Shard.LogWait.ProgressNs);
        int led = loop.Schedule.LedAwake;
        bool isCrowded = led >= loop.Shard.Options.CrowdedGroups && loop.Shard.Options.QuiesceAfter > TimeSpan.Zero;
        bool isBusy = isCrowded && loop.Proposals.InLog >= loop.Shard.Options.CrowdedGroups;
        long slowNs = SlowHeartbeats.Factor * ShardContext.Nanoseconds(loop.Shard.Options.Heartbeat);
        core.ReportLoad(isCrowded, isBusy ? long.Min(led * NoticeNsPerGroup, slowNs) : 0);
        if (core.IsCampaignDue(loop.Shard.Now) && !loop.Campaigns.TryTake(loop.Schedule.LedAtFullRate, loop.Shard.Now))
        {
            core.HoldCampaign(loop.Shard.Now);
        }
    }

    public void Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        TakeNodeChanges();
        switch ((MessageType)header.Type)
        {
            case MessageType.ForwardAnswer:
                Early.Receive(header, body);
                break;
            case MessageType.ForwardReturn:
                loop.Shard.Counters.Count(Submitter.Forwarding.Returns.Receive(header, body));
                break;
            case MessageType.Forward or MessageType.ForwardReply:
                Submitter.Forwarding.Receive(header, body);
                break;
            case MessageType.DigestNotice:
                loop.Shard.Counters.Count(_digests.Receive(header, body));
                break;
            case MessageType.MemberRequest or MessageType.MemberReply:
                MemberChanges.Receive(header, body);
                break;
            case MessageType.FoundRequest or MessageType.FoundReply:
                ReceiveBootstrap(header, body);
                break;
            case MessageType.AppendEntries when body.Length == AppendEntriesBody.Bytes:
                ReceiveHeartbeat(header, body);
                break;
            case MessageType.AppendEntries when LacksSpaceFor(header, body):
                break;
            default:
                _ = PassToCore(header, body);
                break;
        }
    }

    public void Refused(in OutboundMessage message)
    {
        if (message is { Header.Type: MessageType.AppendEntries, EntryCount: > 0 })
        {
            core.AppendRefused(message.Header.To, message.FirstEntry);
        }
    }

    public bool Step()
    {
        TakeNodeChanges();
        _ = group.Configuration.Epoch == 0 && FollowRoster(isRequested: false);
        if (group.Configuration.Epoch == Configuration.FirstEpoch && Roster.Spans(group.Options))
        {
            (core as RaftCore)?.State.ClusterLevel = loop.Shard.Roster?.Level ?? 0;
        }

        _memberChanges?.Advance();
        bool any = (Sessions?.Expire() == true) | (Executions?.Step() == true);
        _early?.Release();
        ReportIfOverdue();
        return any;
    }

    public bool ServeRequests() => HasWork && Transfers.Submit(core, group.Outputs);

    public int Submit(Span<byte> batch, out Refusal refusal) => Submitter.Submit(batch, out refusal);

    public bool Flush() => Executions?.TryStart() == true;

    public void ForwardLinkChanged(in LinkEvent change) => Submitter.Forwarding.LinkChanged(change);

    public void RequestLevel(int level) => core.RequestLevel(level);

    public bool TryStage(in PersistItem item) => RaftRecords.TryStage(loop, group.Context, item);

    public void EndTurn() => _transfers?.Complete(group.Outputs);

    public ulong EndOfBatch(ulong first, ulong last) => _digests.EndOf(first, last);

    public void Executed(ReadOnlySpan<byte> records, ulong last)
    {
        if (_digests.IsPoint(last))
        {
            _digest = _digests.Now();
        }
    }

    public void Applied(ReadOnlySpan<byte> records, ulong last)
    {
        if (_digests.IsPoint(last))
        {
            _digests.Taken(last, _digest);
        }

        Executions?.Applied();
    }

    public void Restored() => _digests.Replaced();

    public void MembersChanged(Configuration before, Configuration after)
    {
        Incarnations.MembersChanged(before, after, core.Status.Leader);
        _nodes.ReportAgain(group);
    }

    public ulong Rewrite(ulong first, ulong last) => core.Rewrite(first, last, group.Outputs);

    public string? ExplainRole(in CoreStatus before) => RoleReasons.Describe(group.Context, core, before);

    public PeerProgress ProgressOf(uint replica) => core.ProgressOf(replica);

    public void ChangeMembers(MemberChange change, TaskCompletionSource<MembershipOutcome> done) =>
        MemberChanges.Add(change, done);

    public void ForceRecovery(TaskCompletionSource<MembershipOutcome> done) => MemberChanges.Force(done);

    public ValueTask<TransferResult> TransferAsync(uint target, long withinNs, TransferKind kind = default)
    {
        if (group.Context.IsStopped(out Refusal refusal))
        {
            return new ValueTask<TransferResult>(new TransferResult(0, 0, refusal));
        }

        Task<TransferResult>? result = Transfers.TryAdd(target, withinNs, kind);
        if (result is null)
        {
            refusal = new Refusal(RefusalCode.QueueFull, LeaderTransfers.WaitingMax);
            return new ValueTask<TransferResult>(new TransferResult(0, 0, refusal));
        }

        group.RequestArrived();
        return new ValueTask<TransferResult>(result);
    }

    public void BeginClose()
    {
        long withinNs = ShardContext.Nanoseconds(loop.Shard.Options.CloseTimeout);
        bool hasOthers = group.Configuration.Members.Length > 1;
        if (hasOthers && withinNs > 0 && core.Status.Role == Role.Leader)
        {
            _ = Transfers.TryAdd(0, withinNs, TransferKind.Requested);
            group.Signal();
        }
    }

    public bool TryStageStop()
    {
        // A sole voter needs no record. A new hard state would hide that a vote may be lost.
        // A traced core follows the specification, in which a restart forgets the commit index.
        if (core is not RaftCore { State: { IsAlone: false, CommitProof.IsValid: true } state }
            || !core.Status.Repair.IsIntact || group.Context.IsInternal || loop.Shard.Log.IsOnReserve
            || state.CommitIndex < group.Context.RestartIndex)
        {
            return true;
        }

        var item = new PersistItem(PersistKind.HardState, 0, state.Term, state.Vote, state.CommitIndex, 0, 0);
        ulong ranIndex = GroupReleases.Of(group)?.RanIndex ?? 0;
        var stop = new CleanStop(state.CommitProof, state.LastIndex, state.Log.LastTerm, ranIndex);
        return RaftRecords.StageHardState(loop, group.Context, item, stop);
    }

    public void Stop(Refusal refusal)
    {
        if (!_isStopped)
        {
            _isStopped = true;
            _nodes.Faulted.Add(group);
            _memberChanges?.EndAll();
            Executions?.Stop();
        }

        Volatile.Read(ref _transfers)?.EndAll(refusal);
    }

    /// <summary>Sets flags on the bootstrap requests, for replicas that do not have the group open.</summary>
    internal void FlagBootstrap(ushort flags) => (core as RaftCore)?.State.BootstrapFlags = flags;

    private void ReceiveHeartbeat(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        ulong bytes = loop.Shard.Transport.BulkBytesFrom(header.From);
        core.ReportReceiving(bytes != _bulkBytes);
        _bulkBytes = bytes;
        _ = PassToCore(header, body);
    }

    private void ReportIfOverdue()
    {
        (ShardContext shard, long sinceNs) = (loop.Shard, group.View.Sample.CommitWaitsSinceNs);
        if (sinceNs != 0 && shard.Now >= long.Max(sinceNs + (shard.CommitStallNs / 2), _overdueAtNs))
        {
            _overdueAtNs = shard.Now + shard.ProposalTimeoutNs;
            core.ReportOverdue(group.Outputs);
        }
    }

    /// <summary>Whether a follower must ignore a frame of entries to keep log space for trim markers.</summary>
    /// <remarks>The leader sends the entries again later. A new leader's first entries are accepted if it may need
    /// this replica to commit them: until then nothing is applied, so no snapshot could be taken.</remarks>
    private bool LacksSpaceFor(in FrameHeader header, ReadOnlySpan<byte> body) =>
        loop.Shard.Log.IsOnReserve
        && AppendEntriesBody.TryRead(body, group.Id, out AppendEntriesBody append, out _)
        && append.EntryCount > 0
        && (group.Suffix.LastTerm == header.Term || append.Proof.Term == header.Term);

    /// <summary>Until a group has formed, its initial members are the cluster's current voters.</summary>
    /// <remarks>A replica that opened the group in order to join may just not have been added yet. It bootstraps only
    /// if another replica tries to, if it was added to all groups, or if its options list exactly the voters.</remarks>
    /// <returns>Whether the group follows the roster.</returns>
    private bool FollowRoster(bool isRequested)
    {
        if (loop.Shard.Roster is not { Voters: var voters } roster || !Roster.Spans(group.Options)
            || voters.Length > Limits.ReplicasMax || !voters.Contains(loop.Shard.Replica) || core is not RaftCore raft)
        {
            return false;
        }

        raft.State.IsClusterMember = true;
        bool mayBegin = isRequested || roster.WasAdded
            || (!loop.Shard.Options.Join && voters.SequenceEqual(roster.Configured));
        int level = int.Min(loop.Shard.Options.FeatureLevel, FeatureLevels.Newest);
        Bootstrap.Replan(raft.State, roster.WithoutUnrestored(group.Id, voters), level, mayBegin);
        if (Bootstrap.IsPending(raft.State) && raft.State.Options.Backup == 0)
        {
            ExcuseAbsent(raft.State, roster);
        }

        return true;
    }

    /// <summary>Replicas that start together have time to connect first.</summary>
    private void ExcuseAbsent(RaftState state, Roster roster)
    {
        Configuration plan = state.Options.InitialMembers!;
        Span<ulong> absent = stackalloc ulong[Limits.ReplicasMax];
        absent = absent[..plan.Members.Length];
        absent.Clear();

        // The members that are down must be known to support the level that the group needs.
        int level = group.Context.Machine is IReleasedMachine ? FeatureLevels.Secrets : plan.Level;
        if (loop.Shard.Now >= group.Context.EmptyUntilNs && roster.Level >= level)
        {
            MajorityStart.FindAbsent(loop, roster, group.Id, plan, absent);
        }

        Bootstrap.Excuse(state, absent);
    }

    private static bool IsFromFormedGroup(in FrameHeader header, ReadOnlySpan<byte> body) =>
        (MessageType)header.Type == MessageType.FoundReply && BootstrapBody.TryRead(body, out BootstrapBody reply)
        && reply.Epoch != 0;

    private void ReceiveBootstrap(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (loop.Shard.Roster?.MayBeFounder(loop.Shard.Now) == false && !IsFromFormedGroup(header, body))
        {
            return;
        }

        bool wasWaiting = group.Suffix.Configurations.Latest.Epoch == 0 && core.Status.RemovedAt == 0;
        bool isRequest = (MessageType)header.Type == MessageType.FoundRequest;
        if (isRequest && core is RaftCore raft && BootstrapBody.TryRead(body, out BootstrapBody request)
            && Bootstrap.LacksBackup(raft.State, request))
        {
            loop.Shard.Roster?.RecordUnrestored(group.Id, header.From);
        }

        bool mayDiffer = FollowRoster(isRequest);
        ReceiveResult result = PassToCore(header, body);
        if (result == ReceiveResult.Stranger && !mayDiffer && core.Progress.MissingInitialMembers != 0)
        {
            BootstrapWait.ReportDisagreement(group.Context, header.From);
        }
        else if (wasWaiting && core.Status.RemovedAt != 0)
        {
            BootstrapWait.ReportExclusion(group.Context, header.From);
        }
    }

    private ReceiveResult PassToCore(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        var type = (MessageType)header.Type;
        var message = new MessageHeader(
            type, header.Group, header.From, header.To, header.Term, header.Sequence, header.Correlation, header.Flags);
        ReceiveResult result = core.Receive(new Message(message, body), group.Outputs);
        loop.Shard.Counters.Count(result);

        // The core needs no snapshot of entries that it holds, but a state that is being rebuilt does.
        bool isWanted = result == ReceiveResult.Accepted
            || (result == ReceiveResult.Stale && group.Context.IsRebuilding && header.Term == core.Status.Term);
        if (isWanted && type == MessageType.InstallSnapshot)
        {
            _snapshots.OnChunk(header, body);
        }

        if (result == ReceiveResult.Accepted && type == MessageType.InstallReply)
        {
            _snapshots.OnReply(header, body);
        }

        if (result == ReceiveResult.NewerLevel)
        {
            loop.Fail(group, new EngineFault(
                $"replica {header.From} leads group '{group.Name}' at a feature level above "
                + $"{loop.Shard.Options.FeatureLevel}, the newest that this replica supports: install the newer "
                + "build here, nothing is lost",
                null));
        }

        if (result == ReceiveResult.Contradiction)
        {
            loop.Fail(group, new EngineFault(
                $"replica {header.From} sent a {type} of term {header.Term} that contradicts what is proven here; "
                + "compare the replicas' logs before restarting. If all were restored from snapshots of their "
                + "volumes, restore them again and start the newest copy first", null));
        }

        return result;
    }
}
