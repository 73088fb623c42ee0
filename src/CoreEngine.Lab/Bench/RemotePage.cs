using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Cli.Bench.Page;
using CoreEngine.Cli.Server;

namespace CoreEngine.Cli.Bench;

/// <summary>Makes the page of a measurement of running replicas.</summary>
internal static class RemotePage
{
    internal static PageModel Make(RemoteBenchSettings settings, RemoteBench bench)
    {
        Row[] rows = [.. bench.Rows];
        var charts = new List<Chart> { Throughput(settings, rows), Latency(settings, rows) };
        var tables = new List<PageTable> { Table(rows) };
        if (bench.OpenRuns.Count > 0)
        {
            charts.Add(OpenCharts.Latency(bench.OpenRuns));
            tables.Add(OpenCharts.Table(bench.OpenRuns));
        }

        return new PageModel
        {
            Title = "CoreEngine: running replicas, seen by a client",
            Lead = "Each operation is a SET sent to the leader over RESP2 and acknowledged at its durability class. "
                + "The figures do not include the replicas' resource use.",
            Facts = FactsOf(settings, bench),
            Warnings = bench.Difference is null ? [] : [$"BROKEN: {bench.Difference}. These figures are not valid."],
            Charts = charts,
            Tables = tables,
        };
    }

    private static List<(string Name, string Value)> FactsOf(RemoteBenchSettings settings, RemoteBench bench)
    {
        var facts = new List<(string, string)>
        {
            ("client's machine", Machine.Describe()),
            ("client", $"version {ServerState.Version}, from {settings.Local?.ToString() ?? "any address"}, "
                + (settings.Cores.Count > 0 ? $"cores {string.Join(", ", settings.Cores)}" : "any core")),
            ("durability", bench.Durability),
            ("measured", $"{DateTime.UtcNow:yyyy-MM-dd HH:mm} UTC; "
                + $"medians of {settings.Repetitions} repetitions of {settings.Seconds:0.##} s"),
        };
        facts.AddRange(bench.Replicas.Select(static replica => (
            $"replica {replica["replica"]}",
            $"{replica.Address}, {replica["role"]}, version {replica["coreengine_version"]}; {replica["backends"]}")));
        return facts;
    }

    private static Chart Throughput(RemoteBenchSettings settings, IReadOnlyList<Row> rows) => new(
        "Throughput by requests in flight",
        "Closed loop: a fixed number of SETs is in flight on up to 16 pipelined connections. Thin lines show the range "
        + "of the repetitions. A hollow point had refusals or is inconsistent (rate times mean latency differs from "
        + "the number in flight).",
        new ChartAxis("SETs in flight", AxisUnit.Count, IsLog: true),
        new ChartAxis("SETs per second", AxisUnit.Rate, IsLog: true),
        [.. settings.Payloads.Select((payload, color) => new ChartSeries(
            $"{payload} B",
            color % PageStyle.Colors,
            IsDashed: false,
            Points(rows, payload, static row => row.Rate, true)))]);

    private static Chart Latency(RemoteBenchSettings settings, IReadOnlyList<Row> rows) => new(
        "Latency by requests in flight",
        "The same closed loops: median (solid) and 99th percentile (dashed).",
        new ChartAxis("SETs in flight", AxisUnit.Count, IsLog: true),
        new ChartAxis("latency", AxisUnit.Microseconds, IsLog: true),
        [.. settings.Payloads.SelectMany((payload, color) => new[]
        {
            new ChartSeries(
                $"{payload} B, p50", color % PageStyle.Colors, false, Points(rows, payload, static row => row.P50Us)),
            new ChartSeries(
                $"{payload} B, p99", color % PageStyle.Colors, true, Points(rows, payload, static row => row.P99Us)),
        })]);

    private static ChartPoint[] Points(
        IReadOnlyList<Row> rows, int payload, Func<Row, double> value, bool withRange = false) =>
        [.. rows.Where(row => row.Key.Layer == RemoteBench.ClosedLayer && row.Key.Payload == payload)
            .Select(row => new ChartPoint(
                row.Key.Outstanding,
                value(row),
                withRange ? row.RateRange.Min : null,
                withRange ? row.RateRange.Max : null,
                row.Repetitions.Any(static m => m.ContradictsItself || m.Refused + m.Unknown > 0) ? row.Remarks : ""))];

    private static PageTable Table(IReadOnlyList<Row> rows) => new(
        "All rows",
        ["row", "payload B", "in flight", "per second", "min", "max", "p50 µs", "p99 µs", "remarks"],
        [.. rows.Select(static row => (IReadOnlyList<string>)
        [
            row.Key.Layer, $"{row.Key.Payload:N0}", $"{row.Key.Outstanding:N0}", $"{row.Rate:N0}",
            $"{row.RateRange.Min:N0}", $"{row.RateRange.Max:N0}", $"{row.P50Us:N1}", $"{row.P99Us:N1}", row.Remarks,
        ])]);
}
