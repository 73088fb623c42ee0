using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Documents;

/// <summary>Finds the watchers that a changed entry may concern, without looking at the others.</summary>
/// <remarks>A trie over the hashes of the names in a path. It ignores kinds and hash collisions, so it can return too
/// many; <see cref="ChangeNotices"/> decides. Not thread-safe.</remarks>
internal sealed class WatchIndex<T>
{
    private readonly Node _root = new(null, 0);

    internal int Count { get; private set; }

    internal void Add(ReadOnlySpan<byte> path, T watcher) =>
        Count += Walk(path, creates: true)!.Watchers.Add(watcher) ? 1 : 0;

    internal void Remove(ReadOnlySpan<byte> path, T watcher)
    {
        Node? node = Walk(path, creates: false);
        Count -= node is not null && node.Watchers.Remove(watcher) ? 1 : 0;
        for (; node is { Parent: { } parent, Watchers.Count: 0, Children: null or { Count: 0 } }; node = parent)
        {
            _ = parent.Children!.Remove(node.Key);
        }
    }

    /// <summary>Adds the watchers at and below a path to a list.</summary>
    internal void CollectUnder(ReadOnlySpan<byte> path, List<T> found) => CollectAll(Walk(path, creates: false), found);

    /// <summary>Adds the watchers of an entry's object and its ancestors to a list, and those whose object the entry
    /// may hide or reveal in an update-wins map.</summary>
    internal void Collect(DotStore store, int slot, List<T> found)
    {
        int row = store[slot].Object;
        if (Descend(store, row, found) is { } node && store.Objects[row].Kind == ObjectKind.UpdateWinsMap)
        {
            CollectAll(node.Child(store.ElementOf(slot)), found);
        }
    }

    /// <returns>The row's node; null if nothing below it is left to collect.</returns>
    private Node? Descend(DotStore store, int row, List<T> found)
    {
        ObjectTable objects = store.Objects;
        int parent = objects[row].Parent;
        Node? node = row == 0 ? _root : Descend(store, parent, found)?.Child(objects.NameOf(row));
        if (node is null)
        {
            return null;
        }

        if (objects[parent].Kind == ObjectKind.UpdateWinsMap && store.First(parent, objects.NameOf(row)) >= 0)
        {
            CollectAll(node, found);
            return null;
        }

        found.AddRange(node.Watchers);
        return node;
    }

    private static void CollectAll(Node? node, List<T> found)
    {
        if (node is null)
        {
            return;
        }

        found.AddRange(node.Watchers);
        if (node.Children is { } children)
        {
            foreach (Node child in children.Values)
            {
                CollectAll(child, found);
            }
        }
    }

    private Node? Walk(ReadOnlySpan<byte> path, bool creates)
    {
        var reader = new ByteReader(path.IsEmpty ? path : path[1..]);
        Node? node = _root;
        while (node is not null && reader.TryByte(out _)
            && reader.TryBytes(CrdtLimits.NameBytesMax, out ReadOnlySpan<byte> name))
        {
            node = node.Child(name) ?? (creates ? node.AddChild(name) : null);
        }

        return node;
    }

    private sealed class Node(Node? parent, ulong key)
    {
        internal Node? Parent => parent;

        internal ulong Key => key;

        internal HashSet<T> Watchers { get; } = [];

        internal Dictionary<ulong, Node>? Children { get; private set; }

        internal Node? Child(ReadOnlySpan<byte> name) => Children?.GetValueOrDefault(StateHash.Of(name));

        internal Node AddChild(ReadOnlySpan<byte> name)
        {
            var child = new Node(this, StateHash.Of(name));
            (Children ??= []).Add(child.Key, child);
            return child;
        }
    }
}
