using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Text.Json;
using CoreEngine.Cli.Bench;
using Spectre.Console;

namespace CoreEngine.Load.Gates;

/// <summary>Shows the table, and writes it for programs.</summary>
internal static class GateReport
{
    private static readonly JsonSerializerOptions JsonOptions = new()
    {
        WriteIndented = true,
        PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower,
    };

    /// <summary>One place in one line, for the progress.</summary>
    internal static string Line(GateCell cell) =>
        $"{cell.Figure.Name,-52} {Value(cell),16}  {cell.Verdict,-12} {string.Join("; ", cell.Remarks)}";

    internal static void WriteTable(IAnsiConsole console, GateSheet sheet, GateSettings settings)
    {
        var table = new Table
        {
            Border = System.Console.IsOutputRedirected ? TableBorder.Markdown : TableBorder.Rounded,
        };
        table.AddColumn(new TableColumn("figure").NoWrap());
        foreach (string name in new[] { "gate", "stretch" })
        {
            table.AddColumn(new TableColumn(name).RightAligned().NoWrap());
        }

        foreach (DiskRing ring in settings.Rings)
        {
            table.AddColumn(new TableColumn(NameOf(ring)).RightAligned().NoWrap());
            table.AddColumn(new TableColumn("min-max").RightAligned().NoWrap());
            table.AddColumn(new TableColumn("reached").NoWrap());
        }

        foreach (GateFigure figure in GateFigures.All)
        {
            table.AddRow(CellsOf(figure, sheet, settings.Rings).Select(Markup.Escape).ToArray());
        }

        console.Write(table);
        foreach (GateFigure figure in GateFigures.All)
        {
            foreach (DiskRing ring in settings.Rings)
            {
                GateCell cell = sheet.Cell(figure, ring);
                if (cell.Remarks.Count > 0)
                {
                    console.WriteLine($"- {figure.Name}, {NameOf(ring)}: {string.Join("; ", cell.Remarks)}");
                }
            }
        }

        sheet.Notes.ForEach(note => console.WriteLine($"- {note}"));
    }

    internal static void WriteJson(string path, GateSheet sheet, GateSettings settings, GateRun run)
    {
        // Other programs read these names.
        var page = new
        {
            Machine = Machine.Describe(),
            Commit = BuildInfo.Commit(),
            run.Backends,
            run.Others,
            settings.Repetitions,
            settings.Seconds,
            settings.SteadySeconds,
            Figures = GateFigures.All.SelectMany(_ => settings.Rings, sheet.Cell).Select(static cell => new
            {
                Figure = cell.Figure.Key,
                cell.Figure.Name,
                cell.Figure.Unit,
                Ring = NameOf(cell.Ring),
                Gate = cell.Figure.GateOf(cell.Ring),
                Stretch = cell.Figure.StretchOf(cell.Ring),
                Median = cell.Samples.Count == 0 ? null : Finite(cell.Median),
                Samples = cell.Samples.Select(Finite),
                cell.Verdict,
                cell.Remarks,
            }),
            sheet.Notes,
        };
        File.WriteAllText(path, JsonSerializer.Serialize(page, JsonOptions) + "\n");
    }

    /// <summary>JSON has no infinity, which is a ratio's value if its denominator was measured as 0.</summary>
    private static double? Finite(double value) => double.IsFinite(value) ? value : null;

    private static string NameOf(DiskRing ring) => ring == DiskRing.IoUring ? "io_uring" : "portable";

    private static IEnumerable<string> CellsOf(GateFigure figure, GateSheet sheet, IReadOnlyList<DiskRing> rings)
    {
        yield return figure.Name;
        yield return figure.Gate is { } gate ? Wanted(figure, gate, figure.PortableGate) : "-";
        yield return figure.Stretch is { } stretch ? Wanted(figure, stretch, figure.PortableStretch) : "-";
        foreach (DiskRing ring in rings)
        {
            GateCell cell = sheet.Cell(figure, ring);
            yield return Value(cell);
            yield return cell.Samples.Count < 2
                ? "-"
                : $"{Number(figure, cell.Samples.Min())}-{Number(figure, cell.Samples.Max())}";
            yield return cell.Verdict;
        }
    }

    private static string Wanted(GateFigure figure, double ring, double? portable)
    {
        string sign = figure.IsRate ? ">=" : "<=";
        string other = portable is { } value ? $"; {Number(figure, value)}" : "";
        return $"{sign} {Number(figure, ring)}{other} {figure.Unit}".TrimEnd();
    }

    private static string Value(GateCell cell) =>
        cell.Samples.Count == 0 ? "-" : $"{Number(cell.Figure, cell.Median)} {cell.Figure.Unit}".TrimEnd();

    private static string Number(GateFigure figure, double value) =>
        value.ToString($"N{figure.Digits}", CultureInfo.InvariantCulture);
}
