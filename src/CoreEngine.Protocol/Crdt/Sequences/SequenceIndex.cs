using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine.Protocol.Crdt.Sequences;

/// <summary>The order of one list or tree. It is a function of the object's entries alone, built on first use and
/// brought up to date on each later one.</summary>
internal sealed class SequenceIndex
{
    private readonly Dictionary<long, SequenceNode> _nodes = [];
    private readonly HashSet<long> _changed = [];

    private SequenceIndex(ObjectKind kind)
    {
        Moves = kind == ObjectKind.Tree ? new MoveLog(_changed) : null;
        _nodes[SequenceEntries.Root] = Root;
        _nodes[SequenceEntries.Trash] = Trash;
    }

    internal SequenceNode Root { get; } = new(SequenceEntries.Root);

    internal SequenceNode Trash { get; } = new(SequenceEntries.Trash);

    /// <summary>Null for a list.</summary>
    internal MoveLog? Moves { get; }

    /// <summary>IDs without a value that still have a placement or children, after a concurrent removal.</summary>
    internal SortedSet<long> Orphans { get; } = [];

    /// <summary>The current index of an object.</summary>
    /// <param name="row">-1 for an empty one.</param>
    internal static SequenceIndex Of(DotStore store, int row)
    {
        if (row < 0 || store.Objects[row].Entries == 0)
        {
            // Not kept: the row may be reused without any entry being removed.
            return new SequenceIndex(row < 0 ? ObjectKind.List : store.Objects[row].Kind);
        }

        store.Sequences ??= [];
        if (!store.Sequences.TryGetValue(row, out SequenceIndex? index))
        {
            store.Sequences[row] = index = new SequenceIndex(store.Objects[row].Kind);
            for (int slot = store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
            {
                index.Touch(store, slot);
            }
        }

        index.Refresh(store, row);
        return index;
    }

    /// <summary>Called by a store with indexes after it has linked or unlinked an entry.</summary>
    internal static void OnChanged(DotStore store, int slot)
    {
        int row = store[slot].Object;
        if (SequenceEntries.IsSequence(store.Objects[row].Kind)
            && store.Sequences!.TryGetValue(row, out SequenceIndex? index))
        {
            index.Touch(store, slot);

            // An index that nobody uses must not collect changes for ever.
            int backlog = index._changed.Count + (index.Moves?.ChangedCount ?? 0);
            int entries = store.Objects[row].Entries;
            _ = (entries == 0 || backlog > (2 * entries) + 1024) && store.Sequences.Remove(row);
        }
    }

    /// <summary>The root, the trash, or an item that has a value; otherwise null.</summary>
    internal SequenceNode? Find(long id) =>
        _nodes.TryGetValue(id, out SequenceNode? node) && (node.Parent is not null || id <= SequenceEntries.Trash)
            ? node
            : null;

    /// <summary>The children of an ID in <see cref="Orphans"/>; null if it has none.</summary>
    internal SequenceNode? FindOrphan(long id) => _nodes.GetValueOrDefault(id);

    private void Touch(DotStore store, int slot)
    {
        ReadOnlySpan<byte> element = store.ElementOf(slot);
        if (Moves is not null && SequenceEntries.IsPlacement(element))
        {
            Moves.Touch(store[slot].Dot);
        }
        else
        {
            _ = _changed.Add(SequenceEntries.ItemOf(element));
        }
    }

    private void Refresh(DotStore store, int row)
    {
        Moves?.Refresh(store, row);
        foreach (long id in _changed)
        {
            SequenceNode node = Open(id);
            SequenceNode? before = node.Parent;
            node.Detach();
            (long parent, byte[]? key) = PlacementOf(store, row, id);
            if (SequenceEntries.Find(store, row, id, isPlacement: false) >= 0)
            {
                // An item can lose its placement to a concurrent reset. It then comes first in the root.
                node.Attach(Open(parent), key ?? []);
                Review(store, row, node.Parent!);
            }

            Review(store, row, node);
            if (before is not null)
            {
                Review(store, row, before);
            }
        }

        _changed.Clear();
        _changed.TrimExcess(64);
    }

    private (long Parent, byte[]? Key) PlacementOf(DotStore store, int row, long id)
    {
        if (Moves is not null)
        {
            return Moves.CurrentOf(id) is { } move ? (move.Parent, move.Key) : default;
        }

        int slot = SequenceEntries.Find(store, row, id, isPlacement: true);
        return (SequenceEntries.Root, slot < 0 ? null : LwwRule.ValueOf(store, slot).ToArray());
    }

    private SequenceNode Open(long id) =>
        _nodes.TryGetValue(id, out SequenceNode? node) ? node : _nodes[id] = new SequenceNode(id);

    /// <summary>Updates <see cref="Orphans"/> for a node, and forgets it if nothing refers to it.</summary>
    private void Review(DotStore store, int row, SequenceNode node)
    {
        if (node.Parent is not null || node.Id <= SequenceEntries.Trash)
        {
            _ = Orphans.Remove(node.Id);
            return;
        }

        bool isOrphan = node.ChildCount > 0 || PlacementOf(store, row, node.Id).Key is not null;
        _ = isOrphan ? Orphans.Add(node.Id) : Orphans.Remove(node.Id);
        _ = node.ChildCount == 0 && _nodes.Remove(node.Id);
    }
}
