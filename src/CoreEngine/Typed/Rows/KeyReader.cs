using System;
using System.Numerics;
using System.Text;

namespace CoreEngine.Typed.Rows;

/// <summary>Reads what a <see cref="KeyWriter"/> has stored: the order from the front, and the spelling from the back.
/// </summary>
internal ref struct KeyReader(ReadOnlySpan<byte> stored, bool ignoresCase)
{
    private readonly ReadOnlySpan<byte> _stored = stored;
    private int _end = stored.Length;

    /// <summary>After the last part, this is the length of the order.</summary>
    internal int Position { get; private set; }

    internal ReadOnlySpan<byte> Take(int length) => _stored.Slice((Position += length) - length, length);

    internal byte Spelling() => _stored[--_end];

    internal BigInteger Number()
    {
        int head = Take(1)[0];
        bool isNegative = head < KeyWriter.Zero;
        ReadOnlySpan<byte> digits = Take(isNegative ? KeyWriter.Zero - 1 - head : head - KeyWriter.Zero);
        var number = new BigInteger(digits, isUnsigned: true, isBigEndian: true);
        return isNegative ? number - (BigInteger.One << (8 * digits.Length)) : number;
    }

    internal string? Text()
    {
        if (Take(1)[0] == 0)
        {
            return null;
        }

        ReadOnlySpan<byte> units = Take(_stored[Position..].IndexOf((byte)0) + 1)[..^1];
        if (ignoresCase)
        {
            int terminator = _stored[.._end].LastIndexOf((byte)0);
            Span<byte> spelled = _stored[(terminator + 1).._end].ToArray();
            spelled.Reverse();
            _end = terminator;
            units = spelled;
        }

        return units.ContainsAnyExceptInRange((byte)2, (byte)0x7F) ? Decode(units) : Encoding.ASCII.GetString(units);
    }

    private static string Decode(ReadOnlySpan<byte> units)
    {
        var text = new StringBuilder(units.Length);
        while (units is [var first, ..])
        {
            (int unit, int length) = first switch
            {
                1 => (units[1] - 1, 2),
                < 0x80 => (first, 1),
                < 0xE0 => (((first & 0x1F) << 6) | (units[1] & 0x3F), 2),
                _ => (((first & 0x0F) << 12) | ((units[1] & 0x3F) << 6) | (units[2] & 0x3F), 3),
            };
            _ = text.Append((char)unit);
            units = units[length..];
        }

        return text.ToString();
    }
}
