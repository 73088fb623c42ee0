using System;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Snapshots;

namespace CoreEngine.Checkpoints;

/// <summary>Feeds the ledger, signs its checkpoints, and stops a replica that differs from a quorum.</summary>
internal sealed class CheckpointVoter(
    GroupContext group,
    SessionStage sessions,
    CheckpointLedger ledger,
    CheckpointOutbox outbox,
    SnapshotAgreement? agreement)
{
    private const long PeriodNs = 1_000_000_000;

    /// <summary>Followers request a checkpoint after this many periods, in case the leader does not.</summary>
    private const int FollowerPeriods = 3;

    /// <summary>Raft has no liars, so its votes are spaced only to let waiting proofs share a checkpoint.</summary>
    private const long RaftVotePauseNs = 5_000_000;

    private readonly GroupKeys _keys = group.Options.Keys!;

    /// <summary>Written on the state machine's thread, and copied once its batch is complete.</summary>
    private (ulong Index, ulong? Value) _executedDigest;
    private (ulong Index, ulong? Value) _digest;
    private (ulong Round, long Ns)? _uncoveredSince;
    private CheckpointRound? _certified;
    private long _voteAtNs;

    internal OutcomeLog Outcomes { get; } = new(group, sessions);

    internal ulong Limit => agreement is { Point: > 0 } ? agreement.Point : ulong.MaxValue;

    /// <summary>The current signers' newest certified checkpoint.</summary>
    internal CheckpointRound? Certified => ledger.Round is { Certificate: not null } round ? round
        : _certified?.Certificate!.Chain == ledger.Signers.Chain ? _certified
        : null;

    private ulong? OwnDigest => _digest.Index == ledger.RoundIndex ? _digest.Value : null;

    internal ReadOnlySpan<byte> Take(ReadOnlySpan<byte> records, out int count)
    {
        long rejected = ledger.Rejected;
        records = records[..ledger.Append(records, out count)];
        group.Shard.Counters.MessagesMalformed += ledger.Rejected - rejected;
        if (ledger.SnapshotIndex > group.Frontiers.Applied)
        {
            agreement!.Point = ledger.SnapshotIndex;
        }

        return records;
    }

    internal void Executed(ulong last)
    {
        // Raft compares digests through its own messages, and a group in strict mode through its own entries.
        if (last == ledger.RoundIndex && ledger.IsByzantine && group.Options.DigestEvery != 0 && !sessions.IsStrict)
        {
            _executedDigest = (last, unchecked(group.Machine.StateDigest * 0x9E3779B97F4A7C15) ^ sessions.Digest);
        }
    }

    internal void Applied()
    {
        _digest = _executedDigest;
        if (ledger.Round is not { Certificate: { } certificate } round)
        {
            return;
        }

        _certified = round;
        if (certificate.Checkpoint != round.Own && group.Configuration.Find(_keys.Replica)?.Kind != MemberKind.Witness)
        {
            Divergence.Stop(
                group,
                $"the log of group '{group.Name}' up to index {round.Own.Index} differs from the one that a quorum "
                + "signed, so this replica has stopped. Keep its data directory as evidence and replace the replica");
        }
        else if (round.AgreedDigest is { } agreed && OwnDigest is { } own && own != agreed)
        {
            Divergence.Stop(
                group,
                $"the state of group '{group.Name}' at index {round.Own.Index} has diverged: its digest is {own:x16} "
                + $"here and {agreed:x16} at a quorum, so this replica has stopped. Make the state machine "
                + "deterministic and restart");
        }
    }

    /// <param name="isNeeded">A proof is waiting for a new checkpoint.</param>
    internal void Propose(bool isNeeded)
    {
        if (ledger.Round is not { Certificate: null } && (isNeeded || IsPeriodOver()))
        {
            Request(OutboxSlot.Request, CheckpointAction.Request, ledger.RoundIndex);
        }

        if (_keys.SignerFor(ledger.Signers.Ring) is not { } signer)
        {
            return;
        }

        if (ledger.Round is { } round && round.Own.Index <= group.Frontiers.Applied)
        {
            Vote(OutboxSlot.Vote, signer, round, round.Own, OwnDigest);
        }

        if (agreement?.Written is { } written && written.Index == ledger.SnapshotIndex)
        {
            Vote(OutboxSlot.SnapshotVote, signer, ledger.SnapshotRound!, written, null);
        }

        bool hasRequested = ((ledger.SnapshotRequests >> ledger.Signers.Ring.IndexOf(_keys.Replica)) & 1) != 0;
        if (agreement is not null && !hasRequested && outbox.HasReached(agreement.ReadyAtNs))
        {
            Request(OutboxSlot.SnapshotRequest, CheckpointAction.SnapshotRequest, ledger.SnapshotIndex);
        }
    }

    private bool IsPeriodOver()
    {
        if (!ledger.HasNewCommands)
        {
            return false;
        }

        if (_uncoveredSince?.Round != ledger.RoundIndex)
        {
            _uncoveredSince = (ledger.RoundIndex, group.Shard.Now);
        }

        int periods = group.Core.Status.Role == Role.Leader ? 1 : FollowerPeriods;
        return outbox.HasReached(_uncoveredSince!.Value.Ns + (periods * PeriodNs));
    }

    private void Request(OutboxSlot slot, CheckpointAction action, ulong basis)
    {
        // The basis starts again at 0 after each handover.
        if (outbox.IsDue(slot, basis != 0 ? basis : ~ledger.Signers.Ring.Epoch))
        {
            outbox.Propose(slot, CheckpointEntries.Encode(action, _keys.Replica, basis));
        }
    }

    private void Vote(OutboxSlot slot, ISigner signer, CheckpointRound round, in Checkpoint checkpoint, ulong? digest)
    {
        if (!round.HasVoted(round.Ring.IndexOf(_keys.Replica)) && outbox.IsDue(slot, checkpoint.Index)
            && (slot != OutboxSlot.Vote || outbox.HasReached(_voteAtNs)))
        {
            // The next round needs this one's votes, so spacing them limits the checkpoints that a liar can cause.
            long pauseNs = ledger.IsByzantine ? outbox.HeartbeatNs : long.Min(outbox.HeartbeatNs, RaftVotePauseNs);
            _voteAtNs = group.Shard.Now + pauseNs;
            outbox.Propose(slot, CheckpointEntries.Vote(_keys.Replica, signer, round.Ring, checkpoint, digest));
        }
    }
}
