using System;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Maps the dots of one actor's live entries, in ascending order, to their slots in the store.</summary>
/// <remarks>
/// Blocks of up to 256 dots bound the cost of a removal. A new event is its actor's latest, so it is appended. Equal
/// ranges of two columns are compared as raw memory. An actor that only updates a counter or register has a single
/// entry, which needs no block.
/// </remarks>
internal sealed class DotColumn
{
    private const int BlockDots = 256;

    private Block[] _blocks = [];
    private int _blockCount;
    private Block? _spare;

    /// <summary>The dot of the only entry; 0 if there is none or the column has ever had two.</summary>
    private ulong _only;
    private int _slot;

    internal int Count { get; private set; }

    /// <summary>The number of blocks, at least 1. A block is empty only if it is the only one.</summary>
    internal int BlockCount => int.Max(1, _blockCount);

    internal long BytesReserved =>
        _blockCount == 0 ? 0 : (long)_blockCount * _blocks[0].Dots.Length * (sizeof(ulong) + sizeof(int));

    /// <summary>The dots of a block, ascending.</summary>
    internal ReadOnlySpan<ulong> DotsOf(int block) => _blockCount == 0
        ? new ReadOnlySpan<ulong>(in _only)[..Count]
        : _blocks[block].Dots.AsSpan(0, _blocks[block].Count);

    internal ReadOnlySpan<int> SlotsOf(int block) => _blockCount == 0
        ? new ReadOnlySpan<int>(in _slot)[..Count]
        : _blocks[block].Slots.AsSpan(0, _blocks[block].Count);

    /// <summary>Ascending within each column. The columns must not change meanwhile.</summary>
    internal static IEnumerator<(ulong Dot, int Slot)> RowsOf(IEnumerable<DotColumn?> columns)
    {
        foreach (DotColumn? column in columns)
        {
            for (int block = 0; block < column?.BlockCount; block++)
            {
                for (int at = 0; at < column.DotsOf(block).Length; at++)
                {
                    yield return (column.DotsOf(block)[at], column.SlotsOf(block)[at]);
                }
            }
        }
    }

    /// <summary>The slot of a dot; -1 if it is absent.</summary>
    internal int Find(ulong dot)
    {
        if (_blockCount == 0)
        {
            return Count == 1 && _only == dot ? _slot : -1;
        }

        Block block = _blocks[BlockFor(dot)];
        int at = block.Find(dot);
        return at < 0 ? -1 : block.Slots[at];
    }

    /// <summary>Adds a dot, which must be absent.</summary>
    internal void Add(ulong dot, int slot)
    {
        Count++;
        if (_blockCount == 0)
        {
            if (Count == 1)
            {
                (_only, _slot) = (dot, slot);
                return;
            }

            Spill();
        }

        Block last = _blocks[_blockCount - 1];
        if (last.Count > 0 && dot < last.Dots[last.Count - 1])
        {
            Insert(dot, slot);
            return;
        }

        if (last.Count == BlockDots)
        {
            last = AddBlock(_blockCount);
        }

        last.Insert(last.Count, dot, slot);
    }

    /// <summary>Removes a dot and returns its slot; -1 if it is absent.</summary>
    internal int Remove(ulong dot)
    {
        if (_blockCount == 0)
        {
            int only = Find(dot);
            (Count, _only) = only < 0 ? (Count, _only) : (0, 0);
            return only;
        }

        int index = BlockFor(dot);
        Block block = _blocks[index];
        int at = block.Find(dot);
        if (at < 0)
        {
            return -1;
        }

        int slot = block.Slots[at];
        block.RemoveAt(at);
        Count--;
        if (block.Count == 0 && _blockCount > 1)
        {
            _blockCount--;
            Array.Copy(_blocks, index + 1, _blocks, index, _blockCount - index);
            _spare ??= block.Dots.Length == BlockDots ? block : null;
        }

        return slot;
    }

    /// <summary>Moves an entry's slot to a new dot.</summary>
    internal void ReplaceDot(ulong dot, ulong next)
    {
        if (_only == dot)
        {
            _only = next;
            return;
        }

        Add(next, Remove(dot));
    }

    /// <summary>Switches to blocks, permanently, when a second entry is added.</summary>
    private void Spill()
    {
        var block = new Block(4);
        block.Insert(0, _only, _slot);
        _blocks = [block];
        _blockCount = 1;
        _only = 0;
    }

    private void Insert(ulong dot, int slot)
    {
        int index = BlockFor(dot);
        Block block = _blocks[index];
        if (block.Count == BlockDots)
        {
            Block upper = AddBlock(index + 1);
            block.MoveUpperHalf(upper);
            block = dot >= upper.Dots[0] ? upper : block;
        }

        int at = ~block.Dots.AsSpan(0, block.Count).BinarySearch(dot);
        Invariant.Holds(at >= 0);
        block.Insert(at, dot, slot);
    }

    /// <summary>The last block that begins at or before a dot; the first one when none does.</summary>
    private int BlockFor(ulong dot)
    {
        int low = 0;
        int high = _blockCount - 1;
        if (high > 0 && _blocks[high].Dots[0] <= dot)
        {
            // Replaced entries are usually recent.
            return high;
        }

        while (low < high)
        {
            int middle = (low + high + 1) / 2;
            if (_blocks[middle].Dots[0] <= dot)
            {
                low = middle;
            }
            else
            {
                high = middle - 1;
            }
        }

        return low;
    }

    private Block AddBlock(int index)
    {
        if (_blockCount == _blocks.Length)
        {
            Array.Resize(ref _blocks, 2 * _blocks.Length);
        }

        Array.Copy(_blocks, index, _blocks, index + 1, _blockCount - index);
        _blockCount++;
        Block block = _spare ?? new Block(BlockDots);
        _spare = null;
        _blocks[index] = block;
        return block;
    }

    private sealed class Block(int capacity)
    {
        internal ulong[] Dots { get; private set; } = new ulong[capacity];

        internal int[] Slots { get; private set; } = new int[capacity];

        internal int Count { get; private set; }

        /// <summary>The offset of a dot; negative if it is absent.</summary>
        /// <remarks>Tries the last dot first, because counters and registers remove what they added last.</remarks>
        internal int Find(ulong dot)
        {
            int last = Count - 1;
            return last >= 0 && Dots[last] == dot ? last : Dots.AsSpan(0, Count).BinarySearch(dot);
        }

        internal void Insert(int at, ulong dot, int slot)
        {
            if (Count == Dots.Length)
            {
                int capacity = int.Min(BlockDots, 4 * Dots.Length);
                (ulong[] dots, int[] slots) = (Dots, Slots);
                Array.Resize(ref dots, capacity);
                Array.Resize(ref slots, capacity);
                (Dots, Slots) = (dots, slots);
            }

            if (at < Count)
            {
                Array.Copy(Dots, at, Dots, at + 1, Count - at);
                Array.Copy(Slots, at, Slots, at + 1, Count - at);
            }

            Dots[at] = dot;
            Slots[at] = slot;
            Count++;
        }

        internal void RemoveAt(int at)
        {
            Count--;
            if (at < Count)
            {
                Array.Copy(Dots, at + 1, Dots, at, Count - at);
                Array.Copy(Slots, at + 1, Slots, at, Count - at);
            }
        }

        internal void MoveUpperHalf(Block target)
        {
            int kept = Count / 2;
            int moved = Count - kept;
            Array.Copy(Dots, kept, target.Dots, 0, moved);
            Array.Copy(Slots, kept, target.Slots, 0, moved);
            target.Count = moved;
            Count = kept;
        }
    }
}
