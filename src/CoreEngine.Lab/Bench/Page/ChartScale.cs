using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;

namespace CoreEngine.Cli.Bench.Page;

/// <summary>Maps axis values to pixels and chooses the ticks.</summary>
/// <param name="axis">The axis.</param>
/// <param name="least">The least value, above 0 where the axis is logarithmic.</param>
/// <param name="most">The greatest value.</param>
/// <param name="start">Position of the low end, in pixels.</param>
/// <param name="end">Position of the high end.</param>
internal sealed class ChartScale(ChartAxis axis, double least, double most, double start, double end)
{
    private const int LinearTicks = 6;
    private const double FewDecades = 2.2;

    /// <summary>The ratio between ticks on a concurrency axis, matching the measured values.</summary>
    private const int CountFactor = 4;

    private readonly double _low = axis.IsLog ? Math.Log10(least) - 0.06 : 0;
    private readonly double _high = axis.IsLog ? Math.Log10(double.Max(most, least * 1.5)) + 0.06
        : most > 0 ? most * 1.04 : 1;

    /// <summary>The tick values.</summary>
    internal IEnumerable<double> Ticks => (axis.IsLog, axis.Unit) switch
    {
        (true, AxisUnit.Count) => CountTicks(),
        (true, _) => LogTicks(),
        _ => EvenTicks(),
    };

    /// <summary>The pixel position of a value.</summary>
    internal double PlaceOf(double value)
    {
        double at = axis.IsLog ? Math.Log10(double.Max(value, double.Epsilon)) : value;
        double share = double.Clamp((at - _low) / (_high - _low), 0, 1);
        return start + (share * (end - start));
    }

    /// <summary>Formats a tick label.</summary>
    internal static string Text(AxisUnit unit, double value) => unit switch
    {
        AxisUnit.Rate => Scaled(value, "", " k", " M"),
        AxisUnit.Microseconds => Scaled(value, " µs", " ms", " s"),
        AxisUnit.Seconds => value.ToString("0.##", CultureInfo.InvariantCulture),
        _ => value.ToString("#,0.##", CultureInfo.InvariantCulture),
    };

    private static string Scaled(double value, string ones, string thousands, string millions) => value switch
    {
        >= 1e6 => $"{value / 1e6:0.##}{millions}",
        >= 1e3 => $"{value / 1e3:0.##}{thousands}",
        _ => $"{value:0.##}{ones}",
    };

    private IEnumerable<double> CountTicks()
    {
        for (double value = 1; Math.Log10(value) <= _high; value *= CountFactor)
        {
            if (Math.Log10(value) >= _low)
            {
                yield return value;
            }
        }
    }

    private IEnumerable<double> LogTicks() =>
        from decade in Enumerable.Range((int)Math.Floor(_low), (int)(Math.Ceiling(_high) - Math.Floor(_low)) + 1)
        from step in (int[])(_high - _low <= FewDecades ? [1, 2, 5] : [1])
        let value = step * Math.Pow(10, decade)
        where Math.Log10(value) >= _low && Math.Log10(value) <= _high
        select value;

    private IEnumerable<double> EvenTicks()
    {
        double rough = _high / LinearTicks;
        double decade = Math.Pow(10, Math.Floor(Math.Log10(rough)));
        double step = decade * ((rough / decade) switch { <= 1 => 1, <= 2 => 2, <= 5 => 5, _ => 10 });
        for (int i = 0; i * step <= _high; i++)
        {
            yield return i * step;
        }
    }
}
