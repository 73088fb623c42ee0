using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using CoreEngine.Model;

namespace CoreEngine.Load.Open;

/// <summary>
/// Proposals that begin by a schedule, each timed from the moment at which it was to begin: one that had to wait its
/// turn counts as slow, and a stall counts for all that would have come meanwhile (no coordinated omission).
/// </summary>
internal sealed class OpenLoad
{
    /// <summary>A look at what is under way at least so often.</summary>
    private const long LookNs = 500_000;
    private const int TimerSlackNs = 1_000;

    /// <summary>Longer than a proposal may stay undecided.</summary>
    private static readonly TimeSpan EndPatience = TimeSpan.FromSeconds(20);

    private readonly Group _group;
    private readonly OpenShape _shape;
    private readonly OpenPlaces _places;
    private readonly Latencies _latencies = new();
    private readonly Latencies _late = new();
    private long _measuredFrom = long.MaxValue;
    private long _measuredTo = long.MaxValue;
    private long _started;
    private long _ended;
    private long _doneInTime;
    private long[] _binDone = [];
    private long[] _binFailed = [];
    private long[] _binMax = [];

    internal OpenLoad(Group group, OpenShape shape)
    {
        _group = group;
        _shape = shape;
        _places = new OpenPlaces(
            OpenShape.PlacesMax,
            caller => new OpenPlace(
                new ReceiptLedger(shape.Run, (uint)caller, shape.Payload, shape.Quorum), Account));
    }

    /// <summary>The whole run, on a thread of its own.</summary>
    /// <param name="warmSeconds">Before the measured time.</param>
    /// <param name="seconds">Measured: what was to begin in them.</param>
    /// <param name="withBins">Keeps a timeline of the measured time.</param>
    /// <param name="begun">Called when the measured time begins.</param>
    internal Task<OpenRun> RunAsync(double warmSeconds, double seconds, bool withBins, Action begun) =>
        Task.Factory.StartNew(
            () => Run(warmSeconds, seconds, withBins, begun),
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default);

    private OpenRun Run(double warmSeconds, double seconds, bool withBins, Action begun)
    {
        NativeMethods.Sharpen(TimerSlackNs);
        long start = Stopwatch.GetTimestamp();
        long from = start + (long)(warmSeconds * Stopwatch.Frequency);
        long to = from + (long)(seconds * Stopwatch.Frequency);
        if (withBins)
        {
            int bins = (int)Math.Ceiling(seconds * 1000 / OpenShape.BinMs);
            _binDone = new long[bins];
            _binFailed = new long[bins];
            _binMax = new long[bins];
        }

        Volatile.Write(ref _measuredTo, to);
        Volatile.Write(ref _measuredFrom, from);
        var schedule = new OpenSchedule(_shape.Rate, _shape.Run, start);
        _ = Drive(schedule, from);
        begun();
        (long arrivals, double underWay) = Drive(schedule, to);
        if (!_places.WaitForAll(EndPatience))
        {
            throw new IOException($"proposals stayed undecided for {EndPatience.TotalSeconds} s");
        }

        return Conclude(arrivals, underWay, seconds);
    }

    /// <summary>Starts whatever is to begin before the given moment.</summary>
    /// <returns>How many that were, and the mean of what was under way, weighted by time.</returns>
    private (long Arrivals, double UnderWay) Drive(OpenSchedule schedule, long until)
    {
        long arrivals = 0;
        long since = Stopwatch.GetTimestamp();
        long last = since;
        double weighed = 0;
        while (schedule.Next < until || last < until)
        {
            long now = Stopwatch.GetTimestamp();
            while (schedule.Next <= now && schedule.Next < until)
            {
                _late.RecordSince(schedule.Next);
                _started++;
                arrivals++;
                _places.Take().Begin(_group, schedule.Next);
                schedule.Advance();
            }

            // What should have begun and has not is under way too: it waits for this thread.
            weighed += (now - last) * (double)(_started - Volatile.Read(ref _ended));
            last = now;
            long rest = long.Min(schedule.Next, until) - Stopwatch.GetTimestamp();
            if (rest > 0)
            {
                NativeMethods.Sleep(long.Min(LookNs, (long)(rest * 1e9 / Stopwatch.Frequency)));
            }
        }

        return (arrivals, weighed / (last - since));
    }

    /// <summary>The receipt has come; on the thread that brings it.</summary>
    private void Account(OpenPlace place, Receipt receipt)
    {
        long now = Stopwatch.GetTimestamp();
        place.Ledger.Account(receipt, place.Reply);
        long from = Volatile.Read(ref _measuredFrom);
        bool isDone = receipt.Outcome == Outcome.Committed;
        long elapsed = (long)Stopwatch.GetElapsedTime(place.Intended, now).TotalNanoseconds;
        if (place.Intended >= from && place.Intended < Volatile.Read(ref _measuredTo) && isDone)
        {
            _latencies.Record(elapsed);
        }

        if (now >= from)
        {
            NoteBin(now - from, isDone, elapsed);
            if (isDone && now < Volatile.Read(ref _measuredTo))
            {
                Interlocked.Increment(ref _doneInTime);
            }
        }

        Interlocked.Increment(ref _ended);
        _places.Give(place);
    }

    private void NoteBin(long ticks, bool isDone, long elapsed)
    {
        long bin = ticks * 1000 / Stopwatch.Frequency / OpenShape.BinMs;
        if (bin >= _binDone.Length)
        {
            return;
        }

        if (!isDone)
        {
            Interlocked.Increment(ref _binFailed[bin]);
            return;
        }

        Interlocked.Increment(ref _binDone[bin]);
        long seen = Volatile.Read(ref _binMax[bin]);
        while (elapsed > seen)
        {
            long before = Interlocked.CompareExchange(ref _binMax[bin], elapsed, seen);
            if (before == seen)
            {
                break;
            }

            seen = before;
        }
    }

    private OpenRun Conclude(long arrivals, double underWay, double seconds)
    {
        ReceiptLedger[] ledgers = [.. _places.All.ToArray().Select(static place => place.Ledger)];
        return new OpenRun
        {
            Offered = arrivals / seconds,
            Achieved = _doneInTime / seconds,
            P50Us = _latencies.PercentileUs(0.5),
            P90Us = _latencies.PercentileUs(0.9),
            P99Us = _latencies.PercentileUs(0.99),
            P999Us = _latencies.PercentileUs(0.999),
            MeanUs = _latencies.MeanUs,
            LateP99Us = _late.PercentileUs(0.99),
            UnderWay = underWay,
            Refused = ledgers.Sum(static ledger => ledger.Refused),
            Unknown = ledgers.Sum(static ledger => ledger.Unknown),
            Violation = Array.Find(ledgers, static ledger => ledger.Violation is not null)?.Violation,
            Bins = [.. _binDone.Select((done, i) => new OpenBin(done, _binFailed[i], _binMax[i] / 1000.0))],
        };
    }
}
