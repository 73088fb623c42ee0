using System;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Typed.Rows;

/// <summary>Walks a range of a tree. After a change to the tree, it continues behind its last key.</summary>
/// <param name="from">The lowest key of an ascending walk; null for a descending one.</param>
/// <param name="below">All keys are lower. Null for no bound.</param>
internal sealed class RowCursor(byte[]? from, byte[]? below)
{
    private readonly ByteBuffer _last = new(32);
    private (RowTree? Tree, long Stamp) _seen;
    private bool _hasEnded;
    private RowPlace _found;

    /// <summary>The slots that <see cref="Step"/> has moved since then.</summary>
    private int _steps;

    internal RowPlace Place => new(_found.Leaf, _found.Slot + _steps);

    /// <summary>The part of the range that has been walked.</summary>
    internal (byte[] From, byte[]? Below) Covered => _hasEnded ? (from ?? [], below)
        : from is null ? (Last.ToArray(), below)
        : (from, [.. Last, 0]);

    private ReadOnlySpan<byte> Last => _steps == 0 ? _last.Written : Place.Key;

    /// <param name="orderBytes">The length of the last key without its spelling, which may have changed since.</param>
    internal bool MoveNext(RowTree tree, int orderBytes)
    {
        _found = _seen.Tree is null ? First(tree)
            : _seen == (tree, tree.Stamp) ? from is null ? tree.Previous(Place) : tree.Next(Place)
            : Resume(tree, Last[..orderBytes]);
        _steps = 0;
        if (!Place.Exists || (below is not null && Place.Key.SequenceCompareTo(below) >= 0))
        {
            _hasEnded = true;
            return false;
        }

        _seen = (tree, tree.Stamp);
        _last.Clear();
        _last.Raw(Place.Key);
        return true;
    }

    /// <summary>How many more rows of the current leaf are in the range.</summary>
    internal int CountInLeaf() => from is null
        ? Place.Slot
        : (below is null ? Place.Leaf!.Count : Place.Leaf!.Search(below, out _)) - Place.Slot - 1;

    /// <summary>Moves to the next of those, in a leaf that cannot change.</summary>
    /// <returns>Its slot.</returns>
    internal int Step() => _found.Slot + (_steps += from is null ? -1 : 1);

    private RowPlace Resume(RowTree tree, ReadOnlySpan<byte> order)
    {
        RowPlace place = from is null ? tree.Before(order) : tree.From(order);
        return place.Exists && place.Key.StartsWith(order) ? tree.Next(place) : place;
    }

    private RowPlace First(RowTree tree) =>
        from is not null ? tree.From(from) : below is not null ? tree.Before(below) : tree.Last();
}
