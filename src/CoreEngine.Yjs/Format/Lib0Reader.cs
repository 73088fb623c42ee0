using System;
using System.Text.Unicode;

namespace CoreEngine.Yjs.Format;

/// <summary>Reads the variable-length encoding that Yjs and its protocols use.</summary>
/// <remarks>Never throws. The first error stays in <see cref="Error"/>, and later reads return zero or empty.</remarks>
internal ref struct Lib0Reader(ReadOnlySpan<byte> bytes)
{
    /// <summary>The largest integer that JavaScript holds exactly.</summary>
    internal const long IntegerMax = (1L << 53) - 1;

    /// <summary>The bytes not yet read. Empty after an error.</summary>
    internal ReadOnlySpan<byte> Rest { get; private set; } = bytes;

    internal string? Error { get; private set; }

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
        long value = 0;
        byte next = 0x80;
        for (int shift = 0; next >= 0x80 && shift < 56; shift += 7)
        {
            next = ReadByte();
            value |= (long)(next & 0x7F) << shift;
        }

        Require(next < 0x80 && value <= max, "a number is out of range");
        return Error is null ? value : 0;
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
    internal ReadOnlySpan<byte> ReadString()
    {
        ReadOnlySpan<byte> text = ReadBytes();
        Require(Utf8.IsValid(text), "a string is not UTF-8");
        return Error is null ? text : default;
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
