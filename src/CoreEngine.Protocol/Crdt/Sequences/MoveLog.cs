using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine.Protocol.Crdt.Sequences;

/// <summary>One move entry of a tree.</summary>
internal sealed class TreeMove(DotStore store, int slot)
{
    internal static Comparer<TreeMove> Order { get; } = Comparer<TreeMove>.Create(
        static (one, other) => (one.Timestamp, one.Dot).CompareTo((other.Timestamp, other.Dot)));

    internal ulong Dot { get; } = store[slot].Dot;

    internal UInt128 Weight { get; } = store[slot].Weight;

    internal ulong Timestamp { get; } = LwwRule.TimestampOf(store.ValueOf(slot));

    internal long Item { get; } = SequenceEntries.ItemOf(store.ElementOf(slot));

    internal long Parent { get; } = SequenceEntries.ItemOf(LwwRule.ValueOf(store, slot));

    internal byte[] Key { get; } = LwwRule.ValueOf(store, slot)[sizeof(long)..].ToArray();

    /// <summary>Whether the move is skipped because it would make a cycle.</summary>
    internal bool IsVoid { get; set; }

    /// <summary>The item's effective moves before and after this one.</summary>
    internal TreeMove? Replaces { get; set; }

    /// <inheritdoc cref="Replaces"/>
    internal TreeMove? ReplacedBy { get; set; }

    /// <summary>Its neighbours in the log.</summary>
    internal TreeMove? Earlier { get; set; }

    /// <inheritdoc cref="Earlier"/>
    internal TreeMove? Later { get; set; }
}

/// <summary>Replays a tree's moves in timestamp order and skips those that would make a cycle (Kleppmann and others
/// 2021). A late move undoes and redoes the newer ones.</summary>
/// <param name="moved">Receives the items whose placement may have changed.</param>
internal sealed class MoveLog(HashSet<long> moved)
{
    private readonly Dictionary<ulong, TreeMove> _byDot = [];
    private readonly Dictionary<long, TreeMove> _current = [];
    private readonly Dictionary<long, int> _childCounts = [];
    private readonly SortedSet<TreeMove> _voids = new(TreeMove.Order);
    private readonly HashSet<ulong> _changed = [];

    /// <summary>The last move in timestamp order.</summary>
    internal TreeMove? Last { get; private set; }

    /// <summary>Void moves and moves that replace another. Each makes one entry removable.</summary>
    internal SortedSet<TreeMove> Collectable { get; } = new(TreeMove.Order);

    internal bool HasVoidMoves => _voids.Count > 0;

    internal int ChangedCount => _changed.Count;

    /// <summary>The move that places an item; null if there is none.</summary>
    internal TreeMove? CurrentOf(long item) => _current.GetValueOrDefault(item);

    /// <summary>A move entry was added or removed.</summary>
    internal void Touch(ulong dot) => _changed.Add(dot);

    /// <summary>Catches up with the store.</summary>
    internal void Refresh(DotStore store, int row)
    {
        if (_changed.Count == 0)
        {
            return;
        }

        (List<TreeMove> redone, List<TreeMove> removed) = ([], []);
        foreach (ulong dot in _changed)
        {
            Compare(store, row, dot, redone, removed);
        }

        _changed.Clear();
        _changed.TrimExcess(64);

        // Void moves first, then the oldest, so that collected moves take the short path.
        removed.Sort(static (one, other) =>
            one.IsVoid == other.IsVoid ? TreeMove.Order.Compare(one, other) : one.IsVoid ? -1 : 1);
        _ = removed.RemoveAll(TrySplice);
        TreeMove? oldest = null;
        foreach (TreeMove move in (List<TreeMove>)[.. redone, .. removed])
        {
            oldest = oldest is null || TreeMove.Order.Compare(move, oldest) < 0 ? move : oldest;
        }

        while (oldest is not null && Last is { } last && TreeMove.Order.Compare(last, oldest) >= 0)
        {
            Undo(last);
            if (_byDot.GetValueOrDefault(last.Dot) == last)
            {
                redone.Add(last);
            }
        }

        redone.Sort(TreeMove.Order);
        redone.ForEach(Redo);
    }

    /// <summary>Whether a node is the item itself or lies below it. Takes time in proportion to the depth.</summary>
    internal bool IsWithin(long node, long item)
    {
        if (_childCounts.ContainsKey(item))
        {
            while (node != item && _current.TryGetValue(node, out TreeMove? move))
            {
                node = move.Parent;
            }
        }

        return node == item;
    }

    /// <summary>A rolled back dot is used again, so the content is compared too.</summary>
    private void Compare(DotStore store, int row, ulong dot, List<TreeMove> added, List<TreeMove> removed)
    {
        int slot = store.Find(dot);
        bool isMove = slot >= 0 && store[slot].Object == row && SequenceEntries.IsPlacement(store.ElementOf(slot));
        if (_byDot.TryGetValue(dot, out TreeMove? known))
        {
            if (isMove && known.Weight == store[slot].Weight)
            {
                return;
            }

            _ = _byDot.Remove(dot);
            removed.Add(known);
        }

        if (isMove)
        {
            added.Add(_byDot[dot] = new TreeMove(store, slot));
        }
    }

    /// <summary>Takes a move out without replaying, if no other move's outcome can depend on it.</summary>
    private bool TrySplice(TreeMove move)
    {
        bool mayHaveVoided = _voids.Count > 0 && TreeMove.Order.Compare(_voids.Max, move) > 0
            && (move.ReplacedBy is null || TreeMove.Order.Compare(_voids.Min, move.ReplacedBy) < 0);
        if (!move.IsVoid && (move.Replaces is not null || mayHaveVoided))
        {
            return false;
        }

        if (move.ReplacedBy is { } next)
        {
            next.Replaces = null;
            _ = Collectable.Remove(next);
            Unlink(move);
        }
        else
        {
            Undo(move);
        }

        return true;
    }

    private void Undo(TreeMove move)
    {
        Unlink(move);
        _ = Collectable.Remove(move);
        if (move.IsVoid)
        {
            _ = _voids.Remove(move);
        }
        else
        {
            Place(move.Item, move.Replaces);
        }
    }

    private void Redo(TreeMove move)
    {
        (move.Earlier, move.Later) = (Last, null);
        Last?.Later = move;
        Last = move;
        move.IsVoid = IsWithin(move.Parent, move.Item);
        move.Replaces = move.IsVoid ? null : CurrentOf(move.Item);
        if (move.IsVoid)
        {
            _ = _voids.Add(move);
        }
        else
        {
            Place(move.Item, move);
            move.Replaces?.ReplacedBy = move;
        }

        _ = (move.IsVoid || move.Replaces is not null) && Collectable.Add(move);
    }

    private void Place(long item, TreeMove? move)
    {
        if (_current.Remove(item, out TreeMove? before) && --_childCounts[before.Parent] == 0)
        {
            _ = _childCounts.Remove(before.Parent);
        }

        if (move is not null)
        {
            move.ReplacedBy = null;
            _current[item] = move;
            _childCounts[move.Parent] = _childCounts.GetValueOrDefault(move.Parent) + 1;
        }

        _ = moved.Add(item);
    }

    private void Unlink(TreeMove move)
    {
        move.Earlier?.Later = move.Later;
        move.Later?.Earlier = move.Earlier;
        Last = Last == move ? move.Earlier : Last;
    }
}
