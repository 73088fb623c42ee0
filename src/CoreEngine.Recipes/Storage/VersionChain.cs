using System.Collections;
using System.Collections.Generic;
using System.Numerics;

namespace CoreEngine.Recipes.Storage;

/// <summary>A key and its versions, oldest first. It is valid until its table changes.</summary>
internal readonly record struct VersionChain(StoreKey Key, VersionList Versions)
{
    internal KeyVersion Latest => Versions[^1];

    /// <summary>Returns how many versions are at or before a timestamp.</summary>
    internal int CountUpTo(ulong timestamp)
    {
        int low = 0;
        for (int high = Versions.Count; low < high;)
        {
            int middle = (low + high) / 2;
            (low, high) = Versions[middle].Timestamp <= timestamp ? (middle + 1, high) : (low, middle);
        }

        return low;
    }
}

/// <summary>One value, inline, or the queue of a key that has something to collect.</summary>
internal readonly struct VersionList : IReadOnlyList<KeyVersion>
{
    private const ulong Queued = ulong.MaxValue;

    private readonly ulong _timestamp;
    private readonly object _data;

    internal VersionList(ulong timestamp, byte[] value) => (_timestamp, _data) = (timestamp, value);

    internal VersionList(VersionQueue queue) => (_timestamp, _data) = (Queued, queue);

    public int Count => Queue?.Count ?? 1;

    internal VersionQueue? Queue => _timestamp == Queued ? (VersionQueue)_data : null;

    internal (ulong Timestamp, int? Length) Newest => Queue?.Newest ?? (_timestamp, ((byte[])_data).Length);

    public KeyVersion this[int index] => Queue is { } queue ? queue[index] : new(_timestamp, (byte[])_data);

    public IEnumerator<KeyVersion> GetEnumerator()
    {
        for (int i = 0; i < Count; i++)
        {
            yield return this[i];
        }
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
}

/// <summary>Versions in a ring whose length is a power of two.</summary>
internal sealed class VersionQueue
{
    private KeyVersion[] _ring = [];
    private int _first;

    internal StoreKey Key { get; set; }

    internal int Count { get; private set; }

    /// <summary>Describes the last version, so that the next write need not load it.</summary>
    internal (ulong Timestamp, int? Length) Newest { get; private set; }

    /// <summary>How many of the oldest versions are in the <see cref="CollectionOrder"/>.</summary>
    internal byte Ordered { get; set; }

    /// <summary>It has had many old versions. A new one then enters the order only once it is the oldest.</summary>
    internal bool IsLong { get; set; }

    /// <summary>Reads from this timestamp on do not need the oldest version.</summary>
    internal ulong CollectableAt => this[this[0].Value is null ? 0 : 1].Timestamp;

    internal KeyVersion this[int index] => _ring[(_first + index) & (_ring.Length - 1)];

    internal VersionQueue Copy() => new() { _ring = ToRing(Count), Key = Key, Count = Count, Newest = Newest };

    internal void Clear() => (_ring, _first, Count) = ([], 0, 0);

    internal void Enqueue(KeyVersion version)
    {
        if (Count == _ring.Length)
        {
            (_ring, _first) = (ToRing(Count + 1), 0);
        }

        _ring[(_first + Count++) & (_ring.Length - 1)] = version;
        Newest = (version.Timestamp, version.Value?.Length);
    }

    internal KeyVersion Dequeue()
    {
        KeyVersion oldest = _ring[_first];
        _ring[_first] = default;
        (_first, Count) = ((_first + 1) & (_ring.Length - 1), Count - 1);
        if (Shrinking.IsSparse(Count, _ring.Length))
        {
            (_ring, _first) = (ToRing(Count), 0);
        }

        return oldest;
    }

    private KeyVersion[] ToRing(int capacity)
    {
        var ring = new KeyVersion[BitOperations.RoundUpToPowerOf2((uint)int.Max(capacity, 2))];
        for (int i = 0; i < Count; i++)
        {
            ring[i] = this[i];
        }

        return ring;
    }
}
