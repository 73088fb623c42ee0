using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt.Reconciliation;

/// <summary>
/// Produces a set's coded symbols 0, 1, 2, ... on demand. The peer needs about 1.5 per differing item, whatever the
/// size of the sets.
/// </summary>
/// <remarks>
/// Twelve bytes per item are kept between blocks, allocated by <see cref="Reset"/> when a set is larger than all
/// before it. Not thread-safe.
/// </remarks>
internal sealed class SketchEncoder
{
    /// <summary>Items processed together: few enough that their state stays in the L1 cache.</summary>
    private const int RoundItems = 256;

    /// <summary>The items whose paths still have an index in the block.</summary>
    private readonly int[] _open = new int[RoundItems];

    /// <summary>Each item's next index, which is at least <see cref="Produced"/>.</summary>
    private int[] _next = [];

    /// <summary>The state of each item's path at that index.</summary>
    private ulong[] _states = [];

    private ReadOnlyMemory<ulong> _items;
    private ulong _seed;

    /// <summary>Symbols made so far: the index of the next one.</summary>
    internal int Produced { get; private set; }

    /// <summary>Items in the set.</summary>
    internal int ItemCount => _items.Length;

    /// <summary>Starts encoding a set at symbol 0.</summary>
    /// <param name="items">Distinct items. Not copied, so they must not change until the next call.</param>
    /// <param name="seed">The same on both sides, and new for every reconciliation.</param>
    internal void Reset(ReadOnlyMemory<ulong> items, ulong seed)
    {
        if (_next.Length < items.Length)
        {
            _next = new int[items.Length];
            _states = new ulong[items.Length];
        }

        _items = items;
        _seed = seed;
        Produced = 0;
        ReadOnlySpan<ulong> source = items.Span;
        Span<ulong> states = _states.AsSpan(0, source.Length);
        for (int i = 0; i < source.Length; i++)
        {
            states[i] = ItemPath.Start(ItemPath.Hash(source[i], seed));
        }

        _next.AsSpan(0, source.Length).Clear();
    }

    /// <summary>Fills a block with the next symbols.</summary>
    internal void Produce(Span<CodedSymbol> block)
    {
        Invariant.Holds(block.Length <= ItemPath.End - 1 - Produced);
        block.Clear();
        for (int first = 0; first < _items.Length; first += RoundItems)
        {
            Walk(first, int.Min(RoundItems, _items.Length - first), block);
        }

        Produced += block.Length;
    }

    /// <summary>Adds some items to a block, interleaving the steps of their paths.</summary>
    /// <remarks>
    /// Each step of a path depends on the last, and its end is unpredictable. Interleaving independent paths with a
    /// branch-free active list is twice as fast as one item at a time (SketchBenchmarks.Encode).
    /// </remarks>
    private void Walk(int first, int count, Span<CodedSymbol> block)
    {
        ReadOnlySpan<ulong> items = _items.Span.Slice(first, count);
        Span<int> next = _next.AsSpan(first, count);
        Span<ulong> states = _states.AsSpan(first, count);
        int end = Produced + block.Length;
        int open = 0;
        for (int i = 0; i < count; i++)
        {
            _open[open] = i;
            open += next[i] < end ? 1 : 0;
        }

        while (open > 0)
        {
            int kept = 0;
            for (int index = 0; index < open; index++)
            {
                int i = _open[index];
                uint check = ItemPath.Check(ItemPath.Hash(items[i], _seed));
                block[next[i] - Produced].Fold(items[i], check, 1);
                next[i] = ItemPath.Next(next[i], ref states[i]);
                _open[kept] = i;
                kept += next[i] < end ? 1 : 0;
            }

            open = kept;
        }
    }
}
