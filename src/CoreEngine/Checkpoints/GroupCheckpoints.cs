using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Snapshots;

namespace CoreEngine.Checkpoints;

/// <summary>Assembles and steps the checkpoints, proofs and certified snapshots of a group that has keys.</summary>
internal sealed class GroupCheckpoints : IGroupStage
{
    private readonly GroupContext _group;
    private readonly CheckpointLedger _ledger;
    private readonly CheckpointOutbox _outbox;
    private readonly CheckpointVoter _voter;
    private readonly ThresholdCheckpoints _threshold;
    private readonly OutcomeSigner _outcomeSigner;
    private readonly SnapshotFetcher? _fetcher;
    private readonly GroupSnapshots _snapshots;
    private readonly ulong _lastAtOpen;
    private bool _lackedHistory;

    /// <summary>No entry has been applied beyond those found at opening.</summary>
    private bool _isStarting = true;

    internal GroupCheckpoints(GroupRuntime runtime)
    {
        (GroupContext group, Applier applier, GroupSnapshots snapshots) =
            (runtime.Context, runtime.Applier, runtime.Snapshots);
        var byzantine = runtime.Driver as IByzantineDriver;
        _group = group;
        _snapshots = snapshots;
        _lastAtOpen = group.Suffix.LastIndex;
        var scope = new SigningScope(group.Shard.Log.Identity.Cluster, group.Id, 0);
        _ledger = new CheckpointLedger(group.Options.Keys!.Trusted.CreateRing(scope), byzantine is not null)
        {
            RingAt = byzantine is null ? null : byzantine.RingAt,
        };
        _outbox = new CheckpointOutbox(group, runtime.Proposals.Queue, byzantine);
        SnapshotAgreement? agreement = byzantine is null
            ? null
            : new SnapshotAgreement(group.Shard, group, _ledger, byzantine.IsSnapshotAwaited);
        snapshots.Signed = new SignedSnapshots(_ledger, agreement);
        _voter = new CheckpointVoter(group, applier.Sessions, _ledger, _outbox, agreement);
        (applier.Outcomes, applier.Stages) = (_voter.Outcomes, applier.Stages.With(this));
        _threshold = new ThresholdCheckpoints(group, _outbox);
        Proofs = new ProofRequests(group, _ledger, snapshots.Signed, _threshold, applier.Sessions);
        _outcomeSigner = new OutcomeSigner(group, _ledger, _outbox, _voter.Outcomes);
        Outcomes = new OutcomeRequests(group, _ledger, _outbox, _voter.Outcomes, _outcomeSigner, Proofs);
        Handover = new SignerHandover(group, _ledger, _outbox, byzantine);
        if (byzantine is not null)
        {
            snapshots.Transfer = _fetcher = new SnapshotFetcher(group, snapshots, _ledger, _outbox, byzantine);
        }
    }

    internal ProofRequests Proofs { get; }

    internal OutcomeRequests Outcomes { get; }

    public bool IsBusy => Proofs.IsBusy || Outcomes.IsBusy;

    internal SignerHandover Handover { get; }

    public long Deadline => _outbox.Deadline;

    public ulong ApplyLimit => _voter.Limit;

    /// <summary>Replayed rounds have ended, and only a member with data and a leader can append entries.</summary>
    private bool MayPropose => !_group.IsClosing
        && _group.Frontiers.Applied >= ulong.Min(_lastAtOpen, _group.Suffix.LastIndex)
        && _group.Configuration.Find(_group.Shard.Replica) is { Kind: not MemberKind.Witness }
        && (_ledger.IsByzantine || _group.Core.Status.Leader != 0);

    /// <summary>Any thread. Null unless the group has keys.</summary>
    internal static GroupCheckpoints? Of(GroupRuntime runtime) => runtime.Stages.Find<GroupCheckpoints>();

    /// <summary>Any thread.</summary>
    internal static ValueTask<ProofResult> ProveAsync(
        GroupRuntime runtime, LineCoordinate coordinate, bool isPrivate, bool mustHaveRun, CancellationToken token)
    {
        if (coordinate.Group != runtime.Id || coordinate.Index == 0)
        {
            throw new ArgumentException(
                $"{coordinate} is not a position in group {runtime.Id}. Use the coordinate of a committed receipt.",
                nameof(coordinate));
        }

        token.ThrowIfCancellationRequested();
        if (runtime.Inbox.IsWitness(out Refusal refusal) || Of(runtime) is not { } signed)
        {
            return new(new ProofResult(null, refusal != default ? refusal : new(RefusalCode.NoKeys)));
        }

        var done = new TaskCompletionSource<ProofResult>(TaskCreationOptions.RunContinuationsAsynchronously);
        Action start = isPrivate
            ? () => signed.Outcomes.Add(coordinate, done, mustHaveRun)
            : () => signed.Proofs.Add(coordinate, done, mustHaveRun, isPrivate: false);
        runtime.Inbox.Post(start, reason => done.SetResult(new ProofResult(null, reason)));
        return new(done.Task.WaitAsync(token));
    }

    public bool TryDeferChange(Action start, Action<Refusal> refuse)
    {
        Handover.Defer(start, refuse);
        return true;
    }

    public bool TryReceive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if ((MessageType)header.Type is < MessageType.SnapshotQuery or > MessageType.OutcomeAnswer)
        {
            return false;
        }

        _group.Shard.Counters.Count(Receive(header, body));
        return true;
    }

    private ReceiveResult Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        try
        {
            return (MessageType)header.Type switch
            {
                MessageType.ThresholdSigning => _threshold.Receive(header.From, body),
                MessageType.OutcomeQuery => _outcomeSigner.Answer(header.From, body),
                MessageType.OutcomeAnswer => Outcomes.Receive(header.From, body),
                _ => _fetcher?.Receive(header, body) ?? ReceiveResult.Malformed,
            };
        }
        catch (Exception error)
        {
            // A peer's message must not stop the shard's other groups.
            _group.Control.Fail(new EngineFault(
                $"an internal error occurred on a message of type {header.Type} from replica {header.From}: "
                + $"{error.Message}; restart this replica and report the error",
                error)
            { IsTransient = true });
            return ReceiveResult.Malformed;
        }
    }

    /// <summary>What this returns is in the ledger and must be applied, so no later stage may shorten it.</summary>
    public ReadOnlySpan<byte> Take(ReadOnlySpan<byte> records, bool arePlain, scoped ref int count) =>
        _voter.Take(records, out count);

    public void Executed(ulong last) => _voter.Executed(last);

    public void Applied() => _voter.Applied();

    public void EndTurn()
    {
        _outbox.BeginTurn();
        if (_group.Fault is not null)
        {
            return;
        }

        try
        {
            Advance();
        }
        catch (Exception error)
        {
            // The application's signer must not stop the shard's other groups.
            _group.Control.Fail(new EngineFault(
                $"signing or proving a checkpoint failed: {error.Message}; check the group's ISigner and restart",
                error)
            { IsTransient = true });
        }
    }

    public void Stop(Refusal refusal)
    {
        Proofs.Stop(refusal);
        Outcomes.Stop(refusal);
        Handover.Stop(refusal);
        _voter.Outcomes.Release();
    }

    /// <summary>A snapshot from a backup has no certificate, so a new HotStuff member could not download it.</summary>
    private void CertifyRestoredState()
    {
        if (_isStarting && _group.Frontiers.Applied > _lastAtOpen)
        {
            _isStarting = false;
            if (_ledger.IsByzantine && _group.Shard.Snapshots.Newest(_group.Id) is { Certificate.IsEmpty: true })
            {
                _snapshots.Request(null);
            }
        }
    }

    private void Advance()
    {
        if (_lackedHistory && _ledger.History is not null)
        {
            // A member that received the snapshot without a ledger would restart the history again.
            _snapshots.Request(null);
        }

        CertifyRestoredState();
        _lackedHistory = _ledger.History is null;
        CheckpointRound? certified = _voter.Certified;
        _threshold.Follow(_ledger.Signers.Ring, certified);
        Proofs.Step(certified);
        Outcomes.Step();
        if (_outbox.HasReached(_voter.Outcomes.ReleaseAtNs))
        {
            _voter.Outcomes.Release();
        }

        Handover.ReleaseWaiters();
        if (!MayPropose)
        {
            return;
        }

        if (_ledger.History is not null)
        {
            _threshold.Coordinate(Proofs.NeedsThreshold);
            Handover.Propose();
            _voter.Propose(Proofs.NeedsCheckpoint && !Proofs.NeedsThreshold);
        }
        else if (_outbox.IsDue(OutboxSlot.Reset, 0))
        {
            _outbox.Log(
                LogEvent.CheckpointSignersLost,
                "the snapshot was taken without keys, so the signed history restarts; "
                + "earlier commands cannot be proven");
            _outbox.Propose(
                OutboxSlot.Reset, CheckpointEntries.Encode(CheckpointAction.Reset, _group.Shard.Replica, 0));
        }
    }
}
