using System;
using System.Collections.Generic;
using System.Runtime.CompilerServices;
using System.Text;

namespace CoreEngine;

/// <summary>UTF-8 for names and values. The default encoder would turn different invalid strings into one.</summary>
internal static class StrictUtf8
{
    private static readonly UTF8Encoding Strict = new(false, throwOnInvalidBytes: true);

    /// <summary>Orders strings by their UTF-8 bytes, which differs from ordinal order above U+D7FF.</summary>
    internal static IComparer<string> ByteOrder { get; } = Comparer<string>.Create(static (left, right) =>
    {
        int at = left.AsSpan().CommonPrefixLength(right);
        return Rank(left, at) - Rank(right, at);
    });

    /// <exception cref="ArgumentException">The text is null or contains an unpaired surrogate.</exception>
    internal static byte[] GetBytes(string text, [CallerArgumentExpression(nameof(text))] string? parameter = null)
    {
        ArgumentNullException.ThrowIfNull(text, parameter);
        try
        {
            return Strict.GetBytes(text);
        }
        catch (EncoderFallbackException error)
        {
            throw Unpaired(error.CharUnknown, error.Index, parameter, error);
        }
    }

    /// <inheritdoc cref="GetBytes"/>
    internal static void Verify(string text, [CallerArgumentExpression(nameof(text))] string? parameter = null)
    {
        ArgumentNullException.ThrowIfNull(text, parameter);
        ReadOnlySpan<char> rest = text;
        for (int at; (at = rest.IndexOfAnyInRange('\uD800', '\uDFFF')) >= 0; rest = rest[(at + 2)..])
        {
            if (at + 1 == rest.Length || !char.IsSurrogatePair(rest[at], rest[at + 1]))
            {
                throw Unpaired(rest[at], text.Length - rest.Length + at, parameter, null);
            }
        }
    }

    private static ArgumentException Unpaired(char surrogate, int index, string? parameter, Exception? cause) => new(
        $"The text has an unpaired surrogate (U+{(int)surrogate:X4}) at index {index}, which UTF-8 cannot store. Do "
        + "not split a string inside a surrogate pair.",
        parameter,
        cause);

    private static int Rank(string text, int at) =>
        at == text.Length ? -1 : char.IsSurrogate(text[at]) ? text[at] + 0x10000 : text[at];
}
