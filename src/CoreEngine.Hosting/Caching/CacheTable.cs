using System.Collections.Generic;

namespace CoreEngine.Hosting.Caching;

/// <summary>The entries, indexed by key, by age and by deadline.</summary>
internal sealed class CacheTable(bool isHybrid = false)
{
    private const int TrimmedCapacityMin = 1024;

    private readonly Dictionary<CacheKey, CacheEntry> _byKey = [];
    private readonly LinkedList<CacheEntry> _sessionsByAge = new();
    private readonly LinkedList<CacheEntry> _othersByAge = new();
    private readonly DeadlineHeap _byDeadline = new();

    private long _order;
    private long _sessionBytes;

    internal HybridIndex? Hybrid { get; } = isHybrid ? new() : null;

    internal long Size { get; private set; }

    internal ulong Digest { get; private set; }

    internal CacheEntry? Oldest => _sessionsByAge.First?.Value is { } session
        && session.Order < (_othersByAge.First?.Value.Order ?? long.MaxValue) ? session : _othersByAge.First?.Value;

    internal CacheEntry? NextToExpire => _byDeadline.Min;

    internal CacheEntry? Find(CacheKey key) => _byKey.TryGetValue(key, out CacheEntry? entry) ? entry : null;

    /// <summary>The entry to evict while the size exceeds a limit. Half of the limit is reserved for sessions, and no
    /// more, because anyone can create them.</summary>
    internal CacheEntry VictimAbove(long limit) => _sessionBytes > limit / 2 ? Oldest! : _othersByAge.First!.Value;

    /// <summary>Copies only references.</summary>
    internal CacheEntry[] Capture() => [.. _byKey.Values];

    /// <summary>Adds or replaces an entry, which becomes the newest.</summary>
    internal void Put(CacheKey key, byte[] value, long absolute, long sliding, long deadline)
    {
        HybridItem? item = key.Part == 0 ? Hybrid?.Add(key.Text, value, deadline) : null;
        Remove(key);
        _order++;
        var entry = new CacheEntry(key, value, absolute, sliding, deadline, _order) { Item = item };
        entry.AgeNode = (entry.IsSession ? _sessionsByAge : _othersByAge).AddLast(entry);
        _byKey.Add(key, entry);
        if (deadline != CacheEntry.Never)
        {
            _byDeadline.Add(entry);
        }

        Size += entry.Size;
        _sessionBytes += entry.IsSession ? entry.Size : 0;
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

        entry.AgeNode!.List!.Remove(entry.AgeNode);
        if (entry.Deadline != CacheEntry.Never)
        {
            _byDeadline.Remove(entry);
        }

        Size -= entry.Size;
        _sessionBytes -= entry.IsSession ? entry.Size : 0;
        Digest -= entry.Hash();
        if (_byKey.Capacity > TrimmedCapacityMin && _byKey.Count < _byKey.Capacity / 8)
        {
            _byKey.TrimExcess(_byKey.Count * 2);
            _byDeadline.TrimExcess();
        }
    }
}
