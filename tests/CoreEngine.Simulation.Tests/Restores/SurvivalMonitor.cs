using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;

namespace CoreEngine.Simulation.Tests.Restores;

internal enum WriteKind
{
    Command,
    SessionOpening,
    SessionWrite,
    Change,
    OrderedChange,
}

/// <summary>An acknowledged write. Its value is unique in the run.</summary>
/// <param name="Index">Its log index; 0 for a change of the document.</param>
/// <param name="OnlyCopy">The server with which its guarantee allows it to be lost, if any.</param>
internal sealed record Write(
    ulong Value, WriteKind Kind, uint Replica, long Began, ulong Index = 0, EngineServer? OnlyCopy = null)
{
    internal bool IsChange => Kind is WriteKind.Change or WriteKind.OrderedChange;

    public override string ToString() =>
        $"{Kind} {Value} (index {Index}), begun at {Began} ms and acknowledged by replica {Replica}";
}

/// <summary>What one history must and may contain, judged only by receipts and by what restores reported.</summary>
internal sealed class SurvivalMonitor(Site site)
{
    private readonly SortedDictionary<ulong, Write> _owed = [];
    private readonly HashSet<ulong> _possible = [];
    private readonly HashSet<ulong> _historyIds = [];
    private readonly HashSet<ulong> _endedHistoryIds = [];

    internal void Submit(ulong value) => _possible.Add(value);

    internal void Complete(Write write, Outcome outcome)
    {
        if (outcome is Outcome.Committed or Outcome.Acknowledged)
        {
            _owed.Add(write.Value, write);
            _ = site.Reached.Add($"{write.Kind}");
        }
        else if (outcome == Outcome.Refused)
        {
            _ = _possible.Remove(write.Value);
        }
    }

    internal void CheckResumption(Write opening, Session resumed)
    {
        bool isAlive = _owed.ContainsKey(opening.Value);
        Site.Require(isAlive || !resumed.IsOpen, $"a session of a lost history was resumed: {opening}");
        if (resumed.Opening.Refusal.Code == RefusalCode.SessionExpired)
        {
            Site.Require(!isAlive, $"lost session: {opening}");
            _ = site.Reached.Add("lost session refused");
        }
    }

    /// <summary>Excuses the changes that were promised to be on this disk only.</summary>
    internal void LoseDisk(EngineServer server) =>
        _owed.Values.Where(write => write.OnlyCopy == server).ToList().ForEach(write => _owed.Remove(write.Value));

    /// <summary>Every member has every write, so no single disk excuses a loss from now on.</summary>
    internal void MarkReplicated() =>
        _owed.Values.ToList().ForEach(write => _owed[write.Value] = write with { OnlyCopy = null });

    /// <summary>What a backup that begins now must contain.</summary>
    /// <param name="changes">The changes that have reached the server.</param>
    internal Write[] PromiseOfBackup(EngineServer server, bool allowStale, HashSet<ulong> changes) =>
    [
        .. _owed.Values.Where(write => write.IsChange
            ? changes.Contains(write.Value) || (write.Kind == WriteKind.OrderedChange && !allowStale)
            : !allowStale || write.Index <= server.Journal!.Frontiers.Applied),
    ];

    /// <summary>The monitor of the next history, which begins empty.</summary>
    internal SurvivalMonitor Next()
    {
        var next = new SurvivalMonitor(site);
        next._endedHistoryIds.UnionWith(_endedHistoryIds.Concat(_historyIds));
        return next;
    }

    /// <summary>Inherits from a backup's history all that the restore did not report as lost.</summary>
    internal void Restore(SurvivalMonitor source, Write[] promised, BackupSummary report)
    {
        ulong last = report.Items.Single(static item => item.Name == "journal").Index;
        Write? omitted = promised.FirstOrDefault(write => write.Index > last);
        Site.Require(omitted is null, $"the backup ends at index {last}, but began after {omitted}");
        ILookup<bool, Write> byLoss = source._owed.Values.Where(static write => !write.IsChange)
            .ToLookup(write => write.Index > last);
        foreach (Write write in promised.Concat(byLoss[false]))
        {
            _owed[write.Value] = write with { OnlyCopy = null };
        }

        _possible.UnionWith(source._possible.Except(byLoss[true].Select(static write => write.Value)));
        site.Reach(byLoss[true].Any() ? "reported loss" : "restore without loss");
    }

    /// <summary>Checks that a member has nothing that it must not have.</summary>
    /// <returns>An acknowledged write that it lacks, or null.</returns>
    internal Write? Audit(EngineServer member, HashSet<ulong> changes)
    {
        ulong[] values =
            [.. ((JournalMachine)member.Journal!.Runtime.Machine).Entries.Select(static it => it.Value), .. changes];
        HashSet<ulong> present = [.. values];
        Site.Require(present.Count == values.Length, $"replica {member.Id} has applied a command twice");
        ulong stray = values.FirstOrDefault(value => !_possible.Contains(value));
        Site.Require(stray == 0, $"replica {member.Id} has write {stray}, which was refused or reported as lost");
        return _owed.Values.FirstOrDefault(it => it.Kind != WriteKind.SessionOpening && !present.Contains(it.Value));
    }

    /// <summary>Clients learn of a restore or a new format by the history ID in their receipts.</summary>
    internal void CheckHistory(ulong id)
    {
        Site.Require(!_endedHistoryIds.Contains(id), $"unreported loss: a new history has the old ID {id}");
        _ = _historyIds.Add(id);
    }
}
