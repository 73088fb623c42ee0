using System;
using System.Collections.Generic;
using CoreEngine.Model;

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
        DropRemoved(staged);
        if (store.Count == 0 && store.ViewCount == 0 && store.RetiredCount == 0)
        {
            // A new replica adopts the staged store without copying it.
            RemoveKnown(staged.Store, state.Vector);
            store.Abandon();
            state.Store = staged.TakeStore();
            return;
        }

        store.Join(staged.Store, new CausalContext(state.Vector), SeenBy(staged));
        if (staged.View[0] > state.Vector[0])
        {
            Rewrite(store, staged.Store);
        }
    }

    /// <summary>Drops staged entries that the peer removed after they were received.</summary>
    private static void DropRemoved(StagedState staged)
    {
        foreach (ulong dot in staged.Removed)
        {
            _ = staged.Store.Remove(dot);
        }

        staged.Store.Commit();
    }

    /// <summary>The dots for which the staged state shows whether the peer still has the entry.</summary>
    private static CausalContext SeenBy(StagedState staged)
    {
        var runs = new List<(ulong First, ulong Last)>(staged.Removed.Count + staged.View.Length);
        foreach (ulong dot in staged.Removed)
        {
            runs.Add((dot, dot));
        }

        for (int actor = 0; actor < staged.View.Length; actor++)
        {
            if (staged.View[actor] > staged.Base[actor])
            {
                runs.Add((new Dot(actor, staged.Base[actor] + 1).Value, new Dot(actor, staged.View[actor]).Value));
            }
        }

        // Sorted runs are appended, which is cheap.
        runs.Sort();
        var seen = new CausalContext();
        foreach ((ulong first, ulong last) in runs)
        {
            seen.Add(first, last);
        }

        return seen;
    }

    /// <summary>Adopts the values that the peer has folded at cuts which are not applied here yet.</summary>
    private static void Rewrite(DotStore store, DotStore theirs)
    {
        foreach (DotColumn? column in theirs.Columns)
        {
            for (int block = 0; block < (column?.BlockCount ?? 0); block++)
            {
                foreach (int slot in column!.SlotsOf(block))
                {
                    int mine = store.Find(theirs[slot].Dot);
                    if (mine >= 0 && (store[mine].Mark != theirs[slot].Mark
                        || !store.ValueOf(mine).SequenceEqual(theirs.ValueOf(slot))))
                    {
                        store.Replace(mine, theirs.ValueOf(slot), theirs[slot].Mark);
                    }
                }
            }
        }
    }

    /// <summary>Takes the union of the entries. Of two values under one dot, the bytewise greater wins.</summary>
    internal static void Unite(DotStore store, DotStore theirs)
    {
        var rewritten = new List<(int Mine, int Theirs)>();
        store.BeginCopy(theirs);
        foreach (DotColumn? column in theirs.Columns)
        {
            for (int block = 0; block < (column?.BlockCount ?? 0); block++)
            {
                foreach (int slot in column!.SlotsOf(block))
                {
                    int mine = store.Find(theirs[slot].Dot);
                    if (mine < 0)
                    {
                        store.Copy(theirs, slot);
                    }
                    else if (store.ValueOf(mine).SequenceCompareTo(theirs.ValueOf(slot)) < 0)
                    {
                        rewritten.Add((mine, slot));
                    }
                }
            }
        }

        store.Commit();
        foreach ((int mine, int slot) in rewritten)
        {
            store.Replace(mine, theirs.ValueOf(slot), theirs[slot].Mark);
        }
    }

    /// <summary>Drops staged entries that our vector covers: our store is empty, so we have removed them.</summary>
    private static void RemoveKnown(DotStore store, VersionVector known)
    {
        var removed = new List<ulong>();
        for (int actor = 0; actor < int.Min(known.Length, store.Columns.Length); actor++)
        {
            for (int block = 0; known[actor] > 0 && block < (store.Columns[actor]?.BlockCount ?? 0); block++)
            {
                foreach (ulong dot in store.Columns[actor]!.DotsOf(block))
                {
                    if (known.Covers(dot))
                    {
                        removed.Add(dot);
                    }
                }
            }
        }

        foreach (ulong dot in removed)
        {
            _ = store.Remove(dot);
        }

        store.Commit();
    }
}
