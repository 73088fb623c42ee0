using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Bench.Page;

namespace CoreEngine.Load.Peers;

/// <summary>Draws each system's rate over the writes in flight, as an SVG file.</summary>
internal static class PeersPlot
{
    private const string Style = "svg { background: var(--paper); font-family: system-ui, sans-serif; min-width: 0; }";

    /// <summary>Two lines below the chart, which is 430 high.</summary>
    private const string Legend =
        "<text class=\"name\" x=\"8\" y=\"442\">Solid: a write waits for the fsync of a majority. "
        + "Dashed: it waits only for the leader's.</text>\n"
        + "<text class=\"name\" x=\"8\" y=\"461\">Hollow point: an overload, not the capacity. "
        + "The system is at least twice as fast with fewer writes in flight.</text>\n";

    /// <param name="path">The file to write.</param>
    /// <param name="rows">The largest payload's are drawn.</param>
    /// <param name="names">Each layer's label.</param>
    internal static void Write(string path, Row[] rows, Dictionary<string, string> names)
    {
        int payload = rows.Max(static row => row.Key.Payload);
        IEnumerable<ChartSeries> series = rows.Where(row => row.Key.Payload == payload)
            .GroupBy(static row => row.Key.Layer).Reverse()
            .Select((layer, color) => SeriesOf(names[layer.Key], color, [.. layer]));
        string title = $"Writes of {payload} bytes per second, on three replicas (logarithmic; medians and ranges)";
        string svg = ChartDrawing.Draw(new(
            title,
            "",
            new("Writes in flight (logarithmic)", AxisUnit.Count, IsLog: true),
            new(title, AxisUnit.Rate, IsLog: true),
            [.. series]));
        File.WriteAllText(path, svg
            .Insert(svg.IndexOf('>', StringComparison.Ordinal) + 1, $"<style>{PageStyle.Css}{Style}</style>")
            .Insert("<svg".Length, " xmlns=\"http://www.w3.org/2000/svg\"")
            .Replace("0 0 920 430", "0 0 920 472", StringComparison.Ordinal)
            .Replace("</svg>", $"{Legend}</svg>", StringComparison.Ordinal));
    }

    private static ChartSeries SeriesOf(string name, int color, Row[] rows)
    {
        bool waitsForLeaderOnly = rows[0].Durability.StartsWith("leader/", StringComparison.Ordinal);
        ChartPoint[] points = [.. rows.Select(row => PointOf(row, rows))];
        return new ChartSeries(name, color, waitsForLeaderOnly, points);
    }

    private static ChartPoint PointOf(Row row, Row[] layer)
    {
        bool isOverloaded = layer.Any(it => it.Key.Outstanding < row.Key.Outstanding && it.Rate >= 2 * row.Rate);
        string doubt = isOverloaded ? "overloaded" : "";
        return new ChartPoint(row.Key.Outstanding, row.Rate, row.RateRange.Min, row.RateRange.Max, doubt);
    }
}
