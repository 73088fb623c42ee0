using System;
using System.Collections.Generic;

namespace CoreEngine.Protocol.Sessions;

/// <summary>A sparse array in pages of 2^shift items. It grows and shrinks without moving items, and its copies share
/// pages until they are written.</summary>
internal sealed class PagedArray<T>(int shift)
    where T : struct
{
    private Dictionary<long, (T[] Items, int Generation)> _pages = [];

    /// <summary>Pages of earlier generations are shared with a copy.</summary>
    private int _generation;

    /// <summary>Saves a sliding window from allocating.</summary>
    private T[]? _spare;

    /// <summary>The items from an index to the end of its page, which must exist and may be shared.</summary>
    internal Span<T> From(long index) => _pages[index >> shift].Items.AsSpan(OffsetOf(index));

    /// <summary>Like <see cref="From"/>, but first creates the page, with arbitrary items, or unshares it.</summary>
    internal Span<T> Edit(long index)
    {
        if (!_pages.TryGetValue(index >> shift, out (T[] Items, int Generation) page) || page.Generation != _generation)
        {
            T[] items = _spare ?? new T[1 << shift];
            page.Items?.CopyTo(items, 0);
            _pages[index >> shift] = page = (items, _generation);
            _spare = null;
        }

        return page.Items.AsSpan(OffsetOf(index));
    }

    /// <summary>Frees the pages from the one that holds <paramref name="first"/> up to, but not including, the one that
    /// holds <paramref name="end"/>.</summary>
    internal void Release(long first, long end)
    {
        for (long number = first >> shift; number < end >> shift && _pages.Count > 0; number++)
        {
            if (_pages.Remove(number, out (T[] Items, int Generation) page) && page.Generation == _generation)
            {
                _spare = page.Items;
            }
        }

        if (_pages.Capacity > 64 + (3 * _pages.Count))
        {
            _pages.TrimExcess();
        }
    }

    /// <summary>A read-only copy, which another thread may use while this array changes.</summary>
    internal PagedArray<T> Share()
    {
        _generation++;
        return new PagedArray<T>(shift) { _pages = new(_pages) };
    }

    private int OffsetOf(long index) => (int)(index & ((1 << shift) - 1));
}
