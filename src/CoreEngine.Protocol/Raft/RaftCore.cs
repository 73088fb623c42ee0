using System;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Modes;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>One replica of one Raft group. Dispatches each event to the class that implements its rule.</summary>
/// <remarks>Owned by the shard's thread. The same events give the same outputs.</remarks>
internal sealed class RaftCore : IRaftCore
{
    private readonly RaftState _state;
    private LogTime _time;
    private ClockSteps _steps;

    /// <param name="recovered">The state read from disk. The core takes ownership of its log.</param>
    internal RaftCore(RaftOptions options, in RaftRecovery recovered) => _state = new RaftState(options, recovered);

    /// <summary>
    /// The in-memory log. The loop copies entries from it, then calls <see cref="LogSuffix.ReleaseThrough"/>.
    /// </summary>
    internal LogSuffix Log => _state.Log;

    internal Frontiers Frontiers => _state.Frontiers;

    /// <summary>The certificate for the commit index; default until the first commit is known.</summary>
    internal CommitCertificate CommitProof => _state.CommitProof;

    /// <inheritdoc/>
    public AuthorityCertificate Authority => _state.Authority;

    /// <inheritdoc/>
    public long? OverlapNs => Succession.IsConfirmed(_state) ? Succession.OverlapNs(_state) : null;

    /// <summary>For tests and the simulator's checkers.</summary>
    internal RaftState State => _state;

    /// <inheritdoc/>
    public CoreStatus Status =>
        new(_state.Role, _state.Term, _state.Leader, ModeNow(), Removal.EpochOf(_state), RepairReport.Of(_state));

    /// <inheritdoc/>
    public CoreProgress Progress => ProgressFacts.Of(_state);

    /// <inheritdoc/>
    public long Deadline
    {
        get
        {
            if (_state.Turn == 0 || _state.IsNoticeAwaited)
            {
                return _state.NowNs;
            }

            if (Bootstrap.IsPending(_state))
            {
                return _state.BootstrapDeadlineNs;
            }

            long deadline = _state.Role == Role.Leader ? SlowHeartbeats.DeadlineNs(_state) : _state.ElectionDeadlineNs;
            deadline = _state.IsQuiescent ? long.MaxValue : deadline;
            deadline = long.Min(deadline, LeaderTransfer.Deadline(_state));
            deadline = CorruptionRules.NeedsRepair(_state) ? long.Min(deadline, _state.Repair.DeadlineNs) : deadline;
            deadline = _state.IsNoticeOwed ? long.Min(deadline, _state.NoticeDeadlineNs) : deadline;
            deadline = long.Min(deadline, long.Min(Lease.Deadline(_state), ClosedTime.Deadline(_state)));
            return long.Min(
                deadline, _state.Role == Role.Leader ? LeaderReads.Deadline(_state) : FollowerReads.Deadline(_state));
        }
    }

    /// <inheritdoc/>
    public void Tick(long monotonicNs, long wallNs, Outputs outputs)
    {
        Invariant.Holds(monotonicNs >= _state.NowNs || _state.Turn == 0);
        Lease.BeginTurn(_state, monotonicNs);
        _state.NowNs = monotonicNs;
        _state.WallNs = _time.Advance(monotonicNs, wallNs, _state.Clock.Last, _state.Role == Role.Leader);
        _state.Log.BeginTurn(UnneededThrough());
        DiskStepDown.BeginTurn(_state);
        DiskLag.BeginTurn(_state);
        if (_state.Turn++ == 0)
        {
            Election.RestartTimer(_state);
            if (_state.IsAlone)
            {
                // The only voter need not wait for a timeout.
                _state.ElectionDeadlineNs = monotonicNs;
            }
        }

        LeaderTransfer.Tick(_state, outputs);
        RepairClient.Tick(_state, outputs);
        if (_state.Role == Role.Leader)
        {
            TickLeader(outputs);
        }
        else
        {
            TickFollower(outputs);
        }
    }

    /// <inheritdoc/>
    public bool IsCampaignDue(long monotonicNs) => _state.Role != Role.Leader && !_state.IsQuiescent
        && monotonicNs >= _state.ElectionDeadlineNs && _state.Turn > 0 && !Bootstrap.IsPending(_state)
        && !_state.IsAlone;

    /// <inheritdoc/>
    public void HoldCampaign(long monotonicNs) => ElectionTimer.Restart(_state, monotonicNs);

    /// <inheritdoc/>
    public void ReportLoad(bool isCrowded, long noticeDelayNs) =>
        (_state.IsCrowded, _state.BusyNoticeDelayNs) = (isCrowded, noticeDelayNs);

    /// <inheritdoc/>
    public void ReportReceiving(bool isReceiving) => _state.Stall.IsReceiving = isReceiving;

    /// <inheritdoc/>
    public void ReportLogProgress(long monotonicNs) =>
        _state.DiskProgressNs = long.Max(_state.DiskProgressNs, monotonicNs);

    /// <inheritdoc/>
    public void ReportOverdue(Outputs outputs) => FollowerAppend.ReportOverdue(_state, outputs);

    /// <inheritdoc/>
    public RoleCauses Causes => RoleCauses.Of(_state);

    /// <inheritdoc/>
    public bool DefersDurable => SlowHeartbeats.DefersDurable(_state);

    /// <inheritdoc/>
    public bool HasSlowHeartbeats => SlowHeartbeats.AreOn(_state);

    /// <inheritdoc/>
    public bool IsQuiescent => _state.IsQuiescent;

    /// <inheritdoc/>
    public ProposeResult Propose(ProposalReader proposals, Outputs outputs)
    {
        Quiescence.WakeLeader(_state, outputs);
        Quiescence.Touch(_state);
        return _steps.Report(_state, _time, outputs) ?? Replication.Propose(_state, proposals, outputs);
    }

    /// <inheritdoc/>
    public ReceiveResult Receive(in Message message, Outputs outputs)
    {
        int member = _state.Quorum.IndexOf(message.Header.From);
        bool isOurs = message.Header.Group == _state.Options.Group && message.Header.To == _state.Options.Replica;
        if (!isOurs || message.Header.From is 0 || message.Header.From == _state.Options.Replica)
        {
            return ReceiveResult.Stranger;
        }

        // A candidate or leader may be a member that we do not know yet. Replies need a member index.
        if (member < 0 && !ConfigurationRule.IsOpenToNonMembers(message.Header.Type))
        {
            return ReceiveResult.Stranger;
        }

        if (!RecoveryFence.Admits(_state, message.Header, outputs))
        {
            return ReceiveResult.Stranger;
        }

        // Before bootstrap completes, a replica makes no promises.
        if (Bootstrap.IsPending(_state)
            && message.Header.Type is not (MessageType.FoundRequest or MessageType.FoundReply))
        {
            return ReceiveResult.Stranger;
        }

        // Reject terms so large that later elections could overflow.
        if (message.Header.Term is 0 or > long.MaxValue)
        {
            return ReceiveResult.Malformed;
        }

        ProgressFacts.RecordMessage(_state, member);

        // A replica that may have lost its vote handles only repair until it has an upper bound on that term.
        bool isRepair = message.Header.Type is MessageType.RepairRequest or MessageType.RepairReply;
        if ((_state.Repair.PossibleLoss & StateLoss.Vote) != 0 && !isRepair)
        {
            return ReceiveResult.Stale;
        }

        Quiescence.OnReceive(_state, member, message.Header);
        return message.Header.Type switch
        {
            MessageType.RepairRequest => RepairServer.OnRequest(_state, member, message, outputs),
            MessageType.RepairReply => RepairClient.OnReply(_state, member, message, outputs),
            MessageType.PreVoteRequest => Election.OnPreVoteRequest(_state, message, outputs),
            MessageType.PreVoteReply => Election.OnPreVoteReply(_state, member, message, outputs),
            MessageType.VoteRequest => Election.OnVoteRequest(_state, message, outputs),
            MessageType.VoteReply => Election.OnVoteReply(_state, member, message, outputs),
            MessageType.AppendEntries => FollowerAppend.OnAppendEntries(_state, message, outputs),
            MessageType.AppendReply => Replication.OnAppendReply(_state, member, message, outputs),
            MessageType.DurableNotice => PairQuorum.OnNotice(_state, message, outputs),
            MessageType.Quiesce => Quiescence.OnQuiesce(_state, member, message, outputs),
            MessageType.InstallSnapshot => FollowerAppend.OnInstallSnapshot(_state, message, outputs),
            MessageType.InstallReply => Replication.OnInstallReply(_state, member, message, outputs),
            MessageType.ReadIndexRequest => LeaderReads.OnRequest(_state, member, message, outputs),
            MessageType.ReadIndexReply => FollowerReads.OnReply(_state, message, outputs),
            MessageType.Removed => Removal.OnNotice(_state, message),
            MessageType.FenceRequest => RecoveryFence.OnRequest(_state, message.Header, outputs),
            MessageType.FenceReply => RecoveryFence.OnReply(_state, message.Header),
            MessageType.Forgotten => RollbackDetection.OnNotice(_state, message, outputs),
            MessageType.FoundRequest => Bootstrap.OnRequest(_state, message, outputs),
            MessageType.FoundReply => Bootstrap.OnReply(_state, message, outputs),
            MessageType.TimeoutNow => LeaderTransfer.OnTimeoutNow(_state, message, outputs),
            MessageType.Transfer => LeaderTransfer.OnTransfer(_state, message, outputs),
            _ => ReceiveResult.Malformed,
        };
    }

    /// <inheritdoc/>
    public void Persisted(ulong ticket, Outputs outputs) => Durability.OnPersisted(_state, ticket, outputs);

    /// <inheritdoc/>
    public void ReportSpace(bool hasSpace) => DiskStepDown.RecordSpace(_state, hasSpace);

    /// <inheritdoc/>
    public void ReportCredit(int inflightBytes) => _state.InflightCreditBytes = inflightBytes;

    /// <inheritdoc/>
    public void HastenCommitNotice() => _state.NoticeDeadlineNs = _state.NowNs;

    /// <inheritdoc/>
    public void Applied(ulong index, Outputs outputs) => _state.Frontiers.Apply(new ApplyResult(index));

    /// <inheritdoc/>
    public bool HoldsLease(long nowNs) => Lease.Holds(_state, nowNs);

    /// <inheritdoc/>
    public void Read(ulong readId, Outputs outputs, ReadKind kind = ReadKind.Barrier)
    {
        Quiescence.Touch(_state);
        if (kind == ReadKind.Lease)
        {
            Lease.Read(_state, readId, outputs);
        }
        else if (_state.Role == Role.Leader)
        {
            LeaderReads.Add(_state, readId, LeaderReads.LocalCaller, 0, outputs, isOfKey: kind == ReadKind.Key);
        }
        else
        {
            FollowerReads.Add(_state, readId, outputs);
        }
    }

    /// <inheritdoc/>
    public ChangeResult ChangeMembers(MemberChange change, Outputs outputs)
    {
        Quiescence.Touch(_state);
        return MembershipChange.Propose(_state, change, outputs);
    }

    /// <inheritdoc/>
    public ChangeResult ForceRecovery(Outputs outputs) => ForcedRecovery.Force(_state, outputs);

    /// <inheritdoc/>
    public void Transfer(ulong transferId, uint target, long withinNs, Outputs outputs, TransferKind kind = default)
    {
        Quiescence.Touch(_state);
        LeaderTransfer.Request(_state, transferId, target, withinNs, kind, outputs);
    }

    /// <inheritdoc/>
    public void Loaded(uint peer, ulong first, ulong last, Outputs outputs)
    {
        int member = _state.Quorum.IndexOf(peer);
        if (member >= 0 && member == _state.Self)
        {
            RepairServer.OnLoaded(_state, first, last, outputs);
        }
        else if (member >= 0)
        {
            // If the group has quiesced meanwhile, wake it to send the entries.
            Quiescence.TouchLeader(_state);
            Replication.OnLoaded(_state, member, first, last, outputs);
        }
    }

    /// <inheritdoc/>
    public bool Unreadable(ulong first, ulong last, Outputs outputs)
    {
        Quiescence.Touch(_state);
        return RuntimeCorruption.TryRecord(_state, first, last, outputs);
    }

    /// <inheritdoc/>
    public bool IsCopying => _state.Repair.CopiesTicket != 0;

    /// <inheritdoc/>
    public ulong Rewrite(ulong first, ulong last, Outputs outputs) =>
        RuntimeCorruption.Rewrite(_state, first, last, outputs);

    /// <inheritdoc/>
    public ulong SnapshotPeers => SnapshotRule.Waiting(_state);

    /// <inheritdoc/>
    public (ulong Incarnation, ushort Flags) ReplyIdentity => (_state.Incarnation, ForcedRecovery.ReplyFlags(_state));

    /// <inheritdoc/>
    public LogTime Time => _time;

    /// <inheritdoc/>
    public void RequestLevel(int level) => LevelRule.Request(_state, level);

    /// <inheritdoc/>
    public int IndexOf(uint replica) => _state.Quorum.IndexOf(replica);

    /// <inheritdoc/>
    public uint ReplicaAt(int member) => _state.Quorum.ReplicaAt(member);

    /// <inheritdoc/>
    public ulong SlowestNeed() => SnapshotRule.SlowestNeed(_state);

    /// <inheritdoc/>
    public PeerProgress ProgressOf(uint replica) => ProgressFacts.OfPeer(_state, replica);

    /// <inheritdoc/>
    public bool TryConfigurationAt(ulong index, out ReadOnlyMemory<byte> section) =>
        ConfigurationSection.TryWrite(_state.Log.Configurations, index, out section);

    /// <inheritdoc/>
    public void Trim(in TrimCertificate proof, Outputs outputs) => SnapshotRule.Trim(_state, proof, outputs);

    /// <inheritdoc/>
    public bool TryFastForward(in TrimCertificate proof, Outputs outputs) =>
        SnapshotRule.TryFastForward(_state, proof, outputs);

    /// <inheritdoc/>
    public bool Install(in TrimCertificate proof, ReadOnlyMemory<byte> configuration, Outputs outputs) =>
        SnapshotRule.Install(_state, proof, configuration, outputs);

    /// <inheritdoc/>
    public void LinkChanged(uint peer, bool connected, Outputs outputs)
    {
        int member = _state.Quorum.IndexOf(peer);
        if (member >= 0 && member != _state.Self && !_state.IsQuiescent)
        {
            Replication.OnLinkChanged(_state, member, connected, outputs);
            if (!connected)
            {
                LeaderTransfer.OnLinkLost(_state, peer, outputs);
                Quiescence.OnLinkLost(_state, member);
            }
            else if (peer == _state.Leader)
            {
                FollowerReads.RequestAgain(_state, outputs);
            }
        }
    }

    /// <inheritdoc/>
    public void AppendRefused(uint peer, ulong first) => Replication.OnRefused(_state, peer, first);

    /// <inheritdoc/>
    public void PeerChanged(uint peer, PeerLiveness level, bool wasLost) =>
        Quiescence.OnPeerChanged(_state, peer, level, wasLost);

    /// <summary>Entries up to this index are applied here, and no follower is waiting for them.</summary>
    private ulong UnneededThrough()
    {
        ulong index = _state.Frontiers.Applied;
        for (int i = 0; _state.Role == Role.Leader && i < _state.Peers.Length; i++)
        {
            index = i == _state.Self ? index : ulong.Min(index, _state.Peers[i].Match);
        }

        return index;
    }

    private void TickLeader(Outputs outputs)
    {
        if (Quiescence.UpdateLeader(_state))
        {
            return;
        }

        CommitStall.Observe(_state);
        if (CheckQuorum.TryStepDown(_state, outputs) || DiskStepDown.TryStepDown(_state, outputs))
        {
            return;
        }

        if (MembershipChange.Advance(_state, outputs) || DiskLag.TryStepDown(_state, outputs)
            || CommitStall.TryStepDown(_state, outputs))
        {
            return;
        }

        SlowFlush.TryYield(_state, outputs);
        LeaderReads.Tick(_state, outputs);
        Lease.Tick(_state, outputs);
        ClosedTime.Tick(_state, outputs);
        if (SlowHeartbeats.IsDue(_state))
        {
            _state.HeartbeatDeadlineNs = _state.NowNs + _state.Options.HeartbeatNs;
            if (!Quiescence.TryRequest(_state, outputs))
            {
                Replication.Heartbeat(_state, outputs);
            }
        }

        if (_state.IsNoticeOwed)
        {
            Replication.SendNotices(_state, outputs);
        }
    }

    private void TickFollower(Outputs outputs)
    {
        FollowerReads.Tick(_state, outputs);
        if (Bootstrap.IsPending(_state))
        {
            Bootstrap.Tick(_state, outputs);
            return;
        }

        if (_state.IsQuiescent || _state.NowNs < _state.ElectionDeadlineNs)
        {
            return;
        }

        bool mayLead = ConfigurationRule.MayCampaign(_state) && CorruptionRules.MayLead(_state);
        if (ElectionTimer.WaitsForVote(_state))
        {
            _state.ElectionDeadlineNs = _state.NowNs + _state.Options.HeartbeatNs;
        }
        else if (mayLead && DiskStepDown.MayCampaign(_state) && !Handover.IsStandingBack(_state))
        {
            Election.StartPreVote(_state, outputs);
        }
        else
        {
            Election.Abstain(_state, outputs);
        }
    }

    private Mode ModeNow()
    {
        RaftOptions options = _state.Options;
        if (CorruptionRules.NeedsRepair(_state))
        {
            return Mode.Recovery;
        }

        if (_state.Role == Role.Leader)
        {
            bool isFresh = _state.IsQuiescent || CheckQuorum.SilenceNs(_state) <= options.ElectionMaxNs / 2;
            return isFresh && _state.HasCommittedInTerm ? Mode.Target : Mode.Degraded;
        }

        if (_state.Role == Role.Follower && _state.Leader != 0)
        {
            bool isFresh = _state.IsQuiescent || _state.TrustsLeaderNode
                || _state.NowNs - _state.LeaderContactNs <= 2 * options.HeartbeatNs;
            return isFresh ? Mode.Target : Mode.Degraded;
        }

        return _state.WasLed || _state.Role != Role.Follower ? Mode.Recovery : Mode.Floor;
    }
}
