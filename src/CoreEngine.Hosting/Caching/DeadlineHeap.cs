using System.Collections.Generic;

namespace CoreEngine.Hosting.Caching;

/// <summary>A binary heap of entries by deadline, then by order.</summary>
/// <remarks>Each write removes an entry from the middle. That visits a few entries on average, where a sorted set
/// visits one on each level and <see cref="PriorityQueue{TElement,TPriority}"/> searches them all.</remarks>
internal sealed class DeadlineHeap
{
    private readonly List<CacheEntry> _entries = [];

    internal CacheEntry? Min => _entries.Count == 0 ? null : _entries[0];

    internal void Add(CacheEntry entry)
    {
        _entries.Add(entry);
        Settle(entry, _entries.Count - 1);
    }

    internal void Remove(CacheEntry entry)
    {
        CacheEntry last = _entries[^1];
        _entries.RemoveAt(_entries.Count - 1);
        if (!ReferenceEquals(last, entry))
        {
            Settle(last, entry.HeapIndex);
        }
    }

    internal void TrimExcess() => _entries.TrimExcess();

    private static bool IsBefore(CacheEntry x, CacheEntry y) =>
        x.Deadline == y.Deadline ? x.Order < y.Order : x.Deadline < y.Deadline;

    /// <summary>Moves a free slot up or down to where the entry belongs.</summary>
    private void Settle(CacheEntry entry, int slot)
    {
        for (; slot > 0 && IsBefore(entry, _entries[(slot - 1) / 2]); slot = (slot - 1) / 2)
        {
            Place(_entries[(slot - 1) / 2], slot);
        }

        for (int child = (2 * slot) + 1; child < _entries.Count; slot = child, child = (2 * slot) + 1)
        {
            child += child + 1 < _entries.Count && IsBefore(_entries[child + 1], _entries[child]) ? 1 : 0;
            if (!IsBefore(_entries[child], entry))
            {
                break;
            }

            Place(_entries[child], slot);
        }

        Place(entry, slot);
    }

    private void Place(CacheEntry entry, int slot) => (_entries[slot], entry.HeapIndex) = (entry, slot);
}
