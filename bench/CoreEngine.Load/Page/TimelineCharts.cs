using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Bench.Page;
using CoreEngine.Load.Open;

namespace CoreEngine.Load.Page;

/// <summary>The charts of a failover.</summary>
internal static class TimelineCharts
{
    private const double UsPerSecond = 1e6;
    private const double BinsPerSecond = 1000.0 / OpenShape.BinMs;

    /// <summary>What had waited for a new leader ends at once: that bin would press the others flat.</summary>
    private const double CutAbove = 3;

    internal static IEnumerable<Chart> Of(FailoverTimeline timeline)
    {
        ChartMark[] marks =
        [
            new(timeline.KilledAt, "leader killed"),
            new(timeline.RestartedAt, "started again"),
        ];
        double most = timeline.Run.Bins.Max(static bin => bin.Done) * BinsPerSecond;
        double cut = double.Min(most, timeline.Rate * CutAbove);
        var seconds = new ChartAxis("seconds", AxisUnit.Seconds, IsLog: false);
        yield return new Chart(
            "Through a failover: proposals per second",
            $"An open loop of {timeline.Rate:N0} proposals per second at a follower, in bins of {OpenShape.BinMs} "
                    + $"ms. The leader's process is killed; nothing is committed for "
                    + $"{timeline.OutageSeconds * 1000:N0} ms after that. {timeline.Run.Refused:N0} proposals were "
                    + $"refused meanwhile (without effect), {timeline.Run.Unknown:N0} had been handed to the "
                    + $"dead leader and end as unknown. Bins are clipped at {cut:N0}; the highest was {most:N0}, "
                    + $"when all that had waited for the new leader ended at once.",
            seconds,
            new ChartAxis("proposals per second", AxisUnit.Rate, IsLog: false),
            [
                Bins(timeline, "committed", 0, bin => double.Min(cut, bin.Done * BinsPerSecond)),
                Bins(timeline, "refused or unknown", 7, bin => double.Min(cut, bin.Failed * BinsPerSecond)),
            ])
        {
            Marks = marks,
            IsStepped = true,
        };
        yield return new Chart(
            "Through a failover: the slowest of each bin",
            "The longest latency, from the intended start, of the proposals committed in a bin.",
            seconds,
            new ChartAxis("longest latency", AxisUnit.Microseconds, IsLog: true),
            [Bins(timeline, "slowest committed", 1, static bin => double.Min(bin.MaxUs, 60 * UsPerSecond))])
        {
            Marks = marks,
            IsStepped = true,
        };
    }

    private static ChartSeries Bins(FailoverTimeline timeline, string name, int color, Func<OpenBin, double> value) =>
        new(name, color, IsDashed: false, [.. timeline.Run.Bins.Select((bin, i) =>
            new ChartPoint(i * OpenShape.BinMs / 1000.0, value(bin)))]);
}
