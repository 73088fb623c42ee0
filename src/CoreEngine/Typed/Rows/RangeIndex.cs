using System;
using System.Collections.Generic;

namespace CoreEngine.Typed.Rows;

/// <summary>Finds the ranges that contain a key. It is an interval tree, balanced as a treap.</summary>
internal sealed class RangeIndex<TOwner>
{
    private Node? _root;
    private long _added;

    internal bool IsEmpty => _root is null;

    internal Node Add(KeyRange range, TOwner owner)
    {
        var node = new Node(range, owner, _added++);
        _root = Insert(_root, node);
        return node;
    }

    internal void Remove(Node node) => _root = Remove(_root!, node);

    internal void Find(ReadOnlySpan<byte> key, List<Node> found) => Find(_root, key, found);

    private static bool IsBelow(ReadOnlySpan<byte> key, byte[]? bound) =>
        bound is null || key.SequenceCompareTo(bound) < 0;

    private static void Find(Node? at, ReadOnlySpan<byte> key, List<Node> found)
    {
        for (; at is not null && IsBelow(key, at.Highest); at = at.Right)
        {
            Find(at.Left, key, found);
            if (key.SequenceCompareTo(at.Range.From) < 0)
            {
                return;
            }

            if (IsBelow(key, at.Range.Below))
            {
                found.Add(at);
            }
        }
    }

    private static Node Insert(Node? at, Node node)
    {
        if (at is null)
        {
            return node;
        }

        bool isLeft = node.Precedes(at);
        Node below = Insert(isLeft ? at.Left : at.Right, node);
        return below.Priority <= at.Priority ? isLeft ? at.Link(below, at.Right) : at.Link(at.Left, below)
            : isLeft ? below.Link(below.Left, at.Link(below.Right, at.Right))
            : below.Link(at.Link(at.Left, below.Left), below.Right);
    }

    private static Node? Remove(Node at, Node node) => at == node ? Join(at.Left, at.Right)
        : node.Precedes(at) ? at.Link(Remove(at.Left!, node), at.Right)
        : at.Link(at.Left, Remove(at.Right!, node));

    private static Node? Join(Node? left, Node? right) => left is null || right is null ? left ?? right
        : left.Priority > right.Priority ? left.Link(left.Left, Join(left.Right, right))
        : right.Link(Join(left, right.Left), right.Right);

    /// <param name="number">Orders the ranges that begin at one key.</param>
    internal sealed class Node(KeyRange range, TOwner owner, long number)
    {
        private readonly long _number = number;

        internal KeyRange Range { get; } = range;

        internal TOwner Owner => owner;

        /// <summary>No child has a higher one. It decides only the tree's shape.</summary>
        internal int Priority => HashCode.Combine(_number);

        internal Node? Left { get; private set; }

        internal Node? Right { get; private set; }

        /// <summary>The highest upper bound in this subtree.</summary>
        internal byte[]? Highest { get; private set; } = range.Below;

        internal bool Precedes(Node other) =>
            Range.From.SequenceCompareTo(other.Range.From) is not 0 and var order ? order < 0 : _number < other._number;

        internal Node Link(Node? left, Node? right)
        {
            (Left, Right) = (left, right);
            Highest = left is null ? Range.Below : KeyRange.Higher(Range.Below, left.Highest);
            Highest = right is null ? Highest : KeyRange.Higher(Highest, right.Highest);
            return this;
        }
    }
}
