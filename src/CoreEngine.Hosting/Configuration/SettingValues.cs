using System;
using System.Globalization;
using System.Linq;
using System.Net;
using System.Numerics;
using CoreEngine.Model;
using CoreEngine.Settings;

namespace CoreEngine.Hosting.Configuration;

/// <summary>Parses the text of one setting, in any culture.</summary>
internal static class SettingValues
{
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
        nameof(TimeSpan) => (DurationText.Parse(text), DurationText.Expected),
        nameof(ClusterId) => (ClusterName.Parse(text), ClusterName.Expected),
        nameof(IPEndPoint) => (AddressText.ParseLocal(text, allowsAnyPort: true), AddressText.Local),
        nameof(EndPoint) => (AddressText.ParseRemote(text), AddressText.Remote),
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
}
