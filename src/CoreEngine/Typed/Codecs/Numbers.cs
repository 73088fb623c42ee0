using System;
using System.Globalization;
using System.Numerics;
using System.Text;
using System.Text.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>Refuses a number that a wider type has written, and that this one would round.</summary>
/// <remarks>A number means its digits as written. So 0.1 passes between float, double and decimal.</remarks>
internal static class Numbers
{
    private const int TextBytesMax = 64;

    /// <summary>A command's numbers are exempt. A client in another language may give a float any digits.</summary>
    /// <param name="value">What the reader's token has been parsed to.</param>
    /// <exception cref="JsonException">The value is not the token's number.</exception>
    internal static void RequireExact<T>(T value, in Utf8JsonReader reader, JsonUse use)
        where T : INumberBase<T>
    {
        ReadOnlySpan<byte> token = reader.ValueSpan;
        if (use is not (JsonUse.Command or JsonUse.OldCommand) && !IsPlausible(value, token, use)
            && !IsExact(value, token))
        {
            throw new JsonException($"{typeof(T).Name} cannot hold {JsonText.Quote(Encoding.UTF8.GetString(token))}.");
        }
    }

    /// <summary>Saves formatting the value, for the tokens that the type usually writes.</summary>
    private static bool IsPlausible<T>(T value, ReadOnlySpan<byte> token, JsonUse use)
        where T : INumberBase<T>
    {
        // Every number with the first count of digits survives the type, which writes at most the second.
        (int kept, int written) = typeof(T) == typeof(double) ? (15, 17)
            : typeof(T) == typeof(float) ? (6, 9)
            : typeof(T) == typeof(decimal) ? (28, 28)
            : (3, 5);
        if (token.Length <= kept)
        {
            return !token.ContainsAny("eE"u8);
        }

        // A state and a reply are read often, and a state's kinds are also checked against its shape.
        ReadOnlySpan<byte> digits = token.TrimStart("-0."u8);
        return use != JsonUse.Value && T.IsNormal(value) && token.Contains((byte)'.') && !token.ContainsAny("eE"u8)
            && digits.Length - digits.Count((byte)'.') <= written;
    }

    private static bool IsExact<T>(T value, ReadOnlySpan<byte> token)
        where T : INumberBase<T>
    {
        Span<byte> own = stackalloc byte[TextBytesMax];
        if (!T.IsFinite(value) || !value.TryFormat(own, out int length, default, CultureInfo.InvariantCulture))
        {
            return false;
        }

        if (own[..length].SequenceEqual(token))
        {
            return true;
        }

        // Every digit of an integer counts, also a zero that the shortest form of a double would imply.
        string text = Encoding.UTF8.GetString(token);
        int digits = text.Split('e', 'E')[0].Replace(".", "", StringComparison.Ordinal).TrimStart('-', '0').Length;
        return (token.ContainsAny(".eE"u8) && AreEqual(token, Encoding.UTF8.GetString(own[..length])))
            || AreEqual(token, value.ToString($"E{int.Max(digits - 1, 0)}", CultureInfo.InvariantCulture));
    }

    private static bool AreEqual(ReadOnlySpan<byte> token, string other) =>
        JsonElement.DeepEquals(JsonElement.Parse(token), JsonElement.Parse(other));
}
