using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt.Reconciliation;

/// <summary>The items that a decoder has found on one side, each with the next index of its path.</summary>
internal sealed class PeeledItems
{
    private ulong[] _items = [];
    private ulong[] _states = [];
    private int[] _next = [];
    private int _count;

    /// <summary>The items, in the order in which they were found.</summary>
    internal ReadOnlySpan<ulong> Items => _items.AsSpan(0, _count);

    internal void Clear() => _count = 0;

    /// <summary>Reserves capacity, so that peeling does not allocate.</summary>
    internal void Reserve(int capacity)
    {
        if (_items.Length < capacity)
        {
            Array.Resize(ref _items, capacity);
            Array.Resize(ref _states, capacity);
            Array.Resize(ref _next, capacity);
        }
    }

    /// <summary>Adds an item at the start of its path, and returns its slot.</summary>
    internal int Add(ulong item, ulong hash)
    {
        Invariant.Holds(_count < _items.Length);
        _items[_count] = item;
        _states[_count] = ItemPath.Start(hash);
        _next[_count] = 0;
        return _count++;
    }

    /// <summary>
    /// Returns an item's next index and advances, unless that index is at least <paramref name="end"/>.
    /// </summary>
    internal bool TryStep(int slot, int end, out int index)
    {
        index = _next[slot];
        if (index >= end)
        {
            return false;
        }

        _next[slot] = ItemPath.Next(index, ref _states[slot]);
        return true;
    }
}
