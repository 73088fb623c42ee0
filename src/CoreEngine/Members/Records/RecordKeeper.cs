using System;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Threading;

namespace CoreEngine.Members.Records;

/// <summary>Holds an open engine's <see cref="ReplicaRecord"/>, and stores each change of it. Thread-safe.</summary>
internal sealed class RecordKeeper
{
    private readonly Lock _gate = new();
    private readonly EngineOptions _options;
    private readonly bool _hasFile;
    private volatile ReplicaRecord _current;

    /// <summary>What the file holds; null if it is missing, or a write has failed.</summary>
    private volatile ReplicaRecord? _stored;
    private bool _isFailing;

    /// <param name="found">What the directory holds; null for an engine in memory.</param>
    internal RecordKeeper(EngineOptions options, ReplicaRecord? found)
    {
        (_options, _hasFile, _current) = (options, found is not null, found ?? ReplicaRecord.Unwritten);
        _stored = _hasFile && RecordFile.IsWritten(options.Directory) ? found : null;
    }

    internal ReplicaRecord Current => _current;

    /// <summary>Takes effect at once, and blocks to store it. A failure is logged, and left to
    /// <see cref="KeepAsync"/>.</summary>
    internal void Apply(RecordEvent happened)
    {
        lock (_gate)
        {
            ReplicaRecord before = _current;
            _current = before.Next(happened);
            if (_current != before || !_isFailing)
            {
                TryStore();
            }
        }
    }

    /// <summary>Takes effect at once, and is stored in the background. For an event that a crash may lose.</summary>
    internal void Note(RecordEvent happened)
    {
        lock (_gate)
        {
            _current = _current.Next(happened);
        }
    }

    /// <summary>Blocks, and takes effect only once it is stored. For an event on which others rely.</summary>
    /// <exception cref="IOException">The record cannot be stored.</exception>
    internal void Require(RecordEvent happened)
    {
        lock (_gate)
        {
            ReplicaRecord next = _current.Next(happened);
            Store(next);
            _current = next;
        }
    }

    /// <summary>Stores what is not stored yet, until the engine has stopped.</summary>
    internal async Task KeepAsync(Housekeeping housekeeping)
    {
        for (bool isRunning = _hasFile; isRunning;)
        {
            isRunning = await housekeeping.UntilAsync(() => _stored != _current, CancellationToken.None)
                .ConfigureAwait(false);
            lock (_gate)
            {
                TryStore();
            }
        }
    }

    private void TryStore()
    {
        try
        {
            Store(_current);
            _isFailing = false;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            if (!_isFailing)
            {
                _options.Report(
                    LogEvent.CallbackFailed,
                    $"a restart will forget this replica's standing until it can be stored: {error.Message}");
            }

            _isFailing = true;
        }
    }

    private void Store(ReplicaRecord record)
    {
        if (_hasFile && record != _stored)
        {
            _stored = null;
            RecordFile.Write(_options.Directory, record);
            _stored = record;
        }
    }
}
