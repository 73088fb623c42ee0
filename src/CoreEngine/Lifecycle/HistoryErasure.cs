using System;
using System.Buffers.Binary;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Lifecycle;

/// <summary>One call of <see cref="Group.EraseHistoryAsync"/>: logs the request, and waits for every member.</summary>
/// <remarks>The members act on the log entry alone, so the erasure does not depend on this call.</remarks>
internal sealed class HistoryErasure(Group group, CancellationToken cancellationToken)
{
    private const int PollMs = 100;
    private const long WaitNsMax = 3_600_000_000_000;

    private readonly GroupContext _context = group.Runtime.Context;

    private PeerCalls Calls => _context.Shard.PeerCalls!;

    private TimeSpan Timeout => _context.EngineOptions.ProposalTimeout;

    internal async Task<ReplicaChangeResult> RunAsync()
    {
        cancellationToken.ThrowIfCancellationRequested();
        string? obstacle = FindObstacle()
            ?? await CheckSnapshotsAsync().ConfigureAwait(false)
            ?? await RaiseLevelAsync().ConfigureAwait(false)
            ?? await new RowErasure(group, cancellationToken).PrepareAsync().ConfigureAwait(false)
            ?? await PrepareAsync().ConfigureAwait(false);
        if (obstacle is not null)
        {
            return Refuse(obstacle);
        }

        var terms = new ProposalTerms(EntryIdentity.OfControl(SessionControl.Erase, 0, 0), IsRetried: true);
        Receipt receipt = await group.Runtime.Inbox.ProposeMemoryAsync(terms, default, default, cancellationToken)
            .ConfigureAwait(false);
        return receipt.Outcome switch
        {
            Outcome.Committed => await WaitAsync(receipt.Coordinate.Index).ConfigureAwait(false),
            Outcome.Refused => Refuse($"{receipt.Refusal}"),
            _ => new(Outcome.Unknown, $"the request to erase '{group.Name}' may not have committed; repeat it"),
        };
    }

    private ReplicaChangeResult Refuse(string reason) =>
        new(Outcome.Refused, $"the history of '{group.Name}' was not erased: {reason}");

    private string? FindObstacle() =>
        _context.IsStopped(out Refusal refusal) ? $"{refusal}"
        : !_context.Options.Protocol.TrustsPeers
            ? "it uses HotStuff, whose members are not trusted to erase. Keep such data in a Raft group, or encrypt it "
                + "with a key that you can delete"
        : null;

    /// <summary>A request that no member can carry out would stay pending for ever.</summary>
    private async Task<string?> CheckSnapshotsAsync()
    {
        if (_context.Machine is ITypedMachine || _context.View.Read().Frontiers.Trimmed > 1)
        {
            return null;
        }

        SnapshotResult result = await group.SnapshotAsync(cancellationToken).ConfigureAwait(false);
        return result.IsTaken ? null : $"only a snapshot can replace the log: {result.Refusal}";
    }

    /// <summary>An older member would ignore the request, keep its replies and be unable to read the snapshots.
    /// </summary>
    private async Task<string?> RaiseLevelAsync()
    {
        for (long start = MonotonicClock.Now(); group.FeatureLevel < FeatureLevels.Secrets;)
        {
            (string missing, _) = await AskMembersAsync(0).ConfigureAwait(false);
            if (MonotonicClock.Now() - start > _context.Shard.ProposalTimeoutNs)
            {
                return $"every member must be online to enter feature level {FeatureLevels.Secrets}, but "
                    + (missing is "" ? "the leader has not reached them all; see the group's status" : missing);
            }

            await Ambient.Delay(PollMs, cancellationToken).ConfigureAwait(false);
        }

        return null;
    }

    /// <summary>Lets an outbox's dispatcher, on any member, drop the delivered effects that the state retains.
    /// </summary>
    private async Task<string?> PrepareAsync()
    {
        byte[] request = new byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(request, group.Number);
        string? error = null;
        foreach (uint replica in Replicas().OrderBy(it => it != group.Replica))
        {
            CallResult result = await Calls
                .CallAsync(replica, "coreengine.before-erasure", request, Timeout, cancellationToken)
                .ConfigureAwait(false);
            if (result is { Status: CallStatus.Replied, Reply.Span: [0] })
            {
                return null;
            }

            error ??= result.Status switch
            {
                CallStatus.Replied => result.Reply.IsEmpty ? null : Encoding.UTF8.GetString(result.Reply.Span),
                CallStatus.NoHandler or CallStatus.Unreachable => null,
                CallStatus.Unknown when replica != group.Replica => null,
                _ => $"{result.Error}",
            };
        }

        return error is null ? null : $"its outbox could not drop the delivered effects: {error}";
    }

    private async Task<ReplicaChangeResult> WaitAsync(ulong index)
    {
        long start = MonotonicClock.Now();
        for (long movedAt = start; ;)
        {
            (string missing, bool isMoving) = await AskMembersAsync(index).ConfigureAwait(false);
            if (missing is "")
            {
                bool hasOwnFiles = _context.Machine is IPersistentStateMachine and not IErasableDatabase;
                return new(
                    Outcome.Committed,
                    $"every member has erased the history of '{group.Name}' up to index {index}. Not changed: the "
                    + $"current state, {(hasOwnFiles ? "the state machine's own database, " : "")}undelivered "
                    + "effects, backups, and the directories of former members");
            }

            long now = MonotonicClock.Now();
            movedAt = isMoving ? now : movedAt;
            if (now - movedAt > _context.Shard.ProposalTimeoutNs || now - start > WaitNsMax
                || _context.IsStopped(out _))
            {
                return new(
                    Outcome.Unknown,
                    $"the erasure of '{group.Name}' up to index {index} has not finished: {missing}. A member erases "
                    + "as soon as it can; repeat the request to confirm that all have");
            }

            await Ambient.Delay(PollMs, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <returns>The members that have not finished, as text, and whether any of them is making progress.</returns>
    private async Task<(string Missing, bool IsMoving)> AskMembersAsync(ulong index)
    {
        uint[] replicas = Replicas();
        ErasureStep?[] steps = await Task.WhenAll(
            replicas.Select(it => ErasureCalls.AskAsync(Calls, it, group.Number, index, cancellationToken)))
            .ConfigureAwait(false);
        string missing = string.Join(
            "; ",
            from it in replicas.Zip(steps)
            where it.Second is not null
            select $"replica {it.First} {it.Second!.Value.Text}");
        return (missing, steps.Any(static step => step is { IsBlocked: false }));
    }

    private uint[] Replicas() => [.. group.Members.Members.Select(static it => it.Replica)];
}
