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
    GroupRuntime runtime, RecentOutcomes outcomes, ReplayRecord record, ReleaseOutbox outbox, Release own,
    StateComparison comparison, Action<ulong, ulong, bool, string> pause) : IResultGate
{
    private const string Causes = "A release has changed what a command does, or a command reads a setting, the clock "
        + "or a random value";

    private readonly GroupContext _group = runtime.Context;
    private ReleaseLedger _ledger = new();
    private Configuration? _members;

    /// <summary>The build that the members have run for the longest time. Null unless one runs another than this.
    /// </summary>
    private ulong? _seniorBuild;

    /// <summary>The held batch: its first entry, its tally, the last entry counted, and since when it waits.</summary>
    private (ulong First, OutcomeTally Tally, ulong Counted, long SinceNs)? _held;

    /// <summary>The senior build confirmed the last batch, so it is worth waiting for.</summary>
    private bool _awaitsSenior = true;

    /// <summary>Acknowledged outcomes that the others should learn, until the log has them.</summary>
    private ReleaseEntry? _testimony;

    /// <summary>The index of this start's announcement. It ran earlier commands after the others did.</summary>
    private ulong _liveAfter = ulong.MaxValue;

    /// <summary>The record has the outcomes up to this index.</summary>
    private ulong _kept;

    public bool MayHold => IsMixed || outcomes.Recorded is not null;

    /// <summary>A member runs another build than this replica, and all of them log outcomes.</summary>
    internal bool IsMixed => _seniorBuild is not null;

    private bool HasPeers => _group.Configuration.Members.Length > 1;

    /// <summary>Before the first entry. Pauses if an earlier start had a doubtful state that no replay can undo.
    /// </summary>
    internal void Start()
    {
        bool isStored = runtime.Applier.Store is not null
            || _group.Shard.Snapshots.Newest(_group.Id)?.Manifest.Index >= record.DoubtedAt;
        (outcomes.Recorded, record.Outcomes) = (runtime.Applier.Store is null ? record.Outcomes : null, null);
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
    /// <param name="isCaughtUp">See <see cref="ReleaseNegotiation.IsCaughtUp"/>.</param>
    internal void LedgerChanged(ReleaseLedger ledger, bool isCaughtUp)
    {
        _ledger = ledger;
        if (isCaughtUp && _liveAfter == ulong.MaxValue && _group.Pause is null)
        {
            (_liveAfter, outcomes.Recorded) = (ledger.Find(_group.Shard.Replica)?.Index ?? 0, null);
            record.ClearDoubt();
        }

        ReadMembers();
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
        outcomes.Reset(_group.Shard.Snapshots.Newest(_group.Id)?.Manifest.MachineBytes ?? 0);
        if (isHealed)
        {
            _testimony = null;
            record.ClearDoubt();
        }
    }

    /// <summary>Another member has started, and runs the commands that it missed. Tells it what they gave, if its
    /// build is not the one that ran them. Call it before the ledger has the announcement.</summary>
    internal void Announced(ReleaseEntry entry, ulong index)
    {
        ulong build = entry.Release!.Build;
        bool hasChanged = build != own.Build || build != _ledger.Find(entry.Replica)?.Release.Build;

        // With HotStuff it waits for several members, even if they have nothing to tell.
        if (hasChanged && entry.Replica != _group.Shard.Replica && index > _group.RestartIndex
            && _ledger.Secret is not null && (outcomes.Last > 0 || !_group.Options.Protocol.TrustsPeers))
        {
            _testimony = Entry(ReleaseAction.Testify, 1, index, at => IsSecondHand(at) ? default : outcomes[at]);
        }
    }

    /// <summary>An entry is about to be applied. Returns false if the replica has paused.</summary>
    internal bool TryPass(ReleaseEntry testimony, ulong index)
    {
        _testimony = (testimony.Replica, testimony.Basis) == (_group.Shard.Replica, _testimony?.Basis)
            ? null
            : _testimony;
        bool counts = index > _group.RestartIndex && _group.Options.Protocol.TrustsPeers;
        for (int i = 0; counts && i < testimony.Outcomes.Length; i++)
        {
            ulong at = testimony.Basis + (ulong)i;
            if (IsSecondHand(at) && testimony.Outcomes[i].DiffersFrom(outcomes[at]))
            {
                Contradicted(testimony.Replica, at, testimony.Outcomes[i], index);
                return false;
            }
        }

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
                "Restart with the earlier release and settings, and take a snapshot before you change them");
            return false;
        }

        if (IsMixed && outcomes.Last >= first && outcomes.Last > _group.RestartIndex && !IsConfirmed(first, last))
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

        // If the builds differ in a result, it is best that the new one pauses and the deployment halts.
        long graceNs = _awaitsSenior && own.Build != _seniorBuild ? _group.Shard.LeaderlessTimeoutNs / 4 : 0;
        _held = _group.Pause is null ? _held : null;
        if (_held is { } held && outbox.HasReached(held.SinceNs + graceNs)
            && outbox.IsDue(ReleaseAction.Confirm, held.First))
        {
            outbox.Propose(Entry(ReleaseAction.Confirm, held.First, outcomes.Last, at => outcomes[at]));
        }
    }

    /// <summary>This replica ran the command after others had, and has no record that it ran it before.</summary>
    private bool IsSecondHand(ulong index) => index > outcomes.LastRecorded && index < _liveAfter;

    private void ReadMembers()
    {
        _members = _group.Configuration;
        LedgerMember[] known = [.. _ledger.Members.Where(it => _members.Find(it.Replica) is not null)];
        bool isMixed = _ledger.Secret is not null && HasPeers
            && Array.Exists(known, it => it.Release.Build != own.Build);
        _seniorBuild = isMixed ? known.MinBy(static it => it.ChangedAt)!.Release.Build : null;
        _awaitsSenior |= !isMixed;
    }

    private void Keep()
    {
        if (_liveAfter != ulong.MaxValue && outcomes.Last > _kept && runtime.Applier.Store is null)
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
            _held ?? (first, new(first, outcomes.Last, Needed(), at => outcomes[at]), first - 1, _group.Shard.Now);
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

        if (tally.IsConfirmed || !CanWait(counted))
        {
            _awaitsSenior = tally.Supporters.All(it => _ledger.Find(it)?.Release.Build == _seniorBuild);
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

    /// <summary>False if the log could not bring the answer before this replica applies more. The comparison of states
    /// then finds a difference.</summary>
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
            if (ReleaseEntry.IsIn(records, out Entry logged) && ReleaseEntry.HasOutcomes(logged.Payload)
                && ReleaseEntry.Read(logged.Payload) is { } entry
                && (_group.Options.Protocol.TrustsPeers
                    || (entry.Replica == logged.Origin.Replica && _members!.Find(entry.Replica) is { MayLead: true })))
            {
                tally.Add(entry.Replica, entry.Basis, entry.Outcomes);
            }
        }
    }

    private ReleaseEntry Entry(ReleaseAction action, ulong first, ulong last, Func<ulong, CommandOutcome> outcomeAt)
    {
        first = ulong.Max(first, last - ulong.Min(last, CommandOutcome.Window - 1));
        return new(action, _group.Shard.Replica, first)
        {
            Outcomes = [.. Enumerable.Range(0, (int)(last - first) + 1).Select(at => outcomeAt(first + (ulong)at))],
        };
    }

    private void Contradicted(uint replica, ulong index, CommandOutcome right, ulong last) => Doubt(
        index, right, last,
        $"the command at index {index} gave another result here than on replica {replica}",
        "Restart with the release and settings that gave that result. To change what a command does, declare an "
        + "application version");

    /// <summary>Another build would differ again at the next command, so it waits for the operator.</summary>
    private void Doubt(ulong index, CommandOutcome right, ulong last, string difference, string remedy)
    {
        record.Doubt(index, right);
        _group.Report(LogEvent.ReplayDiffers, difference);
        bool heals = HasPeers && (!IsMixed || _group.Options.Rebuild);
        string peers = heals ? " It waits for the snapshot of a peer that has the acknowledged state."
            : HasPeers ? $" To take a peer's state, start it with {_group.Options.RebuildAdvice}."
            : "";
        pause(index, last + 1, heals, $"{difference}. {Causes}. {remedy}.{peers}{Acceptance()}".TrimEnd('.'));
    }

    private string Acceptance() => record.Path is null ? ""
        : $" If no replica serves and you accept the changed results, delete {record.Path} and restart";
}
