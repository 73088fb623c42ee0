using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Threading;

namespace CoreEngine.Lifecycle;

/// <summary>The files that keep a replica's standing across restarts. Thread-safe.</summary>
internal sealed class StandingMarkers(EngineOptions options)
{
    private readonly Lock _gate = new();

    /// <summary>By file, the last change if it has failed.</summary>
    private readonly SortedDictionary<string, string?> _failed = new(StringComparer.Ordinal);
    private volatile bool _hasFailed;

    /// <summary>The text of a marker, or null if it does not exist.</summary>
    /// <param name="general">Stands for the text that a full disk had no space for.</param>
    internal string? Read(string file, string general)
    {
        string path = Path.Combine(options.Directory, file);
        return options.Memory is not null || !File.Exists(path) ? null
            : File.ReadAllText(path) is { Length: > 0 } text ? text
            : general;
    }

    /// <summary>Blocks. A failure is logged, and left to <see cref="RetryAsync"/>.</summary>
    /// <param name="text">Null deletes the file.</param>
    internal void Store(string file, string? text)
    {
        if (options.Memory is not null)
        {
            return;
        }

        lock (_gate)
        {
            bool isReported = _failed.Remove(file);
            try
            {
                if (text is null)
                {
                    DurableFile.Delete(options.Directory, file);
                }
                else
                {
                    DurableFile.Mark(options.Directory, file, text);
                }
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                // The standing holds in memory meanwhile.
                _failed[file] = text;
                if (!isReported)
                {
                    options.Report(
                        LogEvent.CallbackFailed,
                        $"a restart will forget this replica's standing until {file} can be changed: {error.Message}");
                }
            }

            _hasFailed = _failed.Count > 0;
        }
    }

    /// <summary>Repeats the failed changes, until the engine stops.</summary>
    internal async Task RetryAsync(Housekeeping housekeeping)
    {
        while (await housekeeping.UntilAsync(() => _hasFailed, CancellationToken.None).ConfigureAwait(false))
        {
            lock (_gate)
            {
                _failed.ToList().ForEach(it => Store(it.Key, it.Value));
            }
        }
    }
}
