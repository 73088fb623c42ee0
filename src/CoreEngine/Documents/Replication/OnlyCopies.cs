using System;
using System.Collections.Concurrent;
using System.IO;
using CoreEngine.IO;
using CoreEngine.IO.Ring;

namespace CoreEngine.Documents;

/// <summary>The numbered documents that were closed before another replica had confirmed all their changes. Markers in
/// the data directory keep that across restarts. Thread-safe.</summary>
internal sealed class OnlyCopies
{
    private const string Prefix = "only-copy-";

    private readonly ConcurrentDictionary<uint, bool> _ids = new();
    private readonly EngineOptions _options;

    internal OnlyCopies(EngineOptions options)
    {
        _options = options;
        foreach (string path in options.HasDirectory ? Directory.GetFiles(options.Directory, $"{Prefix}*.txt") : [])
        {
            _ = uint.TryParse(Path.GetFileNameWithoutExtension(path)[Prefix.Length..], out uint id)
                && _ids.TryAdd(id, true);
        }
    }

    internal bool Contains(uint id) => _ids.ContainsKey(id);

    /// <summary>Blocks if that changes anything.</summary>
    internal void Set(uint id, bool isOnlyCopy)
    {
        if (!(isOnlyCopy ? _ids.TryAdd(id, true) : _ids.TryRemove(id, out _)) || !_options.HasDirectory)
        {
            return;
        }

        try
        {
            if (isOnlyCopy)
            {
                DurableFile.Write(_options.Directory, $"{Prefix}{id}.txt", "");
            }
            else
            {
                DurableFile.Delete(_options.Directory, $"{Prefix}{id}.txt");
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            _options.Report(
                LogEvent.CallbackFailed,
                $"after a restart, health may be wrong about the copies of document {id}: {error.Message}");
        }
    }
}
