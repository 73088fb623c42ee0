using System;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Releases;

namespace CoreEngine.Snapshots;

/// <summary>Makes the replicas of a Byzantine group take one snapshot, and publish it only if a quorum signs it.
/// </summary>
/// <remarks>The log is trimmed only up to a published snapshot, so a lagging replica can always verify one.</remarks>
/// <param name="isAwaited">Whether a member with a full disk waits for a snapshot after an index.</param>
internal sealed class SnapshotAgreement(
    ShardContext shard, GroupContext group, CheckpointLedger ledger, Func<ulong, bool> isAwaited)
{
    private const long PauseNsMin = 100_000_000;

    private CheckpointRound? _round;
    private bool _isRetried;
    private long _startedNs;
    private long _writeNs;
    private long _pausedUntilNs;

    /// <summary>When this replica stops waiting for the others to start the snapshot that it wants.</summary>
    private long _deadlineNs = long.MaxValue;

    /// <summary>The index at which apply waits until the snapshot starts or is skipped; 0 if there is none.</summary>
    internal ulong Point { get; set; }

    /// <summary>A snapshot is wanted or agreed, and has not started.</summary>
    internal bool IsPending => Point != 0 || _deadlineNs != long.MaxValue;

    /// <summary>What this replica votes for, from when its snapshot is written until it is published.</summary>
    internal Checkpoint? Written { get; private set; }

    /// <summary>The index of a certified snapshot to download in place of this replica's own.</summary>
    internal ulong DownloadIndex { get; private set; }

    /// <summary>When this replica agrees to start a snapshot. The pause limits the work that a liar can cause.
    /// </summary>
    internal long ReadyAtNs => _round is not null || Point != 0 ? long.MaxValue
        : _deadlineNs != long.MaxValue ? 0
        : ledger.SnapshotRequests != 0 ? _pausedUntilNs
        : group.Options.Snapshots.LogBytes > 0 && isAwaited(ledger.SnapshotIndex) ? _pausedUntilNs
        : long.MaxValue;

    /// <summary>The entry that could make a typed group's differing snapshots equal, or null.</summary>
    internal ReleaseAction? Remedy
    {
        get;
        set => (NeedsRemedy, field) = (NeedsRemedy && value == field, value);
    }

    /// <summary>The snapshots have differed since <see cref="Remedy"/> last changed.</summary>
    internal bool NeedsRemedy { get; private set; }

    /// <summary>A deployment is in progress, so a minority's snapshots are expected to differ.</summary>
    internal bool HasMixedReleases { get; set; }

    /// <summary>The round ended before it was certified, and another one may succeed.</summary>
    internal bool IsSuperseded => _isRetried || (_round is { Certificate: null } && _round != ledger.SnapshotRound);

    private long TimeoutNs => shard.ProposalTimeoutNs + (4 * _writeNs);

    /// <summary>Records whether a snapshot is wanted. Returns a refusal once the others have not agreed in time.
    /// </summary>
    internal Refusal Want(bool isWanted)
    {
        bool hasExpired = isWanted && shard.Now >= _deadlineNs;
        _deadlineNs = isWanted && !hasExpired ? long.Min(_deadlineNs, shard.Now + TimeoutNs) : long.MaxValue;
        return hasExpired ? Report(RefusalCode.NoCheckpointQuorum, group.Frontiers.Applied) : default;
    }

    internal void Begin()
    {
        _round = ledger.SnapshotRound;
        _startedNs = shard.Now;
        _deadlineNs = long.MaxValue;
    }

    /// <summary>Returns the certificate of the written snapshot. Null without a refusal means not yet.</summary>
    internal CheckpointCertificate? Poll(in SnapshotSummary summary, out Refusal refusal)
    {
        CheckpointRound round = _round!;
        refusal = default;
        if (Written is null)
        {
            Written = round.Own with { Snapshot = summary };
            _writeNs = shard.Now - _startedNs;
        }

        if (round.Certificate?.Checkpoint == Written)
        {
            return round.Certificate;
        }

        bool isOver = round.IsSplit || shard.Now >= _startedNs + _writeNs + TimeoutNs;
        bool differs = round.IsSplit || round.Votes >= round.Ring.Quorum;
        if (Remedy is not null && (round.Certificate is null ? isOver && differs : !HasMixedReleases))
        {
            (_isRetried, NeedsRemedy) = (true, true);
        }
        else if (round.Certificate is not null)
        {
            refusal = Diverge(round.Own.Index);
        }
        else if (isOver)
        {
            refusal = Report(differs ? RefusalCode.SnapshotsDiffer : RefusalCode.NoCheckpointQuorum, round.Own.Index);
        }

        return null;
    }

    /// <summary>Abandons the round in progress if a peer's snapshot covers it. A replica that takes no blocks would
    /// wait for its votes in vain.</summary>
    internal void Supersede(ulong index) => _isRetried |= index > _round?.Own.Index;

    internal void End()
    {
        (_round, _isRetried) = (null, false);
        Written = null;
        _pausedUntilNs = shard.Now + long.Max(PauseNsMin, 2 * _writeNs);
    }

    private Refusal Diverge(ulong index)
    {
        if (group.Machine is ITypedMachine { Rules.IsStrict: true })
        {
            // Two releases may write one state differently. The comparison of states finds a real difference.
            DownloadIndex = index;
            group.Report(
                LogEvent.ReleaseChanged, $"a quorum wrote the snapshot at index {index} differently; downloading it");
        }
        else if (group.Options.DigestEvery == 0)
        {
            DownloadIndex = index;
            Divergence.Log(
                group,
                $"the snapshot at index {index} differs from the one that a "
                + "quorum signed; downloading that one because GroupOptions.DigestEvery is 0");
        }
        else
        {
            Divergence.Stop(
                group,
                $"the snapshot of group '{group.Name}' at index {index} differs from the one that a quorum signed, so "
                + "this replica has stopped. Either its state has diverged, or ISnapshot.WriteAsync is not "
                + "deterministic: sort dictionaries and sets. While you deploy a change of the snapshot format, set "
                + $"{group.Options.KeyPrefix}DigestEvery to 0");
        }

        return new Refusal(RefusalCode.SnapshotsDiffer, index);
    }

    private Refusal Report(RefusalCode code, ulong index)
    {
        var refusal = new Refusal(code, index);
        string cause = code == RefusalCode.SnapshotsDiffer && HasMixedReleases
            ? "the members run releases that write the state differently; finish the deployment"
            : $"{refusal}";
        group.SetProblem(LogEvent.SnapshotFailed, $"no snapshot, so the log is kept: {cause}");
        return refusal;
    }
}
