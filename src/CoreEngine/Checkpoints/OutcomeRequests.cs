using System;
using System.Collections.Generic;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Checkpoints;

namespace CoreEngine.Checkpoints;

/// <summary>Collects a quorum's signatures of a command and its outcome. They replace the other commands and the
/// path in its commit proof.</summary>
/// <remarks>Both are requested at once, because replicas keep outcomes only briefly.</remarks>
internal sealed class OutcomeRequests(
    GroupContext group,
    CheckpointLedger ledger,
    CheckpointOutbox outbox,
    OutcomeLog log,
    OutcomeSigner signer,
    ProofRequests proofs)
{
    private const int WaitersMax = 1024;
    private const long RetryNsMin = 1_000_000;

    private readonly List<Request> _waiting = [];

    /// <summary>The waiting requests whose tally is undecided.</summary>
    private readonly List<Request> _collecting = [];

    internal bool IsBusy => _waiting.Count > 0 || signer.Commands.IsBusy;

    /// <param name="requiresExecution">Refuses an entry that is known to have been refused or a repeat.</param>
    internal void Add(LineCoordinate coordinate, TaskCompletionSource<ProofResult> done, bool requiresExecution)
    {
        if (_waiting.Count == WaitersMax)
        {
            done.SetResult(new ProofResult(null, new Refusal(RefusalCode.QueueFull, WaitersMax)));
            return;
        }

        long deadlineNs = group.Shard.Now + group.Shard.ProposalTimeoutNs;
        _waiting.Add(new Request(coordinate, done, deadlineNs)
        {
            Commit = Prove(coordinate, requiresExecution),
            RequiresExecution = requiresExecution,
        });
    }

    internal ReceiveResult Receive(uint from, ReadOnlySpan<byte> answer)
    {
        var reader = new FieldReader(answer);
        (ulong epoch, ulong index) = (reader.Number(), reader.Number());
        ReadOnlySpan<byte> signature = reader.Bytes(Signature.Bytes);
        bool isPrivate = !reader.IsComplete && reader.Flag();
        if (!reader.IsComplete)
        {
            return ReceiveResult.Malformed;
        }

        foreach (Request request in _collecting)
        {
            KeyRing ring = request.Tally!.Ring;
            if (isPrivate && (request.Coordinate.Index, ring.Epoch) == (index, epoch)
                && ring.IndexOf(from) is >= 0 and int member)
            {
                request.Tally.Add(member, signature);
            }
        }

        return ReceiveResult.Accepted;
    }

    internal void Step()
    {
        signer.Step();
        _ = _collecting.RemoveAll(static request => !request.IsCollecting);
        foreach (Request request in _waiting)
        {
            if (Advance(request) is { } result && (result.IsGranted || !TryProveRepeat(request)))
            {
                request.Done.SetResult(result);
            }
        }

        _ = _waiting.RemoveAll(static request => request.Done.Task.IsCompleted);
        _ = _collecting.RemoveAll(static request => !request.IsCollecting);
        foreach (Request request in _collecting)
        {
            Ask(request);
        }
    }

    internal void Stop(Refusal refusal)
    {
        foreach (Request request in _waiting)
        {
            _ = request.Done.TrySetResult(new ProofResult(null, refusal));
        }

        _waiting.Clear();
        _collecting.Clear();
        signer.Commands.Stop();
    }

    private Task<ProofResult> Prove(LineCoordinate coordinate, bool requiresExecution)
    {
        var commit = new TaskCompletionSource<ProofResult>();
        proofs.Add(coordinate, commit, requiresExecution, isPrivate: true);
        return commit.Task;
    }

    /// <summary>A retry's receipt names the first entry, whose outcome may be forgotten. The retry has it too.
    /// </summary>
    private bool TryProveRepeat(Request request)
    {
        if (request.RequiresExecution || group.Shard.Now >= request.DeadlineNs
            || log.FindRepeat(request.Coordinate) is not { } repeat)
        {
            return false;
        }

        (request.Coordinate, request.Tally, request.Commit) = (repeat, null, Prove(repeat, requiresExecution: false));
        group.Shard.TurnAgain = true;
        return true;
    }

    /// <returns>Null while the request has to wait.</returns>
    private ProofResult? Advance(Request request)
    {
        ProofResult? commit = request.Commit.IsCompleted ? request.Commit.Result : null;
        if (commit is { IsGranted: false })
        {
            return commit;
        }

        if (request.Tally is { HasQuorum: true } tally && commit?.Proof.Content is { } content)
        {
            if (content.Certificate.Chain.Scope == tally.Ring.Scope
                && Digest.Of(content.Certificate.Chain.Newest) == tally.Ring.Digest)
            {
                return new(new CommitProof(content.ToPrivate() with { Outcome = tally.Certify() }), default);
            }

            // The signers changed between the two halves of the proof.
            (request.Tally, request.Commit) = (null, Prove(request.Coordinate, request.RequiresExecution));
        }

        return Collect(request, isLate: commit is not null && group.Shard.Now >= request.DeadlineNs) is { } refusal
            ? new ProofResult(null, refusal)
            : null;
    }

    /// <summary>Keeps a tally of the current signers going. Returns a refusal once it cannot succeed.</summary>
    private Refusal? Collect(Request request, bool isLate)
    {
        ulong index = request.Coordinate.Index;
        if (index <= group.Frontiers.Applied && request.Tally?.HasQuorum != true
            && request.Tally?.Ring != ledger.Signers.Ring && !TryStartTally(request))
        {
            return new Refusal(RefusalCode.OutcomeUnavailable, index);
        }

        return isLate || request.Tally is { HasFailed: true }
            ? request.Tally?.Obstacle ?? new Refusal(RefusalCode.NoCheckpointQuorum, index)
            : null;
    }

    /// <summary>Starts a tally of the current signers if there is room. False if the outcome is not known.</summary>
    private bool TryStartTally(Request request)
    {
        _ = _collecting.Remove(request);
        request.Tally = null;
        ulong index = request.Coordinate.Index;
        if (_collecting.Count == OutcomeSigner.QueriesMax || !signer.Commands.TryGet(index, out Digest? command))
        {
            return true;
        }

        ReadOnlySpan<byte> outcome = log.Find(index);
        if (outcome.IsEmpty || command is null)
        {
            return false;
        }

        KeyRing ring = ledger.Signers.Ring;
        int quorum = Checkpoint.QuorumOf(ring, ledger.IsByzantine);
        request.Tally = new OutcomeTally(ring, quorum, index, outcome.ToArray(), command);
        if (ring.IndexOf(group.Shard.Replica) is >= 0 and int own)
        {
            request.Tally.Add(own, signer.Sign(index, command));
        }

        // The others sign only what they have applied.
        group.Core.HastenCommitNotice();
        _collecting.Add(request);
        group.Shard.TurnAgain = true;
        return true;
    }

    /// <summary>Repeats the query with backoff, because a member may drop it.</summary>
    private void Ask(Request request)
    {
        if (!outbox.HasReached(request.AskAtNs))
        {
            return;
        }

        request.RetryNs = long.Min(long.Max(2 * request.RetryNs, RetryNsMin), outbox.HeartbeatNs);
        request.AskAtNs = group.Shard.Now + request.RetryNs;
        outbox.WakeAt(request.AskAtNs);
        KeyRing ring = request.Tally!.Ring;
        ReadOnlySpan<byte> query = OutcomeSigner.Encode(ring.Epoch, request.Coordinate.Index, isPrivate: true);
        for (int member = 0; member < ring.Count; member++)
        {
            if (!request.Tally.HasAnswered(member))
            {
                _ = outbox.TrySend(ring[member].Replica, MessageType.OutcomeQuery, query);
            }
        }
    }

    private sealed class Request(LineCoordinate coordinate, TaskCompletionSource<ProofResult> done, long deadlineNs)
    {
        internal LineCoordinate Coordinate { get; set; } = coordinate;

        internal TaskCompletionSource<ProofResult> Done => done;

        internal long DeadlineNs => deadlineNs;

        /// <summary>The proof without the outcome.</summary>
        internal required Task<ProofResult> Commit { get; set; }

        internal bool RequiresExecution { get; init; }

        internal OutcomeTally? Tally { get; set; }

        internal long AskAtNs { get; set; }

        internal long RetryNs { get; set; }

        internal bool IsCollecting => !done.Task.IsCompleted && Tally is { HasQuorum: false };
    }
}
