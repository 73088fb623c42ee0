using System.Collections.Generic;

namespace CoreEngine.Protocol.Crdt.Types;

/// <summary>Clears the observed content of an object and its descendants. Concurrent writes survive.</summary>
internal static class ResetRule
{
    /// <summary>Resets an object, and returns the number of unmarked entries that its subtree had.</summary>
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
        Collect(store, row, dots, counters);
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

    /// <summary>
    /// Checks whether the writer may reset an object. Only the control group can reset a bounded counter, and only if
    /// no live actor holds rights that it may be spending.
    /// </summary>
    /// <param name="isHidden">The object would only be hidden, so it could reappear with its rights.</param>
    internal static OperationRefusal Validate(Mutation mutation, int row, bool isHidden = false)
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
            refusal = Validate(mutation, child, isHidden);
        }

        return refusal;
    }

    private static void Collect(DotStore store, int row, List<ulong> dots, List<(ulong Path, int Row)> counters)
    {
        ObjectTable objects = store.Objects;
        if (objects[row].Kind is ObjectKind.Counter or ObjectKind.GrowCounter or ObjectKind.BoundedCounter)
        {
            counters.Add((objects[row].Path, row));
            return;
        }

        // Sorting what remains is cheaper than taking everything out of the index.
        objects.DropIndex(row);

        // Keep tombstones until they are folded, or the entries that they beat would reappear. Those of two-phase sets
        // and update-wins maps go with the content.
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
            Collect(store, child, dots, counters);
        }
    }
}
