using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Cli.Bench.Page;

/// <summary>The charts of open loops.</summary>
internal static class OpenCharts
{
    internal static Chart Latency(IReadOnlyList<OpenRun> runs) => new(
        "Latency against offered load",
        "Open loop: proposals arrive on a random schedule, without waiting for "
            + "earlier ones, and each is timed from its scheduled start, so a stall counts for all that "
            + "were due during it. A hollow point was not steady: more was offered than completed, or the number "
            + "counted in flight is not rate times mean latency.",
        new ChartAxis("proposals offered per second", AxisUnit.Rate, IsLog: true),
        new ChartAxis("latency from the intended start", AxisUnit.Microseconds, IsLog: true),
        [
            Line(runs, "p50", 0, static run => run.P50Us),
            Line(runs, "p90", 2, static run => run.P90Us),
            Line(runs, "p99", 1, static run => run.P99Us),
            Line(runs, "p99.9", 7, static run => run.P999Us),
        ]);

    internal static PageTable Table(IReadOnlyList<OpenRun> runs) => new(
        "Open loop, all points",
        ["offered/s", "done/s", "p50 µs", "p90 µs", "p99 µs", "p99.9 µs", "mean µs", "started late p99 µs",
            "in flight, counted", "by Little's law", "warnings"],
        [.. runs.Select(static run => (IReadOnlyList<string>)
        [
            $"{run.Offered:N0}", $"{run.Achieved:N0}", $"{run.P50Us:N1}", $"{run.P90Us:N1}",
            $"{run.P99Us:N1}", $"{run.P999Us:N1}", $"{run.MeanUs:N1}", $"{run.LateP99Us:N1}",
            $"{run.UnderWay:N1}", $"{run.UnderWayByLaw:N1}", run.Doubt.Length == 0 ? "-" : run.Doubt,
        ])]);

    private static ChartSeries Line(IReadOnlyList<OpenRun> runs, string name, int color, Func<OpenRun, double> value) =>
        new(name, color, IsDashed: false, [.. runs.Select(run =>
            new ChartPoint(run.Offered, value(run), Doubt: run.Doubt))]);
}
