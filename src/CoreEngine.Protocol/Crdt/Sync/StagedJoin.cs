using System;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>
/// Joins a received state. An entry that only one side has stays, unless the other side has seen it and therefore
/// removed it.
/// </summary>
/// <remarks>
/// For dots up to our vector at the start of the transfer, the peer's removals are listed. For later dots, all its
/// entries were received. That is enough to join without its whole state.
/// </remarks>
internal static class StagedJoin
{
    /// <summary>Joins the entries. The caller joins the vectors.</summary>
    internal static void Join(DocumentState state, StagedState staged)
    {
        DotStore store = state.Store;
        StagedEntries theirs = staged.Entries;
        staged.Removed.ForEach(dot => theirs.Remove(dot));
        if (store.Count == 0 && store.ViewCount == 0 && store.RetiredCount == 0)
        {
            // A new replica adopts the staged store without copying it. What its vector covers, it has removed.
            theirs.RemoveWhere(state.Vector.Covers);
            staged.HandOver();
            return;
        }

        foreach ((ulong dot, _) in store.Rows)
        {
            if (!staged.Base.Covers(dot) && staged.View.Covers(dot) && !theirs.Contains(dot))
            {
                staged.Removed.Add(dot);
            }
        }

        // All removals come first, so that the new entries reuse their space.
        store.Journals = null;
        foreach (ulong dot in staged.Removed)
        {
            _ = store.Remove(dot);
            store.Commit();
        }

        // The peer may have folded values at cuts that are not applied here yet.
        bool hasLaterCuts = staged.View[0] > state.Vector[0];
        Merge(store, theirs, state.Vector, (mine, part, slot) => hasLaterCuts
            && (store[mine].Mark != part[slot].Mark || !store.ValueOf(mine).SequenceEqual(part.ValueOf(slot))));
    }

    /// <summary>Takes the union of the entries. Of two values under one dot, the bytewise greater wins.</summary>
    internal static void Unite(DotStore store, StagedEntries theirs) => Merge(
        store, theirs, new(), (mine, part, slot) => store.ValueOf(mine).SequenceCompareTo(part.ValueOf(slot)) < 0);

    /// <param name="seen">An entry that it covers and that the store lacks was removed here.</param>
    /// <param name="isReplaced">For a dot that both have: whether our slot takes the value of theirs.</param>
    private static void Merge(
        DotStore store, StagedEntries theirs, VersionVector seen, Func<int, DotStore, int, bool> isReplaced)
    {
        foreach (DotStore part in theirs.Parts())
        {
            store.BeginCopy(part);
            foreach ((ulong dot, int slot) in part.Rows)
            {
                int mine = store.Find(dot);
                if (mine < 0 && !seen.Covers(dot))
                {
                    store.Copy(part, slot);
                    store.Commit();
                }
                else if (mine >= 0 && isReplaced(mine, part, slot))
                {
                    store.Replace(mine, part.ValueOf(slot), part[slot].Mark);
                }
            }
        }
    }
}
