using System;
using System.IO;

namespace CoreEngine.CrdtBench;

/// <summary>Prints rows of two figures and their ratio, and counts missed targets.</summary>
internal sealed class Report(TextWriter output)
{
    internal int Missed { get; private set; }

    internal void Heading(string title, string ours, string theirs) =>
        output.WriteLine($"\n{title}\n{"",-40}{ours,14}{theirs,14}  {"unit",-10}{"ratio",9}");

    /// <summary>Prints a row. Without a bound it has no target.</summary>
    internal void Ratio(
        string name, double ours, double theirs, string unit, double ratio, double? atLeast = null,
        double? atMost = null)
    {
        bool isMissed = ratio < atLeast || ratio > atMost || double.IsNaN(ratio);
        Missed += isMissed ? 1 : 0;
        string target = atLeast is not null ? $"at least {atLeast}" : atMost is not null ? $"at most {atMost}" : "";
        string verdict = target.Length == 0 ? "" : $"  {target}: {(isMissed ? "MISSED" : "met")}";
        output.WriteLine($"{name,-40}{Format(ours),14}{Format(theirs),14}  {unit,-10}{Format(ratio),9}{verdict}");
    }

    /// <summary>Prints a row whose ratio would mean nothing.</summary>
    internal void Figures(string name, double ours, double theirs, string unit) =>
        output.WriteLine($"{name,-40}{Format(ours),14}{Format(theirs),14}  {unit}");

    private static string Format(double value) => Math.Abs(value) >= 100 ? $"{value:N0}" : $"{value:N2}";
}
