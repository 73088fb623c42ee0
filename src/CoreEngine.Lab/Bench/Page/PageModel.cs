using System.Collections.Generic;

namespace CoreEngine.Cli.Bench.Page;

/// <summary>The unit of an axis, which determines its number format.</summary>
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

/// <param name="Title">The label, including the unit.</param>
/// <param name="Unit">The unit of the values.</param>
/// <param name="IsLog">Whether the scale is logarithmic.</param>
internal sealed record ChartAxis(string Title, AxisUnit Unit, bool IsLog);

/// <param name="X">The horizontal value.</param>
/// <param name="Y">The vertical value.</param>
/// <param name="Low">The minimum over repetitions, or null.</param>
/// <param name="High">The maximum over repetitions, or null.</param>
/// <param name="Doubt">Why the point is unreliable, or empty. Unreliable points are drawn hollow.</param>
internal sealed record ChartPoint(double X, double Y, double? Low = null, double? High = null, string Doubt = "");

/// <param name="Name">The label at the end of the line.</param>
/// <param name="Color">From 0 to 7; the same number is the same colour in every chart.</param>
/// <param name="IsDashed">Whether the line is dashed, to distinguish paired series.</param>
/// <param name="Points">From left to right.</param>
internal sealed record ChartSeries(string Name, int Color, bool IsDashed, IReadOnlyList<ChartPoint> Points);

/// <summary>A labelled line across the chart that marks a time or limit.</summary>
internal sealed record ChartMark(double X, string Text);

/// <param name="Title">The heading.</param>
/// <param name="Text">How to read the chart, and its caveats.</param>
/// <param name="X">The horizontal axis.</param>
/// <param name="Y">The vertical axis.</param>
/// <param name="Series">In the order of the legend.</param>
internal sealed record Chart(string Title, string Text, ChartAxis X, ChartAxis Y, IReadOnlyList<ChartSeries> Series)
{
    internal IReadOnlyList<ChartMark> Marks { get; init; } = [];

    /// <summary>Values of bins: drawn as steps, without points.</summary>
    internal bool IsStepped { get; init; }
}

/// <param name="Title">The heading.</param>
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

    /// <summary>Warnings that apply to the whole run.</summary>
    internal IReadOnlyList<string> Warnings { get; init; } = [];

    internal required IReadOnlyList<Chart> Charts { get; init; }

    internal required IReadOnlyList<PageTable> Tables { get; init; }
}
