using System.Globalization;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Time;

/// <summary>How many events are known for each part of the interval [0, 1).</summary>
/// <remarks>
/// Immutable and normalized: the count common to both halves is stored in their parent, and equal leaves are merged. So
/// a node's value is also the minimum in its subtree.
/// </remarks>
internal sealed class EventTree
{
    /// <summary>No event anywhere.</summary>
    internal static readonly EventTree Zero = Leaf(0);

    /// <summary>Makes growing an existing leaf always cheaper than adding one, which keeps trees small.</summary>
    private const int LeafCost = 1000;

    private readonly EventTree? _left;
    private readonly EventTree? _right;

    private EventTree(ulong value, EventTree? left, EventTree? right)
    {
        Value = value;
        _left = left;
        _right = right;
        Max = left is null ? value : value + ulong.Max(left.Max, right!.Max);
        Depth = left is null ? 0 : int.Max(left.Depth, right!.Depth) + 1;
    }

    /// <summary>Events known for the whole part.</summary>
    internal ulong Value { get; }

    /// <summary>The most events known for any point in it.</summary>
    internal ulong Max { get; }

    internal int Depth { get; }

    internal bool IsLeaf => _left is null;

    /// <summary>The left half, relative to <see cref="Value"/>.</summary>
    internal EventTree Left => _left ?? Zero;

    /// <summary>The right half, relative to <see cref="Value"/>.</summary>
    internal EventTree Right => _right ?? Zero;

    internal static EventTree Leaf(ulong value) => new(value, null, null);

    /// <summary>Builds a normalized node.</summary>
    internal static EventTree Of(ulong value, EventTree left, EventTree right)
    {
        ulong shared = ulong.Min(left.Value, right.Value);
        return left.IsLeaf && right.IsLeaf && left.Value == right.Value
            ? Leaf(value + shared)
            : new EventTree(value + shared, left.Sink(shared), right.Sink(shared));
    }

    /// <summary>Whether the second tree includes all events of the first. Each is offset by a base count.</summary>
    internal static bool IsKnown(EventTree first, ulong below, EventTree second, ulong under)
    {
        ulong own = below + first.Value;
        ulong other = under + second.Value;
        if (below + first.Max <= other)
        {
            return true;
        }

        return own <= other
            && !(first.IsLeaf || second.IsLeaf)
            && IsKnown(first.Left, own, second.Left, other)
            && IsKnown(first.Right, own, second.Right, other);
    }

    /// <summary>The union of two trees, each offset by a base count.</summary>
    internal static EventTree Join(EventTree first, ulong below, EventTree second, ulong under)
    {
        if (IsKnown(first, below, second, under))
        {
            return second.Lift(under);
        }

        if (IsKnown(second, under, first, below))
        {
            return first.Lift(below);
        }

        ulong own = below + first.Value;
        ulong other = under + second.Value;
        return Of(0, Join(first.Left, own, second.Left, other), Join(first.Right, own, second.Right, other));
    }

    /// <summary>Records one event for an ID, keeping the tree as small as possible.</summary>
    internal EventTree Record(IdTree id)
    {
        Invariant.Holds(id != IdTree.None);
        EventTree filled = Fill(id);
        return filled == this ? Grow(id).Grown : filled;
    }

    /// <summary>The paper's fill: raises the ID's parts to simplify the tree. Returns this if it cannot.</summary>
    private EventTree Fill(IdTree id)
    {
        if (id == IdTree.None || IsLeaf)
        {
            return this;
        }

        if (id == IdTree.Whole)
        {
            return Leaf(Max);
        }

        EventTree left = id.Left == IdTree.Whole ? Left : Left.Fill(id.Left);
        EventTree right = id.Right == IdTree.Whole ? Right : Right.Fill(id.Right);
        if (id.Left == IdTree.Whole)
        {
            left = left.Flatten(ulong.Max(left.Max, right.Value));
        }
        else if (id.Right == IdTree.Whole)
        {
            right = right.Flatten(ulong.Max(right.Max, left.Value));
        }

        return left == Left && right == Right ? this : Of(Value, left, right);
    }

    /// <summary>The paper's grow: increments a leaf that the ID owns, creating one if necessary.</summary>
    private (EventTree Grown, int Cost) Grow(IdTree id)
    {
        if (id == IdTree.Whole)
        {
            Invariant.Holds(IsLeaf);
            return (Leaf(Value + 1), 0);
        }

        int cost = IsLeaf ? LeafCost + 1 : 1;
        (EventTree Grown, int Cost) left = id.Left == IdTree.None ? (Left, int.MaxValue) : Left.Grow(id.Left);
        (EventTree Grown, int Cost) right = id.Right == IdTree.None ? (Right, int.MaxValue) : Right.Grow(id.Right);
        return left.Cost < right.Cost
            ? (Of(Value, left.Grown, Right), left.Cost + cost)
            : (Of(Value, Left, right.Grown), right.Cost + cost);
    }

    private EventTree Flatten(ulong value) => IsLeaf && Value == value ? this : Leaf(value);

    private EventTree Lift(ulong by) => by == 0 ? this : new EventTree(Value + by, _left, _right);

    private EventTree Sink(ulong by) => by == 0 ? this : new EventTree(Value - by, _left, _right);

    /// <summary>As in the paper: a number, or a number and two halves.</summary>
    public override string ToString() => IsLeaf
        ? Value.ToString(CultureInfo.InvariantCulture)
        : string.Create(CultureInfo.InvariantCulture, $"({Value},{Left},{Right})");
}
