using System.Collections.Generic;
using System.Linq;
using Spectre.Console;

namespace CoreEngine.Cli.Bench;

/// <summary>Formats the rows for display.</summary>
internal static class Report
{
    /// <summary>The width when there is no terminal, large enough that the table does not wrap.</summary>
    private const int PlainWidth = 240;

    /// <summary>A console that writes plain text when the output is no terminal.</summary>
    internal static IAnsiConsole Console()
    {
        var output = new AnsiConsoleOutput(System.Console.Out);
        IAnsiConsole console = AnsiConsole.Create(new AnsiConsoleSettings { Out = output });
        if (System.Console.IsOutputRedirected)
        {
            console.Profile.Width = PlainWidth;
        }

        return console;
    }

    /// <summary>One repetition in one line, for the progress.</summary>
    internal static string Line(Measurement measurement) =>
        $"{measurement.Key,-26} {measurement.Rate,12:N0}/s  p50 {measurement.P50Us,9:N1} us  "
        + $"p99 {measurement.P99Us,9:N1} us  {Bytes(measurement.BytesPerOp)} B/op  {measurement.Violation}";

    internal static void WriteTable(IAnsiConsole console, IEnumerable<Row> rows)
    {
        bool isPlain = System.Console.IsOutputRedirected;
        var table = new Table { Border = isPlain ? TableBorder.Markdown : TableBorder.Rounded };
        foreach (string name in new[] { "layer", "durability" })
        {
            table.AddColumn(new TableColumn(name).NoWrap());
        }

        foreach (string name in new[]
        {
            "payload",
            "outstanding",
            "rate/s",
            "min-max",
            "p50 us",
            "p99 us",
            "B/op (follower)",
            "gen0",
            "CPU us/op",
            "writes/s",
        })
        {
            table.AddColumn(new TableColumn(name).RightAligned().NoWrap());
        }

        table.AddColumn(new TableColumn("remarks"));
        foreach (Row row in rows)
        {
            table.AddRow(CellsOf(row).Select(Markup.Escape).ToArray());
        }

        console.Write(table);
    }

    private static string[] CellsOf(Row row) =>
    [
        row.Key.Layer,
        row.Durability,
        $"{row.Key.Payload:N0}",
        $"{row.Key.Outstanding:N0}",
        $"{row.Rate:N0}",
        $"{row.RateRange.Min:N0}-{row.RateRange.Max:N0}",
        $"{row.P50Us:N1}",
        $"{row.P99Us:N1}",
        Bytes(row.BytesPerOp) + (row.FollowerBytesPerOp < 0 ? "" : $" ({Bytes(row.FollowerBytesPerOp)})"),
        row.BytesPerOp < 0 ? "-" : $"{row.Collections:N0}",
        row.CpuUsPerOp < 0 ? "-" : $"{row.CpuUsPerOp:N2}",
        row.WritesPerSecond < 0 ? "-" : $"{row.WritesPerSecond:N0}",
        row.Remarks,
    ];

    private static string Bytes(double value) => value < 0 ? "-" : $"{value:N3}";
}
