using System.Linq;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Protocol.Releases;
using CoreEngine.Snapshots;

namespace CoreEngine.Releases;

/// <summary>Schedules the comparisons of a typed group's state, reports this replica's, and acts on the verdict.
/// </summary>
/// <remarks>The reports are log entries, and a diverged replica never applies the one that completes its verdict. So a
/// restart arrives at the same verdict, and only another replica's snapshot leads past it.</remarks>
/// <param name="replay">Null unless every start rebuilds the state from a data directory.</param>
internal sealed class StateComparison(GroupContext group, ReleaseOutbox outbox, ReplayRecord? replay)
{
    private const long SecondNs = 1_000_000_000;

    /// <summary>Capturing holds up commands, so each 50 kB of state adds a second between two comparisons.</summary>
    private const long NsPerByte = 20_000;

    /// <summary>How long a comparison stays open for a replica that has not reported.</summary>
    private const long StragglerNs = 10 * SecondNs;

    /// <summary>The same if a caller waits. A replica that is still hashing would miss the next comparison.</summary>
    private const long AwaitedStragglerNs = 2 * SecondNs;

    /// <summary>A group with few commands compares this long after the last comparison.</summary>
    private const long QuietNs = 60 * SecondNs;

    /// <summary>A group compares this long after its last command, so that the check of a replay covers it.</summary>
    internal const long IdleNs = 5 * SecondNs;

    private readonly ShardContext _shard = group.Shard;
    private StateProbe? _probe;
    private StateProbe? _uncaptured;
    private bool _isReplayProbe;
    private long _commands;
    private long _stateBytes;
    private long _comparedNs = group.Shard.Now;
    private long _probedNs = long.MinValue / 2;
    private volatile Reports _published = new(0, []);

    /// <summary>A caller waits for a comparison at or above this index.</summary>
    private ulong _wantedFrom;

    /// <summary>The state was restored or replayed, and has not been compared since.</summary>
    private bool _isUnchecked = true;

    /// <summary>The state is a large database that the last start only opened.</summary>
    private bool _isResumed;

    /// <summary>The configuration in which the dispute was found or last made a comparison due.</summary>
    private ulong _disputedEpoch;

    /// <summary>The index of the last snapshot that a Raft leader sent; 0 if none.</summary>
    private ulong _copiedAt;

    /// <summary>The state is a copy that the others have not confirmed. It would side with its source, right or wrong,
    /// so its reports are inconclusive, and form no majority with the source's.</summary>
    private bool _isCopy;

    /// <summary>Any thread.</summary>
    internal bool IsHashing => _probe is { Report: null };

    /// <summary>A worker is hashing the replayed state, so it is not yet known whether it differs.</summary>
    internal bool IsCheckingReplay => _isReplayProbe && IsHashing;

    /// <summary>The group has had a command, or began from a snapshot.</summary>
    internal bool HasData { get; private set; }

    /// <summary>The last verdict left it to the operator to choose a state, by letting its replica lead.</summary>
    internal bool IsDisputed { get; private set; }

    /// <summary>Nothing suggests that this replica's state is wrong.</summary>
    internal bool IsTrusted => !group.Problems.ContainsKey(LogEvent.StateDiverged);

    /// <summary>The last probe that measured the state's size; null if none has since the state was restored.</summary>
    internal StateProbe? Measured { get; private set; }

    /// <summary>Monotonic nanoseconds; 0 before the first command.</summary>
    internal long LastCommandNs { get; private set; }

    /// <summary>Every start rebuilds the state from a data directory.</summary>
    internal bool IsRecorded => replay is not null;

    private long PauseNs => long.Max(SecondNs, _stateBytes * NsPerByte);

    internal void Count(int commands)
    {
        if (commands > 0)
        {
            (_commands, LastCommandNs, HasData) = (_commands + commands, _shard.Now, true);
        }
    }

    /// <param name="copiedAt">The index of the last snapshot that a Raft leader sent, or 0.</param>
    /// <param name="isResumed">A database has kept its state, so nothing was restored into it.</param>
    internal void Restored(ReleaseLedger ledger, ulong copiedAt, bool isResumed)
    {
        Cancel();
        _stateBytes = _shard.Snapshots.Newest(group.Id)?.Manifest.MachineBytes ?? 0;
        _isResumed = isResumed && _stateBytes > SnapshotSchedule.SmallStateBytes;
        (HasData, _isUnchecked, _probe, Measured, IsDisputed) = (true, true, null, null, false);
        (_copiedAt, _isCopy, group.Dispute) = (copiedAt, copiedAt != 0, null);
        TrackCopy(ledger);
        RecallDispute(ledger);
    }

    /// <summary>Handles reports that the state already had at the start, so that a restart ends no dispute.</summary>
    internal void RecallDispute(ReleaseLedger ledger)
    {
        if (ledger.ComparedAt > _copiedAt && group.Options.DigestEvery != 0
            && VerdictRule.Decide(ledger, group.Configuration, _shard.Replica) is not StateVerdict.Open and var verdict)
        {
            group.Dispute =
                verdict == StateVerdict.Confirmed ? null : FindDispute(ledger, ledger.Find(_shard.Replica)!.Report!);
        }
    }

    /// <summary>Follows this replica's own reports, also in a replay, so that a restart confirms no copy.</summary>
    internal void TrackCopy(ReleaseLedger ledger)
    {
        if (ledger.ComparedAt > _copiedAt && ledger.Find(_shard.Replica)?.Report is { } own)
        {
            _isCopy = !own.IsConclusive && !VerdictRule.ConfirmsCopy(ledger, group.Configuration, own);
        }
    }

    internal void Cancel() => _probe?.Cancel();

    /// <summary>Any thread: asks for a comparison above an index.</summary>
    internal void CompareAfter(ulong index)
    {
        Volatile.Write(ref _wantedFrom, index + 1);
        group.Control.RequestArrived();
    }

    /// <summary>Any thread: the members that have reported, if the latest comparison is above an index.</summary>
    internal LedgerMember[] ReportedAfter(ulong index) =>
        _published is var latest && latest.Index > index ? latest.Members : [];

    internal void PublishReports(ReleaseLedger ledger)
    {
        if (Volatile.Read(ref _wantedFrom) != 0)
        {
            _published = new(ledger.ComparedAt, [.. ledger.Members.Where(static it => it.Report is not null)]);
        }
    }

    /// <summary>A comparison's entry is applied next.</summary>
    /// <param name="isCurrent">False in a replay, when nobody waits for this replica's report any more.</param>
    internal void Begin(ulong index, ulong stamp, bool isCurrent)
    {
        // A faulty HotStuff member could ask at every entry.
        bool isTooSoon = !group.Options.Protocol.TrustsPeers && _shard.Now - _probedNs < PauseNs / 8;
        (_commands, _comparedNs) = (0, _shard.Now);
        bool isRecorded = replay?.Expects(index, stamp) == true;
        if (((isCurrent && !isTooSoon) || isRecorded) && group.Options.DigestEvery != 0 && !IsHashing)
        {
            _isReplayProbe = isRecorded;
            _uncaptured = _probe = new StateProbe(group, index, report => replay?.Observe(index, stamp, report));
            (_probedNs, _isUnchecked) = isCurrent ? (_shard.Now, false) : (_probedNs, _isUnchecked);
        }
    }

    /// <summary>On the state machine's thread, after each batch.</summary>
    internal StateProbe? TakeUncaptured()
    {
        StateProbe? probe = _uncaptured;
        _uncaptured = null;
        return probe;
    }

    /// <summary>Proposes this replica's report, or the next comparison.</summary>
    /// <param name="heldSince">See <see cref="RebuildRequests.HeldSince"/>.</param>
    /// <param name="isMixed">Members run different builds, so each change is compared as soon as its cost allows.
    /// </param>
    internal void Propose(ReleaseLedger ledger, uint[] members, ulong heldSince, bool isMixed)
    {
        if (_probe is { Report: { } report } probe)
        {
            RecordOutcome(probe);
            if (probe.Index != ledger.ComparedAt || ledger.Find(_shard.Replica)?.Report is not null)
            {
                _probe = null;
            }
            else if (outbox.IsDue(ReleaseAction.Report, probe.Index))
            {
                report = _isCopy ? report with { IsConclusive = false } : report;
                outbox.Propose(
                    new(ReleaseAction.Report, _shard.Replica, probe.Index, members.Length) { Report = report });
            }
        }

        // A lone replica compares only with its next replay.
        if (_probe is null && (members.Length > 1 || IsRecorded) && group.Options.DigestEvery != 0
            && (IsAwaited(ledger, members, heldSince) || IsDue(ledger, members, isMixed))
            && outbox.IsDue(ReleaseAction.Compare, ledger.ComparedAt))
        {
            outbox.Propose(new(ReleaseAction.Compare, _shard.Replica, ledger.ComparedAt));
        }
    }

    /// <summary>Handles a report. Returns why this replica must stop using its state, or null.</summary>
    /// <param name="isHolding">A member waits to be rebuilt, and so will not report.</param>
    internal string? Verify(ReleaseLedger ledger, bool isCurrent, bool isHolding)
    {
        StateVerdict verdict = VerdictRule.Decide(ledger, group.Configuration, _shard.Replica);
        if (verdict == StateVerdict.Open)
        {
            return null;
        }

        StateReport own = ledger.Find(_shard.Replica)!.Report!;
        string others = string.Join(", ", ledger.Members
            .Where(member => member.Report?.DiffersFrom(own) == true).Select(static member => member.Replica).Order());
        IsDisputed = verdict == StateVerdict.Undecided ? IsDisputed : verdict == StateVerdict.Disputed;
        if (verdict == StateVerdict.Confirmed)
        {
            Divergence.Clear(group);
            if (others.Length > 0 && isCurrent)
            {
                Divergence.Log(
                    group,
                    $"the state of replica {others} has diverged at or before index {ledger.ComparedAt}; this replica "
                    + "agrees with the majority and continues");
            }

            return null;
        }

        (group.Dispute, _disputedEpoch) = (FindDispute(ledger, own), group.Configuration.Epoch);
        bool yields = isCurrent && YieldsToSource(ledger, own);
        if (verdict == StateVerdict.Undecided && !(yields && isHolding))
        {
            Divergence.Dispute(
                group,
                $"the state differs from that of replica {others}, and the other members must report to decide which "
                + "is right. Start or rebuild those that are down, paused or stopped");
            return null;
        }

        if (verdict == StateVerdict.Diverged || yields)
        {
            Divergence.Clear(group);
            return $"its state has diverged from that of replica {others} at or before index {ledger.ComparedAt}";
        }

        Divergence.Dispute(
            group,
            $"the state differs from that of replica {others}, and no replica stops because nothing shows which is "
            + "right. Make Apply and the serializers deterministic, let a replica with the right state lead, and "
            + $"start the others with {group.Options.KeyPrefix}Rebuild");
        return null;
    }

    /// <returns>Null if equal states may have given these reports. Also with HotStuff, whose leader is not trusted.
    /// </returns>
    private StateDispute? FindDispute(ReleaseLedger ledger, StateReport own)
    {
        ILookup<bool, uint> differing = ledger.Members.Where(static it => it.Report is not null).ToLookup(
            it => it.Report!.DiffersFrom(own)
                && (own.IsConclusive || it.Report.IsConclusive || it.Report.Digest != own.Digest),
            static it => it.Replica);
        return differing.Contains(true) && group.Options.Protocol.TrustsPeers
            ? new(ledger.ComparedAt, Epoch: null, [.. differing[false]])
            : null;
    }

    /// <summary>A rebuild copies the leader's snapshot with Raft, and a quorum's with HotStuff.</summary>
    private bool YieldsToSource(ReleaseLedger ledger, StateReport own) => group.Options.Rebuild
        && (!group.Options.Protocol.CertifiesSnapshots
            ? ledger.Find(group.Core.Status.Leader)?.Report
            : VerdictRule.MajorityReport(ledger, group.Configuration))?.DiffersFrom(own) == true;

    /// <summary>A held rebuild repeats the comparison, because a member may have missed it.</summary>
    private bool IsAwaited(ReleaseLedger ledger, uint[] members, ulong heldSince)
    {
        if (ledger.ComparedAt < ulong.Max(heldSince, Volatile.Read(ref _wantedFrom)))
        {
            bool mayWait = heldSince == 0 && HasStraggler(ledger, members);
            return outbox.HasReached(_comparedNs + (mayWait ? AwaitedStragglerNs : SecondNs / 4));
        }

        return heldSince != 0 && outbox.HasReached(_comparedNs + long.Max(StragglerNs, PauseNs));
    }

    private static bool HasStraggler(ReleaseLedger ledger, uint[] members)
    {
        foreach (uint member in members)
        {
            if (ledger.ComparedAt != 0 && ledger.Find(member)?.Report is null)
            {
                return true;
            }
        }

        return false;
    }

    private bool IsDue(ReleaseLedger ledger, uint[] members, bool isMixed)
    {
        if (group.Dispute is not null && _disputedEpoch != group.Configuration.Epoch)
        {
            (_isUnchecked, _disputedEpoch) = (true, group.Configuration.Epoch);
        }

        _isUnchecked &= HasData;
        if (_isUnchecked || _commands == 0)
        {
            bool isPlainRestart = _isResumed && !_isCopy && group.Dispute is null
                && ledger.ChangedAt <= ledger.ComparedAt;
            return _isUnchecked && outbox.HasReached(_comparedNs + (isPlainRestart ? PauseNs : SecondNs / 4));
        }

        long quietNs = IsRecorded ? long.Min(QuietNs, LastCommandNs + IdleNs - _comparedNs) : QuietNs;
        long waitNs = _commands < group.Options.DigestEvery && !isMixed ? quietNs : 0;
        if (HasStraggler(ledger, members))
        {
            waitNs = long.Max(waitNs, StragglerNs);
        }

        return outbox.HasReached(_comparedNs + long.Max(waitNs, PauseNs));
    }

    private void RecordOutcome(StateProbe probe)
    {
        _stateBytes = probe.Error is null ? probe.Bytes : _stateBytes;
        Measured = probe.Bytes > 0 ? probe : Measured;
        if (probe.Error is null)
        {
            group.ClearProblem(LogEvent.CallbackFailed);
        }
        else
        {
            group.SetProblem(LogEvent.CallbackFailed, $"the state cannot be compared: {probe.Error.Message}");
        }
    }

    private sealed record Reports(ulong Index, LedgerMember[] Members);
}
