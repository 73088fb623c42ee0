using System;
using System.CommandLine;
using System.Globalization;

namespace CoreEngine.Cli.Commands;

/// <summary>Bounds for numeric command-line options.</summary>
internal static class OptionRange
{
    /// <summary>Ten years.</summary>
    internal const double MinutesMax = 5_256_000;

    /// <summary>Rejects a value outside the inclusive range, including NaN. An absent value passes.</summary>
    /// <returns>The value.</returns>
    /// <exception cref="BadInputException">The value is out of range.</exception>
    internal static T? RequireRange<T>(this ParseResult parsed, Option<T> option, double low, double high)
    {
        if (parsed.GetValue(option) is IConvertible given
            && given.ToDouble(CultureInfo.InvariantCulture) is var value && !(value >= low && value <= high))
        {
            throw new BadInputException($"{option.Name}: is {given}; use {low} to {high}");
        }

        return parsed.GetValue(option);
    }
}
