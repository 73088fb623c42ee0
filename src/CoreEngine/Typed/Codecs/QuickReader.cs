using System;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>Reads JSON that has the form in which the codecs write it: all fields in order, and no white space.
/// </summary>
/// <remarks>It compares expected bytes in place of finding tokens. It gives no verdict: a codec reads whatever it does
/// not take again with a <see cref="Utf8JsonReader"/>, which has the rules and the messages.</remarks>
internal ref struct QuickReader(ReadOnlySpan<byte> json, JsonUse use)
{
    /// <summary>So many digits fit a long.</summary>
    private const int DigitsMax = 18;

    private ReadOnlySpan<byte> _rest = json;

    /// <summary>How many more objects and arrays may be open. It stays positive.</summary>
    private int _levels = JsonSink.DepthMaxOf(use);

    internal readonly JsonUse Use => use;

    internal readonly bool IsAtEnd => _rest.IsEmpty;

    internal readonly bool IsAtSpace => !_rest.IsEmpty && _rest[0] <= ' ';

    internal bool TryTake(char token)
    {
        if (_rest.IsEmpty || _rest[0] != token)
        {
            return false;
        }

        _rest = _rest[1..];
        return true;
    }

    internal bool TryTake(scoped ReadOnlySpan<byte> text)
    {
        if (!_rest.StartsWith(text))
        {
            return false;
        }

        _rest = _rest[text.Length..];
        return true;
    }

    internal readonly bool IsAt(char token) => !_rest.IsEmpty && _rest[0] == token;

    internal bool TryEnter(char bracket) => _levels > 1 && TryTake(bracket) && --_levels > 0;

    internal bool TryLeave(char bracket) => TryTake(bracket) && ++_levels > 0;

    internal bool TryString([NotNullWhen(true)] out string? text)
    {
        text = null;
        if (!IsAt('"') || !JsonStrings.TryRead(_rest[1..], out text, out int length))
        {
            return false;
        }

        _rest = _rest[(1 + length)..];
        return true;
    }

    /// <summary>Takes a number without an exponent that is no negative zero, or else nothing.</summary>
    /// <param name="scale">How many of the digits follow the point.</param>
    internal bool TryNumber(out long digits, out int scale)
    {
        ReadOnlySpan<byte> rest = _rest;
        int start = IsAt('-') ? 1 : 0;
        (int at, long value) = (start, 0);
        TakeDigits(rest, ref at, ref value);
        int whole = at - start;
        bool hasPoint = at < rest.Length && rest[at] == '.';
        scale = 0;
        if (hasPoint)
        {
            int first = ++at;
            TakeDigits(rest, ref at, ref value);
            scale = at - first;
        }

        digits = start == 0 ? value : unchecked(-value);
        if (whole == 0 || whole + scale > DigitsMax || (whole > 1 && rest[start] == '0') || (hasPoint && scale == 0)
            || (start == 1 && value == 0) || (at < rest.Length && (rest[at] | 0x20) == 'e'))
        {
            return false;
        }

        _rest = rest[at..];
        return true;
    }

    /// <summary>Lets a codec read one value from its tokens.</summary>
    internal T ReadTokens<T>(Codec<T> codec)
    {
        var reader = new Utf8JsonReader(_rest, new JsonReaderOptions { MaxDepth = _levels });
        _ = reader.Read();
        T value = codec.Read(ref reader, use);
        _rest = _rest[(int)reader.BytesConsumed..];
        return value;
    }

    private static void TakeDigits(ReadOnlySpan<byte> text, ref int at, ref long value)
    {
        for (; at < text.Length && char.IsAsciiDigit((char)text[at]); at++)
        {
            value = unchecked((value * 10) + (text[at] - '0'));
        }
    }
}
