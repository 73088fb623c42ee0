using System;
using System.Globalization;

namespace CoreEngine.Settings;

/// <summary>Reads a duration from a setting or a command line, in any culture.</summary>
/// <remarks>TimeSpan.Parse would read "5" as five days, and "24:00:00" as 24 days.</remarks>
internal static class DurationText
{
    internal const string Expected = "a duration such as 250ms, 1.5s, 2m, 1h, 7d or 00:00:05";

    private static readonly string[] ClockFormats =
        [@"h\:mm\:ss", @"h\:mm\:ss\.FFFFFFF", @"d\.h\:mm\:ss", @"d\.h\:mm\:ss\.FFFFFFF"];

    /// <param name="defaultUnit">The unit of a bare number. Without one, the only bare number is 0.</param>
    /// <returns>Null if the text is not a duration.</returns>
    internal static TimeSpan? Parse(string text, string defaultUnit = "")
    {
        text = text.Trim();
        if (TimeSpan.TryParseExact(text, ClockFormats, CultureInfo.InvariantCulture, out TimeSpan time) || text == "0")
        {
            return time;
        }

        ReadOnlySpan<char> number = text.AsSpan().TrimEnd("mshd");
        double unit = (number.Length == text.Length ? defaultUnit : text[number.Length..]) switch
        {
            "ms" => TimeSpan.TicksPerMillisecond,
            "s" => TimeSpan.TicksPerSecond,
            "m" => TimeSpan.TicksPerMinute,
            "h" => TimeSpan.TicksPerHour,
            "d" => TimeSpan.TicksPerDay,
            _ => double.NaN,
        };
        return double.TryParse(number, NumberStyles.Float, CultureInfo.InvariantCulture, out double count)
            && count * unit is >= 0 and < long.MaxValue
            ? TimeSpan.FromTicks((long)double.Round(count * unit))
            : null;
    }
}
