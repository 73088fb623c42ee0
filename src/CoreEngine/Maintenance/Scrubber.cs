using System.Collections.Generic;
using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.IO.Scrub;
using CoreEngine.IO.Snapshots;
using CoreEngine.Loop;
using CoreEngine.Model;

namespace CoreEngine.Maintenance;

/// <summary>
/// Periodically verifies the shard's log and snapshots, to find and repair corruption while other replicas still have
/// the data.
/// </summary>
/// <remarks>
/// Shard's thread only. It reads one window at a time, rate-limited to leave the disk to replication, and pauses while
/// too many repairs are pending.
/// </remarks>
internal sealed class Scrubber(EngineLoop loop) : IShardService
{
    private const long NsPerSecond = 1_000_000_000;
    private const int TasksMax = 1024;

    private readonly EngineLoop _loop = loop;
    private readonly long _bytesPerSecond = loop.Shard.Options.ScrubBytesPerSecond == 0
        ? 0
        : long.Max(1, loop.Shard.Options.ScrubBytesPerSecond / loop.Shard.Options.Shards);
    private readonly long _everyNs = loop.Shard.Options.ScrubEvery.Ticks * 100;
    private readonly List<RepairTask> _tasks = [];
    private readonly Queue<uint> _groups = new();
    private readonly List<(uint Group, ulong First, ulong Last)> _near = [];
    private ScrubReader? _reader;
    private LogScrub? _log;
    private SnapshotScrub? _snapshot;
    private long _paidUntilNs;
    private long _nextPassNs;
    private bool _isPassing;

    /// <summary>The number of pending repairs.</summary>
    internal int Open => _tasks.Count;

    /// <summary>When the next read may start, in monotonic nanoseconds. A read in flight wakes the shard.</summary>
    public long NextDeadline => _bytesPerSecond == 0 || _reader is { IsBusy: true } || _tasks.Count >= TasksMax
        ? long.MaxValue
        : long.Max(_paidUntilNs, _isPassing ? 0 : _nextPassNs);

    private int WindowBytes => int.Max(SnapshotScrub.WindowBytes, _loop.Shard.Log.Options.CursorBytes);

    /// <summary>Advances repairs and scrubbing. Returns true if any work was done.</summary>
    public bool Turn()
    {
        if (_nextPassNs == 0)
        {
            // Recovery has just read everything.
            _nextPassNs = _loop.Shard.Now + _everyNs;
        }

        bool any = StepTasks();
        if (_loop.Shard.Now < NextDeadline || _loop.Shard.Log.Fault is not null)
        {
            return any;
        }

        if (_reader is null)
        {
            _reader = new ScrubReader(_loop.Shard.Snapshots, WindowBytes);
            _log = new LogScrub(_loop.Shard.Log, _reader);
        }

        if (!_isPassing)
        {
            BeginPass();
        }

        long before = _reader.BytesRead;
        if (!StepLog() && !StepSnapshots() && !_reader.IsBusy)
        {
            _isPassing = false;
            _loop.Shard.Counters.ScrubPasses++;
        }

        long read = _reader.BytesRead - before;
        _loop.Shard.Counters.ScrubbedBytes += read;
        _paidUntilNs = long.Max(_paidUntilNs, _loop.Shard.Now)
            + (read / _bytesPerSecond * NsPerSecond) + (read % _bytesPerSecond * NsPerSecond / _bytesPerSecond);
        return true;
    }

    private void BeginPass()
    {
        _isPassing = true;
        _nextPassNs = _loop.Shard.Now + _everyNs;
        _log!.Begin();
        foreach (uint group in _loop.Shard.Snapshots.Groups)
        {
            _groups.Enqueue(group);
        }
    }

    private bool StepTasks()
    {
        bool any = false;
        for (int i = _tasks.Count - 1; i >= 0; i--)
        {
            if (_tasks[i].Step(_loop))
            {
                _tasks.RemoveAt(i);
                _loop.Shard.Counters.CorruptionsRepaired++;
                any = true;
            }
        }

        return any;
    }

    /// <returns>False once the whole log has been checked.</returns>
    private bool StepLog()
    {
        if (!_log!.IsRunning)
        {
            return false;
        }

        LogCorruption? corruption = _log.Step();
        if (corruption is not null)
        {
            OnCorruption(corruption);
        }

        return _log.IsRunning || corruption is not null;
    }

    private bool StepSnapshots()
    {
        if (_snapshot is null)
        {
            SnapshotFile? next = null;
            while (next is null && _groups.TryDequeue(out uint group))
            {
                next = _loop.Shard.Snapshots.Newest(group);
            }

            if (next is null)
            {
                return false;
            }

            _snapshot = new SnapshotScrub(_reader!, next);
        }

        SnapshotFile file = _snapshot.File;
        SnapshotFinding finding = SnapshotFinding.Intact;
        if (_loop.Shard.Snapshots.Newest(file.Manifest.Group) == file)
        {
            finding = _snapshot.Step();
        }
        else
        {
            // The snapshot was replaced, and another file may have its name by now.
            _reader!.Release();
        }

        if (finding != SnapshotFinding.None)
        {
            _snapshot = null;
        }

        if (finding == SnapshotFinding.Corrupt)
        {
            OnCorruption(file);
        }

        return true;
    }

    private void OnCorruption(SnapshotFile file)
    {
        _loop.Shard.Counters.CorruptionsFound++;
        GroupRuntime? group = _loop.Find(file.Manifest.Group);
        if (group is null || group.Fault is not null)
        {
            _loop.Shard.Options.Report(LogEvent.CorruptionFound, $"{file.Name} is corrupt, and its group is not open");
            return;
        }

        _loop.Activate(group);
        group.Snapshots.ReplaceCorrupt(file);
        _tasks.Add(new RepairTask(group, null, 0, 0));
    }

    private void OnCorruption(LogCorruption corruption)
    {
        _loop.Shard.Options.Report(LogEvent.CorruptionFound, $"repairing corruption: {corruption}");
        _loop.Shard.Log.RecordCorruption(corruption);
        corruption = _loop.Shard.Log.WithReferences(corruption);
        int before = _tasks.Count;
        if (corruption.Lost is null)
        {
            // The lost records could not be identified, so repair every entry that may be in the range.
            _near.Clear();
            _loop.Shard.Log.Index.AddWithin(corruption.Lsn, corruption.EndLsn, _near);
            foreach ((uint group, ulong first, ulong last) in _near)
            {
                Add(group, corruption, first, last, 0);
            }
        }

        foreach (Run run in corruption.Lost ?? [])
        {
            if (run.Type == RecordType.Entry && run.First > 0)
            {
                Add(run.Group, corruption, run.First, run.Last, run.Term);
            }
            else if (run.Type == RecordType.Repair && run.First > 0 && run.Term != ulong.MaxValue)
            {
                Add(run.Group, corruption, run.First, run.Term, 0);
            }
        }

        _loop.Shard.Counters.CorruptionsFound += int.Max(1, _tasks.Count - before);
        if (_tasks.Count == before)
        {
            // The range held only markers, which are rewritten, or records that are no longer needed.
            _loop.Shard.Counters.CorruptionsRepaired++;
        }
    }

    /// <param name="term">The term of the corrupt entries; 0 matches any.</param>
    private void Add(uint id, LogCorruption corruption, ulong first, ulong last, ulong term)
    {
        GroupRuntime? group = _loop.Find(id);
        if (group is null)
        {
            // The group detects the corruption and its lost entries when it opens.
            return;
        }

        ulong from = ulong.Max(first, group.Suffix.BaseIndex + 1);
        ulong to = ulong.Min(last, group.Suffix.LastIndex);
        while (term != 0 && from <= to && group.Suffix.TermAt(to) != term)
        {
            to--;
        }

        while (term != 0 && from <= to && group.Suffix.TermAt(from) != term)
        {
            from++;
        }

        if (from <= to)
        {
            _tasks.Add(new RepairTask(group, corruption, from, to));
        }
    }
}
