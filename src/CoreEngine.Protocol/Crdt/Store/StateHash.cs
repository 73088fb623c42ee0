using System;
using System.Buffers.Binary;

namespace CoreEngine.Protocol.Crdt;

/// <summary>
/// A portable hash of names, elements and entries, for hash tables and for comparing states. It is not cryptographic
/// and does not resist deliberate collisions.
/// </summary>
/// <remarks>Multiplies 64 by 64 bits and folds the halves, eight bytes a step (as wyhash does).</remarks>
internal static class StateHash
{
    private const ulong First = 0xA0761D6478BD642F;
    private const ulong Second = 0xE7037ED1A0B428DB;
    private const ulong Third = 0x8EBC6AF09C88C6E3;

    internal static ulong Of(ReadOnlySpan<byte> bytes, ulong seed = 0)
    {
        ulong hash = Mix(seed ^ First, (ulong)bytes.Length ^ Second);
        while (bytes.Length >= 8)
        {
            hash = Mix(hash ^ BinaryPrimitives.ReadUInt64LittleEndian(bytes), Second);
            bytes = bytes[8..];
        }

        return Mix(hash ^ Tail(bytes), Third);
    }

    /// <summary>The same hash for up to eight bytes in a zero-padded little-endian word.</summary>
    internal static ulong Of(ulong bytes, int length, ulong seed)
    {
        ulong hash = Mix(seed ^ First, (ulong)length ^ Second);
        return length < 8 ? Mix(hash ^ bytes, Third) : Mix(Mix(hash ^ bytes, Second), Third);
    }

    /// <summary>Loads fewer than eight bytes as one word, with overlapping reads from both ends.</summary>
    private static ulong Tail(ReadOnlySpan<byte> bytes)
    {
        int length = bytes.Length;
        if (length >= 4)
        {
            uint high = BinaryPrimitives.ReadUInt32LittleEndian(bytes[(length - 4)..]);
            return BinaryPrimitives.ReadUInt32LittleEndian(bytes) | ((ulong)high << (8 * (length - 4)));
        }

        if (length == 0)
        {
            return 0;
        }

        (int middle, int last) = (length / 2, length - 1);
        return bytes[0] | ((ulong)bytes[middle] << (8 * middle)) | ((ulong)bytes[last] << (8 * last));
    }

    /// <summary>Combines two hashes. The order matters.</summary>
    internal static ulong Mix(ulong left, ulong right)
    {
        ulong high = Math.BigMul(left ^ Second, right ^ First, out ulong low);
        return high ^ low;
    }

    /// <summary>An entry's 128-bit term in a state's digest.</summary>
    internal static UInt128 OfEntry(ulong dot, ulong path, ulong value)
    {
        ulong inner = Mix(dot, path);
        return new UInt128(Mix(inner, value ^ Third), Mix(value, inner ^ First));
    }
}
