using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace CoreEngine.Recipes.Storage;

/// <summary>A map from request IDs that also finds its oldest evictable one.</summary>
/// <remarks>Every write adds a row. Rows are in pages, and the index and the order hold their numbers, which takes half
/// the memory of a dictionary and a heap. Row 0 means none.</remarks>
internal sealed class RequestTable<T> : IComparer<int>
    where T : struct
{
    private const int PageRows = 8192;
    private const int FirstRows = 16;

    /// <summary>New rows wait to be sorted until there are this many, unless one of them is the oldest.</summary>
    private const int UnsortedMax = 1024;

    private const int PreloadRows = 32;
    private const int Removed = -1;

    private readonly List<(RequestId Id, T Value)[]> _pages = [new (RequestId, T)[FirstRows]];

    /// <summary>By row, the next one of its bucket or of the free list, or <see cref="Removed"/>.</summary>
    private readonly List<int> _next = [0];

    /// <summary>The evictable rows. From <see cref="_first"/> to <see cref="_sortedEnd"/> they are ordered by age.
    /// Removed ones stay until they reach the front.</summary>
    private readonly List<int> _order = [];
    private int[] _buckets = new int[FirstRows];
    private int _free;
    private int _first;
    private int _sortedEnd;

    /// <summary>The oldest row after <see cref="_sortedEnd"/>.</summary>
    private int _oldestUnsorted;

    internal int Count { get; private set; }

    internal bool IsSparse => Shrinking.IsSparse(Count, _next.Count);

    /// <summary>In no particular order.</summary>
    internal IEnumerable<(RequestId Id, T Value)> All
    {
        get
        {
            foreach (int head in _buckets)
            {
                for (int row = head; row != 0; row = _next[row])
                {
                    yield return At(row);
                }
            }
        }
    }

    public int Compare(int x, int y) => At(x).Id.CompareAge(At(y).Id);

    internal T? Find(RequestId id) => LinkTo(id) is var row and not 0 ? At(row).Value : null;

    internal bool TryAdd(RequestId id, in T value, bool isEvictable)
    {
        if (LinkTo(id) != 0)
        {
            return false;
        }

        int row = Allocate();
        At(row) = (id, value);
        Link(row);
        Count++;
        if (isEvictable)
        {
            _order.Add(row);
            _oldestUnsorted = _oldestUnsorted == 0 || Compare(row, _oldestUnsorted) < 0 ? row : _oldestUnsorted;
        }

        return true;
    }

    internal void Remove(RequestId id, bool isEvictable)
    {
        ref int link = ref LinkTo(id);
        int row = link;
        (link, _next[row], Count) = (_next[row], Removed, Count - 1);
        if (!isEvictable)
        {
            Free(row);
        }
    }

    /// <summary>Returns the evictable row with the oldest ID, or null.</summary>
    internal (RequestId Id, T Value)? FindOldest()
    {
        for (SortIfDue(); _first < _order.Count && _next[_order[_first]] == Removed; SortIfDue())
        {
            Free(_order[_first++]);
            _ = _first % PreloadRows == 0 ? Preload() : 0;
        }

        if (_first > _order.Count / 2)
        {
            _order.RemoveRange(0, _first);
            (_first, _sortedEnd) = (0, _sortedEnd - _first);
        }

        return _first < _order.Count ? At(_order[_first]) : null;
    }

    private ref (RequestId Id, T Value) At(int row) => ref _pages[row / PageRows][row % PageRows];

    private ref int BucketOf(RequestId id) => ref _buckets[id.GetHashCode() & (_buckets.Length - 1)];

    /// <summary>The place that holds an ID's row number, or 0 if it has none.</summary>
    private ref int LinkTo(RequestId id)
    {
        ref int link = ref BucketOf(id);
        while (link != 0 && !(At(link).Id.Nonce == id.Nonce && At(link).Id == id))
        {
            link = ref CollectionsMarshal.AsSpan(_next)[link];
        }

        return ref link;
    }

    private void Link(int row) => (_next[row], BucketOf(At(row).Id)) = (BucketOf(At(row).Id), row);

    private void Free(int row) => (At(row), _next[row], _free) = (default, _free, row);

    private int Allocate()
    {
        if (Count == _buckets.Length)
        {
            int[] rows = [.. All.Select(row => LinkTo(row.Id))];
            _buckets = new int[2 * Count];
            Array.ForEach(rows, Link);
        }

        if (_free is var free and not 0)
        {
            _free = _next[free];
            return free;
        }

        _next.Add(0);
        if (_next.Count > _pages.Count * PageRows)
        {
            _pages.Add(new (RequestId, T)[PageRows]);
        }
        else if (_pages is [var first] && _next.Count > first.Length)
        {
            Array.Resize(ref first, 2 * first.Length);
            _pages[0] = first;
        }

        return _next.Count - 1;
    }

    /// <summary>Reads what the next evictions need, so that their cache misses overlap.</summary>
    /// <returns>A sum that keeps the compiler from removing the reads.</returns>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private ulong Preload()
    {
        ulong sum = 0;
        foreach (int row in CollectionsMarshal.AsSpan(_order)[_first..int.Min(_first + PreloadRows, _order.Count)])
        {
            RequestId id = At(row).Id;
            int head = BucketOf(id);
            sum ^= At(head).Id.Nonce ^ (ulong)(_next[head] ^ id.Anchor.Length);
        }

        return sum;
    }

    private void SortIfDue()
    {
        int count = _order.Count - _sortedEnd;
        if (count > 0 && (count >= UnsortedMax || _first == _sortedEnd || Compare(_oldestUnsorted, _order[_first]) < 0))
        {
            Sort(count);
        }
    }

    /// <summary>Sorts the new rows and merges them in from the back, so that each old row moves at most once.
    /// </summary>
    private void Sort(int count)
    {
        _order.Sort(_sortedEnd, count, this);
        int[] added = ArrayPool<int>.Shared.Rent(count);
        Span<int> order = CollectionsMarshal.AsSpan(_order);
        order[_sortedEnd..].CopyTo(added);
        int end = _sortedEnd;
        for (int i = count - 1; i >= 0; i--)
        {
            int at = PlaceOf(added[i], end);
            order[at..end].CopyTo(order[(at + i + 1)..]);
            order[at + i] = added[i];
            end = at;
        }

        ArrayPool<int>.Shared.Return(added);
        (_sortedEnd, _oldestUnsorted) = (_order.Count, 0);
    }

    /// <summary>Where a row belongs among the sorted ones before <paramref name="end"/>. That is usually close.
    /// </summary>
    private int PlaceOf(int row, int end)
    {
        int start = end;
        for (int step = 1; start > _first && Compare(_order[start - 1], row) > 0; step *= 2)
        {
            (start, end) = (int.Max(start - step, _first), start - 1);
        }

        int at = _order.BinarySearch(start, end - start, row, this);
        return at < 0 ? ~at : at;
    }
}
