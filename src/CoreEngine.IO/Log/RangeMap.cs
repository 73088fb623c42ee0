using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Maps disjoint ranges of log indexes to values. A new range replaces whatever it overlaps.</summary>
internal sealed class RangeMap<T>
{
    private readonly List<Item> _items = [];

    /// <summary>The ranges in ascending order; valid until the map changes.</summary>
    internal ReadOnlySpan<Item> All => CollectionsMarshal.AsSpan(_items);

    /// <summary>The ranges that end at or after an index.</summary>
    internal ReadOnlySpan<Item> From(ulong index) => All[CountBefore(index)..];

    internal void Set(ulong first, ulong last, T value)
    {
        Invariant.Holds(first <= last);
        int start = SplitAt(first);
        _items.RemoveRange(start, SplitAt(last + 1) - start);
        _items.Insert(start, new Item(first, last, value));
    }

    internal void RemoveAbove(ulong index)
    {
        int start = SplitAt(index + 1);
        _items.RemoveRange(start, _items.Count - start);
    }

    internal void RemoveAll<TState>(TState state, Func<TState, T, bool> matches)
    {
        int kept = 0;
        for (int i = 0; i < _items.Count; i++)
        {
            if (!matches(state, _items[i].Value))
            {
                _items[kept++] = _items[i];
            }
        }

        _items.RemoveRange(kept, _items.Count - kept);
    }

    /// <summary>Splits the range that straddles an index, and returns the number of ranges before the index.</summary>
    private int SplitAt(ulong index)
    {
        int at = CountBefore(index);
        if (at == _items.Count || _items[at].First >= index)
        {
            return at;
        }

        _items.Insert(at + 1, _items[at] with { First = index });
        _items[at] = _items[at] with { Last = index - 1 };
        return at + 1;
    }

    private int CountBefore(ulong index)
    {
        (int low, int high) = (0, _items.Count);
        while (low < high)
        {
            int middle = (low + high) / 2;
            (low, high) = _items[middle].Last < index ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    /// <summary>An inclusive range and its value.</summary>
    internal readonly record struct Item(ulong First, ulong Last, T Value);
}
