using System.Collections.Generic;

namespace CoreEngine.Hosting.Caching;

/// <summary>The entries, indexed by key, by age and by deadline.</summary>
internal sealed class CacheTable(bool isHybrid = false)
{
    private const int TrimmedCapacityMin = 1024;

    private readonly Dictionary<CacheKey, CacheEntry> _byKey = [];
    private readonly LinkedList<CacheEntry> _byAge = new();
    private readonly DeadlineHeap _byDeadline = new();

    private long _order;

    internal HybridIndex? Hybrid { get; } = isHybrid ? new() : null;

    internal long Size { get; private set; }

    internal ulong Digest { get; private set; }

    internal CacheEntry? Oldest => _byAge.First?.Value;

    internal CacheEntry? NextToExpire => _byDeadline.Min;

    internal CacheEntry? Find(CacheKey key) => _byKey.TryGetValue(key, out CacheEntry? entry) ? entry : null;

    /// <summary>Copies only references.</summary>
    internal CacheEntry[] Capture() => [.. _byKey.Values];

    /// <summary>Adds or replaces an entry, which becomes the newest.</summary>
    internal void Put(CacheKey key, byte[] value, long absolute, long sliding, long deadline)
    {
        HybridItem? item = key.Part == 0 ? Hybrid?.Add(key.Text, value, deadline) : null;
        Remove(key);
        _order++;
        var entry = new CacheEntry(key, value, absolute, sliding, deadline, _order) { Item = item };
        entry.AgeNode = _byAge.AddLast(entry);
        _byKey.Add(key, entry);
        if (deadline != CacheEntry.Never)
        {
            _byDeadline.Add(entry);
        }

        Size += entry.Size;
        Digest += entry.Hash();
    }

    internal void Remove(CacheKey key)
    {
        if (!_byKey.Remove(key, out CacheEntry? entry))
        {
            return;
        }

        if (entry.Item is { } item)
        {
            Hybrid!.Remove(key.Text, item);
        }

        _byAge.Remove(entry.AgeNode!);
        if (entry.Deadline != CacheEntry.Never)
        {
            _byDeadline.Remove(entry);
        }

        Size -= entry.Size;
        Digest -= entry.Hash();
        if (_byKey.Capacity > TrimmedCapacityMin && _byKey.Count < _byKey.Capacity / 8)
        {
            _byKey.TrimExcess(_byKey.Count * 2);
            _byDeadline.TrimExcess();
        }
    }
}
