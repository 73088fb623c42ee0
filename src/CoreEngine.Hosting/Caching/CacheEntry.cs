using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Numerics;

namespace CoreEngine.Hosting.Caching;

/// <summary>An application's key if <paramref name="Part"/> is 0, otherwise a part of a writer's large value.</summary>
internal readonly record struct CacheKey(string Text, byte Part = 0)
{
    internal const int LengthMax = 4096;

    /// <summary>Computed by the caller, so that the lookups of a query are short and their cache misses overlap.
    /// </summary>
    private readonly int _hash = Text.GetHashCode(StringComparison.Ordinal) + Part;

    internal string Text { get; } = Text;

    internal byte Part { get; } = Part;

    public override int GetHashCode() => _hash;

    /// <summary>Writes UTF-16 code units. An encoder would map all unpaired surrogates to one character.</summary>
    internal static void WriteText(string text, Span<byte> target)
    {
        for (int i = 0; i < text.Length; i++)
        {
            BinaryPrimitives.WriteUInt16LittleEndian(target[(i * sizeof(char))..], text[i]);
        }
    }

    internal static string ReadText(ReadOnlySpan<byte> source) =>
        string.Create(source.Length / sizeof(char), source, static (text, bytes) =>
        {
            for (int i = 0; i < text.Length; i++)
            {
                text[i] = (char)BinaryPrimitives.ReadUInt16LittleEndian(bytes[(i * sizeof(char))..]);
            }
        });
}

/// <summary>An immutable entry, which readers and snapshots use on any thread. Times are Unix milliseconds of log
/// time.</summary>
/// <param name="Key">The key.</param>
/// <param name="Value">Never changed or handed to the application.</param>
/// <param name="Absolute">The absolute expiration, or <see cref="Never"/>.</param>
/// <param name="Sliding">The sliding expiration, or 0.</param>
/// <param name="Deadline">When it expires unless it is renewed. At most <paramref name="Absolute"/>.</param>
/// <param name="Order">Rises with each write or renewal. Only the relative order is replicated.</param>
internal sealed record CacheEntry(CacheKey Key, byte[] Value, long Absolute, long Sliding, long Deadline, long Order)
{
    internal const long Never = long.MaxValue;
    internal const int ValueBytesMax = 4 * 1024 * 1024;
    private const int OverheadBytes = 256;
    private const long GraceMsMin = 50;

    /// <summary>Its place in the eviction order, for the table alone.</summary>
    internal LinkedListNode<CacheEntry>? AgeNode { get; set; }

    /// <summary>Its place in the <see cref="DeadlineHeap"/>, for the heap alone.</summary>
    internal int HeapIndex { get; set; }

    /// <summary>Null for a part, and outside a hybrid cache.</summary>
    internal HybridItem? Item { get; init; }

    /// <summary>It has the form in which ASP.NET Core stores a session, so those of every release count.</summary>
    internal bool IsSession { get; } = Sliding > 0 && Absolute == Never
        && Key.Text is { Length: 36 } text && (text[8], text[13], text[18], text[23]) is ('-', '-', '-', '-');

    internal long Size => SizeOf(Key.Text, Value.Length) + (Item?.Size ?? 0);

    internal static long SizeOf(string key, int valueBytes) => OverheadBytes + (key.Length * sizeof(char)) + valueBytes;

    /// <summary>Grants a tenth more than the sliding expiration, so that reads in that time need no write.</summary>
    internal static long DeadlineAt(long now, long absolute, long sliding) =>
        sliding == 0 ? absolute : long.Min(absolute, now + sliding + long.Max(sliding / 10, GraceMsMin));

    internal CacheHit ToHit() =>
        new(Value, Deadline, RenewAt: Sliding != 0 && Deadline < Absolute ? Deadline - Sliding + 1 : Deadline);

    /// <summary>The entry's term in the state's digest.</summary>
    internal uint Hash()
    {
        uint hash = BitOperations.Crc32C((uint)Value.Length, (ulong)Deadline);
        foreach (char unit in Key.Text)
        {
            hash = BitOperations.Crc32C(hash, unit);
        }

        return hash;
    }
}

/// <summary>What a reader needs of an entry, copied so that its thread does not load the entry again.</summary>
/// <param name="Value">Null if the key is absent.</param>
/// <param name="Deadline">When it expires unless it is renewed.</param>
/// <param name="RenewAt">From this time on, a use finds it due or is owed a later deadline.</param>
internal readonly record struct CacheHit(byte[]? Value, long Deadline, long RenewAt);
