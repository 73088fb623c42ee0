using System;
using System.Buffers.Binary;
using System.Security.Cryptography;

namespace CoreEngine;

/// <summary>Random values that are derived from the group's secret and a command's log entry. They are equal on every
/// replica and in every replay, and cannot be predicted without the group's data.</summary>
/// <remarks>Get it from <see cref="CommandContext.Random"/>, and use it only while that command is applied. It is not
/// thread-safe. The algorithm is a stored format: see docs/internals/storage-format.md.</remarks>
public sealed class CommandRandom
{
    private const int BlockBytes = SHA256.HashSizeInBytes;

    private (ulong Group, ulong Index, ulong Term, ulong Stamp) _seed;

    /// <summary>Null before the group has one, and in a context that the application has made.</summary>
    private byte[]? _secret;

    /// <summary>How many blocks the command has used.</summary>
    private ulong _blocks;

    internal CommandRandom()
    {
    }

    /// <summary>Returns a number that is at least 0 and less than <paramref name="maxValue"/>.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The limit is negative.</exception>
    /// <inheritdoc cref="NextInt64" path="/remarks"/>
    public int Next(int maxValue) => Next(0, maxValue);

    /// <inheritdoc cref="NextInt64"/>
    public int Next(int minValue, int maxValue) => (int)NextInt64(minValue, maxValue);

    /// <summary>Returns a number that is at least <paramref name="minValue"/> and less than
    /// <paramref name="maxValue"/>.</summary>
    /// <remarks>Like <see cref="Random"/>, it returns the lower limit if the range is empty.</remarks>
    /// <exception cref="ArgumentOutOfRangeException">The upper limit is below the lower one.</exception>
    public long NextInt64(long minValue, long maxValue)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(maxValue, minValue);
        UInt128 count = UInt128.Max((UInt128)((Int128)maxValue - minValue), 1);
        return (long)(minValue + (Int128)(NextUInt128() % count));
    }

    /// <summary>Returns a number that is at least 0 and less than 1.</summary>
    public double NextDouble() => NextInt64(0, 1L << 53) / (double)(1L << 53);

    /// <summary>Fills a buffer with random bytes.</summary>
    public void NextBytes(Span<byte> buffer)
    {
        Span<byte> input = stackalloc byte[5 * sizeof(ulong)];
        Span<byte> block = stackalloc byte[BlockBytes];
        BinaryPrimitives.WriteUInt64LittleEndian(input, _seed.Group);
        BinaryPrimitives.WriteUInt64LittleEndian(input[8..], _seed.Index);
        BinaryPrimitives.WriteUInt64LittleEndian(input[16..], _seed.Term);
        BinaryPrimitives.WriteUInt64LittleEndian(input[24..], _seed.Stamp);
        while (!buffer.IsEmpty)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(input[32..], _blocks++);
            _ = _secret is null ? SHA256.HashData(input, block) : HMACSHA256.HashData(_secret, input, block);
            int length = int.Min(buffer.Length, BlockBytes);
            block[..length].CopyTo(buffer);
            buffer = buffer[length..];
        }
    }

    /// <summary>Puts the values in a random order.</summary>
    public void Shuffle<T>(Span<T> values)
    {
        for (int i = 0; i < values.Length - 1; i++)
        {
            int other = Next(i, values.Length);
            (values[i], values[other]) = (values[other], values[i]);
        }
    }

    /// <summary>Begins the sequence of an entry. A state machine reuses one instance for all its commands.</summary>
    internal CommandRandom Start(ulong group, ulong index, ulong term, ulong stamp, byte[]? secret = null)
    {
        (_seed, _secret, _blocks) = ((group, index, term, stamp), secret, 0);
        return this;
    }

    internal Guid NextGuid()
    {
        Span<byte> bytes = stackalloc byte[16];
        NextBytes(bytes);

        // Version 4 and the variant of RFC 9562.
        bytes[6] = (byte)((bytes[6] & 0x0F) | 0x40);
        bytes[8] = (byte)((bytes[8] & 0x3F) | 0x80);
        return new Guid(bytes, bigEndian: true);
    }

    private UInt128 NextUInt128()
    {
        Span<byte> bytes = stackalloc byte[16];
        NextBytes(bytes);
        return BinaryPrimitives.ReadUInt128LittleEndian(bytes);
    }
}
