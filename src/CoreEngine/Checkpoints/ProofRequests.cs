using System.Collections.Generic;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Snapshots;

namespace CoreEngine.Checkpoints;

/// <summary>Builds commit proofs, one at a time. One with a path waits until a checkpoint covers it.</summary>
internal sealed class ProofRequests(
    GroupContext group,
    CheckpointLedger ledger,
    SignedSnapshots snapshots,
    ThresholdCheckpoints threshold,
    SessionStage sessions)
{
    private const int WaitersMax = 4096;
    private const int ProofsPerTurnMax = 16;

    private readonly List<Request> _waiting = [];
    private (Request Request, LeafLoader Loader, InclusionProof Proof)? _building;

    /// <summary>A checkpoint whose threshold signature has timed out once and is not waited for again.</summary>
    private CheckpointRound? _unsigned;

    /// <summary>While this is true the group takes part in every turn, which also drives the timeouts.</summary>
    internal bool IsBusy => _waiting.Count > 0;

    internal bool NeedsCheckpoint { get; private set; }

    internal bool NeedsThreshold { get; private set; }

    /// <param name="requiresExecution">Refuses an entry that is known to have been refused or a repeat.</param>
    /// <param name="isPrivate">The caller needs no path, because it has a quorum sign the command itself.</param>
    internal void Add(
        LineCoordinate coordinate, TaskCompletionSource<ProofResult> done, bool requiresExecution, bool isPrivate)
    {
        if (_waiting.Count == WaitersMax)
        {
            done.SetResult(new ProofResult(null, new Refusal(RefusalCode.QueueFull, WaitersMax)));
            return;
        }

        long deadlineNs = group.Shard.Now + group.Shard.ProposalTimeoutNs;
        _waiting.Add(
            new Request(coordinate, done, deadlineNs) { RequiresExecution = requiresExecution, IsPrivate = isPrivate });
    }

    internal void Step(CheckpointRound? certified)
    {
        NeedsCheckpoint = false;
        NeedsThreshold = false;
        int completed = 0;
        for (int i = 0; i < _waiting.Count && completed < ProofsPerTurnMax; i++)
        {
            Request request = _waiting[i];
            if (_building is null)
            {
                TryStart(request, certified);
            }

            if (_building?.Request == request)
            {
                TryFinish();
            }

            completed += request.Done.Task.IsCompleted ? 1 : 0;
        }

        if (completed > 0)
        {
            _ = _waiting.RemoveAll(static request => request.Done.Task.IsCompleted);
            group.Shard.TurnAgain = true;
        }
    }

    internal void Stop(Refusal refusal)
    {
        _building?.Loader.Close();
        _building = null;
        foreach (Request request in _waiting)
        {
            _ = request.Done.TrySetResult(new ProofResult(null, refusal));
        }

        _waiting.Clear();
    }

    private void TryStart(Request request, CheckpointRound? certified)
    {
        ulong index = request.Coordinate.Index;
        if (ledger.History is not { } history || index >= history.Tail.Next)
        {
            RefuseIfLate(request, RefusalCode.NoSuchCommand);
            return;
        }

        if (index < history.OldestIndex)
        {
            request.Refuse(RefusalCode.ProofUnavailable);
            return;
        }

        request.IsPrivate &= index > group.Frontiers.Trimmed;
        if (request.IsPrivate)
        {
            TryStartPrivate(request, certified);
            return;
        }

        ulong number = history.LeafOf(index);
        ulong first = history.FirstOf(number);
        HistoryLeaf? prefix = first > group.Frontiers.Trimmed ? null
            : snapshots.Tail?.First == first ? snapshots.Tail
            : group.Frontiers.Trimmed == 1 ? history.Head
            : null;
        if (Choose(request, certified, ulong.Max(index, prefix?.Next - 1 ?? 0)) is not var (round, signature))
        {
            RefuseIfLate(request, RefusalCode.NoCheckpointQuorum);
            return;
        }

        HistoryLeaf leaf = prefix is null ? new HistoryLeaf(first) : HistoryLeaf.Read(prefix.Bytes)!;
        var proof = new InclusionProof(index, [], history.PathOf(number, round.Version), round.Certificate!, signature);
        _building = (request, new LeafLoader(group, leaf, round.Own.Index), proof);
    }

    /// <summary>Without a path the checkpoint only names the signers, so any of theirs will do.</summary>
    private void TryStartPrivate(Request request, CheckpointRound? certified)
    {
        ulong index = request.Coordinate.Index;
        NeedsCheckpoint |= certified is null;

        // Whether an entry is a retry or refused is known only once it is applied.
        if (certified is null || index > group.Frontiers.Applied)
        {
            RefuseIfLate(request, RefusalCode.NoCheckpointQuorum);
            return;
        }

        var alone = new InclusionProof(index, [], [], certified.Certificate!, []);
        _building = (request, new LeafLoader(group, new HistoryLeaf(index), index), alone);
    }

    private (CheckpointRound, byte[])? Choose(Request request, CheckpointRound? certified, ulong index)
    {
        if (threshold.Newest?.Round.Own.Index >= index)
        {
            return threshold.Newest;
        }

        if (certified is null || certified.Own.Index < index)
        {
            NeedsCheckpoint = true;
            return null;
        }

        request.DeadlineNs = long.Min(request.DeadlineNs, group.Shard.Now + threshold.TimeoutNs);
        _unsigned = group.Shard.Now >= request.DeadlineNs ? certified : _unsigned;
        NeedsThreshold = threshold.IsEnabled;
        return threshold.IsEnabled && certified != _unsigned ? null : (certified, []);
    }

    private void TryFinish()
    {
        (Request request, LeafLoader loader, InclusionProof proof) = _building!.Value;
        if (!loader.TryFinish() && group.Shard.Now < request.DeadlineNs + group.Shard.ProposalTimeoutNs)
        {
            return;
        }

        loader.Close();
        _building = null;
        proof = proof with { Leaf = loader.Leaf.Bytes.ToArray() };
        ulong wanted = request.Coordinate.LeaderEpoch;
        if (request.IsPrivate ? loader.Leaf.Next == proof.Index : !proof.LeadsToRoot)
        {
            request.Refuse(RefusalCode.ProofUnavailable);
        }
        else if (!HistoryLeaf.TryFindCommand(proof.Leaf, proof.Index, out ulong term, out _, out _)
            || (wanted != 0 && wanted != term)
            || (request.RequiresExecution && sessions.Suppressed.Contains(proof.Index)))
        {
            request.Refuse(RefusalCode.NoSuchCommand);
        }
        else
        {
            request.Done.SetResult(new ProofResult(new CommitProof(proof), default));
        }
    }

    private void RefuseIfLate(Request request, RefusalCode code)
    {
        if (group.Shard.Now >= request.DeadlineNs)
        {
            request.Refuse(code);
        }
    }

    private sealed class Request(LineCoordinate coordinate, TaskCompletionSource<ProofResult> done, long deadlineNs)
    {
        internal LineCoordinate Coordinate => coordinate;

        internal TaskCompletionSource<ProofResult> Done => done;

        internal bool RequiresExecution { get; init; }

        /// <summary>Only its own entry is loaded. Cleared if that is trimmed, and only a snapshot has it.</summary>
        internal bool IsPrivate { get; set; }

        internal long DeadlineNs { get; set; } = deadlineNs;

        internal void Refuse(RefusalCode code) =>
            done.SetResult(new ProofResult(null, new Refusal(code, coordinate.Index)));
    }
}
