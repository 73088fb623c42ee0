using System.Collections.Generic;

namespace CoreEngine.Hosting.Caching;

/// <summary>The entries, indexed by key, by age and by deadline.</summary>
internal sealed class CacheTable
{
    private const int TrimmedCapacityMin = 1024;

    private readonly Dictionary<CacheKey, LinkedListNode<CacheEntry>> _byKey = [];
    private readonly LinkedList<CacheEntry> _byAge = new();
    private readonly SortedSet<CacheEntry> _byDeadline = new(Comparer<CacheEntry>.Create(static (x, y) =>
        x.Deadline == y.Deadline ? x.Order.CompareTo(y.Order) : x.Deadline.CompareTo(y.Deadline)));

    private long _order;

    internal long Size { get; private set; }

    internal ulong Digest { get; private set; }

    internal CacheEntry? Oldest => _byAge.First?.Value;

    internal CacheEntry? NextToExpire => _byDeadline.Min;

    internal CacheEntry? Find(CacheKey key) => _byKey.GetValueOrDefault(key)?.Value;

    /// <summary>Copies only references. A node's entry is never replaced, so any thread can read it.</summary>
    internal LinkedListNode<CacheEntry>[] Capture() => [.. _byKey.Values];

    /// <summary>Adds or replaces an entry, which becomes the newest.</summary>
    internal void Put(CacheKey key, byte[] value, long absolute, long sliding, long deadline)
    {
        Remove(key);
        _order++;
        var entry = new CacheEntry(key, value, absolute, sliding, deadline, _order);
        _byKey.Add(key, _byAge.AddLast(entry));
        if (deadline != CacheEntry.Never)
        {
            _byDeadline.Add(entry);
        }

        Size += entry.Size;
        Digest += entry.Hash();
    }

    internal void Remove(CacheKey key)
    {
        if (!_byKey.Remove(key, out LinkedListNode<CacheEntry>? node))
        {
            return;
        }

        _byAge.Remove(node);
        _byDeadline.Remove(node.Value);
        Size -= node.Value.Size;
        Digest -= node.Value.Hash();
        if (_byKey.Capacity > TrimmedCapacityMin && _byKey.Count < _byKey.Capacity / 8)
        {
            _byKey.TrimExcess(_byKey.Count * 2);
        }
    }
}
