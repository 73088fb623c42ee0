using System;
using System.Linq;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Releases;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed;

namespace CoreEngine.Releases;

/// <summary>Lets no result leave this replica that contradicts one which may have been acknowledged.</summary>
/// <remarks>A replay must repeat the outcomes in the <see cref="ReplayRecord"/>. While members run different builds,
/// each batch must also have the outcomes that were logged first. Otherwise the state is doubtful, and the replica
/// pauses. Shard's thread only, unless a member says otherwise.</remarks>
/// <param name="pause">Takes the entry's index, the lowest index of a snapshot that ends the pause, whether to ask for
/// that snapshot, and the reason.</param>
internal sealed class ResultCheck(
    GroupRuntime runtime, RecentOutcomes outcomes, ReplayRecord record, ReleaseOutbox outbox,
    ReleaseNegotiation negotiation, StateComparison comparison, Action<ulong, ulong, bool, string> pause) : IResultGate
{
    private const string Causes = "A release has changed what a command does, or a command reads a setting, the clock "
        + "or a random value";

    private readonly GroupContext _group = runtime.Context;
    private readonly Seniority _seniority = new(runtime.Context);
    private readonly VotePolls? _polls =
        outcomes.AreVotedOn && runtime.Options.Protocol.TrustsPeers ? new(runtime.Context, outbox) : null;

    private ReleaseLedger _ledger = new();
    private Configuration? _members;

    /// <summary>Null unless the state machine is a SQLite database, which never holds a committed batch.</summary>
    private ResultVote? _vote;

    /// <summary>The held batch: its first entry, its tally, the last entry counted, and since when it waits.</summary>
    private (ulong First, OutcomeTally Tally, ulong Counted, long SinceNs)? _held;

    /// <summary>Acknowledged outcomes that the others should learn, until the log has them.</summary>
    private ReleaseEntry? _testimony;

    /// <summary>The index of this start's announcement. It ran earlier commands after the others did.</summary>
    private ulong _liveAfter = ulong.MaxValue;

    /// <summary>The record has the outcomes up to this index.</summary>
    private ulong _kept;

    /// <summary>An earlier start may have run the commands up to this index, so the record decides on them.</summary>
    private ulong _ranThrough;

    /// <summary>The commands that were released unconfirmed, to be checked when their confirmation is applied.
    /// </summary>
    private (ulong First, ulong Last) _unconfirmed = (1, 0);

    public bool MayHold => IsMixed || outcomes.Recorded is not null || _vote is not null;

    public bool AwaitsQuorum => _vote is { AwaitsQuorum: true };

    /// <inheritdoc cref="Seniority.IsMixed"/>
    internal bool IsMixed => _seniority.IsMixed;

    /// <summary>The group may refuse a higher version, so even a release that lacks it takes that entry.</summary>
    internal bool VotesOnRises => _vote is not null && _ledger.Secret is not null;

    private ulong OwnBuild => negotiation.Own.Build;

    private bool HasPeers => _group.Configuration.Members.Length > 1;

    /// <summary>Before the first entry. Pauses if an earlier start had a doubtful state that no replay can undo.
    /// </summary>
    internal void Start(SkippedEntries skipped)
    {
        if (outcomes.AreVotedOn && runtime.Applier.Gate is not null)
        {
            _vote = new(runtime, outcomes, outbox, negotiation, skipped, Outvoted);
            runtime.Applier.HoldTransactions();
        }

        // Deleting the record accepts whatever the replay gives.
        _ranThrough = record.Outcomes is null ? ulong.MaxValue
            : ulong.Max(skipped.RanIndex, skipped.Marker.Read().UnknownUpTo);
        bool isStored = runtime.Applier.Store is not null
            || _group.Shard.Snapshots.Newest(_group.Id)?.Manifest.Index >= record.DoubtedAt;
        if (record.DoubtedAt != 0 && isStored)
        {
            pause(
                record.DoubtedAt,
                _group.Suffix.LastIndex + 1,
                true,
                $"its stored state has a result at index {record.DoubtedAt} that the group did not have, so it waits "
                + $"for a peer's snapshot.{Acceptance()}");
        }
    }

    internal void Close() => record.Close();

    /// <summary>No thread is inside the state machine.</summary>
    internal void LedgerChanged(ReleaseLedger ledger)
    {
        _ledger = ledger;
        if (negotiation.IsCaughtUp && _liveAfter == ulong.MaxValue && _group.Pause is null)
        {
            (_liveAfter, outcomes.Recorded) = (ledger.Find(_group.Shard.Replica)?.Index ?? 0, null);
            record.ClearDoubt();
        }

        ReadMembers();
    }

    /// <summary>The version has risen. Returns true if this release lacks it, and so has paused.</summary>
    internal bool PauseIfUnsupported()
    {
        (int version, ulong index) = (negotiation.VersionOfState(_ledger.Version), _ledger.RaisedAt);
        bool isUnsupported = version > negotiation.Rises.Declared;
        if (isUnsupported)
        {
            pause(index, index, false, negotiation.Rises.Unsupported(version, index));
        }

        return isUnsupported;
    }

    /// <summary>Before a batch is taken.</summary>
    internal void FollowMembers()
    {
        if (_members != _group.Configuration)
        {
            ReadMembers();
        }
    }

    /// <param name="isHealed">A peer's snapshot has ended a pause.</param>
    internal void Restored(bool isHealed)
    {
        outcomes.Reset(isHealed);
        _unconfirmed = (1, 0);
        if (isHealed)
        {
            _testimony = null;
            record.Keep(outcomes.Ring, 1, CommandOutcome.Window);
            record.ClearDoubt();
        }
    }

    /// <summary>A member has started, and runs the commands that it missed. Tells it what they gave, if its build is
    /// not the one that ran them. Call it before the ledger has the announcement.</summary>
    internal void Announced(ReleaseEntry entry, ulong index)
    {
        (ulong build, ulong? before) = (entry.Release!.Build, _ledger.Find(entry.Replica)?.Release.Build);
        if (index <= _group.RestartIndex || (build == OwnBuild && build == before))
        {
            return;
        }

        if (entry.Replica != _group.Shard.Replica && _ledger.Secret is not null)
        {
            Testify(1, index);
        }
        else if (before is not null && !HasPeers && comparison.IsRecorded && outcomes.Last > record.ComparedAt)
        {
            _group.Report(
                LogEvent.ReplayUnchecked,
                "a new build has replayed commands after the last comparison of the state. Only the latest replies and "
                + "small fields were checked. Take a snapshot before a deployment that changes a command");
        }
    }

    /// <summary>Whether an entry is a confirmation that needs no batch of its own. Each batch that it cut off would
    /// need another. A replica that is too far behind to wait for confirmations applies them instead.</summary>
    internal bool MayJoinBatch(ReadOnlySpan<byte> payload, ulong index)
    {
        if (payload is not [(byte)ReleaseAction.Confirm, ..])
        {
            return false;
        }

        _vote?.Passing(payload);
        _polls?.Passing(payload, index);
        return _vote is not null || (index >= _group.Suffix.FirstCached && _unconfirmed.First > _unconfirmed.Last);
    }

    public void Starting() => _vote?.Starting();

    public Ruling Decide(HeldTransaction held) => _vote!.Decide(held);

    /// <summary>An entry with outcomes is about to be applied. Returns false if the replica has paused.</summary>
    internal bool TryPass(ReleaseEntry entry, ulong index)
    {
        bool isTestimony = entry.Action == ReleaseAction.Testify && index > _group.RestartIndex;
        if (isTestimony)
        {
            _testimony = (entry.Replica, entry.Basis) == (_group.Shard.Replica, _testimony?.Basis) ? null : _testimony;
            _seniority.Heard(entry.Replica);
        }

        ulong at = entry.Basis;
        foreach (CommandOutcome told in _group.Options.Protocol.TrustsPeers ? entry.Outcomes.Span : [])
        {
            bool isOpen = (at >= _unconfirmed.First && at <= _unconfirmed.Last) || (isTestimony && IsSecondHand(at));
            if (isOpen && told.DiffersFrom(outcomes.Computed(at)))
            {
                Contradicted(entry.Replica, at, told, index);
                return false;
            }

            at++;
        }

        ulong end = ulong.Min(index, entry.Basis + (ulong)entry.Outcomes.Length);
        _unconfirmed.First = ulong.Max(_unconfirmed.First, end);
        return true;
    }

    /// <summary>On the state machine's thread, after a batch.</summary>
    internal void Executed()
    {
        if (!IsMixed)
        {
            Keep();
        }
    }

    public bool TryRelease(ulong first, ulong last)
    {
        if (comparison.IsCheckingReplay)
        {
            return false;
        }

        FollowMembers();
        if ((outcomes.Difference ?? (record.DiffersAt, default)) is (not 0 and var index, var recorded))
        {
            // A peer that had not run the command before has no record of it, and must not pass for a sound source.
            _testimony = recorded == default ? null : Entry(ReleaseAction.Testify, index, index, _ => recorded);
            Doubt(
                index, recorded, last,
                $"replaying the log gave another result at index {index} than before the restart",
                "Restart with the release and settings that ran it, and take a snapshot before you change them");
            return false;
        }

        bool isNew = outcomes.Last >= first && outcomes.Last > ulong.Min(_ranThrough, _group.RestartIndex);
        if (IsMixed && isNew && _vote is null && !IsConfirmed(first, last))
        {
            return false;
        }

        _held = null;
        Keep();
        return true;
    }

    /// <summary>Proposes this replica's outcomes, if the group needs them.</summary>
    internal void Step()
    {
        if (_testimony is { } testimony && HasPeers && outbox.IsDue(ReleaseAction.Testify, testimony.Basis))
        {
            outbox.Propose(testimony);
        }

        _vote?.Step();
        _polls?.Step();
        _held = _group.Pause is null ? _held : null;
        if (_held is { } held && outbox.HasReached(held.SinceNs + _seniority.GraceNs)
            && outbox.IsDue(ReleaseAction.Confirm, held.First))
        {
            outbox.Propose(Entry(ReleaseAction.Confirm, held.First, outcomes.Last, outcomes.Computed));
        }
    }

    /// <summary>This replica ran the command after others had, and has no record that it ran it before.</summary>
    private bool IsSecondHand(ulong index) => index >= outcomes.UnrecordedFrom && index < _liveAfter;

    /// <summary>With HotStuff a member waits for several others, even if they have nothing to tell.</summary>
    private void Testify(ulong first, ulong last)
    {
        ReleaseEntry entry = Entry(ReleaseAction.Testify, first, last, at => IsSecondHand(at) ? default : outcomes[at]);
        bool isNeeded =
            !_group.Options.Protocol.TrustsPeers || entry.Outcomes.Span.ContainsAnyExcept(default(CommandOutcome));
        _testimony = isNeeded ? entry : _testimony;
    }

    private void ReadMembers()
    {
        _members = _group.Configuration;
        _seniority.Update(_ledger, OwnBuild);
    }

    private void Keep()
    {
        if (_liveAfter != ulong.MaxValue && outcomes.Last > _kept)
        {
            record.Keep(outcomes.Ring, _kept + 1, outcomes.Last);
            _kept = outcomes.Last;
        }
    }

    /// <summary>Looks ahead in the committed log, because no later entry is applied meanwhile.</summary>
    private bool IsConfirmed(ulong first, ulong last)
    {
        bool isNew = _held is null;
        (_, OutcomeTally tally, ulong counted, long sinceNs) =
            _held ?? (first, new(first, outcomes.Last, Needed(), outcomes.Computed), first - 1, _group.Shard.Now);
        while (tally is { IsConfirmed: false, Refutation: null }
            && _group.Suffix.TryRange(counted + 1, _group.Frontiers.Committed, 256, int.MaxValue, out var range))
        {
            Count(tally, _group.Suffix.Bytes(range));
            counted += (ulong)range.Count;
        }

        if (tally.Refutation is var (replica, index, outcome))
        {
            Contradicted(replica, index, outcome, last);
            return false;
        }

        if (tally.IsConfirmed)
        {
            if (_seniority.Confirmed(tally.Supporters) && _testimony is null)
            {
                Testify(outcomes.Last, outcomes.Last);
            }

            return true;
        }

        if (!CanWait(counted))
        {
            _unconfirmed = (_unconfirmed.First > _unconfirmed.Last ? first : _unconfirmed.First, outcomes.Last);
            return true;
        }

        _held = (first, tally, counted, sinceNs);
        if (isNew)
        {
            _group.Control.Signal();
            _group.Shard.TurnAgain = true;
        }

        return false;
    }

    /// <summary>False if the log could not bring the answer before this replica applies more.</summary>
    private bool CanWait(ulong counted) =>
        counted + 1 >= _group.Suffix.FirstCached && !runtime.Snapshots.IsInstalling && !_group.Shard.IsLogFull
        && outbox.Obstacle.Code is not (RefusalCode.LogFull or RefusalCode.NotSigningMember)
        && _members!.Find(_group.Shard.Replica) is { } self && (self.MayLead || _liveAfter != ulong.MaxValue);

    private int Needed() => _group.Options.Protocol.TrustsPeers
        ? 1
        : ((_members!.Members.ToArray().Count(static it => it.MayLead) - 1) / 3) + 1;

    private void Count(OutcomeTally tally, ReadOnlySpan<byte> records)
    {
        for (; !records.IsEmpty; records = records[RecordHeader.SizeAt(records, out _)..])
        {
            if (!ReleaseEntry.IsIn(records, out Entry logged) || ReleaseEntry.Read(logged.Payload) is not { } entry
                || !(_group.Options.Protocol.TrustsPeers
                    || (entry.Replica == logged.Origin.Replica && _members!.Find(entry.Replica) is { MayLead: true })))
            {
                continue;
            }

            tally.Add(entry.Replica, entry.Basis, entry.Outcomes.Span);
            if (entry.Release is { } release)
            {
                _seniority.Foresee(entry.Replica, RecordHeader.IndexOf(records), release.Build);
            }
        }
    }

    private ReleaseEntry Entry(ReleaseAction action, ulong first, ulong last, Func<ulong, CommandOutcome> outcomeAt)
    {
        first = ulong.Max(first, last - ulong.Min(last, CommandOutcome.Window - 1));
        return new(action, _group.Shard.Replica, first)
        {
            Outcomes = Enumerable.Range(0, (int)(last - first) + 1).Select(at => outcomeAt(first + (ulong)at))
                .ToArray(),
        };
    }

    private void Contradicted(uint replica, ulong index, CommandOutcome right, ulong last) => Doubt(
        index, right, last,
        $"the command at index {index} gave another result here than on replica {replica}",
        $"Restart with the release and settings that replica {replica} had. To change what a command does, declare an "
        + "application version");

    /// <summary>Another build would differ again at the next command, so it waits for the operator.</summary>
    private void Doubt(ulong index, CommandOutcome right, ulong last, string difference, string remedy)
    {
        record.Doubt(index, right);
        _group.Report(LogEvent.ReplayDiffers, difference);
        if (runtime.Applier.Store is not null && _seniority.IsOutvoted && !_group.Options.Rebuild)
        {
            // The database has committed that result, so it has diverged as if a comparison had shown it.
            Divergence.Stop(
                _group,
                $"this replica of group '{_group.Name}' has stopped because its database has diverged: {difference}. "
                + $"{Causes}. {remedy}. The next start takes a peer's state");
            return;
        }

        bool heals = HasPeers && (!IsMixed || _group.Options.Rebuild);
        if (heals && !IsMixed)
        {
            negotiation.Distrust();
        }

        string peers = heals ? " It waits for the snapshot of a peer that has the acknowledged state."
            : HasPeers ? $" To take a peer's state, start it with {_group.Options.RebuildAdvice}."
            : "";
        pause(index, last + 1, heals, $"{difference}. {Causes}. {remedy}.{peers}{Acceptance()}".TrimEnd('.'));
    }

    /// <summary>The database has rolled the result back, so a restart runs the command again.</summary>
    private void Outvoted(ulong index, ulong last, string difference)
    {
        if (PauseIfUnsupported())
        {
            return;
        }

        _group.Report(LogEvent.ReplayDiffers, difference);
        string cause = $"{difference}. {Causes}, or the database was edited";
        if (_seniority.IsOutvoted && !_group.Options.Rebuild)
        {
            Divergence.Stop(
                _group,
                $"this replica of group '{_group.Name}' has stopped because its results have diverged: {cause}. "
                + "Restart with the others' release. To change what a command does, declare an application version");
            return;
        }

        string remedy = HasPeers ? "It waits for the snapshot of a peer" : "Restart with the release that ran it";
        string start = $"once with {_group.Options.KeyPrefix}DigestEvery set to 0";
        string acceptance = HasPeers
            ? $"start only the replica with the highest applied index {start}, and the others with "
                + _group.Options.RebuildAdvice
            : $"start it {start}";
        pause(
            index, last + 1, HasPeers,
            $"{cause}. {remedy}. If no replica serves and you accept other results, {acceptance}");
    }

    private string Acceptance() => record.Path is null ? ""
        : $" If no replica serves and you accept the changed results, delete {record.Path} and restart";
}
