using System;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>The join of the own state and one that was received: what either side has and the other has not seen stays,
/// what the other has seen and does not have was removed.</summary>
/// <remarks>
/// Of entries up to our vector at the beginning of the transfer those that were removed there are listed; of later ones
/// all that the other side has came. So nothing else has to be known of its state.
/// </remarks>
internal static class StagedJoin
{
    /// <summary>Joins the entries; vectors are the caller's affair.</summary>
    internal static void Join(DocumentState state, StagedState staged)
    {
        DotStore store = state.Store;
        DropRemoved(staged);
        if (store.Count == 0 && store.ViewCount == 0 && store.RetiredCount == 0)
        {
            // A new replica, however much came: the entries stay where they are.
            RemoveKnown(staged.Store, state.Vector);
            state.Store = staged.Store;
            return;
        }

        store.Join(staged.Store, new CausalContext(state.Vector), SeenBy(staged));
        if (staged.View[0] > state.Vector[0])
        {
            Rewrite(store, staged.Store);
        }
    }

    /// <summary>What was removed there while the state came may have come before.</summary>
    private static void DropRemoved(StagedState staged)
    {
        foreach (ulong dot in staged.Removed)
        {
            _ = staged.Store.Remove(dot);
        }

        staged.Store.Keep();
    }

    /// <summary>Of which events the state tells whether their entries are still there.</summary>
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

        // In their order each one goes to the end.
        runs.Sort();
        var seen = new CausalContext();
        foreach ((ulong first, ulong last) in runs)
        {
            seen.Add(first, last);
        }

        return seen;
    }

    /// <summary>What the control group has ordered there and not yet here has changed entries that both have.</summary>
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

    /// <summary>All that either has; of two values under one dot the greater one, by its bytes.</summary>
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

        store.Keep();
        foreach ((int mine, int slot) in rewritten)
        {
            store.Replace(mine, theirs.ValueOf(slot), theirs[slot].Mark);
        }
    }

    /// <summary>What our own events have covered and is not here any more was removed here.</summary>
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

        store.Keep();
    }
}
