using System;

namespace CoreEngine.Protocol.Crdt.Sequences;

/// <summary>An item of a list or tree in memory. Its children form a weight-balanced search tree, ordered by key and
/// ID, so finding a child by index and the index of a child take logarithmic time.</summary>
internal sealed class SequenceNode(long id)
{
    private SequenceNode? _children;
    private SequenceNode? _left;
    private SequenceNode? _right;
    private int _size;

    internal long Id => id;

    /// <summary>Null for the root, the trash and an ID that has no value.</summary>
    internal SequenceNode? Parent { get; private set; }

    internal byte[] Key { get; private set; } = [];

    internal int ChildCount => SizeOf(_children);

    /// <summary>Its index among its siblings.</summary>
    internal int Index
    {
        get
        {
            int index = SizeOf(_left);
            for (SequenceNode at = Parent!._children!; at != this;)
            {
                bool isLeft = IsBefore(at);
                index += isLeft ? 0 : SizeOf(at._left) + 1;
                at = (isLeft ? at._left : at._right)!;
            }

            return index;
        }
    }

    /// <summary>Null if the index is out of range.</summary>
    internal SequenceNode? ChildAt(int index)
    {
        SequenceNode? at = _children;
        while (at is not null && index != SizeOf(at._left))
        {
            bool isLeft = index < SizeOf(at._left);
            index -= isLeft ? 0 : SizeOf(at._left) + 1;
            at = isLeft ? at._left : at._right;
        }

        return at;
    }

    internal void Attach(SequenceNode parent, byte[] key)
    {
        (Parent, Key, _left, _right, _size) = (parent, key, null, null, 1);
        parent._children = Insert(parent._children);
    }

    internal void Detach()
    {
        if (Parent is not null)
        {
            Parent._children = Delete(Parent._children!);
            Parent = null;
        }
    }

    private static int SizeOf(SequenceNode? node) => node?._size ?? 0;

    private bool IsBefore(SequenceNode other)
    {
        int order = Key.AsSpan().SequenceCompareTo(other.Key);
        return order < 0 || (order == 0 && Id < other.Id);
    }

    private SequenceNode Insert(SequenceNode? top) => top is null ? this
        : IsBefore(top) ? top.Balance(Insert(top._left), top._right)
        : top.Balance(top._left, Insert(top._right));

    private SequenceNode? Delete(SequenceNode top)
    {
        if (top != this)
        {
            return IsBefore(top) ? top.Balance(Delete(top._left!), top._right)
                : top.Balance(top._left, Delete(top._right!));
        }

        if (_left is null || _right is null)
        {
            return _left ?? _right;
        }

        SequenceNode next = _right;
        while (next._left is not null)
        {
            next = next._left;
        }

        return next.Balance(_left, next.Delete(_right));
    }

    /// <summary>Takes two subtrees and rotates if one is over three times as heavy (Hirai and Yamamoto 2011).</summary>
    private SequenceNode Balance(SequenceNode? left, SequenceNode? right)
    {
        if (SizeOf(right) + 1 > 3 * (SizeOf(left) + 1))
        {
            (SequenceNode? inner, SequenceNode? outer) = (right!._left, right._right);
            return SizeOf(inner) + 1 < 2 * (SizeOf(outer) + 1)
                ? right.Link(Link(left, inner), outer)
                : inner!.Link(Link(left, inner._left), right.Link(inner._right, outer));
        }

        if (SizeOf(left) + 1 > 3 * (SizeOf(right) + 1))
        {
            (SequenceNode? inner, SequenceNode? outer) = (left!._right, left._left);
            return SizeOf(inner) + 1 < 2 * (SizeOf(outer) + 1)
                ? left.Link(outer, Link(inner, right))
                : inner!.Link(left.Link(outer, inner._left), Link(inner._right, right));
        }

        return Link(left, right);
    }

    private SequenceNode Link(SequenceNode? left, SequenceNode? right)
    {
        (_left, _right, _size) = (left, right, SizeOf(left) + SizeOf(right) + 1);
        return this;
    }
}
