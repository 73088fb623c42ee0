using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt.Reconciliation;

/// <summary>
/// Finds the symmetric difference of two sets by peeling their coded symbols. A pure symbol, which has exactly one
/// item, reveals that item. Removing the item from its other symbols may make those pure.
/// </summary>
/// <remarks>
/// The peer's symbols may be invalid. No remaining item can map to an empty symbol, so changing one is a contradiction.
/// Each item found therefore empties one symbol for good, which bounds the work by the symbols received. Reused through
/// <see cref="Reset"/>; memory grows up to the budget. Not thread-safe.
/// </remarks>
/// <param name="symbolsMax">The budget of symbols for one reconciliation.</param>
internal sealed class SketchDecoder(int symbolsMax)
{
    private readonly PeeledItems _there = new();
    private readonly PeeledItems _here = new();

    /// <summary>Symbols of the difference, without the items found so far.</summary>
    private CodedSymbol[] _symbols = [];

    /// <summary>A stack of the indices of symbols that were pure when they were pushed.</summary>
    private int[] _pure = [];

    private int _pureCount;

    /// <summary>The number of nonempty symbols.</summary>
    private int _filled;

    private ulong _seed;

    /// <summary>The number of symbols received.</summary>
    internal int Count { get; private set; }

    internal SketchResult Result { get; private set; }

    internal bool IsComplete => Result == SketchResult.Complete;

    /// <summary>Items that only the other side has: all of them when complete, else those found so far.</summary>
    internal ReadOnlySpan<ulong> OnlyThere => _there.Items;

    /// <summary>Items that only this side has.</summary>
    internal ReadOnlySpan<ulong> OnlyHere => _here.Items;

    internal void Reset(ulong seed)
    {
        _seed = seed;
        _there.Clear();
        _here.Clear();
        _pureCount = 0;
        _filled = 0;
        Count = 0;
        Result = SketchResult.More;
    }

    /// <summary>Adds the next symbols of both sides, from index <see cref="Count"/> on.</summary>
    /// <returns>The status. Any other than <see cref="SketchResult.More"/> is final.</returns>
    internal SketchResult Add(ReadOnlySpan<CodedSymbol> theirs, ReadOnlySpan<CodedSymbol> ours)
    {
        Invariant.Holds(theirs.Length == ours.Length);
        if (Result != SketchResult.More || theirs.IsEmpty)
        {
            return Result;
        }

        if (theirs.Length > symbolsMax - Count)
        {
            return Result = SketchResult.OverBudget;
        }

        int first = Count;
        Reserve(first + theirs.Length);
        for (int i = 0; i < theirs.Length; i++)
        {
            CodedSymbol symbol = CodedSymbol.Difference(theirs[i], ours[i]);
            _symbols[first + i] = symbol;
            _filled += symbol.IsEmpty ? 0 : 1;
        }

        Count = first + theirs.Length;
        Result = TryStripKnown() && TryPushPure(first) && TryPeel() ? Status() : SketchResult.Contradiction;
        return Result;
    }

    private void Reserve(int count)
    {
        if (_symbols.Length < count)
        {
            int capacity = int.Min(symbolsMax, int.Max(count, 2 * _symbols.Length));
            Array.Resize(ref _symbols, capacity);
            Array.Resize(ref _pure, capacity);
            _there.Reserve(capacity);
            _here.Reserve(capacity);
        }
    }

    /// <summary>Removes the items already found from the new symbols.</summary>
    private bool TryStripKnown()
    {
        for (int i = 0; i < _there.Items.Length; i++)
        {
            if (!TryStrip(_there, i, -1, pushesPure: false))
            {
                return false;
            }
        }

        for (int i = 0; i < _here.Items.Length; i++)
        {
            if (!TryStrip(_here, i, 1, pushesPure: false))
            {
                return false;
            }
        }

        return true;
    }

    private bool TryPushPure(int first)
    {
        for (int i = first; i < Count; i++)
        {
            if (IsPure(_symbols[i], out _) && !TryPush(i))
            {
                return false;
            }
        }

        return true;
    }

    private bool TryPeel()
    {
        while (_pureCount > 0)
        {
            CodedSymbol symbol = _symbols[_pure[--_pureCount]];

            // Its item may have been found through another symbol since.
            if (!IsPure(symbol, out ulong hash))
            {
                continue;
            }

            PeeledItems side = symbol.Count > 0 ? _there : _here;
            if (_there.Items.Length + _here.Items.Length == Count
                || !TryStrip(side, side.Add(symbol.Sum, hash), -symbol.Count, pushesPure: true))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Removes an item from all received symbols that still contain it.</summary>
    private bool TryStrip(PeeledItems side, int slot, int sign, bool pushesPure)
    {
        ulong item = side.Items[slot];
        uint check = ItemPath.Check(ItemPath.Hash(item, _seed));
        while (side.TryStep(slot, Count, out int index))
        {
            ref CodedSymbol symbol = ref _symbols[index];
            if (symbol.IsEmpty)
            {
                return false;
            }

            symbol.Fold(item, check, sign);
            if (symbol.IsEmpty)
            {
                _filled--;
            }
            else if (pushesPure && IsPure(symbol, out _) && !TryPush(index))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>A valid symbol becomes pure once, so more pushes than symbols are a contradiction.</summary>
    private bool TryPush(int index)
    {
        if (_pureCount == Count)
        {
            return false;
        }

        _pure[_pureCount++] = index;
        return true;
    }

    /// <summary>Whether the symbol has exactly one item, according to its 32-bit check.</summary>
    private bool IsPure(in CodedSymbol symbol, out ulong hash)
    {
        hash = 0;
        if (symbol.Count is not (1 or -1))
        {
            return false;
        }

        hash = ItemPath.Hash(symbol.Sum, _seed);
        return ItemPath.Check(hash) == symbol.Check;
    }

    /// <summary>
    /// Every item maps to symbol 0. Once it is empty all items are found, and all symbols must be empty.
    /// </summary>
    private SketchResult Status()
    {
        Invariant.Holds(_filled >= 0);
        if (!_symbols[0].IsEmpty)
        {
            return SketchResult.More;
        }

        return _filled == 0 ? SketchResult.Complete : SketchResult.Contradiction;
    }
}
