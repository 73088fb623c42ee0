using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine.Protocol.Crdt.Sequences;

/// <summary>Removes the entries of a list or tree that no longer matter, a few with each write.</summary>
/// <remarks>The removals are ordinary events, so replicas need not agree on when they happen.</remarks>
internal static class SequenceGarbage
{
    /// <summary>A tree keeps this many removed subtrees.</summary>
    internal const int TrashMax = 1024;

    private const int ItemsPerWrite = 32;
    private const int ItemsMax = 2048;

    /// <summary>The room in a transaction for moves to the trash.</summary>
    private const int DiscardBytesMax = 16 * 1024;

    private static readonly SortedSet<TreeMove> NoMoves = [];

    /// <param name="writes">The number of writes that pay for this collection.</param>
    internal static void Collect(Mutation mutation, int row, int writes)
    {
        if (mutation.IsTentative)
        {
            return;
        }

        mutation.Object = row;
        int budget = int.Min(ItemsMax, ItemsPerWrite * writes);
        SequenceIndex index = SequenceIndex.Of(mutation.Store, row);
        CollectMoves(mutation, index.Moves, budget);
        if (mutation.IsLegacy)
        {
            PurgeLegacy(mutation, index, budget);
            return;
        }

        PurgeTrash(mutation, budget);
        CollectOrphans(mutation, budget);
    }

    /// <summary>Whether the trash is so full that a missing node was probably purged, and not reset.</summary>
    internal static bool MayPurge(SequenceIndex index) => index.Trash.ChildCount > TrashMax / 2;

    /// <summary>Adds a client's entry to a tree, which may have collected what the client saw.</summary>
    internal static void AddFromClient(Mutation mutation, ReadOnlySpan<byte> element, ReadOnlySpan<byte> value)
    {
        SequenceIndex index = SequenceIndex.Of(mutation.Store, mutation.Object);
        (long id, int stranded) = (SequenceEntries.ItemOf(element), index.Moves!.StrandedCount);
        bool isMove = SequenceEntries.IsPlacement(element);
        if (isMove && !mutation.IsTentative && IsEarlyInTrash(index, value[LwwRule.TimestampBytes..]))
        {
            Discard(mutation, index, id, LwwRule.TimestampOf(value));
            return;
        }

        mutation.Add(mutation.Object, element, value);
        if (!isMove && index.Moves.CurrentOf(id) is null && MayPurge(index))
        {
            // The written node was purged, and would appear in the root.
            Discard(mutation, index, id, 0);
        }
        else if (isMove && SequenceIndex.Of(mutation.Store, mutation.Object).Moves!.StrandedCount > stranded)
        {
            // It would void a move of a node whose earlier place is forgotten, so this move is skipped instead.
            mutation.Remove(mutation.Store.Changes[^1]);
        }
    }

    /// <summary>Whether a parent and key would have a subtree purged long before its turn.</summary>
    private static bool IsEarlyInTrash(SequenceIndex index, ReadOnlySpan<byte> placement) =>
        SequenceEntries.ItemOf(placement) == SequenceEntries.Trash && placement[sizeof(long)..]
            .SequenceCompareTo(index.Trash.ChildAt(index.Trash.ChildCount - (TrashMax / 2))?.Key) < 0;

    /// <summary>Puts a node at the end of the trash.</summary>
    private static void Discard(Mutation mutation, SequenceIndex index, long id, ulong timestamp)
    {
        byte[] key = PositionKey.Between(index.Trash.ChildAt(index.Trash.ChildCount - 1)?.Key, [], mutation.WriterTag);
        SequenceEntries.AddMove(mutation, id, index.Trash.Id, timestamp, key);
    }

    /// <summary>
    /// Removes void and replaced moves. No earlier move can arrive once a move is closed, so a void one stays void and
    /// a replaced one has no effect.
    /// </summary>
    private static void CollectMoves(Mutation mutation, MoveLog? moves, int budget)
    {
        foreach (TreeMove move in moves?.Collectable ?? NoMoves)
        {
            if (budget-- == 0 || !mutation.Closed.Covers(move.Dot))
            {
                return;
            }

            Remove(mutation, move.IsVoid ? move : move.Replaces!);
        }
    }

    /// <summary>Works from the leaves up, so that only a concurrent change leaves a node without a parent.</summary>
    private static void PurgeTrash(Mutation mutation, int budget)
    {
        SequenceIndex index = SequenceIndex.Of(mutation.Store, mutation.Object);

        // With void moves, purging a node would replay every move since its creation.
        for (SequenceNode node = index.Trash; budget > 0 && index.Trash.ChildCount > TrashMax
            && !index.Moves!.HasVoidMoves
            && mutation.Closed.Covers(index.Moves.CurrentOf(index.Trash.ChildAt(0)!.Id)!.Dot); budget--)
        {
            while (node.ChildAt(0) is { } child)
            {
                node = child;
            }

            Purge(mutation, index, node.Id);
            (node, index) = (node.Parent!, SequenceIndex.Of(mutation.Store, mutation.Object));
        }
    }

    /// <summary>Moves the children of items that have no value to the trash, and drops their placements.</summary>
    private static void CollectOrphans(Mutation mutation, int budget)
    {
        for (int end = mutation.Events.Length + DiscardBytesMax; budget > 0 && mutation.Events.Length < end
            && SequenceIndex.Of(mutation.Store, mutation.Object) is { Orphans.Count: > 0 } index; budget--)
        {
            if (index.FindOrphan(index.Orphans.Min)?.ChildAt(0) is { } child)
            {
                // Sorts just after the child's own move, so that a user's concurrent move wins.
                ulong placed = index.Moves!.CurrentOf(child.Id)!.Timestamp;
                Discard(mutation, index, child.Id, SequenceEntries.After(mutation, placed));
            }
            else
            {
                Purge(mutation, index, index.Orphans.Min);
            }
        }
    }

    /// <summary>Purges as 0.2.0 did: from the top down, without refreshing the index.</summary>
    private static void PurgeLegacy(Mutation mutation, SequenceIndex index, int budget)
    {
        budget = index.Moves is { HasVoidMoves: true } ? 0 : budget;
        for (int i = 0; i < int.Min(budget, index.Trash.ChildCount - TrashMax)
            && mutation.Closed.Covers(index.Moves!.CurrentOf(index.Trash.ChildAt(i)!.Id)!.Dot); i++)
        {
            Purge(mutation, index, index.Trash.ChildAt(i)!.Id);
        }

        for (SortedSet<long>.Enumerator orphans = index.Orphans.GetEnumerator(); budget > 0 && orphans.MoveNext();
            budget--)
        {
            Purge(mutation, index, orphans.Current);
            for (int i = 0; budget > 0 && index.FindOrphan(orphans.Current)?.ChildAt(i) is { } child; i++, budget--)
            {
                Purge(mutation, index, child.Id);
            }
        }
    }

    private static void Purge(Mutation mutation, SequenceIndex index, long id)
    {
        SequenceEntries.Remove(mutation, mutation.Object, id, isPlacement: false);
        if (index.Moves is null)
        {
            SequenceEntries.Remove(mutation, mutation.Object, id, isPlacement: true);
        }

        for (TreeMove? move = index.Moves?.CurrentOf(id); move is not null; move = move.Replaces)
        {
            Remove(mutation, move);
        }
    }

    private static void Remove(Mutation mutation, TreeMove move)
    {
        int slot = mutation.Store.Find(move.Dot);
        if (slot >= 0)
        {
            mutation.Remove(slot);
        }
    }
}
