using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Generated;

/// <summary>A row whose alarm is running or has failed. It is not in the <see cref="DueIndex"/> meanwhile.</summary>
internal sealed class AlarmRun(byte[] key, long due)
{
    internal byte[] Key => key;

    /// <summary>In UTC ticks, before the run.</summary>
    internal long Due { get; set; } = due;

    /// <summary>Why the last run failed, or null if it was applied.</summary>
    internal string? Cause { get; set; }

    /// <summary>The last run has no entry in the log.</summary>
    internal bool IsRefused { get; set; }

    internal int Failures { get; set; }

    /// <summary>Its place among the rows that wait for a retry, with that time. Null while it runs.</summary>
    internal LinkedListNode<(AlarmRun Run, long AtNs)>? Retry { get; set; }

    /// <summary>Its place among the failing rows, with the time of its first failure.</summary>
    internal LinkedListNode<(AlarmRun Run, long SinceNs)>? Listing { get; set; }
}

/// <summary>Decides when the rows whose alarm has failed run again, and describes them for health.</summary>
/// <remarks>Each length of backoff has a lane, which is therefore in the order of time. The lanes take turns, so a mass
/// of rows that fail does not hold up one that has just been mended. Times are monotonic nanoseconds.</remarks>
internal sealed class FailingRows(RowAlarm alarm)
{
    private const long Millisecond = 1_000_000;
    private const int Levels = 10, NamedRows = 3, KeyChars = 100, CauseChars = 300, BatchMin = 16, BatchMax = 512;

    /// <summary>What a retry that fails adds to the pause of all others. A rejection costs an entry in the log.
    /// </summary>
    private const long RejectionNs = 20 * Millisecond, RefusalNs = Millisecond;

    /// <summary>How long a row fails before health names it, and how long that text then stands.</summary>
    private const long QuietNs = 3000 * Millisecond, TextNs = 10_000 * Millisecond;

    /// <summary>The backoff of a row that another command has changed.</summary>
    private const long ChangedNs = 1000 * Millisecond;

    /// <summary>For rejections, then for refusals, and then one for changed rows.</summary>
    private readonly LinkedList<(AlarmRun Run, long AtNs)>[] _lanes =
        [.. Enumerable.Range(0, (2 * Levels) + 1).Select(static _ => new LinkedList<(AlarmRun, long)>())];

    private readonly LinkedList<(AlarmRun Run, long SinceNs)> _all = [];
    private int _turn;
    private int _batch = BatchMin;
    private long _restsUntilNs;
    private (string? Text, long UntilNs) _problem;

    /// <summary>When the next retry or the first report is due.</summary>
    internal long? NextNs => _all.First is not { } oldest ? null : long.Min(
        long.Max(_restsUntilNs, _lanes.Min(static it => it.First?.Value.AtNs ?? long.MaxValue)),
        _problem.Text is null ? oldest.Value.SinceNs + QuietNs : long.MaxValue);

    internal void Add(AlarmRun run, long nowNs)
    {
        int level = run.Failures;
        run.Failures = int.Min(level + 1, Levels - 1);
        run.Listing ??= _all.AddLast((run, nowNs));
        long backoff = long.Min(AlarmAttempts.BackoffMin.Ticks << level, AlarmAttempts.BackoffMax.Ticks);
        run.Retry = _lanes[level + (run.IsRefused ? Levels : 0)]
            .AddLast((run, nowNs + (backoff * TimeSpan.NanosecondsPerTick)));
    }

    /// <summary>Another command may have removed the cause.</summary>
    internal void Hasten(AlarmRun run, long nowNs)
    {
        if (run.Retry is { } retry && retry.List != _lanes[^1] && long.Max(retry.Value.AtNs, _restsUntilNs) > nowNs)
        {
            retry.List!.Remove(retry);
            run.Retry = _lanes[^1].AddLast((run, nowNs + ChangedNs));
        }
    }

    internal void Remove(AlarmRun run)
    {
        run.Retry?.List!.Remove(run.Retry);
        if (run.Listing is { } listing)
        {
            _all.Remove(listing);
        }
    }

    /// <summary>Adds the rows whose backoff is over to an empty batch.</summary>
    internal void Take(List<AlarmRun> batch, int countMax, long nowNs)
    {
        countMax = nowNs < _restsUntilNs ? 0 : int.Min(countMax, _batch);
        for (int idle = 0; idle < _lanes.Length && batch.Count < countMax; idle++)
        {
            _turn = (_turn + 1) % _lanes.Length;
            if (_lanes[_turn].First?.Value is ({ } run, var atNs) && atNs <= nowNs)
            {
                _lanes[_turn].RemoveFirst();
                (run.Retry, idle) = (null, -1);
                batch.Add(run);
            }
        }
    }

    /// <summary>Retries that succeed go on at full speed. The others are limited in number and in time.</summary>
    internal void Retried(List<AlarmRun> batch, long tookNs, long nowNs)
    {
        int failed = batch.Count(static it => it.Cause is not null);
        int refused = batch.Count(static it => it.IsRefused);
        _batch = int.Clamp(2 * (batch.Count - failed), BatchMin, BatchMax);
        _restsUntilNs = nowNs + (refused * RefusalNs)
            + (failed == refused ? 0 : long.Max((failed - refused) * RejectionNs, 4 * tookNs));
    }

    /// <summary>Each new text is logged, so it stands for a while.</summary>
    internal string? Problem(long nowNs)
    {
        _problem = !(_all.First?.Value.SinceNs <= nowNs - QuietNs) ? default
            : _problem.Text is not null && nowNs < _problem.UntilNs ? _problem
            : (Describe(), nowNs + TextNs);
        return _problem.Text;
    }

    private static string Cut(string text, int length) => text.Length <= length ? text : $"{text[..length]}...";

    private string Describe() =>
        $"fails for {_all.Count} {(_all.Count == 1 ? "row" : "rows")} of the table '{alarm.Table.Name}': "
        + string.Join(", ", _all.Take(NamedRows).Select(
            it => $"'{Cut(alarm.Describe(it.Run.Key), KeyChars)}' ({Cut(it.Run.Cause!, CauseChars)})"))
        + (_all.Count > NamedRows ? ", and others" : "");
}
