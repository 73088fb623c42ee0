using System;

namespace CoreEngine.Protocol.Crdt.Types;

/// <summary>Two-phase sets (2P-Set). A removal leaves a permanent tombstone, so the element never returns.</summary>
internal static class TwoPhaseRule
{
    private const byte RemovedMark = 1;

    /// <summary>
    /// Adds or removes the element. The result is 1 if the set changed, or -1 if it was removed earlier.
    /// </summary>
    internal static OperationRefusal Execute(Mutation mutation, in Operation operation, out long result)
    {
        int row = mutation.Object;
        DotStore store = mutation.Store;
        bool isPresent = Contains(store, row, operation.Element);
        bool isGone = !isPresent && store.First(row, operation.Element) >= 0;
        result = isGone ? -1 : 0;
        switch (operation.Code)
        {
            case OperationCode.Add:
                if (!isPresent && !isGone)
                {
                    mutation.Add(row, operation.Element, default);
                    result = 1;
                }

                return OperationRefusal.None;
            case OperationCode.Remove:
                if (isPresent)
                {
                    mutation.RemoveAll(row, operation.Element);
                    mutation.Add(row, operation.Element, default, RemovedMark);
                    result = 1;
                }

                return OperationRefusal.None;
            default:
                return OperationRefusal.NotSupported;
        }
    }

    /// <summary>Whether the element has an entry and no tombstone.</summary>
    internal static bool Contains(DotStore store, int row, ReadOnlySpan<byte> element)
    {
        bool any = false;
        for (int slot = row < 0 ? -1 : store.First(row, element); slot >= 0; slot = store.Next(slot))
        {
            if (store[slot].Mark != 0)
            {
                return false;
            }

            any = true;
        }

        return any;
    }
}
