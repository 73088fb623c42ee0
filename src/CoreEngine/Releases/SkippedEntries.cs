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
    private readonly bool _hasDirectory;
    private readonly string[] _tokens;
    private string[] _recorded;

    /// <param name="hasDirectory">False if the engine runs in memory, where nothing is recorded.</param>
    internal SkippedEntries(GroupContext group, bool hasDirectory)
    {
        _group = group;
        _hasDirectory = hasDirectory;
        string path = Path.Combine(group.EngineOptions.Directory, FileName);
        _recorded = hasDirectory && File.Exists(path) ? File.ReadAllLines(path) : [];
        ulong covered = group.Shard.Snapshots.Newest(group.Id)?.Manifest.Index ?? 0;

        // A command that ran here may have been acknowledged. Skipping it in the replay would lose it.
        _tokens =
        [
            .. group.Options.SkipCommands.Where(token => SkipToken.IndexOf(token) > group.RanIndex),
            .. _recorded.Where(token => SkipToken.IndexOf(token) > covered),
        ];
        foreach (string token in group.Options.SkipCommands.Except(_tokens).Except(_recorded))
        {
            group.Report(
                LogEvent.CommandFailed,
                $"\"{token}\" in {group.Options.KeyPrefix}SkipCommands is ignored, because this replica has already "
                + "run that entry. Replicas that skip it will differ from this one, and may lack an acknowledged "
                + "write");
        }
    }

    internal ulong FirstIndex => _tokens.Select(SkipToken.IndexOf).DefaultIfEmpty(ulong.MaxValue).Min();

    /// <summary>Includes the ignored tokens; 0 if there is none.</summary>
    internal ulong LastIndex =>
        _tokens.Concat(_group.Options.SkipCommands).Select(SkipToken.IndexOf).DefaultIfEmpty().Max();

    private string FileName => $"skipped-{_group.Id}.txt";

    /// <summary>On the thread that applies the entry. Blocks the first time that it returns true for one.</summary>
    internal bool TrySkip(CommandContext entry)
    {
        if (_tokens.Length == 0)
        {
            return false;
        }

        string token = SkipToken.Of(entry.Index, entry.Stamp);
        if (!_tokens.Contains(token))
        {
            return false;
        }

        if (_hasDirectory && !_recorded.Contains(token))
        {
            Record(token);
        }

        return true;
    }

    private void Record(string token)
    {
        _recorded = [.. _recorded, token];
        try
        {
            DurableFile.Write(_group.EngineOptions.Directory, FileName, string.Join('\n', _recorded));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            _group.Report(
                LogEvent.CommandFailed,
                $"keep \"{token}\" in {_group.Options.KeyPrefix}SkipCommands until the next snapshot, because the "
                + $"skip could not be recorded: {error.Message}");
        }
    }
}
