using System;
using System.Numerics;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Sessions;

/// <summary>A sliding window of an array, in pages of 2^shift items. It grows and shrinks without moving items, and its
/// copies share pages until they are written.</summary>
internal sealed class PagedArray<T>(int shift)
    where T : struct
{
    /// <summary>Each page is at its number modulo the length, a power of two that doubles when pages collide.</summary>
    private Page[] _pages = new Page[1];
    private int _count;

    /// <summary>Pages of earlier generations are shared with a copy.</summary>
    private int _generation;

    /// <summary>Saves a sliding window from allocating.</summary>
    private T[]? _spare;

    /// <summary>The items from an index to the end of its page, which must exist and may be shared.</summary>
    internal Span<T> From(long index)
    {
        ref Page page = ref SlotOf(_pages, index >> shift);
        Invariant.Holds(page.Is(index >> shift));
        return page.Items.AsSpan(OffsetOf(index));
    }

    /// <summary>Like <see cref="From"/>, but first creates the page, with arbitrary items, or unshares it.</summary>
    internal Span<T> Edit(long index)
    {
        long number = index >> shift;
        while (SlotOf(_pages, number) is { Items: not null } other && other.Number != number)
        {
            Resize(_pages.Length * 2);
        }

        ref Page page = ref SlotOf(_pages, number);
        if (page.Items is null || page.Generation != _generation)
        {
            T[] items = _spare ?? new T[1 << shift];
            page.Items?.CopyTo(items, 0);
            _count += page.Items is null ? 1 : 0;
            (page, _spare) = (new(items, number, _generation), null);
        }

        return page.Items.AsSpan(OffsetOf(index));
    }

    /// <summary>Frees the pages from the one that holds <paramref name="first"/> up to, but not including, the one that
    /// holds <paramref name="end"/>.</summary>
    internal void Release(long first, long end)
    {
        int before = _count;
        for (long number = first >> shift; number < end >> shift && _count > 0; number++)
        {
            ref Page page = ref SlotOf(_pages, number);
            if (page.Is(number))
            {
                _spare = page.Generation == _generation ? page.Items : _spare;
                (page, _count) = (default, _count - 1);
            }
        }

        if (_count < before && _pages.Length > 64 + (4 * _count))
        {
            Resize((int)BitOperations.RoundUpToPowerOf2((uint)_count + 1));
        }
    }

    /// <summary>A read-only copy, which another thread may use while this array changes.</summary>
    internal PagedArray<T> Share()
    {
        _generation++;
        return new PagedArray<T>(shift) { _pages = _pages[..], _count = _count };
    }

    private static ref Page SlotOf(Page[] pages, long number) => ref pages[(int)(number & (pages.Length - 1))];

    /// <summary>Does nothing if pages would collide, which only a smaller length can cause.</summary>
    private void Resize(int length)
    {
        var pages = new Page[length];
        foreach (Page page in _pages)
        {
            if (page.Items is null)
            {
                continue;
            }

            if (SlotOf(pages, page.Number).Items is not null)
            {
                return;
            }

            SlotOf(pages, page.Number) = page;
        }

        _pages = pages;
    }

    private int OffsetOf(long index) => (int)(index & ((1 << shift) - 1));

    private readonly record struct Page(T[]? Items, long Number, int Generation)
    {
        internal bool Is(long number) => Number == number && Items is not null;
    }
}
