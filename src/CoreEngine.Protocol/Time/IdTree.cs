namespace CoreEngine.Protocol.Time;

/// <summary>The part of the interval [0, 1) that a clock owns: nothing, all of it, or a part of each half.</summary>
/// <remarks>Immutable and normalized: two empty halves, or two whole ones, are merged.</remarks>
internal sealed class IdTree
{
    internal static readonly IdTree None = new(null, null, 0);

    internal static readonly IdTree Whole = new(null, null, 0);

    private readonly IdTree? _left;
    private readonly IdTree? _right;

    private IdTree(IdTree? left, IdTree? right, int depth)
    {
        _left = left;
        _right = right;
        Depth = depth;
    }

    /// <summary>The height of the tree.</summary>
    internal int Depth { get; }

    internal IdTree Left => _left ?? this;

    internal IdTree Right => _right ?? this;

    /// <summary>Builds a normalized ID from two halves.</summary>
    internal static IdTree Of(IdTree left, IdTree right) =>
        left == right && left.Depth == 0 ? left : new IdTree(left, right, int.Max(left.Depth, right.Depth) + 1);

    /// <summary>Splits this ID into two disjoint ones.</summary>
    internal (IdTree First, IdTree Second) Split()
    {
        if (this == None)
        {
            return (None, None);
        }

        if (this == Whole)
        {
            return (Of(Whole, None), Of(None, Whole));
        }

        if (Left == None)
        {
            (IdTree first, IdTree second) = Right.Split();
            return (Of(None, first), Of(None, second));
        }

        if (Right == None)
        {
            (IdTree first, IdTree second) = Left.Split();
            return (Of(first, None), Of(second, None));
        }

        return (Of(Left, None), Of(None, Right));
    }

    /// <summary>The union of two IDs; null if they overlap.</summary>
    internal static IdTree? Sum(IdTree first, IdTree second)
    {
        if (first == None || second == None)
        {
            return first == None ? second : first;
        }

        if (first == Whole || second == Whole)
        {
            return null;
        }

        return Sum(first.Left, second.Left) is IdTree left && Sum(first.Right, second.Right) is IdTree right
            ? Of(left, right)
            : null;
    }

    /// <summary>As in the paper: 0, 1 or a pair.</summary>
    public override string ToString() =>
        this == None ? "0" : this == Whole ? "1" : $"({Left},{Right})";
}
