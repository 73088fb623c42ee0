using System.Collections.Generic;
using System.IO;
using System.Linq;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Bench.Page;

namespace CoreEngine.Load.Peers;

/// <summary>Draws each system's rate over the writes in flight, as an SVG file.</summary>
internal static class PeersPlot
{
    /// <param name="path">The file to write.</param>
    /// <param name="rows">The largest payload's are drawn.</param>
    /// <param name="names">Each layer's label.</param>
    internal static void Write(string path, Row[] rows, Dictionary<string, string> names)
    {
        int payload = rows.Max(static row => row.Key.Payload);
        IEnumerable<ChartSeries> series = rows.Where(row => row.Key.Payload == payload)
            .GroupBy(static row => row.Key.Layer, PointOf).Reverse()
            .Select((points, color) => new ChartSeries(names[points.Key], color, IsDashed: false, [.. points]));
        string title = $"Writes of {payload} bytes per second, on three replicas (medians and ranges)";
        string svg = ChartDrawing.Draw(new(
            title,
            "",
            new("Writes in flight", AxisUnit.Count, IsLog: true),
            new(title, AxisUnit.Rate, IsLog: true),
            [.. series]));
        const string Style = "svg { background: var(--paper); font-family: system-ui, sans-serif; min-width: 0; }";
        File.WriteAllText(path, svg
            .Insert(svg.IndexOf('>', System.StringComparison.Ordinal) + 1, $"<style>{PageStyle.Css}{Style}</style>")
            .Insert("<svg".Length, " xmlns=\"http://www.w3.org/2000/svg\""));
    }

    private static ChartPoint PointOf(Row row) =>
        new(row.Key.Outstanding, row.Rate, row.RateRange.Min, row.RateRange.Max);
}
