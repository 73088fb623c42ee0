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

    internal bool IsAfter(TreeMove other) => Order.Compare(this, other) > 0;
}

/// <summary>Replays a tree's moves in timestamp order and skips those that would make a cycle (Kleppmann and others
/// 2021). A late move undoes and redoes the newer ones only if it can make or break a cycle.</summary>
/// <param name="moved">Receives the items whose placement may have changed.</param>
internal sealed class MoveLog(HashSet<long> moved)
{
    private readonly Dictionary<ulong, TreeMove> _byDot = [];
    private readonly Dictionary<long, TreeMove> _current = [];

    /// <summary>How many moves in the log name each node as the parent.</summary>
    private readonly Dictionary<long, int> _childCounts = [];
    private readonly SortedSet<TreeMove> _log = new(TreeMove.Order);
    private readonly SortedSet<TreeMove> _voids = new(TreeMove.Order);
    private readonly HashSet<ulong> _changed = [];

    /// <summary>The last move in timestamp order.</summary>
    internal TreeMove? Last => _log.Max;

    /// <summary>Void moves and moves that replace another. Each makes one entry removable.</summary>
    internal SortedSet<TreeMove> Collectable { get; } = new(TreeMove.Order);

    internal bool HasVoidMoves => _voids.Count > 0;

    /// <summary>The number of void moves whose item has no effective move to fall back on.</summary>
    internal int StrandedCount =>
        HasVoidMoves ? new List<TreeMove>(_voids).FindAll(move => !_current.ContainsKey(move.Item)).Count : 0;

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
        redone.Sort(TreeMove.Order);
        int replayed = removed.Count > 0 ? 0 : redone.FindIndex(move => !TryInsert(move));
        redone.RemoveRange(0, replayed < 0 ? redone.Count : replayed);
        TreeMove? oldest = redone.Count > 0 ? redone[0] : null;
        removed.ForEach(move => oldest = oldest is null || oldest.IsAfter(move) ? move : oldest);
        while (oldest is not null && Last is { } last && !oldest.IsAfter(last))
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

    /// <summary>Adds a move without replaying, if it takes effect and changes no other move's outcome.</summary>
    private bool TryInsert(TreeMove move)
    {
        (TreeMove? before, TreeMove? next) = (CurrentOf(move.Item), null);
        while (before is not null && before.IsAfter(move))
        {
            (before, next) = (before.Replaces, before);
        }

        if (move.Parent == move.Item || (_childCounts.ContainsKey(move.Item)
            && (move.IsAfter(Last!) || MeetsCycle(move, next ?? Last!))))
        {
            return false;
        }

        Link(move, before, next);
        return true;
    }

    /// <summary>Whether, at any time from a late move until another, its item lies above its new parent or above the
    /// parent of a void move. Each path upwards is followed for the period in which all its moves were in effect.
    /// </summary>
    private bool MeetsCycle(TreeMove move, TreeMove until)
    {
        var paths = new Stack<(long Node, TreeMove From, TreeMove To)>([(move.Parent, move, until)]);
        foreach (TreeMove skipped in _voids.GetViewBetween(move, until))
        {
            paths.Push((skipped.Parent, skipped, skipped));
        }

        while (paths.TryPeek(out (long Node, TreeMove From, TreeMove To) path) && path.Node != move.Item)
        {
            (long node, TreeMove from, TreeMove to) = paths.Pop();
            for (TreeMove? up = CurrentOf(node); up is not null; up = up.IsAfter(from) ? up.Replaces : null)
            {
                if (!up.IsAfter(to))
                {
                    paths.Push((up.Parent, up.IsAfter(from) ? up : from, to));
                    to = up;
                }
            }
        }

        return paths.Count > 0;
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
        _ = move.IsVoid ? _voids.Remove(move) : _current.Remove(move.Item) && moved.Add(move.Item);
        if (move.Replaces is { } before)
        {
            (_current[move.Item], before.ReplacedBy) = (before, null);
        }
    }

    private void Redo(TreeMove move)
    {
        move.IsVoid = IsWithin(move.Parent, move.Item);
        Link(move, move.IsVoid ? null : CurrentOf(move.Item), null);
    }

    /// <summary>Adds a move to the log, between two effective moves of its item.</summary>
    private void Link(TreeMove move, TreeMove? before, TreeMove? next)
    {
        _ = _log.Add(move);
        _childCounts[move.Parent] = _childCounts.GetValueOrDefault(move.Parent) + 1;
        (move.Replaces, move.ReplacedBy) = (before, next);
        before?.ReplacedBy = move;
        _ = (move.IsVoid || before is not null) && Collectable.Add(move);
        if (move.IsVoid)
        {
            _ = _voids.Add(move);
        }
        else if (next is not null)
        {
            next.Replaces = move;
            _ = Collectable.Add(next);
        }
        else
        {
            _current[move.Item] = move;
            _ = moved.Add(move.Item);
        }
    }

    private void Unlink(TreeMove move)
    {
        _ = _log.Remove(move);
        _ = --_childCounts[move.Parent] == 0 && _childCounts.Remove(move.Parent);
    }
}
