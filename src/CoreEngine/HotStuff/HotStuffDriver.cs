using System;
using System.Threading.Tasks;
using CoreEngine.Checkpoints;
using CoreEngine.Context;
using CoreEngine.IO.Log;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Proposals;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.HotStuff;

/// <summary>Runs a HotStuff group in the event loop: routes frames, batches proposals and drives the timers.</summary>
internal sealed class HotStuffDriver : IGroupDriver, IByzantineDriver
{
    private static readonly Refusal Unsupported = new(RefusalCode.NotSupportedByProtocol);

    private readonly EngineLoop _loop;
    private readonly GroupRuntime _group;
    private readonly IdleSessions _sessions;
    private readonly RejectedCommands _rejected;
    private readonly long[] _dropped = new long[(int)DropReason.OverBudget + 1];
    private long _heartbeatAt;
    private ulong _copiesTicket;

    internal HotStuffDriver(
        EngineLoop loop, GroupRuntime group, LedgerState state, RecoveredLedger recovered, ulong settings)
    {
        (_loop, _group, Evidence) = (loop, group, recovered.Evidence);
        Evidence.Open(state.Ring.Scheme);
        Writes = new LogWrites(loop.Shard, group.Context);
        Ledger = new Ledger(group.Context, Writes, state);
        Links = new GroupLinks(loop.Shard, loop.Peers, group.Context, Ledger, settings, () => Consensus!.Core.IsVoting);
        Pace = new RoundPace(loop.Shard, Links, Writes);
        Batches = new OwnBatches(loop, group);
        Reads = new OrderedReads(loop.Shard, group.Context, this);
        Reconfigurations = new Reconfigurations(loop, group, this);
        Reserve = new LogReserve(loop.Shard, group.Context, this, loop.Proposals.RingMemory);
        Consensus = new Consensus(loop.Shard, group, recovered.Votes, this, _dropped);
        CatchUp = new CatchUp(loop.Shard, group.Context, Links, Consensus, Ledger);
        SyncServer = new SyncServer(loop.Shard, group, Links);
        Health = new MemberHealth(group.Context, Links, Evidence, () => Consensus!.Core.HasBadSigner);
        Probe = new LeaderProbe(group.Context, Links, Consensus, Batches);
        _sessions = new IdleSessions(loop.Shard, group);
        _rejected = new RejectedCommands(loop.Shard, group, Links, Batches, Consensus);
        group.Sessions.HasSignedEntries = true;
        group.Sessions.SignedKeyScale = group.Options.KeyScale;
        EndTurn();
    }

    public long Deadline => long.Min(long.Min(_heartbeatAt, Writes.HeldUntilNs), SyncServer.Deadline);

    public bool HasWork => _group.QueueHeldSince != 0 && Obstacle.Code == RefusalCode.None && Batches.HasCapacity;

    public bool DelaysClose => Writes.IsHolding || (AwaitsCommit && Links.HasQuorum);

    public bool RotatesLeaders => _group.Options.Byzantine!.RoundsPerLeader > 0;

    public bool IsRewriting => _copiesTicket > Writes.DurableTicket;

    public int CommandBytesMax => CommandBatch.CommandBytesMax;

    public Refusal SubQuorumRefusal => Unsupported;

    public KeyRing Ring => Ledger.State.Ring;

    public bool NeedsSnapshot => CatchUp.NeedsSnapshot || Reserve.NeedsSnapshot || JoiningKeys is not null;

    public ProposalQueue? ReserveQueue => Reserve.Queue;

    public KeyRing? JoiningKeys => Consensus.JoiningKeys;

    public int RemainingFaults => Health.RemainingFaults;

    internal LogReserve Reserve { get; }

    internal LogWrites Writes { get; }

    internal Ledger Ledger { get; }

    internal GroupLinks Links { get; }

    internal RoundPace Pace { get; }

    internal OwnBatches Batches { get; }

    internal OrderedReads Reads { get; }

    internal Reconfigurations Reconfigurations { get; }

    internal Consensus Consensus { get; }

    internal EvidenceStore Evidence { get; }

    internal CatchUp CatchUp { get; }

    internal Readiness Readiness { get; } = new();

    internal SyncServer SyncServer { get; }

    internal MemberHealth Health { get; }

    internal LeaderProbe Probe { get; }

    /// <summary>Any thread. Its fields may come from two consecutive turns.</summary>
    internal HotStuffStatus Status { get; private set; }

    internal bool CanCommit => Obstacle.Code == RefusalCode.None && !Consensus.Core.IsChangingLeader;

    /// <summary>Why a new batch could not commit now, or default.</summary>
    private Refusal Obstacle =>
        !Consensus.Core.IsVoting ? new(RefusalCode.NotSigningMember)
        : Reserve.FullReplica != 0 ? new(RefusalCode.LogFull, Reserve.FullReplica)
        : !Links.HasQuorum ? new(RefusalCode.TooFewReachable)
        : default;

    public bool IsSnapshotAwaited(ulong after) => Reserve.IsSnapshotAwaited(after);

    public bool MayFetch(uint replica) => Links.IsMemberOrInvited(replica);

    public ReadOnlySpan<byte> RingAt(ReadOnlySpan<byte> marker) =>
        BlockMarker.TryRead(marker, out var read) && LedgerState.TryReadRoster(read.State, out _, out var roster)
            ? roster[..(1 + (roster[0] * MemberKey.Bytes))]
            : default;

    public void Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        try
        {
            if (Links.Admit(header) is not { } peer)
            {
                Count(DropReason.Malformed);
                return;
            }

            // Only the leader verifies a vote on arrival.
            var type = (MessageType)header.Type;
            bool isVerified = type is MessageType.HotStuffTimeout or MessageType.HotStuffProposal
                || (type == MessageType.HotStuffVote && Consensus.Core.Leader == _loop.Shard.Replica);
            DropReason reason = Dispatch(peer, header, body);
            Links.Track(peer, header, body.Length, reason);
            Count(reason);
            if (isVerified && reason is DropReason.Forged or DropReason.None)
            {
                peer.HasBadSignature = reason == DropReason.Forged;
            }
        }
        catch (Exception error)
        {
            // A peer's message must not stop the shard's other groups.
            Fail($"on a message of type {header.Type} from replica {header.From}", error);
        }
    }

    public bool Step()
    {
        Reserve.Step();
        if (_loop.Shard.Now >= _heartbeatAt)
        {
            _heartbeatAt = _loop.Shard.Now + ShardContext.Nanoseconds(_loop.Shard.Options.Heartbeat);
            Pace.Measure(Ring, Consensus.Core.Leader);
            Links.Announce();
            Links.ProbeDeliveries();
            Consensus.CheckKey();
            CatchUp.Check();
            Reconfigurations.Readiness?.Poll();
            Health.Check(Ring);
            Probe.Check(canSubmit: Obstacle.Code == RefusalCode.None);
            Batches.Expire();
            _rejected.WithdrawIfBlocked();
            Reads.Expire(Obstacle);
            _sessions.Expire(Obstacle);
            Readiness.Update(CanCommit, Links, Ring, _group.Suffix.LastIndex);
        }

        if (Health.IsOutdated)
        {
            Health.Check(Ring);
        }

        SyncServer.Step();
        Reconfigurations.Step(Obstacle);
        return false;
    }

    public long? PatienceNs => Batches.PatienceNs;

    public int Submit(Span<byte> batch, out Refusal refusal)
    {
        refusal = Obstacle;
        if (refusal.Code != RefusalCode.None)
        {
            return 0;
        }

        if (!Batches.HasCapacity)
        {
            refusal = new Refusal(RefusalCode.QueueFull, (ulong)_group.Slots.InUse);
            return 0;
        }

        Batches.Add(batch, default);
        return batch.Length;
    }

    public bool Flush()
    {
        Reads.Grant();
        Reads.Query();

        // Waiting writes get the next batch, which serves the reads too. Otherwise steady reads would take every one.
        if (Reads.NeedsBatch && _group.QueueHeldSince == 0 && Batches.HasControlCapacity
            && Obstacle.Code == RefusalCode.None)
        {
            Batches.Add(default, default);
        }

        Reserve.Flush();
        Tick();
        Reads.Grant();
        if (_loop.Shard.Now >= Writes.HeldUntilNs || _group.Snapshots.IsDue)
        {
            Writes.ReleaseEntries();
        }

        if (Consensus.Core.Fault is { } fault)
        {
            _group.Fail(new EngineFault(fault, null));
        }

        return false;
    }

    public bool TryStage(in PersistItem item) => Writes.TryStage();

    public BlockPart? NextBlockPart(ulong index) => Writes.NextPart(index);

    public void EndTurn() => Status = new HotStuffStatus
    {
        Epoch = Consensus.Ring.Epoch,
        Term = Consensus.Core.Term,
        Height = Consensus.Core.Height,
        IsVoting = Consensus.Core.IsVoting,
        ToleratedFaults = Consensus.Ring.Faults,
        RemainingFaults = RemainingFaults,
        Dropped = new DroppedMessages
        {
            Malformed = Dropped(DropReason.Malformed),
            Forged = Dropped(DropReason.Forged),
            Stale = Dropped(DropReason.Stale),
            NonMember = Dropped(DropReason.NonMember),
            OverBudget = Dropped(DropReason.OverBudget),
        },
    };

    public void MembersChanged(Configuration before, Configuration after) => _heartbeatAt = 0;

    public ulong Rewrite(ulong first, ulong last)
    {
        last = ulong.Min(last, _group.Frontiers.Durable);
        if (IsRewriting || !_group.Suffix.TryRange(first, last, int.MaxValue, _loop.StageBytesMax, out var range))
        {
            return first - 1;
        }

        last = first + (ulong)range.Count - 1;
        _copiesTicket = Writes.Copies(first, last, _group.Suffix.Bytes(range));
        return last;
    }

    public bool AwaitsCommit => Batches.OldestAwaited is not null;

    public long ProposalWaitsSinceNs => Batches.OldestAwaited?.SinceNs ?? long.MaxValue;

    public string? ExplainRole(in CoreStatus before) =>
        _group.Core.Status.Term != before.Term && Consensus.Core.FollowsTimeout ? "a quorum timed out the last term"
        : _group.Core.Status.Leader != 0 ? null
        : Links.HasQuorum ? "the leader is unreachable or does not vote" : "no quorum is reachable";

    public PeerProgress ProgressOf(uint replica) =>
        Links.Peers.Find(peer => peer.Replica == replica) is { ValidUntilNs: not 0 } report
            ? new PeerProgress(
                report.ValidUntilNs - ShardContext.Nanoseconds(_loop.Shard.Options.ElectionMax),
                report.LastIndex,
                report.LastIndex < _group.Suffix.BaseIndex,
                report.IsVoting,
                report.ClockOffsetNs)
            : default;

    public void ChangeMembers(MemberChange change, TaskCompletionSource<MembershipOutcome> done) =>
        done.SetResult(new MembershipOutcome(Outcome.Refused, 0, Unsupported));

    public void ForceRecovery(TaskCompletionSource<MembershipOutcome> done) =>
        done.SetResult(new MembershipOutcome(Outcome.Refused, 0, Unsupported));

    public ValueTask<TransferResult> TransferAsync(uint target, long withinNs, TransferKind kind = default) =>
        new(new TransferResult(0, 0, Unsupported));

    public bool TryStageStop()
    {
        if (!Writes.IsHolding)
        {
            return true;
        }

        // Held entries may have been applied, and the close timeout can end before they are due.
        PersistItem held = Writes.TakeHeld();
        _group.Backlog.Add(held, _group.Suffix.BytesAfter(held.First - 1));
        return Persister.TryStageStop(_loop, _group);
    }

    public void Stop(Refusal refusal)
    {
        Batches.Abandon();
        Reconfigurations.Fail(refusal);
    }

    public ulong EndOfBatch(ulong first, ulong last) => last;

    public void Executed(ReadOnlySpan<byte> records, ulong last)
    {
    }

    public void Applied(ReadOnlySpan<byte> records, ulong last) => Ledger.Applied(records, last);

    public void Restored()
    {
    }

    /// <summary>Ticks the core, which then validates and delivers blocks from peers.</summary>
    internal void Tick()
    {
        try
        {
            Consensus.Tick();
        }
        catch (Exception error)
        {
            // A peer's block must not stop the shard's other groups.
            Fail("while signing, voting or committing", error);
        }
    }

    /// <summary>The group's state may be inconsistent, but the shard's other groups are not affected.</summary>
    private void Fail(string when, Exception error) => _group.Fail(new EngineFault(
        $"an error occurred {when}: {error.Message}; repair your ISigner if it threw, or else report the error, and "
        + "restart this replica",
        error)
    { IsTransient = true });

    private long Dropped(DropReason reason) => _dropped[(int)reason];

    private void Count(DropReason reason)
    {
        _dropped[(int)reason]++;
        _loop.Shard.Counters.Count(reason switch
        {
            DropReason.None => ReceiveResult.Accepted,
            DropReason.NonMember => ReceiveResult.Stranger,
            DropReason.Malformed or DropReason.Forged => ReceiveResult.Malformed,
            _ => ReceiveResult.Stale,
        });
    }

    private DropReason Dispatch(PeerReport peer, in FrameHeader header, ReadOnlySpan<byte> body) =>
        (MessageType)header.Type switch
        {
            MessageType.HotStuffStatus => Links.ReadStatus(peer, header, body),
            MessageType.HotStuffSyncRequest => SyncServer.Request(peer, header.LogIndex, body),
            MessageType.HotStuffSyncReply => CatchUp.Receive(peer, header.LogIndex, body),
            MessageType.HotStuffBatch => _rejected.ReceiveBatch(header, body),
            MessageType.HotStuffRejection => _rejected.ReceiveRejection(header, body),
            MessageType.HotStuffKeyQuery or MessageType.HotStuffKeyReply => ReceiveKey(header, body),
            _ => Consensus.Receive(header, body),
        };

    private DropReason ReceiveKey(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (body.Length != VerifyingKey.Bytes)
        {
            return DropReason.Malformed;
        }

        var key = VerifyingKey.Read(body);
        if ((MessageType)header.Type == MessageType.HotStuffKeyReply)
        {
            return Reconfigurations.Readiness?.Receive(header.From, key, header.KeyState) ?? DropReason.Stale;
        }

        _ = Links.Send(header.From, MessageType.HotStuffKeyReply, (ulong)Consensus.StateOf(key), body);
        return DropReason.None;
    }
}
