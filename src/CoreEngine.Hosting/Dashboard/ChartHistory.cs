using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.IO;

namespace CoreEngine.Hosting.Dashboard;

/// <summary>One second of the charts: seconds since recording began, rates per second, and milliseconds.</summary>
internal sealed record ChartPoint(double Time, double Applied, double Failed, double? P50, double? P99);

/// <summary>Keeps five minutes of rates and latencies, so the page shows what happened before it was opened.</summary>
internal sealed class ChartHistory
{
    private const int PointsMax = 300;
    private const int LatenciesMax = 64 * 1024;

    private readonly Lock _gate = new();
    private readonly List<double> _latencies = [];

    /// <summary>Oldest first. The array is replaced, never changed.</summary>
    internal ChartPoint[] Points { get; private set; } = [];

    /// <summary>Records until the engine stops.</summary>
    internal void Record(Engine engine)
    {
        ShardContext[] shards = [.. engine.Host.Shards.ToArray().Select(static shard => shard.Loop.Shard)];
        Array.ForEach(shards, shard => shard.Monitor!.Publisher.ProposalTimed += AddLatency);
        long started = Ambient.Time.GetTimestamp();
        var before = Totals();
        engine.Host.Housekeeping.Add(() =>
        {
            var now = Totals();
            double seconds = now.Time - before.Time;
            if (seconds >= 0.9)
            {
                AddPoint(now.Time, (now.Applied - before.Applied) / seconds, (now.Failed - before.Failed) / seconds);
                before = now;
            }
        });

        (double Time, long Applied, long Failed) Totals() => (
            Ambient.Time.GetElapsedTime(started).TotalSeconds,
            shards.Sum(static shard => shard.Counters.Applied),
            shards.Sum(static shard => shard.Monitor!.Failures));
    }

    private void AddLatency(double seconds)
    {
        lock (_gate)
        {
            if (_latencies.Count < LatenciesMax)
            {
                _latencies.Add(seconds * 1000);
            }
        }
    }

    private void AddPoint(double time, double applied, double failed)
    {
        lock (_gate)
        {
            _latencies.Sort();
            var point = new ChartPoint(
                Math.Round(time, 1), Math.Round(applied), Math.Round(failed), Quantile(0.5), Quantile(0.99));
            Points = [.. Points.TakeLast(PointsMax - 1), point];
            _latencies.Clear();
        }
    }

    private double? Quantile(double fraction) =>
        _latencies.Count == 0 ? null : Math.Round(_latencies[(int)(fraction * _latencies.Count)], 3);
}
