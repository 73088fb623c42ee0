using System;

namespace CoreEngine.Protocol.Crdt.Types;

/// <summary>
/// Remove-wins sets. A removal writes a tombstone. An addition that has seen it replaces it; a concurrent addition
/// stays hidden by it. Membership is tested by <see cref="TwoPhaseRule.Contains"/>.
/// </summary>
internal static class RemoveWinsRule
{
    private const byte RemovedMark = 1;

    /// <summary>Adds or removes the element; the result is 1 when that changed the set.</summary>
    internal static OperationRefusal Execute(Mutation mutation, in Operation operation, out long result)
    {
        int row = mutation.Object;
        bool isPresent = TwoPhaseRule.Contains(mutation.Store, row, operation.Element);
        result = 0;
        switch (operation.Code)
        {
            case OperationCode.Add:
                mutation.RemoveAll(row, operation.Element);
                mutation.Add(row, operation.Element, default);
                result = isPresent ? 0 : 1;
                return OperationRefusal.None;
            case OperationCode.Remove:
                if (isPresent || operation.Value.SequenceEqual(Operation.EvenIfAbsent))
                {
                    mutation.RemoveAll(row, operation.Element);
                    mutation.Add(row, operation.Element, default, RemovedMark);
                    result = isPresent ? 1 : 0;
                }

                return OperationRefusal.None;
            default:
                return OperationRefusal.NotSupported;
        }
    }

    /// <summary>Drops a closed tombstone and the concurrent additions. Every later addition has seen it.</summary>
    internal static void Fold(DotStore store, int slot)
    {
        int row = store[slot].Object;
        store.Objects.Hold(row);
        int other = store.First(row, store.ElementOf(slot));
        while (other >= 0)
        {
            int next = store.Next(other);
            _ = store.Remove(store[other].Dot);
            other = next;
        }

        store.Commit();
        store.Objects.Release(row);
    }
}
