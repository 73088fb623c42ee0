using System;
using System.Numerics;
using System.Text;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Typed.Rows;

/// <summary>Writes a table's key as bytes that sort like it.</summary>
/// <remarks>A stored key is its <em>order</em>, and then its reversed <em>spelling</em>: what equal keys can differ in,
/// such as case or a time's offset. No order is a prefix of another, so a lookup needs no spelling.</remarks>
internal sealed class KeyWriter(bool ignoresCase)
{
    internal const int BytesMax = 8192;

    /// <summary>A number's first byte is this, plus or minus its length.</summary>
    internal const int Zero = 0x80;

    internal ByteBuffer Order { get; } = new(64);

    internal ByteBuffer Spelling { get; } = new(16);

    /// <summary>The key can be looked up, but no reply could hold it.</summary>
    internal bool HasHalfPair { get; private set; }

    internal void Clear()
    {
        HasHalfPair = false;
        Order.Clear();
        Spelling.Clear();
    }

    internal void WriteStored(ByteBuffer target)
    {
        target.Raw(Order.Written);
        Span<byte> spelling = target.Take(Spelling.Length);
        Spelling.Written.CopyTo(spelling);
        spelling.Reverse();
    }

    internal void Number(long number)
    {
        int length = (71 - (int)long.LeadingZeroCount(number < 0 ? ~number : number)) / 8;
        Span<byte> bytes = Order.Take(1 + length);
        bytes[0] = (byte)(number < 0 ? Zero - 1 - length : Zero + length);
        for (int at = length; at > 0; at--, number >>= 8)
        {
            bytes[at] = (byte)(number & 0xFF);
        }
    }

    /// <summary>The same bytes, for any size.</summary>
    internal void Number(BigInteger number)
    {
        byte[] digits = (number.Sign < 0 ? ~number : number) is { IsZero: false } magnitude
            ? magnitude.ToByteArray(isUnsigned: true, isBigEndian: true)
            : [];
        Order.Byte(digits.Length >= Zero ? throw new ArgumentException("A number in a key exceeds 127 bytes.")
            : (byte)(number.Sign < 0 ? Zero - 1 - digits.Length : Zero + digits.Length));
        Array.ForEach(digits, digit => Order.Byte((byte)(number.Sign < 0 ? digit ^ 0xFF : digit)));
    }

    internal void Text(string? text)
    {
        Order.Byte(text is null ? default : (byte)1);
        if (text is null)
        {
            return;
        }

        HasHalfPair |= IsHalved(text);
        if (!ignoresCase)
        {
            WriteUnits(Order, text);
            return;
        }

        Span<char> capitals = text.Length <= 128 ? stackalloc char[text.Length] : new char[text.Length];
        Capitals.Write(text, capitals);
        WriteUnits(Order, capitals);
        WriteUnits(Spelling, text);
    }

    private static bool IsHalved(ReadOnlySpan<char> text)
    {
        for (int at; (at = text.IndexOfAnyInRange('\uD800', '\uDFFF')) >= 0; text = text[(at + 2)..])
        {
            if (at + 1 == text.Length || !char.IsSurrogatePair(text[at], text[at + 1]))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Each UTF-16 unit in the form of UTF-8, which keeps the ordinal order, and then a zero. The units 0 and
    /// 1 are escaped with a 1.</summary>
    private static void WriteUnits(ByteBuffer target, ReadOnlySpan<char> text)
    {
        int plain = text.IndexOfAnyExceptInRange('\u0002', '\u007F') is >= 0 and var at ? at : text.Length;
        _ = Ascii.FromUtf16(text[..plain], target.Take(plain), out _);
        foreach (char unit in text[plain..])
        {
            (byte middle, byte last) = ((byte)(0x80 | ((unit >> 6) & 0x3F)), (byte)(0x80 | (unit & 0x3F)));
            target.Raw(unit < 2 ? [1, (byte)(unit + 1)]
                : unit < 0x80 ? [(byte)unit]
                : unit < 0x800 ? [(byte)(0xC0 | (unit >> 6)), last]
                : [(byte)(0xE0 | (unit >> 12)), middle, last]);
        }

        target.Byte(0);
    }
}
