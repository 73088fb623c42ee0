using System;
using System.Globalization;
using System.Linq;
using System.Net;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;

namespace CoreEngine.Analyzers.Tests.StoredValues;

/// <summary>The edges of each scalar type, and when two scalars are the same. A type's first edge is its zero.
/// </summary>
internal static class Scalars
{
    /// <summary>The only text that the manual says is refused.</summary>
    internal static readonly Scalar HalfPair = V("a\ud800");

    internal static readonly ScalarType Text = Of(
        V(""), V("a"), V("A"), V("$type"), V("$id"), V("null"), V("12"), V("NaN"), V("abcd"), V("2030-01-02"),
        V(" \"\\\0\n<\u2028"), V("\u00e9e\u0301\U0001F600"), V("/hooks/paid"), V("2030-01-02T03:04:05+02:00"));

    internal static readonly ScalarType[] Numbers =
    [
        Of(V((sbyte)0), V(sbyte.MinValue), V((sbyte)7)),
        Of(V((ushort)0), V(ushort.MaxValue), V((ushort)7)),
        Of(V(0), V(-1), V(7), V(16_777_217), V(int.MinValue), V(int.MaxValue)),
        Of(V(0L), V(7L), V(9_007_199_254_740_993L), V(long.MinValue), V(long.MaxValue)),
        Of(V(0UL), V(7UL), V(ulong.MaxValue)),
        Of(V(Int128.Zero), V(Int128.One), V(Int128.MinValue), V(Int128.MaxValue)),
        Of(V(BigInteger.Zero), V(new BigInteger(7)), V(-BigInteger.Pow(10, 40))),
        Of(V(0m), V(7m), V(1.50m), V(-0.0000000000000000000000000001m), V(1m / 3), V(decimal.MaxValue)),
        Of(V(0.0), V(-0.0), V(7.0), V(0.1 + 0.2), V(double.Epsilon), V(double.MaxValue), V(double.NaN), V(-1 / 0.0)),
        Of(V(0f), V(-0f), V(0.1f), V(float.MaxValue), V(float.NaN), V(float.PositiveInfinity)),
        Of(V(Half.Zero), V(Half.MaxValue), V(Half.Epsilon), V(Half.NaN)),
    ];

    /// <summary>The manual says that a local time is refused in any zone but UTC.</summary>
    internal static readonly ScalarType[] Times =
    [
        Of(V(DateTime.MinValue), V(DateTime.MaxValue), V(new DateTime(2030, 1, 2, 3, 4, 5, DateTimeKind.Utc)),
            V(DateTime.SpecifyKind(
                new(2030, 7, 2, 3, 4, 5),
                TimeZoneInfo.Local.HasSameRules(TimeZoneInfo.Utc) ? DateTimeKind.Local : DateTimeKind.Unspecified)),
            V(new DateTime(2030, 1, 2))),
        Of(V(DateTimeOffset.MinValue), V(DateTimeOffset.MaxValue), V(DateTimeOffset.UnixEpoch),
            V(new DateTimeOffset(2030, 1, 2, 3, 4, 5, TimeSpan.FromMinutes(-210)))),
        Of(V(DateOnly.MinValue), V(DateOnly.MaxValue), V(new DateOnly(2028, 2, 29))),
        Of(V(TimeOnly.MinValue), V(TimeOnly.MaxValue), V(new TimeOnly(12, 30))),
        Of(V(TimeSpan.Zero), V(TimeSpan.MinValue), V(TimeSpan.FromMinutes(5)), V(TimeSpan.FromTicks(-1))),
    ];

    internal static readonly ScalarType[] Others =
    [
        Text,
        Of(V(false), V(true)),
        Of(V('\0'), V('a'), V('"'), V('\uffff')),
        Of(V(Guid.Empty), V(Guid.AllBitsSet), V(new Guid("0f8fad5b-d9cb-469f-a165-70867728950e"))),
        Of(V(new Uri("", UriKind.Relative)), V(new Uri("/hooks/paid", UriKind.Relative)), V(new Uri("/hooks/paid")),
            V(new Uri("HTTPS://Example.org:443/a%20b/../\u00e9?q#f"))),
        Of(V(new Version(0, 0)), V(new Version(1, 2, 0)), V(new Version(1, 2, 3, int.MaxValue))),
        Of(V(Array.Empty<byte>()), V(new byte[] { 0 }), V(new byte[] { 251, 255, 254 })),
        Of(V(IPAddress.Parse("0.0.0.0")), V(IPAddress.Parse("::ffff:10.0.0.1")), V(IPAddress.Parse("fe80::1%3"))),
    ];

    internal static readonly ScalarType[] All = [.. Numbers, .. Times, .. Others];

    internal static ScalarType Of<T>() => All.Single(static it => it.Type == typeof(T));

    /// <summary>Equal types must agree in all that a program can see, such as a decimal's scale. Other types must
    /// denote the same number, time or text.</summary>
    internal static bool AreSame(object sent, object got) => sent.GetType() == got.GetType()
        ? TextOf(sent) == TextOf(got) && (sent as Uri)?.IsAbsoluteUri == (got as Uri)?.IsAbsoluteUri
        : MeaningOf(sent) == MeaningOf(got) || IsSameNumber(sent, got, null) || IsSameNumber(sent, got, "E800");

    internal static string TextOf(object value) => value switch
    {
        DateTime or DateTimeOffset => Format(value, "yyyy-MM-ddTHH:mm:ss.FFFFFFFK"),
        DateOnly => Format(value, "O"),
        TimeOnly time => TextOf(time.ToTimeSpan()),
        Uri uri => uri.IsAbsoluteUri && uri.IsFile ? uri.AbsoluteUri : uri.OriginalString,
        byte[] bytes => Convert.ToBase64String(bytes),
        _ => Format(value, null),
    };

    private static string MeaningOf(object value) =>
        Regex.Replace(TextOf(value), @"T00:00:00$", "").Replace("+00:00", "Z", StringComparison.Ordinal);

    /// <param name="format">Gives the shortest digits that identify a number, or all of its digits.</param>
    private static bool IsSameNumber(object sent, object got, string? format) =>
        Scaled(sent, format) is { } number && number == Scaled(got, format);

    private static BigInteger? Scaled(object value, string? format) =>
        Numbers.Any(it => it.Type == value.GetType())
        && Regex.Match(Format(value, format), @"^(-?[\d.]+)(?:E(.+))?$") is { Success: true, Groups: var parts }
            ? BigInteger.Parse(
                $"{parts[1]}E{1200 + (parts[2].Success ? int.Parse(parts[2].Value, CultureInfo.InvariantCulture) : 0)}",
                NumberStyles.Float,
                CultureInfo.InvariantCulture)
            : null;

    private static string Format(object value, string? format) =>
        (value as IFormattable)?.ToString(format, CultureInfo.InvariantCulture) ?? $"{value}";

    private static Scalar V(object value, [CallerArgumentExpression(nameof(value))] string source = "") =>
        new(value, source);

    private static ScalarType Of(params Scalar[] edges) => new(edges[0].Content.GetType(), edges);
}
