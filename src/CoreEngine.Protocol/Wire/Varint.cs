using System;
using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Wire;

/// <summary>Variable-length integers (LEB128): seven bits per byte, least significant first.</summary>
internal static class Varint
{
    internal const int BytesMax = 10;

    internal static int SizeOf(ulong value) =>
        (70 - BitOperations.LeadingZeroCount(value | 1)) / 7;

    /// <summary>Returns the number of bytes written.</summary>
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

    /// <summary>Maps 0, -1, 1, -2 ... to 0, 1, 2, 3 ..., so that small negative values stay short.</summary>
    internal static ulong ZigZag(long value) => unchecked((ulong)((value << 1) ^ (value >> 63)));

    internal static long UnZigZag(ulong value) => unchecked((long)(value >> 1) ^ -(long)(value & 1));
}

/// <summary>Reads untrusted bytes. Each method returns false for malformed input and never throws.</summary>
internal ref struct ByteReader(ReadOnlySpan<byte> source)
{
    private readonly ReadOnlySpan<byte> _source = source;

    internal int Position { get; private set; }

    /// <summary>The unread bytes.</summary>
    internal readonly ReadOnlySpan<byte> Rest => _source[Position..];

    internal readonly bool IsAtEnd => Position == _source.Length;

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

    /// <summary>Reads a varint. Rejects overlong forms, so that equal values have equal bytes.</summary>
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

    /// <summary>
    /// Reads a count of at most <paramref name="most"/> items that fit into the remaining bytes, at
    /// <paramref name="bytesEach"/> or more each. This bounds what the caller allocates.
    /// </summary>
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

    /// <summary>Reads a varint length and that many bytes.</summary>
    internal bool TryBytes(int most, out ReadOnlySpan<byte> value)
    {
        value = default;
        return TryCount(most, 1, out int length) && TryTake(length, out value);
    }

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

/// <summary>A reusable write buffer that grows on demand and never shrinks.</summary>
/// <remarks>Not thread-safe. <see cref="Written"/> is valid until the next write or <see cref="Clear"/>.</remarks>
internal sealed class ByteBuffer(int capacity = 256)
{
    private byte[] _bytes = new byte[capacity];

    internal int Length { get; private set; }

    internal ReadOnlySpan<byte> Written => _bytes.AsSpan(0, Length);

    /// <summary>Like <see cref="Written"/>, and valid for as long.</summary>
    internal ReadOnlyMemory<byte> Memory => _bytes.AsMemory(0, Length);

    internal void Clear() => Length = 0;

    internal void Truncate(int length)
    {
        Invariant.Holds(length <= Length);
        Length = length;
    }

    /// <summary>Appends this many bytes and returns them for the caller to fill.</summary>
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

    /// <summary>Returns written bytes for overwriting.</summary>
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

    internal void Byte(byte value) => Take(1)[0] = value;

    internal void Varint(ulong value)
    {
        int length = Wire.Varint.Write(Take(Wire.Varint.BytesMax), value);
        Length -= Wire.Varint.BytesMax - length;
    }

    /// <summary>Writes bytes without a length prefix.</summary>
    internal void Raw(ReadOnlySpan<byte> bytes) => bytes.CopyTo(Take(bytes.Length));

    /// <summary>Writes a varint length and the bytes.</summary>
    internal void Bytes(ReadOnlySpan<byte> bytes)
    {
        Varint((ulong)bytes.Length);
        Raw(bytes);
    }
}
