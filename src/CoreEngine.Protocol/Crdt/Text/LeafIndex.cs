using System;
using System.Collections.Generic;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>Maps ranges of character IDs to the leaves that hold them. Leaf 0 means that an ID is unknown.</summary>
/// <remarks>IDs are grouped in pages of 256. A page is a count followed by sorted marks, each an 8-bit offset and the
/// 24-bit leaf that applies from there on. A page with many marks becomes a table of each ID's leaf, which needs no
/// search. Splitting or merging runs inside a leaf changes nothing here.</remarks>
internal sealed class LeafIndex
{
    private const int PageBits = 8;
    private const int PageIds = 1 << PageBits;
    private const int LeafBits = 24;
    private const uint LeafMask = (1 << LeafBits) - 1;

    /// <summary>A table then takes about as much memory as the runs that these marks stand for.</summary>
    private const int MarksMax = 43;

    private readonly Dictionary<ulong, uint[]> _pages = [];

    // Neighbouring runs often share a page.
    private ulong _recentKey = ulong.MaxValue;
    private uint[]? _recent;

    // The latest assignment is held back, so that typing only extends it.
    private ulong _start;
    private ulong _end;
    private int _leaf;

    /// <summary>Whether an assignment overwrote another. In an append-only tree that means duplicate IDs.</summary>
    internal bool HasOverwritten { get; private set; }

    internal void Assign(ulong id, int length, int leaf)
    {
        if (id != _end || leaf != _leaf)
        {
            Flush();
            (_start, _leaf) = (id, leaf);
        }

        _end = id + (ulong)length;
    }

    /// <param name="length">For an unknown ID, a number of IDs from it on that are all unknown; at least 1.</param>
    internal int Find(ulong id, out int length)
    {
        length = 1;
        if (id >= _start && id < _end)
        {
            return _leaf;
        }

        int offset = (int)(id % PageIds);
        int leaf = 0;
        length = PageIds - offset;
        uint[]? page = PageAt(id >> PageBits);
        if (page is { Length: PageIds })
        {
            leaf = (int)page[offset];
            length = leaf == 0 && page.AsSpan(offset).IndexOfAnyExcept(0u) is > 0 and int unknown ? unknown : length;
        }
        else if (page is not null)
        {
            int next = FirstFrom(page, offset + 1);
            length = next <= page[0] ? (int)(page[next] >> LeafBits) - offset : length;
            leaf = LeafBefore(page, next);
        }

        length = id < _start ? (int)ulong.Min((ulong)length, _start - id) : length;
        return leaf;
    }

    internal void Flush()
    {
        while (_start < _end)
        {
            int from = (int)(_start % PageIds);
            int length = (int)ulong.Min(_end - _start, (ulong)(PageIds - from));
            Assign(_start >> PageBits, from, from + length, (uint)_leaf);
            _start += (ulong)length;
        }
    }

    private uint[]? PageAt(ulong key)
    {
        if (key != _recentKey)
        {
            _ = _pages.TryGetValue(key, out _recent);
            _recentKey = key;
        }

        return _recent;
    }

    private void Assign(ulong key, int from, int to, uint leaf)
    {
        uint[] page = PageAt(key) ?? (_pages[key] = _recent = new uint[10]);
        page = page.Length < PageIds && page[0] > MarksMax ? _pages[key] = _recent = TableOf(page) : page;
        if (page.Length < PageIds)
        {
            Mark(key, page, from, to, leaf);
            return;
        }

        Span<uint> ids = page.AsSpan(from..to);
        HasOverwritten = HasOverwritten || ids.ContainsAnyExcept(0u);
        ids.Fill(leaf);
    }

    private static uint[] TableOf(uint[] page)
    {
        uint[] table = new uint[PageIds];
        for (int mark = (int)page[0], end = PageIds; mark > 0; mark--)
        {
            int start = (int)(page[mark] >> LeafBits);
            table.AsSpan(start..end).Fill(page[mark] & LeafMask);
            end = start;
        }

        return table;
    }

    private void Mark(ulong key, uint[] page, int from, int to, uint leaf)
    {
        int count = (int)page[0];
        int first = FirstFrom(page, from);
        int end = first;
        while (end <= count && page[end] >> LeafBits < to)
        {
            HasOverwritten |= (page[end++] & LeafMask) != 0;
        }

        int before = LeafBefore(page, first);
        HasOverwritten |= before != 0 && (first > count || page[first] >> LeafBits != from);
        end += end <= count && page[end] >> LeafBits == to ? 1 : 0;
        int after = LeafBefore(page, end);
        int opens = before != leaf ? 1 : 0;
        int closes = to < PageIds && after != leaf ? 1 : 0;
        page = Splice(key, page, first, end, opens + closes);
        if (opens != 0)
        {
            page[first] = ((uint)from << LeafBits) | leaf;
        }

        if (closes != 0)
        {
            page[first + opens] = ((uint)to << LeafBits) | (uint)after;
        }
    }

    /// <summary>Replaces a range of marks with room for others.</summary>
    private uint[] Splice(ulong key, uint[] page, int first, int end, int space)
    {
        int tail = (int)page[0] + 1 - end;
        if (first + space + tail > page.Length)
        {
            Array.Resize(ref page, (2 * page.Length) + 2);
            _pages[key] = _recent = page;
        }

        page.AsSpan(end, tail).CopyTo(page.AsSpan(first + space));
        page[0] = (uint)(first + space + tail - 1);
        return page;
    }

    private static int LeafBefore(uint[] page, int mark) => mark == 1 ? 0 : (int)(page[mark - 1] & LeafMask);

    /// <summary>The first mark at or after an offset.</summary>
    private static int FirstFrom(uint[] page, int offset)
    {
        (int low, int high) = (1, (int)page[0] + 1);
        while (low < high)
        {
            int middle = (low + high) >> 1;
            (low, high) = page[middle] >> LeafBits < offset ? (middle + 1, high) : (low, middle);
        }

        return low;
    }
}
