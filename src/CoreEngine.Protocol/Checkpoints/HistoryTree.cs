using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Checkpoints;

/// <summary>One step from a leaf towards the root.</summary>
internal readonly record struct PathStep(bool IsLeft, Digest Sibling);

/// <summary>A version of the tree: its full leaves, and the digest of the unfinished leaf after them.</summary>
internal readonly record struct TreeVersion(ulong Leaves, Digest Tail);

/// <summary>An append-only Merkle tree over a group's whole log, shaped as in RFC 6962.</summary>
/// <param name="window">The number of recent leaves whose paths are kept.</param>
internal sealed class HistoryTree(ulong first, int window = HistoryTree.DefaultWindow)
{
    /// <summary>Covers at least 256 MiB of commands with 2.25 MiB of hashes and indexes.</summary>
    internal const int DefaultWindow = 32 * 1024;

    private const byte NodePrefix = 1;

    /// <summary>A ring buffer of the newest complete subtrees of each height.</summary>
    private readonly List<List<Digest>> _levels = [];

    /// <summary>A ring buffer of the first index of each full leaf.</summary>
    private readonly List<ulong> _firsts = [];
    private ulong _leaves;

    internal HistoryLeaf Tail { get; private init; } = new(first);

    /// <summary>The first leaf up to entry 1, while its path is kept. A restart from a snapshot always trims that
    /// entry, and the rest of the leaf cannot be proven without it.</summary>
    internal HistoryLeaf? Head { get; private set; }

    /// <summary>The first index for which a path can be built.</summary>
    internal ulong OldestIndex => FirstOf(OldestLeaf);

    private ulong OldestLeaf => _leaves - (ulong)_firsts.Count;

    internal static Digest Fold(Digest leaf, IReadOnlyList<PathStep> path)
    {
        foreach (PathStep step in path)
        {
            leaf = step.IsLeft ? Combine(step.Sibling, leaf) : Combine(leaf, step.Sibling);
        }

        return leaf;
    }

    internal static HistoryTree? Read(ref FieldReader reader, int window = DefaultWindow)
    {
        if (HistoryLeaf.Read(reader.Bytes(HistoryLeaf.TargetBytes)) is not { } tail)
        {
            return null;
        }

        var tree = new HistoryTree(tail.First, window) { Tail = tail, _leaves = reader.Number(tail.First) };
        while (reader.IsValid && (ulong)tree._firsts.Count < ulong.Min(tree._leaves, (ulong)window))
        {
            tree._firsts.Add(reader.Number(tail.First));
        }

        for (int level = 0; tree._leaves >> level != 0; level++)
        {
            List<Digest> nodes = [];
            tree._levels.Add(nodes);
            while (reader.IsValid && (ulong)nodes.Count < ulong.Min(tree._leaves >> level, tree.CapacityOf(level)))
            {
                nodes.Add(reader.Digest());
            }
        }

        ReadOnlySpan<byte> head = reader.Bytes(HistoryLeaf.BytesMax);
        tree.Head = HistoryLeaf.Read(head);
        return reader.IsValid && (head.IsEmpty || tree.Head is { First: 1, Next: 2 }) ? tree : null;
    }

    internal void Write(ByteBuffer target)
    {
        target.Bytes(Tail.Bytes);
        target.Varint(_leaves);
        _firsts.ForEach(target.Varint);
        foreach (List<Digest> nodes in _levels)
        {
            nodes.ForEach(node => node.Write(target.Take(Digest.Bytes)));
        }

        target.Bytes(Head is null ? default : Head.Bytes);
    }

    /// <inheritdoc cref="HistoryLeaf.Add"/>
    internal int Add(ReadOnlySpan<byte> records, out LeafItem kind)
    {
        int size = Tail.Add(records, out kind);
        if (Tail.Next == 2)
        {
            Head = HistoryLeaf.Read(Tail.Bytes);
        }

        if (Tail.IsFull)
        {
            CloseLeaf();
        }

        return size;
    }

    internal TreeVersion Version() => new(_leaves, Digest.Of(Tail.Bytes));

    internal Digest RootOf(in TreeVersion version) => Fold(version.Tail, PathOf(version.Leaves, version));

    /// <summary>Returns the number of the leaf that holds an index, which is at least <see cref="OldestIndex"/>.
    /// </summary>
    internal ulong LeafOf(ulong index)
    {
        ulong low = OldestLeaf;
        ulong high = _leaves;
        while (low < high)
        {
            ulong middle = (low + high + 1) / 2;
            (low, high) = FirstOf(middle) <= index ? (middle, high) : (low, middle - 1);
        }

        return low;
    }

    internal ulong FirstOf(ulong leaf) => leaf == _leaves ? Tail.First : _firsts[(int)(leaf % (ulong)window)];

    internal List<PathStep> PathOf(ulong leaf, in TreeVersion version)
    {
        Invariant.Holds(leaf >= OldestLeaf);
        Invariant.Holds(leaf <= version.Leaves);
        List<PathStep> path = [];

        // The rightmost subtree of the current height. It contains the unfinished leaf, so it is not stored.
        Digest edge = version.Tail;
        for (int level = 0; version.Leaves >> level != 0; level++)
        {
            ulong last = version.Leaves >> level;
            ulong sibling = (leaf >> level) ^ 1;
            if (sibling <= last)
            {
                path.Add(new PathStep(sibling % 2 == 0, sibling == last ? edge : NodeAt(level, sibling)));
            }

            edge = last % 2 == 1 ? Combine(NodeAt(level, last - 1), edge) : edge;
        }

        return path;
    }

    private static Digest Combine(in Digest left, in Digest right)
    {
        Span<byte> node = stackalloc byte[1 + (2 * Digest.Bytes)];
        node[0] = NodePrefix;
        left.Write(node[1..]);
        right.Write(node[(1 + Digest.Bytes)..]);
        return Digest.Of(node);
    }

    private static void Store<T>(List<T> ring, ulong slot, T value)
    {
        if ((int)slot == ring.Count)
        {
            ring.Add(value);
        }
        else
        {
            ring[(int)slot] = value;
        }
    }

    private void CloseLeaf()
    {
        Store(_firsts, _leaves % (ulong)window, Tail.First);
        Digest node = Digest.Of(Tail.Bytes);
        for (int level = 0; ; level++)
        {
            if (level == _levels.Count)
            {
                _levels.Add([]);
            }

            ulong position = _leaves >> level;
            Store(_levels[level], position % CapacityOf(level), node);
            if (position % 2 == 0)
            {
                break;
            }

            node = Combine(NodeAt(level, position - 1), node);
        }

        _leaves++;
        Head = OldestLeaf == 0 ? Head : null;
        Tail.Restart(Tail.Next);
    }

    // Two more than the window: it may start inside a subtree, whose left sibling is needed too.
    private ulong CapacityOf(int level) => ((ulong)window >> level) + 2;

    private Digest NodeAt(int level, ulong position) => _levels[level][(int)(position % CapacityOf(level))];
}
