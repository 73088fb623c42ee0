using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt.Reconciliation;

/// <summary>
/// Hash sums over any range of dots of a point-in-time state. Two replicas descend to the ranges that differ
/// (<see cref="RangePage"/>), as in Merkle trees.
/// </summary>
/// <remarks>Prefix sums of 16 bytes per entry, built on demand because they are rarely needed. Immutable.</remarks>
internal sealed class RangeSums
{
    private readonly ulong[] _dots;

    /// <summary>Element i is the sum of the hashes of the first i dots.</summary>
    private readonly ulong[] _before;

    private RangeSums(ulong[] dots, ulong[] before)
    {
        _dots = dots;
        _before = before;
    }

    /// <summary>Hashes only the dots, which must be distinct. They may be in any order and are copied.</summary>
    internal static RangeSums Of(ReadOnlySpan<ulong> dots)
    {
        ulong[] sorted = dots.ToArray();
        Array.Sort(sorted);
        ulong[] before = new ulong[sorted.Length + 1];
        for (int i = 0; i < sorted.Length; i++)
        {
            before[i + 1] = unchecked(before[i] + (ulong)StateHash.OfEntry(sorted[i], 0, 0));
        }

        return new RangeSums(sorted, before);
    }

    /// <summary>Hashes whole entries, including their values.</summary>
    internal static RangeSums Of(DotStore store)
    {
        ulong[] dots = new ulong[store.Count];
        ulong[] before = new ulong[dots.Length + 1];
        int count = 0;
        foreach (DotColumn? column in store.Columns)
        {
            for (int block = 0; block < (column?.BlockCount ?? 0); block++)
            {
                foreach (int slot in column!.SlotsOf(block))
                {
                    dots[count] = store[slot].Dot;
                    before[count + 1] = unchecked(before[count] + (ulong)store[slot].Weight);
                    count++;
                }
            }
        }

        Invariant.Holds(count == dots.Length);
        return new RangeSums(dots, before);
    }

    /// <summary>Computes the sums of a range's children.</summary>
    /// <param name="children"><see cref="DotRange.Fan"/> elements; the unused ones are cleared.</param>
    internal void Read(DotRange range, Span<RangeSum> children)
    {
        Invariant.Holds(range.IsValid && range.Bits > DotRange.FanBits && children.Length == DotRange.Fan);
        children.Clear();
        int at = IndexOf(range.First);
        for (int i = 0; i < range.ChildCount; i++)
        {
            int end = IndexAfter(range.Child(i).Last);
            children[i] = new RangeSum(unchecked(_before[end] - _before[at]), end - at);
            at = end;
        }
    }

    /// <summary>A bit mask of the dots present in a smallest range, with the first dot in bit 0.</summary>
    internal ulong ReadDots(DotRange range)
    {
        Invariant.Holds(range.IsValid && range.Bits == DotRange.FanBits);
        ulong filled = 0;
        for (int at = IndexOf(range.First); at < _dots.Length && _dots[at] <= range.Last; at++)
        {
            filled |= 1UL << (int)(_dots[at] - range.First);
        }

        return filled;
    }

    /// <summary>The index of the first dot that is not less than the given one.</summary>
    private int IndexOf(ulong dot) => dot == 0 ? 0 : IndexAfter(dot - 1);

    private int IndexAfter(ulong dot)
    {
        int at = Array.BinarySearch(_dots, dot);
        return at < 0 ? ~at : at + 1;
    }
}
