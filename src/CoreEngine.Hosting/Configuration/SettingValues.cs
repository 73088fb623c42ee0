using System;
using System.Globalization;
using System.Linq;
using System.Net;
using System.Numerics;
using CoreEngine.Model;

namespace CoreEngine.Hosting.Configuration;

/// <summary>Parses the text of one setting, in any culture.</summary>
internal static class SettingValues
{
    private static readonly string[] ClockFormats =
        [@"h\:mm\:ss", @"h\:mm\:ss\.FFFFFFF", @"d\.h\:mm\:ss", @"d\.h\:mm\:ss\.FFFFFFF"];

    /// <returns>The value, or null with a description of valid text.</returns>
    internal static (object? Value, string Expected) Parse(Type type, string text) => Type.GetTypeCode(type) switch
    {
        _ when type.IsEnum => (ParseName(type, text), $"one of {string.Join(", ", Enum.GetNames(type))}"),
        TypeCode.String => (text, "text"),
        TypeCode.Boolean => (bool.TryParse(text, out bool flag) ? flag : null, "true or false"),
        TypeCode.Int32 => ParseInteger<int>(text),
        TypeCode.UInt32 => ParseInteger<uint>(text),
        TypeCode.Int64 => ParseInteger<long>(text),
        TypeCode.UInt64 => ParseInteger<ulong>(text),
        TypeCode.Double => (ParseReal(text), "a number such as 0.5"),
        _ => ParseObject(type, text),
    };

    private static (object? Value, string Expected) ParseObject(Type type, string text) => type.Name switch
    {
        nameof(TimeSpan) => (ParseDuration(text), "a duration such as 250ms, 5s, 2m, 1h, 7d or 00:00:05"),
        nameof(ClusterId) => (ClusterName.Parse(text), ClusterName.Expected),
        nameof(IPEndPoint) => (ParseListen(text), "an IP address and port, such as 0.0.0.0:7101 or [::]:7101"),
        nameof(EndPoint) => (ParseEndPoint(text), "a host and port, such as node1:7101 or [::1]:7101"),
        _ => (null, "nothing: this option can only be set in code"),
    };

    private static object? ParseName(Type type, string text) =>
        Enum.GetNames(type).Contains(text, StringComparer.OrdinalIgnoreCase) ? Enum.Parse(type, text, true) : null;

    private static (object? Value, string Expected) ParseInteger<T>(string text)
        where T : struct, IBinaryInteger<T>, IMinMaxValue<T> => (
            T.TryParse(text, NumberStyles.Integer, CultureInfo.InvariantCulture, out T value) ? value : null,
            $"a whole number without a unit, up to {T.MaxValue}");

    private static double? ParseReal(ReadOnlySpan<char> text) =>
        double.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out double value)
        && double.IsFinite(value) ? value : null;

    /// <summary>TimeSpan.Parse would read "5" as five days, and "24:00:00" as 24 days.</summary>
    private static TimeSpan? ParseDuration(string text)
    {
        if (TimeSpan.TryParseExact(text, ClockFormats, CultureInfo.InvariantCulture, out TimeSpan time) || text == "0")
        {
            return time;
        }

        ReadOnlySpan<char> number = text.AsSpan().TrimEnd("mshd");
        double? ticks = ParseReal(number) * (text[number.Length..] switch
        {
            "ms" => TimeSpan.TicksPerMillisecond,
            "s" => TimeSpan.TicksPerSecond,
            "m" => TimeSpan.TicksPerMinute,
            "h" => TimeSpan.TicksPerHour,
            "d" => TimeSpan.TicksPerDay,
            _ => double.NaN,
        });
        return ticks is >= 0 and < long.MaxValue ? TimeSpan.FromTicks((long)double.Round(ticks.Value)) : null;
    }

    private static IPEndPoint? ParseListen(string text) => ParseEndPoint(text) switch
    {
        IPEndPoint address => address,
        DnsEndPoint { Host: "localhost" } local => new(IPAddress.Loopback, local.Port),
        _ => text.EndsWith(":0", StringComparison.Ordinal) && IPEndPoint.TryParse(text, out var any) ? any : null,
    };

    private static EndPoint? ParseEndPoint(string text) => Peer.TryParseEndPoint(text, out var found) ? found : null;
}
