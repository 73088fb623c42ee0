using System;
using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Wire;

/// <summary>Numbers of few bytes when they are small (LEB128): seven bits a byte, the lowest first.</summary>
internal static class Varint
{
    /// <summary>Bytes of the longest one.</summary>
    internal const int BytesMax = 10;

    /// <summary>How many bytes a number takes.</summary>
    internal static int SizeOf(ulong value) =>
        (70 - BitOperations.LeadingZeroCount(value | 1)) / 7;

    /// <summary>Writes a number; returns its bytes.</summary>
    internal static int Write(Span<byte> target, ulong value)
    {
        int length = 0;
        while (value >= 0x80)
        {
            target[length++] = (byte)((value & 0x7F) | 0x80);
            value >>= 7;
        }

        target[length++] = (byte)value;
        return length;
    }

    /// <summary>Small numbers of either sign become small ones without: 0, -1, 1, -2 ...</summary>
    internal static ulong ZigZag(long value) => unchecked((ulong)((value << 1) ^ (value >> 63)));

    /// <summary>Undoes <see cref="ZigZag"/>.</summary>
    internal static long UnZigZag(ulong value) => unchecked((long)(value >> 1) ^ -(long)(value & 1));
}

/// <summary>Reads what others wrote: every read says whether it made sense, none throws.</summary>
/// <param name="source">Bytes from outside.</param>
internal ref struct ByteReader(ReadOnlySpan<byte> source)
{
    private readonly ReadOnlySpan<byte> _source = source;

    /// <summary>Bytes read so far.</summary>
    internal int Position { get; private set; }

    /// <summary>What is left.</summary>
    internal readonly ReadOnlySpan<byte> Rest => _source[Position..];

    /// <summary>Everything was read.</summary>
    internal readonly bool IsAtEnd => Position == _source.Length;

    /// <summary>Reads one byte.</summary>
    internal bool TryByte(out byte value)
    {
        value = 0;
        if (Position >= _source.Length)
        {
            return false;
        }

        value = _source[Position++];
        return true;
    }

    /// <summary>Reads a number in its shortest form; any other form is refused, so that equal values are equal
    /// bytes.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal bool TryVarint(out ulong value)
    {
        int position = Position;
        if (position < _source.Length && _source[position] < 0x80)
        {
            value = _source[position];
            Position = position + 1;
            return true;
        }

        return TryLongVarint(out value);
    }

    private bool TryLongVarint(out ulong value)
    {
        // A dot takes seven or eight bytes, so those are decoded as one word.
        ulong ends = BinaryPrimitives.TryReadUInt64LittleEndian(Rest, out value) ? ~value & 0x8080808080808080 : 0;
        if (ends != 0)
        {
            int bits = BitOperations.TrailingZeroCount(ends) + 1;
            value &= 0x7F7F7F7F7F7F7F7F & (ulong.MaxValue >> (64 - bits));
            bool isShortest = value >> (bits - 8) != 0;
            value = (value & 0x007F007F007F007F) | ((value & 0x7F007F007F007F00) >> 1);
            value = (value & 0x00003FFF00003FFF) | ((value & 0x3FFF00003FFF0000) >> 2);
            value = (value & 0x000000000FFFFFFF) | ((value & 0x0FFFFFFF00000000) >> 4);
            Position += bits / 8;
            return isShortest;
        }

        value = 0;
        for (int shift = 0; shift < 70 && Position < _source.Length; shift += 7)
        {
            byte part = _source[Position++];
            if (shift == 63 && part > 1)
            {
                return false;
            }

            value |= (ulong)(part & 0x7F) << shift;
            if (part < 0x80)
            {
                return part != 0 || shift == 0;
            }
        }

        return false;
    }

    /// <summary>Reads a count that the remaining bytes can hold, at <paramref name="bytesEach"/> bytes at least, and
    /// that is within a limit: nothing is reserved for more.</summary>
    internal bool TryCount(int most, int bytesEach, out int count)
    {
        count = 0;
        if (!TryVarint(out ulong value) || value > (ulong)most
            || value * (ulong)bytesEach > (ulong)(_source.Length - Position))
        {
            return false;
        }

        count = (int)value;
        return true;
    }

    /// <summary>Reads a length, then so many bytes.</summary>
    internal bool TryBytes(int most, out ReadOnlySpan<byte> value)
    {
        value = default;
        return TryCount(most, 1, out int length) && TryTake(length, out value);
    }

    /// <summary>Takes so many bytes.</summary>
    internal bool TryTake(int length, out ReadOnlySpan<byte> value)
    {
        value = default;
        if (length < 0 || length > _source.Length - Position)
        {
            return false;
        }

        value = _source.Slice(Position, length);
        Position += length;
        return true;
    }
}

/// <summary>Bytes that are being written: grows to the longest that was needed and stays there.</summary>
/// <remarks>Not thread-safe. <see cref="Written"/> is valid until the next write or <see cref="Clear"/>.</remarks>
/// <param name="capacity">Bytes at first.</param>
internal sealed class ByteBuffer(int capacity = 256)
{
    private byte[] _bytes = new byte[capacity];

    /// <summary>Bytes written.</summary>
    internal int Length { get; private set; }

    /// <summary>What was written.</summary>
    internal ReadOnlySpan<byte> Written => _bytes.AsSpan(0, Length);

    /// <summary>The same, to be kept by somebody who does not run while it is written to.</summary>
    internal ReadOnlyMemory<byte> Memory => _bytes.AsMemory(0, Length);

    /// <summary>Begins anew.</summary>
    internal void Clear() => Length = 0;

    /// <summary>Takes back what was written behind a length.</summary>
    internal void Truncate(int length)
    {
        Invariant.Holds(length <= Length);
        Length = length;
    }

    /// <summary>Room for so many bytes, which count as written.</summary>
    internal Span<byte> Take(int length)
    {
        if (length > _bytes.Length - Length)
        {
            Array.Resize(ref _bytes, int.Max(2 * _bytes.Length, Length + length));
        }

        Span<byte> taken = _bytes.AsSpan(Length, length);
        Length += length;
        return taken;
    }

    /// <summary>Bytes that were written, to be written over.</summary>
    internal Span<byte> Open(int position, int length)
    {
        Invariant.Holds(position + length <= Length);
        return _bytes.AsSpan(position, length);
    }

    /// <summary>Sets bits of a byte that was written.</summary>
    internal void Mark(int position, byte bits)
    {
        Invariant.Holds(position < Length);
        _bytes[position] |= bits;
    }

    /// <summary>Writes one byte.</summary>
    internal void Byte(byte value) => Take(1)[0] = value;

    /// <summary>Writes a number of few bytes.</summary>
    internal void Varint(ulong value)
    {
        int length = Wire.Varint.Write(Take(Wire.Varint.BytesMax), value);
        Length -= Wire.Varint.BytesMax - length;
    }

    /// <summary>Writes bytes as they are.</summary>
    internal void Raw(ReadOnlySpan<byte> bytes) => bytes.CopyTo(Take(bytes.Length));

    /// <summary>Writes a length, then so many bytes.</summary>
    internal void Bytes(ReadOnlySpan<byte> bytes)
    {
        Varint((ulong)bytes.Length);
        Raw(bytes);
    }
}
