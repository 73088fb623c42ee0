using System.Collections.Generic;

namespace CoreEngine.Protocol.Crdt.Types;

/// <summary>Forgets what is seen of an object and of all that it holds. What is written at the same time
/// stays.</summary>
internal static class ResetRule
{
    /// <summary>Removes the entries of an object and of those below.</summary>
    /// <returns>How many there were.</returns>
    internal static long Reset(Mutation mutation, int row)
    {
        DotStore store = mutation.Store;
        int weight = store.Objects[row].Weight;
        if (weight == 0)
        {
            return 0;
        }

        mutation.BeginReset();

        // Sorted, since the events must be the same when the log is replayed on a restored snapshot.
        List<ulong> dots = mutation.Dots;
        List<(ulong Path, int Row)> counters = mutation.Rows;
        dots.Clear();
        counters.Clear();
        Gather(store, row, dots, counters);
        dots.Sort();
        counters.Sort();
        foreach ((_, int counter) in counters)
        {
            if (store.Objects[counter].Kind == ObjectKind.BoundedCounter)
            {
                BoundedCounterRule.Reset(mutation, counter);
            }
            else
            {
                CounterRule.Reset(mutation, counter);
            }
        }

        foreach (ulong dot in dots)
        {
            mutation.Remove(store.Find(dot));
        }

        mutation.End();
        return weight;
    }

    /// <summary>Whether an object can be reset by who writes. Rights of a bounded counter nobody can take back alone:
    /// who holds them may be spending. The control group can when they are its own.</summary>
    /// <param name="isHidden">The object is to be hidden, and may come back: its rights would too.</param>
    internal static OperationRefusal Judge(Mutation mutation, int row, bool isHidden = false)
    {
        ObjectTable objects = mutation.Store.Objects;
        if (objects[row].Kind == ObjectKind.BoundedCounter && objects[row].Entries > 0)
        {
            return mutation.Actor != 0 ? OperationRefusal.NeedsOrder
                : isHidden ? OperationRefusal.NotSupported
                : BoundedCounterRule.AreRightsOut(mutation, row) ? OperationRefusal.TooFewRights
                : OperationRefusal.None;
        }

        OperationRefusal refusal = OperationRefusal.None;
        int child = objects[row].FirstChild;
        for (; child != 0 && refusal == OperationRefusal.None; child = objects[child].NextSibling)
        {
            refusal = Judge(mutation, child, isHidden);
        }

        return refusal;
    }

    private static void Gather(DotStore store, int row, List<ulong> dots, List<(ulong Path, int Row)> counters)
    {
        ObjectTable objects = store.Objects;
        if (objects[row].Kind is ObjectKind.Counter or ObjectKind.GrowCounter or ObjectKind.BoundedCounter)
        {
            counters.Add((objects[row].Path, row));
            return;
        }

        // Sorting what remains is cheaper than taking everything out of the index.
        objects.DropIndex(row);

        // Marks of removals stay until they are folded: what they have won over must not come back. Not those that end
        // with what they mark.
        bool areMarksKept = objects[row].Kind is not (ObjectKind.TwoPhaseSet or ObjectKind.UpdateWinsMap);
        for (int slot = store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            if (store[slot].Mark == 0 || !areMarksKept)
            {
                dots.Add(store[slot].Dot);
            }
        }

        for (int child = objects[row].FirstChild; child != 0; child = objects[child].NextSibling)
        {
            Gather(store, child, dots, counters);
        }
    }
}
