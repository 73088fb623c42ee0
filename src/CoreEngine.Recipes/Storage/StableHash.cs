using System;
using System.Buffers.Binary;

namespace CoreEngine.Recipes.Storage;

/// <summary>A 64-bit hash that is equal in every process. It is not cryptographic.</summary>
internal readonly record struct StableHash(ulong Value)
{
    /// <summary>Mixes a number in, with the finalizer of SplitMix64.</summary>
    internal StableHash Add(ulong number)
    {
        unchecked
        {
            ulong mixed = (Value ^ number) + 0x9E3779B97F4A7C15;
            mixed = (mixed ^ (mixed >> 30)) * 0xBF58476D1CE4E5B9;
            mixed = (mixed ^ (mixed >> 27)) * 0x94D049BB133111EB;
            return new StableHash(mixed ^ (mixed >> 31));
        }
    }

    internal StableHash Add(ReadOnlySpan<byte> bytes)
    {
        StableHash hash = Add((ulong)bytes.Length);
        for (; bytes.Length >= sizeof(ulong); bytes = bytes[sizeof(ulong)..])
        {
            hash = hash.Add(BinaryPrimitives.ReadUInt64LittleEndian(bytes));
        }

        ulong tail = 0;
        foreach (byte next in bytes)
        {
            tail = (tail << 8) | next;
        }

        return hash.Add(tail);
    }

    /// <summary>Mixes in a value, or null for a deletion.</summary>
    internal StableHash AddValue(byte[]? value) => value is null ? Add(ulong.MaxValue) : Add(value);

    internal StableHash Add(KeyRange range) =>
        range.End is { } end ? Add(range.Start.Span).Add(end.Span) : Add(range.Start.Span);

    internal StableHash Add(RequestId id) => Add(id.Timestamp).Add(id.Nonce).Add(id.Anchor.Span);

    internal StableHash Add(EntryCoordinate entry) => Add(entry.Group).Add(entry.Term).Add(entry.Index);
}
