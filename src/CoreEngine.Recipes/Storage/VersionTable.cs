using System;
using System.Collections.Generic;

namespace CoreEngine.Recipes.Storage;

/// <summary>The committed versions of a group's keys, and their garbage collection.</summary>
internal sealed class VersionTable
{
    private const int VersionOverheadBytes = 64;

    /// <summary>Ordering each version costs memory, and ordering a key again costs a heap. Keys with more old versions
    /// than this are few, so their heap is small.</summary>
    private const int OrderedMax = 32;

    /// <summary>Those of removed keys have an empty queue, and stay until they reach the front.</summary>
    private readonly CollectionOrder _collectable = new();

    /// <summary>An empty queue. Under steady writes, one key needs a queue whenever another is done with it.</summary>
    private VersionQueue? _spare;

    /// <summary>The array of a collected value. Reusing it leaves the garbage collector nothing to promote.</summary>
    private byte[]? _spareValue;

    /// <summary>The highest timestamp of any version, now and at the last capture. A snapshot that is being written
    /// may use the values up to the latter.</summary>
    private (ulong Now, ulong Captured) _newest;

    private long _bytes;

    internal ChainIndex Chains { get; } = new();

    /// <summary>The lowest timestamp at which <see cref="TryCollect"/> has work, or null.</summary>
    internal ulong? CollectableAt => _collectable.First?.At;

    /// <summary>The keys that have old versions. Any thread may read it, as an estimate.</summary>
    internal int CollectableKeys { get; private set; }

    /// <summary>Reads below this timestamp may need a version that was collected. It only rises.</summary>
    internal ulong Horizon { get; private set; }

    /// <summary>The size of the keys' current values.</summary>
    internal long LiveBytes { get; private set; }

    /// <summary>The size of overwritten values and tombstones.</summary>
    internal long OldBytes => _bytes - LiveBytes;

    internal ulong Digest { get; private set; }

    internal static int SizeOf(StoreKey key, byte[]? value) => VersionOverheadBytes + key.Length + (value?.Length ?? 0);

    internal void RaiseHorizon(ulong timestamp) => Horizon = ulong.Max(Horizon, timestamp);

    /// <summary>Returns all chains in a form that later changes do not affect.</summary>
    internal List<VersionChain> Capture()
    {
        _newest.Captured = _newest.Now;
        return Chains.Copy();
    }

    /// <summary>Copies a value for <see cref="Append"/>.</summary>
    internal byte[] CopyOf(ReadOnlySpan<byte> value)
    {
        byte[] copy = _spareValue?.Length == value.Length ? _spareValue : new byte[value.Length];
        _spareValue = null;
        value.CopyTo(copy);
        return copy;
    }

    /// <summary>Adds a key's newest version, unless it has one that is as new. The table takes over the value's array,
    /// and may overwrite it later.</summary>
    internal void Append(StoreKey key, KeyVersion version)
    {
        VersionChain? found = Chains.Find(key);
        (ulong Timestamp, int? Length) latest = found?.Versions.Newest ?? default;
        if (found.HasValue && latest.Timestamp >= version.Timestamp)
        {
            return;
        }

        (key, _newest.Now) = (found?.Key ?? key, ulong.Max(_newest.Now, version.Timestamp));
        LiveBytes += LiveBytesOf(key, version.Value?.Length) - LiveBytesOf(key, latest.Length);
        Account(key, version, 1);
        if (found is null && version.Value is not null)
        {
            Chains.Set(new VersionChain(key, new(version.Timestamp, version.Value)));
            return;
        }

        VersionQueue queue = found?.Versions.Queue ?? AddQueue(key, found?.Latest);
        queue.Enqueue(version);
        OrderNewest(queue, version, followsValue: latest.Length is not null);
    }

    internal void Remove(StoreKey key)
    {
        if (Chains.Find(key) is not { } chain)
        {
            return;
        }

        foreach (KeyVersion version in chain.Versions)
        {
            Account(key, version, -1);
        }

        LiveBytes -= LiveBytesOf(key, chain.Versions.Newest.Length);
        CollectableKeys -= chain.Versions.Queue is null ? 0 : 1;
        chain.Versions.Queue?.Clear();
        Chains.Remove(key);
    }

    /// <summary>Removes the oldest version that reads from <paramref name="timestamp"/> on do not need.</summary>
    /// <returns>False if there is none.</returns>
    internal bool TryCollect(ulong timestamp)
    {
        while (_collectable.First is var (at, queue) && at <= timestamp)
        {
            _collectable.RemoveFirst();
            if (queue.Count == 0)
            {
                continue;
            }

            RaiseHorizon(at);
            KeyVersion oldest = queue.Dequeue();
            queue.Ordered--;
            Account(queue.Key, oldest, -1);
            _spareValue = oldest.Timestamp > _newest.Captured ? oldest.Value : null;
            if (queue.Count == 0)
            {
                Chains.Remove(queue.Key);
                (_spare, CollectableKeys) = (queue, CollectableKeys - 1);
            }
            else if (queue.Count == 1 && queue[0].Value is { } value)
            {
                Chains.Set(new VersionChain(queue.Key, new(queue.Dequeue().Timestamp, value)));
                (_spare, CollectableKeys) = (queue, CollectableKeys - 1);
            }
            else if (queue.Ordered == 0)
            {
                Order(queue, queue.CollectableAt);
            }

            return true;
        }

        return false;
    }

    /// <summary>Returns Ok, Conflict, or TooOld if a deletion that would be a conflict may have been collected.
    /// </summary>
    internal StoreStatus Validate(RangeCheck check)
    {
        if (check.Range.IsSingleKey && Chains.Find(check.Range.Start) is { } only)
        {
            return only.Latest.Timestamp > check.Since ? StoreStatus.Conflict : StoreStatus.Ok;
        }

        foreach (VersionChain chain in Chains.In(check.Range))
        {
            if (chain.Latest.Timestamp > check.Since)
            {
                return StoreStatus.Conflict;
            }
        }

        return check.Since < Horizon ? StoreStatus.TooOld : StoreStatus.Ok;
    }

    /// <summary>Returns the last timestamp before the range changed, or null if that may have been collected.
    /// </summary>
    internal ulong? UnchangedUntil(RangeCheck check)
    {
        if (check.Since < Horizon)
        {
            return Validate(check) == StoreStatus.Ok ? HybridTime.Max : null;
        }

        ulong until = HybridTime.Max;
        foreach (VersionChain chain in Chains.In(check.Range))
        {
            int seen = chain.CountUpTo(check.Since);
            until = seen < chain.Versions.Count ? ulong.Min(until, chain.Versions[seen].Timestamp - 1) : until;
        }

        return until;
    }

    private static int LiveBytesOf(StoreKey key, int? valueLength) => SizeOf(key, null) + valueLength ?? 0;

    private void OrderNewest(VersionQueue queue, KeyVersion version, bool followsValue)
    {
        queue.IsLong |= queue.Ordered >= OrderedMax;
        if (queue.IsLong)
        {
            return;
        }

        // A value is old from its successor's timestamp on, and a tombstone from its own.
        if (followsValue)
        {
            Order(queue, version.Timestamp);
        }

        if (version.Value is null)
        {
            Order(queue, version.Timestamp);
        }
    }

    private void Order(VersionQueue queue, ulong at)
    {
        queue.Ordered++;
        _collectable.Add(new(at, queue));
    }

    private void Account(StoreKey key, KeyVersion version, int sign)
    {
        _bytes += sign * SizeOf(key, version.Value);
        Digest ^= new StableHash(version.Timestamp).Add(key.Span).AddValue(version.Value).Value;
    }

    /// <summary>Gives a key a queue, in place of the one value that it may have.</summary>
    private VersionQueue AddQueue(StoreKey key, KeyVersion? only)
    {
        (VersionQueue queue, _spare) = (_spare ?? new(), null);
        (queue.Key, queue.IsLong) = (key, false);
        if (only is { } version)
        {
            queue.Enqueue(version);
        }

        Chains.Set(new VersionChain(key, new(queue)));
        CollectableKeys++;
        return queue;
    }
}
