using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using CoreEngine.Cli.Bench;

namespace CoreEngine.Load;

/// <summary>Ratios between rows whose repetitions were interleaved.</summary>
internal static class Ratios
{
    /// <summary>The median and range of the ratios within each repetition.</summary>
    internal static string Describe(Row numerator, Row denominator, Func<Measurement, double> figure) =>
        Describe(numerator.Repetitions.Zip(denominator.Repetitions, (top, bottom) => figure(top) / figure(bottom)));

    /// <summary>The median and range of some ratios.</summary>
    internal static string Describe(IEnumerable<double> ratios)
    {
        double[] sorted = [.. ratios.Order()];
        double median = (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
        return string.Create(CultureInfo.InvariantCulture, $"{median:N2} ({sorted[0]:N2} to {sorted[^1]:N2})");
    }
}
