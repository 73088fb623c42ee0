using System;
using System.Numerics;
using System.Threading;

namespace CoreEngine.Cli.KeyValue;

/// <summary>Bounds the length of a key's value for a thread that may not touch the store.</summary>
/// <remarks>Counts the large values by a few bits of their key's hash, in classes that grow by a factor of four.
/// It is not part of the replicated state.</remarks>
internal sealed class ValueSizes
{
    private const int SmallBytesMax = 512;
    private const int Classes = 5;
    private const int Buckets = 4096;

    /// <summary>Null until there has been a large value.</summary>
    private int[]? _counts;

    /// <summary>Any thread: at least the length of the value that the key had a moment ago.</summary>
    internal int BoundOf(ReadOnlySpan<byte> key)
    {
        if (Volatile.Read(ref _counts) is not { } counts)
        {
            return SmallBytesMax;
        }

        int largest = counts.AsSpan(BucketOf(KeyValueHash.Of(key)), Classes).LastIndexOfAnyExcept(0);
        return SmallBytesMax << (2 * (largest + 1));
    }

    /// <summary>Records a value's new length. An absent value has the length 0.</summary>
    internal void Change(ulong hash, int before, int after)
    {
        // In this order, a concurrent reader never misses a value that stays in its class.
        Add(hash, after, 1);
        Add(hash, before, -1);
    }

    internal void Clear() => _counts = null;

    private static int BucketOf(ulong hash) => (int)(hash % Buckets) * Classes;

    private void Add(ulong hash, int length, int count)
    {
        if (length > SmallBytesMax)
        {
            _counts ??= new int[Buckets * Classes];
            _counts[BucketOf(hash) + (BitOperations.Log2((uint)(length - 1) / SmallBytesMax) / 2)] += count;
        }
    }
}
