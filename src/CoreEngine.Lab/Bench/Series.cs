using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Cli.Bench;

/// <summary>The values of one figure, one for each round.</summary>
internal sealed class Series(IEnumerable<double> values)
{
    private readonly double[] _values = [.. values];

    internal double Median => (Sorted((_values.Length - 1) / 2) + Sorted(_values.Length / 2)) / 2;

    internal double Min => _values.Min();

    internal double Max => _values.Max();

    /// <summary>The median and the quartiles, for many short rounds, whose range says little.</summary>
    internal string WithQuartiles =>
        $"{Median:F3} (quartiles {Sorted(_values.Length / 4):F3} to {Sorted(3 * _values.Length / 4):F3})";

    /// <summary>The ratio within each round, which cancels the machine's drift.</summary>
    internal Series Over(Series baseline) => new(_values.Zip(baseline._values, static (top, bottom) => top / bottom));

    /// <summary>The median and the range.</summary>
    public override string ToString() => $"{Median:N2} ({Min:N2} to {Max:N2})";

    private double Sorted(int index) => _values.Order().ElementAt(index);
}
