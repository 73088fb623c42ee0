using System;
using System.Diagnostics;
using System.Linq;
using System.Net;
using System.Threading;

namespace CoreEngine.Cli.Bench;

/// <summary>An open loop over RESP: SETs begin by a schedule, dealt out to some connections in turn, each timed from
/// the moment at which it was to begin.</summary>
internal sealed class RespOpenLoad : IDisposable
{
    private const int Connections = 8;
    private const long LookNs = 500_000;
    private const int TimerSlackNs = 1_000;

    private readonly OpenShape _shape;
    private readonly RespOpenLink[] _links;
    private readonly Latencies _latencies = new();
    private readonly Latencies _late = new();
    private long _measuredFrom = long.MaxValue;
    private long _measuredTo = long.MaxValue;
    private long _started;
    private long _ended;
    private long _doneInTime;

    /// <param name="address">The leader's, for clients.</param>
    /// <param name="shape">What is to be sent; the quorum is the server's affair.</param>
    /// <param name="local">Where connections come from; null: the system chooses.</param>
    /// <param name="atStart">Called first by each thread; may be null.</param>
    internal RespOpenLoad(IPEndPoint address, OpenShape shape, IPAddress? local, Action? atStart)
    {
        _shape = shape;
        _links = [.. Enumerable.Range(0, Connections).Select(
            _ => new RespOpenLink(address, shape.Payload, local, atStart, Account))];
    }

    /// <summary>The whole run, on the caller's thread.</summary>
    internal OpenRun Run(double warmSeconds, double seconds, CancellationToken cancellationToken)
    {
        NativeMethods.Sharpen(TimerSlackNs);
        long start = Stopwatch.GetTimestamp();
        long from = start + (long)(warmSeconds * Stopwatch.Frequency);
        long to = from + (long)(seconds * Stopwatch.Frequency);
        Volatile.Write(ref _measuredTo, to);
        Volatile.Write(ref _measuredFrom, from);
        var schedule = new OpenSchedule(_shape.Rate, _shape.Run, start);
        _ = Drive(schedule, from, cancellationToken);
        (long arrivals, double underWay) = Drive(schedule, to, cancellationToken);
        Array.ForEach(_links, static link => link.Finish());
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
            Refused = _links.Sum(static link => link.Refused),
            Unknown = _links.Sum(static link => link.Unknown),
        };
    }

    public void Dispose() => Array.ForEach(_links, static link => link.Dispose());

    private (long Arrivals, double UnderWay) Drive(
        OpenSchedule schedule, long until, CancellationToken cancellationToken)
    {
        long arrivals = 0;
        long since = Stopwatch.GetTimestamp();
        long last = since;
        double weighed = 0;
        while (schedule.Next < until || last < until)
        {
            cancellationToken.ThrowIfCancellationRequested();
            long now = Stopwatch.GetTimestamp();
            long before = arrivals;
            while (schedule.Next <= now && schedule.Next < until)
            {
                _late.RecordSince(schedule.Next);
                _links[_started++ % _links.Length].Add(schedule.Next);
                arrivals++;
                schedule.Advance();
            }

            if (arrivals > before)
            {
                Array.ForEach(_links, static link => link.Flush());
            }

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

    private void Account(long intended, bool isDone)
    {
        long now = Stopwatch.GetTimestamp();
        long to = Volatile.Read(ref _measuredTo);
        long from = Volatile.Read(ref _measuredFrom);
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
}
