using System.Collections.Generic;

namespace CoreEngine.Cli.Bench.Page;

/// <summary>What an axis counts; decides how its numbers are written.</summary>
internal enum AxisUnit
{
    /// <summary>A plain number.</summary>
    Count,

    /// <summary>Per second.</summary>
    Rate,

    /// <summary>Microseconds.</summary>
    Microseconds,

    /// <summary>Seconds.</summary>
    Seconds,
}

/// <param name="Title">For people, with the unit.</param>
/// <param name="Unit">Of the values.</param>
/// <param name="IsLog">Every factor of ten takes the same room.</param>
internal sealed record ChartAxis(string Title, AxisUnit Unit, bool IsLog);

/// <param name="X">Along.</param>
/// <param name="Y">Up.</param>
/// <param name="Low">The least of the repetitions; null without.</param>
/// <param name="High">The greatest; null without.</param>
/// <param name="Doubt">Why it is to be doubted; empty when it is not. Such a point is drawn hollow.</param>
internal sealed record ChartPoint(double X, double Y, double? Low = null, double? High = null, string Doubt = "");

/// <param name="Name">Stands at its end.</param>
/// <param name="Color">From 0 to 7; the same number is the same colour in every chart.</param>
/// <param name="IsDashed">For twins.</param>
/// <param name="Points">From left to right.</param>
internal sealed record ChartSeries(string Name, int Color, bool IsDashed, IReadOnlyList<ChartPoint> Points);

/// <summary>A moment, or a limit: a line across the chart with a few words.</summary>
internal sealed record ChartMark(double X, string Text);

/// <param name="Title">What the chart answers.</param>
/// <param name="Text">How to read it, and what to doubt.</param>
/// <param name="X">Along.</param>
/// <param name="Y">Up.</param>
/// <param name="Series">In the order of the legend.</param>
internal sealed record Chart(string Title, string Text, ChartAxis X, ChartAxis Y, IReadOnlyList<ChartSeries> Series)
{
    internal IReadOnlyList<ChartMark> Marks { get; init; } = [];

    /// <summary>Values of bins: drawn as steps, without points.</summary>
    internal bool IsStepped { get; init; }
}

/// <param name="Title">What it lists.</param>
/// <param name="Columns">The first is text, the others are numbers or text.</param>
/// <param name="Rows">Cells as they are shown.</param>
internal sealed record PageTable(
    string Title, IReadOnlyList<string> Columns, IReadOnlyList<IReadOnlyList<string>> Rows);

/// <summary>A whole page.</summary>
internal sealed record PageModel
{
    internal required string Title { get; init; }

    /// <summary>What was measured, in a sentence or two.</summary>
    internal required string Lead { get; init; }

    /// <summary>Machine, kernel, versions, durability class, commit: name and value.</summary>
    internal required IReadOnlyList<(string Name, string Value)> Facts { get; init; }

    /// <summary>What makes the whole run doubtful.</summary>
    internal IReadOnlyList<string> Warnings { get; init; } = [];

    internal required IReadOnlyList<Chart> Charts { get; init; }

    internal required IReadOnlyList<PageTable> Tables { get; init; }
}
