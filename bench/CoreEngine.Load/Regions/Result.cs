using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net.Sockets;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Load.Regions;

/// <summary>What one system achieved. A failed measurement has no numbers, and so meets no target.</summary>
/// <param name="Value">The main figure.</param>
/// <param name="Note">Details, or the reason for the failure.</param>
/// <param name="Second">A further figure of the same measurement.</param>
internal sealed record Figure(double Value, string Note = "", double Second = double.NaN)
{
    /// <summary>The second figure, for a row of its own.</summary>
    internal Figure Other => new(Second);

    /// <summary>Turns the failure of a measurement into a figure, so that the run continues.</summary>
    internal static async Task<Figure> OfAsync(Func<Task<Figure>> measure)
    {
        try
        {
            return await Task.Run(measure);
        }
        catch (Exception error) when (error is IOException or ClusterException or SocketException or TimeoutException)
        {
            return new Figure(double.NaN, error.Message.ReplaceLineEndings(" "));
        }
    }

    internal string Text(string format) =>
        double.IsNaN(Value) ? "failed" : Value.ToString(format, CultureInfo.InvariantCulture);
}

/// <summary>One row of the report.</summary>
/// <param name="Measure">What was measured.</param>
/// <param name="Format">The numeric format of both figures, with their unit.</param>
/// <param name="Ours">CoreEngine's figure.</param>
/// <param name="Peer">What it is compared with.</param>
/// <param name="Theirs">The peer's figure.</param>
/// <param name="Target">The target in words.</param>
/// <param name="IsMet">The verdict.</param>
internal sealed record Result(
    string Measure, string Format, Figure Ours, string Peer, Figure Theirs, string Target, bool IsMet)
{
    internal const string Etcd = "etcd";

    /// <summary>A row whose target is "no worse than etcd".</summary>
    internal static Result NoWorse(string measure, string format, (Figure Ours, Figure Etcd) pair) => new(
        measure, format, pair.Ours, Etcd, pair.Etcd, "at most 1.1 x etcd", pair.Ours.Value <= 1.1 * pair.Etcd.Value);

    /// <summary>The rows in aligned columns, each followed by its notes.</summary>
    internal static IEnumerable<string> Table(IReadOnlyList<Result> results)
    {
        string[][] cells = [["Measure", "CoreEngine", "Beside", "Target", ""], .. results.Select(CellsOf)];
        int[] widths = [.. cells[0].Select((_, column) => cells.Max(row => row[column].Length))];
        return results.Zip(cells[1..], (result, row) => result.Notes().Prepend(Line(row)))
            .SelectMany(static lines => lines).Prepend(Line(cells[0]));

        string Line(string[] row) =>
            string.Join("  ", row.Select((cell, column) => cell.PadRight(widths[column]))).TrimEnd();
    }

    private static string[] CellsOf(Result row) =>
    [
        row.Measure, row.Ours.Text(row.Format), $"{row.Peer} {row.Theirs.Text(row.Format)}", row.Target,
        row.IsMet ? "met" : "MISSED",
    ];

    private IEnumerable<string> Notes()
    {
        if (Ours.Note.Length > 0)
        {
            yield return $"    CoreEngine: {Ours.Note}";
        }

        if (Theirs.Note.Length > 0)
        {
            yield return $"    {Peer}: {Theirs.Note}";
        }
    }
}
