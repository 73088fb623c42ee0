using System;
using System.IO;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Typed;

namespace CoreEngine.Releases;

/// <summary>The entries that a group skips on this replica: those in <see cref="GroupOptions.SkipCommands"/>, and those
/// that an earlier start has skipped and a replay passes again.</summary>
internal sealed class SkippedEntries
{
    private readonly GroupContext _group;
    private readonly CommandNotes? _notes;
    private readonly string[] _tokens;
    private readonly ulong[] _indexes;
    private string[] _recorded;
    private bool _isUnrecorded;

    /// <param name="notes">Null unless the engine runs in memory.</param>
    internal SkippedEntries(GroupContext group, IReleasedMachine machine, bool hasDirectory, CommandNotes? notes)
    {
        (_group, _notes) = (group, notes);
        Marker = new CommandMarker(group, hasDirectory, notes ?? new(), MachineBuild.Of(machine));
        RanIndex = ulong.Max(group.RanIndex, Marker.AppliedBefore);
        string path = Path.Combine(group.EngineOptions.Directory, FileName);
        _recorded = notes?.Skipped ?? (File.Exists(path) ? File.ReadAllLines(path) : []);
        ulong covered = group.Shard.Snapshots.Newest(group.Id)?.Manifest.Index ?? 0;

        // A command that ran here may have been acknowledged. Skipping it in the replay would lose it.
        _tokens =
        [
            .. group.Options.SkipCommands.Where(token => SkipToken.IndexOf(token) > RanIndex),
            .. _recorded.Where(token => SkipToken.IndexOf(token) > covered),
        ];
        _indexes = [.. _tokens.Select(SkipToken.IndexOf).Order()];
        foreach (string token in group.Options.SkipCommands.Except(_tokens).Except(_recorded))
        {
            group.Report(
                LogEvent.CommandFailed,
                $"\"{token}\" in {group.Options.KeyPrefix}SkipCommands is ignored, because this replica has already "
                + "run that entry. Replicas that skip it will differ from this one, and may lack an acknowledged "
                + "write");
        }
    }

    internal CommandMarker Marker { get; }

    /// <summary>An earlier start has run every command up to this index, except those that it recorded as skipped.
    /// </summary>
    internal ulong RanIndex { get; }

    /// <summary>Every command from this index on is skipped; 0 if none. The ledger decides it.</summary>
    internal ulong RestFrom { get; set; }

    internal ulong FirstIndex => _indexes is [var first, ..] ? first : ulong.MaxValue;

    /// <summary>Includes the ignored tokens; 0 if there is none.</summary>
    internal ulong LastIndex =>
        _tokens.Concat(_group.Options.SkipCommands).Select(SkipToken.IndexOf).DefaultIfEmpty().Max();

    private string FileName => $"skipped-{_group.Id}.txt";

    /// <summary>Whether a token has this index. Its check digits may be those of another entry.</summary>
    internal bool Names(ulong index) => !NamesNoneFrom(index) && Array.BinarySearch(_indexes, index) >= 0;

    internal bool NamesNoneFrom(ulong index) => _indexes is [] || _indexes[^1] < index;

    /// <summary>On the thread that applies the entry. Blocks the first time that a token names one.</summary>
    internal bool TrySkip(in CommandContext entry) => TrySkipAlone(entry) || RestFrom != 0;

    /// <inheritdoc cref="TrySkip"/>
    internal bool TrySkipAlone(in CommandContext entry) =>
        Names(entry.Index) && TryUse(SkipToken.Of(entry.Index, entry.Stamp));

    /// <summary>Whether the entry is skipped together with those behind it. Blocks as <see cref="TrySkip"/> does.
    /// </summary>
    /// <param name="isStored">The database has the entry already, so it has run unless a skip is recorded.</param>
    internal bool TrySkipRest(ulong index, ulong stamp, bool isStored) =>
        SkipToken.OfRest(index, stamp) is var token && (!isStored || _recorded.Contains(token)) && TryUse(token);

    /// <summary>On the state machine's thread. A token that is not recorded must still count at the next start.
    /// </summary>
    internal void Executed(ulong last) => Marker.Leave(_isUnrecorded ? 0 : last);

    private bool TryUse(string token)
    {
        bool isGiven = _tokens.Contains(token);
        if (isGiven && !_recorded.Contains(token))
        {
            Record(token);
        }

        return isGiven;
    }

    private void Record(string token)
    {
        _recorded = [.. _recorded, token];
        if (_notes is not null)
        {
            _notes.Skipped = _recorded;
            return;
        }

        try
        {
            DurableFile.Write(_group.EngineOptions.Directory, FileName, string.Join('\n', _recorded));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            _isUnrecorded = true;
            _group.Report(
                LogEvent.CommandFailed,
                $"keep \"{token}\" in {_group.Options.KeyPrefix}SkipCommands until the next snapshot, because the "
                + $"skip could not be recorded: {error.Message}");
        }
    }
}
