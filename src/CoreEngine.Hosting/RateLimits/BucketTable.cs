using System;
using System.Collections.Concurrent;
using System.Collections.Generic;

namespace CoreEngine.Hosting.RateLimits;

/// <summary>The buckets that are not full. One thread changes it, and any may read it.</summary>
/// <remarks>Evicting a bucket would reset its limit. So once a pool is at the capacity, new keys share a fixed number
/// of overflow buckets, and a key that later gets its own starts from what is left in the shared one.</remarks>
internal sealed class BucketTable(int capacity = 250_000)
{
    private const int OverflowBuckets = 16_384;
    private const int BytesPerBucket = 184;

    private readonly ConcurrentDictionary<UInt128, Bucket> _buckets = new();
    private readonly SortedSet<(long FullAt, UInt128 Key)> _byTime = [];

    /// <summary>The number of buckets in each pool that has any.</summary>
    private readonly ConcurrentDictionary<ulong, int> _pools = new();

    internal long MemoryBytes => (long)_byTime.Count * BytesPerBucket;

    internal ulong Digest { get; private set; }

    internal bool IsFull(in BucketRule rule) => _pools.GetValueOrDefault(rule.Pool) >= capacity;

    internal KeyValuePair<UInt128, Bucket>[] Capture() => _buckets.ToArray();

    internal Bucket Find(in BucketRule rule, UInt128 key, long now)
    {
        if (!_buckets.TryGetValue(key, out Bucket bucket))
        {
            _ = _buckets.TryGetValue(OverflowKey(rule, key), out bucket);
        }

        return rule.At(bucket, now);
    }

    /// <inheritdoc cref="BucketRule.Take"/>
    internal long Take(in BucketRule rule, UInt128 key, uint permits, long now)
    {
        ForgetFull(now);
        Bucket bucket = Find(rule, key, now);
        long waitMs = rule.Take(ref bucket, permits, now);
        if (waitMs == 0 && permits > 0)
        {
            bool overflows = IsFull(rule) && !_buckets.ContainsKey(key);
            Put(overflows ? OverflowKey(rule, key) : key, bucket with { Pool = rule.Pool });
        }

        return waitMs;
    }

    /// <summary>A bucket stays in its first pool until it is forgotten.</summary>
    internal void Put(UInt128 key, Bucket bucket)
    {
        if (_buckets.TryGetValue(key, out Bucket old))
        {
            Digest ^= HashOf(key, old);
            bucket = bucket with { Pool = old.Pool };
        }
        else
        {
            _pools[bucket.Pool] = _pools.GetValueOrDefault(bucket.Pool) + 1;
        }

        if (old.FullAt != bucket.FullAt)
        {
            _ = _byTime.Remove((old.FullAt, key));
            _ = _byTime.Add((bucket.FullAt, key));
        }

        _buckets[key] = bucket;
        Digest ^= HashOf(key, bucket);
    }

    private static UInt128 OverflowKey(in BucketRule rule, UInt128 key) =>
        new(rule.Policy, ulong.CreateTruncating(key) % OverflowBuckets);

    private static ulong HashOf(UInt128 key, Bucket bucket) =>
        unchecked(((ulong)key | 1) * (ulong)((bucket.FullAt << 20) + bucket.Tokens)) ^ bucket.Pool;

    /// <summary>Frees more buckets than a request can add, and few enough to bound its work.</summary>
    private void ForgetFull(long now)
    {
        for (int i = 0; i < 16 && _byTime.Count > 0 && _byTime.Min is var first && first.FullAt <= now; i++)
        {
            _ = _byTime.Remove(first);
            _ = _buckets.TryRemove(first.Key, out Bucket bucket);
            Digest ^= HashOf(first.Key, bucket);
            _pools[bucket.Pool]--;
            _ = _pools.TryRemove(new(bucket.Pool, 0));
        }
    }
}
