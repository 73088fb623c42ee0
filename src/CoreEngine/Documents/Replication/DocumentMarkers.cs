using System;
using System.Collections.Concurrent;
using System.IO;
using System.Linq;
using CoreEngine.IO;
using CoreEngine.IO.Ring;

namespace CoreEngine.Documents;

/// <summary>A set of IDs, which empty files in the data directory keep across restarts. Thread-safe.</summary>
internal sealed class DocumentMarkers
{
    /// <summary>The value says whether the marker is on disk.</summary>
    private readonly ConcurrentDictionary<uint, bool> _ids = new();
    private readonly EngineOptions _options;
    private readonly string _prefix;

    internal DocumentMarkers(EngineOptions options, string prefix)
    {
        (_options, _prefix) = (options, prefix);
        foreach (string path in options.HasDirectory ? Directory.GetFiles(options.Directory, $"{prefix}*.txt") : [])
        {
            _ = uint.TryParse(Path.GetFileNameWithoutExtension(path)[prefix.Length..], out uint id)
                && _ids.TryAdd(id, true);
        }
    }

    internal uint[] Ids => [.. _ids.Keys.Order()];

    internal bool IsEmpty => _ids.IsEmpty;

    internal bool Contains(uint id) => _ids.ContainsKey(id);

    /// <summary>Blocks unless the marker is on disk already.</summary>
    internal void Add(uint id)
    {
        if (!_ids.GetOrAdd(id, false))
        {
            _ = _ids.TryUpdate(id, TryChange(id, name => DurableFile.Write(_options.Directory, name, "")), false);
        }
    }

    /// <inheritdoc cref="DurableFile.Delete" path="/param"/>
    internal void Remove(uint id, bool mayReturn = false) => _ = _ids.TryRemove(id, out _)
        && TryChange(id, name => DurableFile.Delete(_options.Directory, name, mayReturn));

    private bool TryChange(uint id, Action<string> change)
    {
        try
        {
            if (_options.HasDirectory)
            {
                change($"{_prefix}{id}.txt");
            }

            return true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // A document must open and close on a broken disk too.
            _options.Report(
                LogEvent.CallbackFailed,
                $"after a restart, health may be wrong about the copies of documents ({_prefix}{id}): {error.Message}");
            return false;
        }
    }
}
