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
            throw new ArgumentException(
                $"The text has an unpaired surrogate (U+{(int)error.CharUnknown:X4}) at index {error.Index}, which "
                + "UTF-8 cannot store. Do not split a string inside a surrogate pair.",
                parameter,
                error);
        }
    }

    private static int Rank(string text, int at) =>
        at == text.Length ? -1 : char.IsSurrogate(text[at]) ? text[at] + 0x10000 : text[at];
}
