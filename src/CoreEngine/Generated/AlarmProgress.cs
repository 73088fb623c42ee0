using System;
using System.Threading;
using CoreEngine.IO.Ring;

namespace CoreEngine.Generated;

/// <summary>Decides whether an alarm gets anywhere while its due time stays the same. It is for one such time.
/// </summary>
/// <remarks>A transaction says whether it has changed anything. Any other run is between two marks of the state, on
/// this replica only. So other commands do not count, and no replicated state depends on it. <see cref="FindStall"/> is
/// for the clock, and the rest for the thread that runs commands.</remarks>
internal sealed class AlarmProgress
{
    /// <summary>Most alarms change the start of a collection, or a counter. That much is compared in every run.
    /// </summary>
    private const long QuickFieldBytes = 16 * 1024;

    /// <summary>An alarm can change the state for ever, as by counting its runs. Unless the state shrinks, it gets one
    /// run for each item, within these bounds.</summary>
    private const int RunsMin = 8, RunsMax = 5000;

    /// <summary>The time between two comparisons of a whole large state, as a multiple of what one takes.</summary>
    private const int RestWhileMoving = 10, RestWhileStuck = 50;

    private const string Idle = "its method changes nothing, and must move that time on";

    private volatile bool _comparesWhole;
    private Sample? _latest;
    private Sample? _lastWhole;

    /// <summary>The runs that have changed the state since it was last at its smallest.</summary>
    private long _runs;

    /// <summary>What those runs have added.</summary>
    private long _growth;
    private long _runsMax = RunsMax;

    /// <summary>The limit for transactions, which allows a run for each row that there was at first.</summary>
    private long? _transactionsMax;

    /// <summary>Takes the outcome of a run as a transaction.</summary>
    internal void Executed(bool hasChanged, long rows) =>
        Volatile.Write(ref _latest, new(hasChanged, 0, rows, IsWhole: true, 0) { IsTransaction = true });

    /// <summary>Runs the alarm's command between two marks.</summary>
    /// <param name="mark">Takes the most bytes to read of each field.</param>
    internal void Run(Invocation command, object machine, in CommandContext context, Func<long, StateMark> mark)
    {
        (long bytes, long start) = (_comparesWhole ? long.MaxValue : QuickFieldBytes, MonotonicClock.Now());
        _comparesWhole = false;
        StateMark before = mark(bytes);
        long costNs = 2 * (MonotonicClock.Now() - start);
        command.Run(machine, context);
        StateMark after = mark(bytes);
        bool hasChanged = before.Version != after.Version;
        Volatile.Write(
            ref _latest,
            new(hasChanged, after.Size - before.Size, before.ItemsMax, before.IsWhole && after.IsWhole,
                MonotonicClock.Now() + (costNs * (hasChanged ? RestWhileMoving : RestWhileStuck))));
    }

    /// <summary>Judges the run that has just been applied.</summary>
    /// <returns>Null if it made progress, and otherwise the remedy.</returns>
    internal string? FindStall() => Interlocked.Exchange(ref _latest, null) is not { } sample ? Idle
        : sample.IsTransaction ? JudgeTransaction(sample)
        : JudgeMarks(sample);

    private string? JudgeTransaction(Sample sample)
    {
        _transactionsMax ??= sample.ItemsMax + RunsMax;
        return !sample.HasChanged ? Idle
            : ++_runs > _transactionsMax ? $"its method has run over {_transactionsMax} times, and must move that "
                + "time on, or do more in each run"
            : null;
    }

    private string? JudgeMarks(Sample sample)
    {
        if (sample.IsWhole)
        {
            (_lastWhole, _runsMax) = (sample, long.Clamp(sample.ItemsMax - _growth, RunsMin, RunsMax));
        }

        // Between two comparisons of a whole large state, the last one stands for the part that was not read.
        bool hasChanged = sample.HasChanged || _lastWhole is { HasChanged: true };
        _growth += _lastWhole?.Growth ?? 0;
        (_runs, _growth) = _growth < 0 ? (0, 0) : (_runs + (hasChanged ? 1 : 0), _growth);
        _comparesWhole = !sample.IsWhole && (_lastWhole is null
            ? !hasChanged || _runs >= _runsMax
            : MonotonicClock.Now() >= _lastWhole.RestsUntilNs);
        return !hasChanged ? Idle
            : _runs > _runsMax ? $"its method has changed the state over {_runsMax} times without shrinking it, and "
                + "must move that time on, or do more in each run"
            : null;
    }

    private sealed record Sample(bool HasChanged, long Growth, long ItemsMax, bool IsWhole, long RestsUntilNs)
    {
        internal bool IsTransaction { get; init; }
    }
}
