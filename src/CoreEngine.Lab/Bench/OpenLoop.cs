using System;
using System.Diagnostics;
using System.Threading;
using CoreEngine.Cli.Workload;

namespace CoreEngine.Cli.Bench;

/// <summary>The target of an open loop. It reports each completion to <see cref="OpenLoop.Account"/>.</summary>
internal interface IOpenTarget
{
    /// <summary>Starts or queues an operation, given the timestamp at which it was due.</summary>
    void Begin(long intended);

    /// <summary>Sends what was queued.</summary>
    void Flush();

    /// <summary>Waits until every operation has ended.</summary>
    void Finish();
}

/// <summary>
/// Starts operations on a schedule and times each from when it was due. A stall therefore counts for every operation
/// that would have arrived meanwhile (no coordinated omission).
/// </summary>
internal sealed class OpenLoop(OpenShape shape)
{
    /// <summary>The operations in flight are counted at least this often.</summary>
    private const long SampleNs = 500_000;
    private const int TimerSlackNs = 1_000;

    private readonly Latencies _latencies = new();
    private readonly Latencies _late = new();
    private long _measuredFrom = long.MaxValue;
    private long _measuredTo = long.MaxValue;
    private long _started;
    private long _ended;
    private long _doneInTime;

    /// <summary>The timestamp at which the measured time begins.</summary>
    internal long MeasuredFrom => Volatile.Read(ref _measuredFrom);

    /// <summary>Runs on the caller's thread, and calls <paramref name="measuring"/> after the warm-up.</summary>
    internal OpenRun Run(
        IOpenTarget target, double warmSeconds, double seconds, Action? measuring, CancellationToken cancellationToken)
    {
        NativeMethods.Sharpen(TimerSlackNs);
        long start = Stopwatch.GetTimestamp();
        long from = start + (long)(warmSeconds * Stopwatch.Frequency);
        long to = from + (long)(seconds * Stopwatch.Frequency);
        Volatile.Write(ref _measuredTo, to);
        Volatile.Write(ref _measuredFrom, from);
        var schedule = new OpenSchedule(shape.Rate, shape.Run, start);
        _ = Drive(target, schedule, from, cancellationToken);
        measuring?.Invoke();
        long before = _started;
        double underWay = Drive(target, schedule, to, cancellationToken);
        target.Finish();
        return new OpenRun
        {
            Offered = (_started - before) / seconds,
            Achieved = _doneInTime / seconds,
            P50Us = _latencies.PercentileUs(0.5),
            P90Us = _latencies.PercentileUs(0.9),
            P99Us = _latencies.PercentileUs(0.99),
            P999Us = _latencies.PercentileUs(0.999),
            MeanUs = _latencies.MeanUs,
            LateP99Us = _late.PercentileUs(0.99),
            UnderWay = underWay,
        };
    }

    /// <summary>Records the end of an operation, on any thread.</summary>
    internal void Account(long intended, bool isDone)
    {
        long now = Stopwatch.GetTimestamp();
        long from = MeasuredFrom;
        long to = Volatile.Read(ref _measuredTo);
        if (isDone && intended >= from && intended < to)
        {
            _latencies.Record((long)Stopwatch.GetElapsedTime(intended, now).TotalNanoseconds);
        }

        if (isDone && now >= from && now < to)
        {
            Interlocked.Increment(ref _doneInTime);
        }

        Interlocked.Increment(ref _ended);
    }

    /// <summary>Starts everything that is due before a timestamp.</summary>
    /// <returns>The mean number in flight, weighted by time.</returns>
    private double Drive(IOpenTarget target, OpenSchedule schedule, long until, CancellationToken cancellationToken)
    {
        long since = Stopwatch.GetTimestamp();
        long last = since;
        double weighted = 0;
        while (schedule.Next < until || last < until)
        {
            cancellationToken.ThrowIfCancellationRequested();
            long now = Stopwatch.GetTimestamp();
            long before = _started;
            for (; schedule.Next <= now && schedule.Next < until; schedule.Advance())
            {
                _late.RecordSince(schedule.Next);
                _started++;
                target.Begin(schedule.Next);
            }

            if (_started > before)
            {
                target.Flush();
            }

            // An operation that was overdue counts as in flight too: it was waiting for this thread.
            weighted += (now - last) * (double)(_started - Volatile.Read(ref _ended));
            last = now;
            long rest = long.Min(schedule.Next, until) - Stopwatch.GetTimestamp();
            if (rest > 0)
            {
                NativeMethods.Sleep(long.Min(SampleNs, (long)(rest * 1e9 / Stopwatch.Frequency)));
            }
        }

        return weighted / (last - since);
    }
}
