using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Bench.Page;
using CoreEngine.Load.Open;

namespace CoreEngine.Load.Page;

/// <summary>Makes the page of a run of the table.</summary>
internal static class ReportPage
{
    /// <summary>The payload of the charts; others stand in the table.</summary>
    private const int ChartPayload = 16;

    private static readonly (string Layer, string Name, int Color)[] Lines =
    [
        ("cluster", "3 replicas, awaited", 0),
        ("cluster-ticket", "3 replicas, tickets", 1),
        ("engine", "1 replica, awaited", 2),
        ("log", "the log alone", 3),
        ("cluster-resp", "served over RESP", 4),
    ];

    /// <param name="settings">Of the run.</param>
    /// <param name="run">The table.</param>
    /// <param name="open">Latency against offered load; empty where it was not measured.</param>
    /// <param name="timeline">Through a failover; null where it was not measured.</param>
    internal static PageModel Make(
        LoadSettings settings, LoadRun run, IReadOnlyList<OpenRun> open, FailoverTimeline? timeline)
    {
        var medium = Medium.Of(settings.Directory);
        var charts = new List<Chart> { Throughput([.. run.Rows]) };
        var tables = new List<PageTable> { Rows([.. run.Rows], settings) };
        if (open.Count > 0)
        {
            charts.Add(OpenCharts.Latency(open));
            tables.Add(OpenCharts.Table(open));
        }

        if (timeline is not null)
        {
            charts.AddRange(TimelineCharts.Of(timeline));
        }

        return new PageModel
        {
            Title = "CoreEngine: what a durable write costs",
            Lead = "Each operation below is one command of 16 bytes, replicated to three replicas that share one "
                + "machine and one disk, flushed by a quorum of them and applied before it is acknowledged. Lines "
                + "named \"memory\" are the same code on files in memory: the difference is the disk.",
            Facts =
            [
                ("machine", Machine.Describe()),
                ("medium", medium.ToString()),
                ("durability", run.Rows.FirstOrDefault(static row => row.Key.Layer == "cluster")?.Durability ?? "-"),
                ("engine", run.Backends),
                ("commit", BuildInfo.Commit()),
                ("measured", DateTime.UtcNow.ToString("yyyy-MM-dd HH:mm", CultureInfo.InvariantCulture) + " UTC; "
                    + $"medians of {settings.Repetitions} repetitions of {settings.Seconds:0.##} s"),
                ("other load", run.Others),
            ],
            Warnings = Warnings(run, medium),
            Charts = charts,
            Tables = tables,
        };
    }

    private static List<string> Warnings(LoadRun run, Medium medium)
    {
        var warnings = new List<string>();
        if (run.Others.Contains("BUSY", StringComparison.Ordinal))
        {
            warnings.Add("The machine was busy with other work while this was measured: " + run.Others + ".");
        }

        if (medium.IsMemory)
        {
            warnings.Add("The directory was in memory: nothing here was durable.");
        }

        warnings.AddRange(run.Rows.Where(static row => row.IsBroken)
            .Select(static row => $"{row.Key}: {row.Remarks}. These figures are not valid."));
        return warnings;
    }

    private static Chart Throughput(IReadOnlyList<Row> rows)
    {
        var series = new List<ChartSeries>();
        foreach ((string layer, string name, int color) in Lines)
        {
            AddSeries(series, rows, layer, name, color, isDashed: false);
            AddSeries(series, rows, LoadSettings.Named(layer, true), $"{name}, memory", color, isDashed: true);
        }

        return new Chart(
            "Throughput by operations in flight",
            "Closed loop: a fixed number of operations is in flight. Thin lines "
                + "are the range of the repetitions. A hollow point is inconsistent (rate times mean latency is not "
                + "the number in flight) or saw refusals.",
            new ChartAxis("operations in flight", AxisUnit.Count, IsLog: true),
            new ChartAxis("operations per second", AxisUnit.Rate, IsLog: true),
            series);
    }

    private static void AddSeries(
        List<ChartSeries> series, IReadOnlyList<Row> rows, string layer, string name, int color, bool isDashed)
    {
        ChartPoint[] points = [.. rows
            .Where(row => row.Key.Layer == layer && row.Key.Payload == ChartPayload)
            .OrderBy(static row => row.Key.Outstanding)
            .Select(static row => new ChartPoint(
                row.Key.Outstanding, row.Rate, row.RateRange.Min, row.RateRange.Max, DoubtOf(row)))];
        if (points.Length > 0)
        {
            series.Add(new ChartSeries(name, color, isDashed, points));
        }
    }

    private static string DoubtOf(Row row) =>
        row.IsBroken || row.Repetitions.Any(static m => m.ContradictsItself || m.Refused + m.Unknown > 0)
            ? row.Remarks
            : "";

    private static PageTable Rows(IReadOnlyList<Row> rows, LoadSettings settings) => new(
        $"All rows (medians of {settings.Repetitions})",
        [
            "layer", "payload B", "in flight", "per second", "min", "max", "p50 µs", "p99 µs", "CPU µs each",
            "B allocated each", "durable writes/s", "durability", "remarks",
        ],
        [.. rows.Select(static row => (IReadOnlyList<string>)
        [
            row.Key.Layer,
            Whole(row.Key.Payload),
            Whole(row.Key.Outstanding),
            Whole(row.Rate),
            Whole(row.RateRange.Min),
            Whole(row.RateRange.Max),
            Fine(row.P50Us),
            Fine(row.P99Us),
            row.CpuUsPerOp.ToString("N2", CultureInfo.InvariantCulture),
            row.BytesPerOp < 0 ? "-" : row.BytesPerOp.ToString("N2", CultureInfo.InvariantCulture),
            Whole(row.WritesPerSecond),
            row.Durability,
            row.Remarks,
        ])]);

    private static string Whole(double value) => value.ToString("N0", CultureInfo.InvariantCulture);

    private static string Fine(double value) => value.ToString("N1", CultureInfo.InvariantCulture);
}
