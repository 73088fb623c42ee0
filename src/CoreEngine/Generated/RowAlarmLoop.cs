using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Generated;

/// <summary>Proposes one command for each due row of a table, in batches. It lasts for one leadership.</summary>
/// <remarks>Its index comes from the committed rows alone: first from all of them, and then from the difference
/// between two versions. Nothing is stored, so a release may change how a due time is computed.</remarks>
internal sealed class RowAlarmLoop(AlarmClock clock, Group group, RowMachine machine, RowAlarm alarm)
{
    private const int WindowMax = 512;

    /// <summary>About the longest that a batch makes other callers wait.</summary>
    private const long DelayNs = 25_000_000;

    /// <summary>A scan gives its thread back after so many rows.</summary>
    private const int SliceRows = 8192;

    private readonly DueIndex _waiting = new();
    private readonly FailingRows _failing = new(alarm);

    /// <summary>The rows that are running or failing.</summary>
    private readonly Dictionary<byte[], AlarmRun> _runs = new(new KeyComparer());

    /// <summary>Those that have run, and wait for the version that shows the outcome.</summary>
    private readonly List<AlarmRun> _batch = [];
    private RowTree _rows = new();
    private int _window = 1;
    private bool _isRetry;

    /// <summary>When the batch was proposed, in UTC ticks.</summary>
    private long _proposed;
    private long _tookNs;

    /// <summary>What a batch takes without its commands.</summary>
    private long _quickestNs;

    /// <summary>The UTC ticks that a command's timestamp has reached for certain.</summary>
    private long Now => (clock.Now - AlarmClock.Resolution).UtcTicks;

    /// <summary>Ends only when it is cancelled.</summary>
    internal async Task RunAsync(CancellationToken lost)
    {
        for (string? reported = null; ;)
        {
            lost.ThrowIfCancellationRequested();
            ulong applied = group.Frontiers.Applied;
            var read = await RowQueries.CaptureAsync(group, machine, Read.Local, lost).ConfigureAwait(false);
            long start = MonotonicClock.Now();
            if (!read.IsGranted)
            {
                await clock.SleepAsync(applied, AlarmClock.Stagger, AlarmClock.Stagger, lost).ConfigureAwait(false);
                continue;
            }

            await FollowAsync(read.Value, lost).ConfigureAwait(false);
            if (_failing.Problem(MonotonicClock.Now()) is var problem && problem != reported)
            {
                clock.Report(alarm.Name, reported = problem);
            }

            await (TryFillBatch()
                ? ProposeAsync()
                : clock.SleepAsync(applied, AppliedSignal.PauseAfter(start), TimeLeft(), lost)).ConfigureAwait(false);
        }
    }

    private async Task FollowAsync(RowVersion version, CancellationToken lost)
    {
        RowTree rows = machine.Schema.TreeOf(version, alarm.Table.Ordinal, out TablePlace place);
        for (var diff = new RowDiff(_rows, rows); FollowSlice(diff, place);)
        {
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            lost.ThrowIfCancellationRequested();
        }

        _rows = rows;
        foreach (AlarmRun run in _batch)
        {
            Judge(run, rows.Find(run.Key) is { Exists: true } row ? alarm.DueOf(row.Value, place) : null);
        }

        if (_isRetry && _batch.Count > 0)
        {
            _failing.Retried(_batch, _tookNs, MonotonicClock.Now());
        }

        _batch.Clear();
    }

    /// <returns>True if more may follow.</returns>
    private bool FollowSlice(RowDiff diff, in TablePlace place)
    {
        var runs = _runs.GetAlternateLookup<ReadOnlySpan<byte>>();
        int left = SliceRows;
        for (; left > 0 && diff.MoveNext(); left--)
        {
            if (runs.TryGetValue(diff.Key, out AlarmRun? run) && run.Retry is null)
            {
                continue;
            }

            long? due = diff.Latter.Exists ? alarm.DueOf(diff.Latter.Value, place) : null;
            if (run is not null && due <= Now)
            {
                run.Due = due.Value;
                _failing.Hasten(run, MonotonicClock.Now());
                continue;
            }

            Forget(run);
            _waiting.Set(diff.Key, due);
        }

        return left == 0;
    }

    /// <summary>Whatever the result said, a row whose due time has moved on needs no retry.</summary>
    private void Judge(AlarmRun run, long? due)
    {
        if (due <= run.Due)
        {
            run.Due = due.Value;
            run.Cause ??= "its method must move the due time on, or clear it";
            _failing.Add(run, MonotonicClock.Now());
            return;
        }

        // A backlog is worked off at once. A row that keeps becoming due must not flood the log.
        (run.Cause, run.IsRefused) = (null, false);
        Forget(run);
        _waiting.Set(run.Key, due, _proposed + (due >= _proposed ? AlarmAttempts.BackoffMin.Ticks : 0));
    }

    private void Forget(AlarmRun? run)
    {
        if (run is not null)
        {
            _ = _runs.Remove(run.Key);
            _failing.Remove(run);
        }
    }

    /// <summary>Retries and first runs take turns.</summary>
    private bool TryFillBatch()
    {
        _proposed = Now;
        if (!_isRetry || !(_waiting.First <= _proposed))
        {
            _failing.Take(_batch, _window, MonotonicClock.Now());
        }

        _isRetry = _batch.Count > 0;
        while (!_isRetry && _batch.Count < _window && _waiting.First <= _proposed)
        {
            (byte[] key, long due) = _waiting.Take();
            _batch.Add(_runs[key] = new(key, due));
        }

        return _batch.Count > 0;
    }

    private async Task ProposeAsync()
    {
        long start = MonotonicClock.Now();
        await Task.WhenAll(_batch.ConvertAll(ProposeAsync)).ConfigureAwait(false);
        _tookNs = MonotonicClock.Now() - start;
        _quickestNs = _batch.Count == 1 ? _tookNs : long.Min(_quickestNs, _tookNs);
        _window = _tookNs > (2 * _quickestNs) + DelayNs ? int.Max(_batch.Count / 2, 1)
            : _batch.Count == _window ? int.Min(2 * _window, WindowMax)
            : _window;
    }

    private async Task ProposeAsync(AlarmRun run)
    {
        try
        {
            var result = await alarm.ProposeAsync(group, run.Key, CancellationToken.None).ConfigureAwait(false);
            run.IsRefused = result.Status == CommandStatus.Refused;
            run.Cause = result.Status == CommandStatus.Applied ? null
                : result.Error ?? $"its proposal ended as {result.Status}";
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The key is of the application's type, and so is any converter of its commands.
            (run.IsRefused, run.Cause) = (true, error.Message);
        }
    }

    private TimeSpan? TimeLeft()
    {
        (long? due, long? retry) =
            (_waiting.First - Now, (_failing.NextNs - MonotonicClock.Now()) / TimeSpan.NanosecondsPerTick);
        return (due is null || retry < due ? retry : due) is { } ticks ? new(ticks) : null;
    }

    private sealed class KeyComparer : IEqualityComparer<byte[]>, IAlternateEqualityComparer<ReadOnlySpan<byte>, byte[]>
    {
        public bool Equals(byte[]? x, byte[]? y) => x.SequenceEqual(y);

        public bool Equals(ReadOnlySpan<byte> alternate, byte[] other) => alternate.SequenceEqual(other);

        public int GetHashCode(byte[] obj) => GetHashCode(obj.AsSpan());

        public int GetHashCode(ReadOnlySpan<byte> alternate)
        {
            var hash = default(HashCode);
            hash.AddBytes(alternate);
            return hash.ToHashCode();
        }

        public byte[] Create(ReadOnlySpan<byte> alternate) => alternate.ToArray();
    }
}
