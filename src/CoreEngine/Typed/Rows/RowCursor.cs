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

    internal RowPlace Place { get; private set; }

    /// <summary>The part of the range that has been walked.</summary>
    internal (byte[] From, byte[]? Below) Covered => _hasEnded ? (from ?? [], below)
        : from is null ? (_last.Written.ToArray(), below)
        : (from, [.. _last.Written, 0]);

    /// <param name="orderBytes">The length of the last key without its spelling, which may have changed since.</param>
    internal bool MoveNext(RowTree tree, int orderBytes)
    {
        Place = _seen.Tree is null ? First(tree)
            : _seen == (tree, tree.Stamp) ? from is null ? tree.Previous(Place) : tree.Next(Place)
            : Resume(tree, _last.Written[..orderBytes]);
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

    private RowPlace Resume(RowTree tree, ReadOnlySpan<byte> order)
    {
        RowPlace place = from is null ? tree.Before(order) : tree.From(order);
        return place.Exists && place.Key.StartsWith(order) ? tree.Next(place) : place;
    }

    private RowPlace First(RowTree tree) =>
        from is not null ? tree.From(from) : below is not null ? tree.Before(below) : tree.Last();
}
