using System;
using System.Text;
using System.Text.Unicode;

namespace CoreEngine.Yjs.Format;

/// <summary>Reads the variable-length encoding that Yjs and its protocols use.</summary>
/// <remarks>Never throws. The first error stays in <see cref="Error"/>, and later reads return zero or empty.</remarks>
internal ref struct Lib0Reader(ReadOnlySpan<byte> bytes)
{
    /// <summary>The largest integer that JavaScript holds exactly.</summary>
    internal const long IntegerMax = (1L << 53) - 1;

    private const int NumberBytesMax = 8;
    private const string OutOfRange = "a number is out of range";

    /// <summary>The bytes not yet read. Empty after an error.</summary>
    internal ReadOnlySpan<byte> Rest { get; private set; } = bytes;

    internal string? Error { get; private set; }

    /// <summary>How many numbers were not in their shortest form.</summary>
    internal int PaddedNumbers { get; private set; }

    /// <summary>Records an error unless the condition holds.</summary>
    internal void Require(bool condition, string error)
    {
        if (!condition)
        {
            Error ??= error;
            Rest = default;
        }
    }

    internal ReadOnlySpan<byte> Take(long count)
    {
        Require(count <= Rest.Length, "the data ends early");
        ReadOnlySpan<byte> taken = Rest[..(Error is null ? (int)count : 0)];
        Rest = Rest[taken.Length..];
        return taken;
    }

    internal byte ReadByte() => Take(1) is [byte value] ? value : default;

    /// <summary>Reads an unsigned integer: seven bits a byte, the lowest first.</summary>
    internal long ReadNumber(long max = IntegerMax)
    {
        ReadOnlySpan<byte> rest = Rest;
        long value = 0;
        for (int i = 0; i < rest.Length && i < NumberBytesMax; i++)
        {
            value |= (long)(rest[i] & 0x7F) << unchecked(7 * i);
            if (rest[i] < 0x80)
            {
                PaddedNumbers += rest[i] == 0 && i > 0 ? 1 : 0;
                Rest = rest[(i + 1)..];
                Require(value <= max, OutOfRange);
                return value <= max ? value : 0;
            }
        }

        Require(false, rest.Length < NumberBytesMax ? "the data ends early" : OutOfRange);
        return 0;
    }

    /// <summary>Reads the number of elements that follow, each of which takes at least one byte.</summary>
    internal int ReadCount()
    {
        long count = ReadNumber();
        Require(count <= Rest.Length, "the data ends early");
        return Error is null ? (int)count : 0;
    }

    internal ReadOnlySpan<byte> ReadBytes() => Take(ReadNumber());

    /// <summary>Reads a string and returns its valid UTF-8.</summary>
    internal ReadOnlySpan<byte> ReadString() => ReadString(out _);

    /// <param name="units">The number of its UTF-16 code units.</param>
    internal ReadOnlySpan<byte> ReadString(out int units)
    {
        ReadOnlySpan<byte> text = ReadBytes();
        bool isAscii = Ascii.IsValid(text);
        Require(isAscii || Utf8.IsValid(text), "a string is not UTF-8");
        text = Error is null ? text : default;
        units = isAscii ? text.Length : Encoding.UTF8.GetCharCount(text);
        return text;
    }

    /// <summary>Returns what was read since <see cref="Rest"/> was <paramref name="start"/>.</summary>
    internal readonly ReadOnlySpan<byte> Since(ReadOnlySpan<byte> start) => start[..^Rest.Length];

    /// <summary>Returns true if all bytes were read without an error.</summary>
    internal bool Finish()
    {
        Require(Rest.IsEmpty, "bytes follow the end");
        return Error is null;
    }
}
