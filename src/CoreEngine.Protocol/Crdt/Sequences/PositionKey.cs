using System;
using System.Numerics;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sequences;

/// <summary>Keys that order the items of a list or the children of a node, compared as bytes.</summary>
/// <remarks>
/// A key is a path of levels (rank, writer, offset), and a prefix sorts first. A writer continues its own run by
/// changing only the offset, so that concurrent runs do not interleave and appending adds no level. A key refers to no
/// other item, so a removed item needs no tombstone.
/// </remarks>
internal static class PositionKey
{
    internal const int BytesMax = 4096;

    /// <summary>The distance between neighbours, which leaves room for ten halvings before a new level.</summary>
    private const long Step = 1024;

    /// <summary>The distance between neighbours if later keys are expected between them.</summary>
    private const long WideStep = 1L << 32;
    private const long WideRank = 1L << 40;
    private const int NumberBytesMax = 7;

    /// <summary>A key above one and below another.</summary>
    /// <param name="low">Empty for no bound.</param>
    /// <param name="high">Above <paramref name="low"/>, or empty for no bound.</param>
    /// <param name="turn">1 to leave most room above the key, -1 to leave it below, 0 to share it.</param>
    internal static byte[] Between(ReadOnlySpan<byte> low, ReadOnlySpan<byte> high, long writer, int turn = 0)
    {
        var key = new ByteBuffer(low.Length + 24);
        while (true)
        {
            Level? below = Take(ref low);
            Level? above = Take(ref high);
            if (Choose(below, above, writer, turn) is { } level)
            {
                Write(key, level);
                return key.Written.ToArray();
            }

            Write(key, below!.Value);
            high = below == above ? high : default;
        }
    }

    /// <summary>Short ascending keys between two bounds: two runs with a wide gap between them. Nobody continues
    /// these runs, so later keys stay in the gap, and the next call finds room at the same level.</summary>
    /// <param name="count">The number of keys.</param>
    /// <param name="split">The number of keys in the first run.</param>
    internal static byte[][] Spread(ReadOnlySpan<byte> low, ReadOnlySpan<byte> high, long writer, int count, int split)
    {
        var key = new ByteBuffer(low.Length + 24);
        Level? below = Take(ref low);
        Level? above = Take(ref high);
        while (below is { } inner && above is { } outer && outer.Rank - inner.Rank < 3)
        {
            Write(key, inner);
            high = inner == outer ? high : default;
            below = Take(ref low);
            above = Take(ref high);
        }

        long first = below?.Rank + 1 ?? above?.Rank - WideRank ?? 0;
        long second = above?.Rank - 1 ?? first + WideRank;
        int prefix = key.Length;
        byte[][] keys = new byte[count][];
        for (int i = 0; i < count; i++)
        {
            key.Truncate(prefix);
            Write(key, new Level(i < split ? first : second, ~writer, i * Step));
            keys[i] = key.Written.ToArray();
        }

        return keys;
    }

    /// <summary>Whether the bytes are one or more levels in the only encoding that sorts correctly.</summary>
    internal static bool IsValid(ReadOnlySpan<byte> key)
    {
        bool isValid = key.Length is > 0 and <= BytesMax;
        int numbers = 0;
        for (; isValid && !key.IsEmpty; numbers++)
        {
            int length = LengthOf(key[0]);
            isValid = length <= NumberBytesMax && length < key.Length
                && (length == 0 || key[1] != (key[0] < 0x80 ? 0xFF : 0));
            key = isValid ? key[(length + 1)..] : key;
        }

        return isValid && numbers % 3 == 0;
    }

    /// <summary>A level between two others; null if there is no room.</summary>
    private static Level? Choose(Level? below, Level? above, long writer, int turn)
    {
        (long up, long down) = (StepFor(-turn), StepFor(turn));
        if (below is not { } low)
        {
            return above is not { } first ? new Level(0, writer, 0)
                : first.Writer == writer ? first with { Offset = first.Offset - down }
                : new Level(first.Rank - down, writer, 0);
        }

        if (above is not { } high)
        {
            return low.Writer == writer ? low with { Offset = low.Offset + up } : new(low.Rank + up, writer, 0);
        }

        if (low.Rank == high.Rank && low.Writer == high.Writer)
        {
            bool hasRoom = low.Writer == writer && high.Offset - low.Offset > 1;
            return hasRoom ? low with { Offset = Split(low.Offset, high.Offset, turn) } : null;
        }

        return low.Writer == writer ? low with { Offset = low.Offset + up }
            : high.Writer == writer ? high with { Offset = high.Offset - down }
            : high.Rank - low.Rank > 1 ? new Level(Split(low.Rank, high.Rank, turn), writer, 0)
            : null;
    }

    private static long StepFor(int turn) => turn > 0 ? WideStep : Step;

    private static long Split(long low, long high, int turn) =>
        turn == 0 ? low + ((high - low) / 2) : (turn > 0 ? low : high) + (turn * (1 + ((high - low) >> 20)));

    private static Level? Take(ref ReadOnlySpan<byte> key) =>
        key.IsEmpty ? null : new Level(TakeNumber(ref key), TakeNumber(ref key), TakeNumber(ref key));

    private static void Write(ByteBuffer key, Level level)
    {
        WriteNumber(key, level.Rank);
        WriteNumber(key, level.Writer);
        WriteNumber(key, level.Offset);
    }

    private static int LengthOf(byte header) => header < 0x80 ? 0x7F - header : header - 0x80;

    /// <summary>A header byte with sign and length, then big-endian two's complement without leading sign bytes.
    /// </summary>
    private static void WriteNumber(ByteBuffer key, long number)
    {
        int length = (71 - BitOperations.LeadingZeroCount((ulong)(number < 0 ? ~number : number))) / 8;
        key.Byte((byte)(number < 0 ? 0x7F - length : 0x80 + length));
        for (int i = length - 1; i >= 0; i--)
        {
            key.Byte(unchecked((byte)(number >> (8 * i))));
        }
    }

    private static long TakeNumber(ref ReadOnlySpan<byte> key)
    {
        int length = LengthOf(key[0]);
        long number = key[0] < 0x80 ? -1 : 0;
        foreach (byte digit in key.Slice(1, length))
        {
            number = (number << 8) | digit;
        }

        key = key[(length + 1)..];
        return number;
    }

    private readonly record struct Level(long Rank, long Writer, long Offset);
}
