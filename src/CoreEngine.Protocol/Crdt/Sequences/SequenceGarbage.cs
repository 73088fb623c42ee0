namespace CoreEngine.Protocol.Crdt.Sequences;

/// <summary>Removes the entries of a list or tree that no longer matter, a few with each write.</summary>
/// <remarks>The removals are ordinary events, so replicas need not agree on when they happen.</remarks>
internal static class SequenceGarbage
{
    /// <summary>A tree keeps this many removed subtrees.</summary>
    internal const int TrashMax = 1024;

    private const int ItemsPerWrite = 32;
    private const int ItemsMax = 2048;

    /// <param name="writes">The number of writes that pay for this collection.</param>
    internal static void Collect(Mutation mutation, int row, int writes)
    {
        if (mutation.IsTentative)
        {
            return;
        }

        SequenceIndex index = SequenceIndex.Of(mutation.Store, row);
        int budget = int.Min(ItemsMax, ItemsPerWrite * writes);
        if (index.Moves is { } moves)
        {
            CollectMoves(mutation, moves, budget);
            if (moves.HasVoidMoves)
            {
                // Purging a node now would replay every move since its creation.
                return;
            }

            int excess = int.Min(budget, index.Trash.ChildCount - TrashMax);
            for (int i = 0; i < excess && mutation.Closed.Covers(moves.CurrentOf(index.Trash.ChildAt(i)!.Id)!.Dot); i++)
            {
                Purge(mutation, row, index, index.Trash.ChildAt(i)!.Id);
            }
        }

        CollectOrphans(mutation, row, index, budget);
    }

    /// <summary>
    /// Removes void and replaced moves. No earlier move can arrive once a move is closed, so a void one stays void and
    /// a replaced one has no effect.
    /// </summary>
    private static void CollectMoves(Mutation mutation, MoveLog moves, int budget)
    {
        foreach (TreeMove move in moves.Collectable)
        {
            if (budget-- == 0 || !mutation.Closed.Covers(move.Dot))
            {
                return;
            }

            Remove(mutation, move.IsVoid ? move : move.Replaces!);
        }
    }

    /// <summary>Works from the top down: a purged node with children is an orphan at the next write.</summary>
    private static void CollectOrphans(Mutation mutation, int row, SequenceIndex index, int budget)
    {
        foreach (long id in index.Orphans)
        {
            Purge(mutation, row, index, id);
            SequenceNode? orphan = index.FindOrphan(id);
            for (int i = 0; i < (orphan?.ChildCount ?? 0) && budget > 0; i++, budget--)
            {
                Purge(mutation, row, index, orphan!.ChildAt(i)!.Id);
            }

            if (--budget <= 0)
            {
                return;
            }
        }
    }

    private static void Purge(Mutation mutation, int row, SequenceIndex index, long id)
    {
        SequenceEntries.Remove(mutation, row, id, isPlacement: false);
        if (index.Moves is null)
        {
            SequenceEntries.Remove(mutation, row, id, isPlacement: true);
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
