using System;

namespace CoreEngine.Protocol.Crdt.Types;

/// <summary>Flags, stored as add-wins or remove-wins sets of the empty element.</summary>
internal static class FlagRule
{
    private const byte OffMark = 1;

    /// <summary>Sets the flag. The result is 1 if it changed.</summary>
    internal static OperationRefusal Execute(Mutation mutation, in Operation operation, out long result)
    {
        int row = mutation.Object;
        bool wasOn = IsOn(mutation.Store, row);
        result = 0;
        if (operation.Code is not (OperationCode.Enable or OperationCode.Disable))
        {
            return OperationRefusal.NotSupported;
        }

        bool turnsOn = operation.Code == OperationCode.Enable;
        result = wasOn == turnsOn ? 0 : 1;
        if (!turnsOn && !wasOn && !operation.Value.SequenceEqual(Operation.EvenIfAbsent))
        {
            return OperationRefusal.None;
        }

        mutation.RemoveAll(row, default);
        if (turnsOn)
        {
            mutation.Add(row, default, default);
        }
        else if (mutation.Store.Objects[row].Kind == ObjectKind.DisableWinsFlag)
        {
            mutation.Add(row, default, default, OffMark);
        }

        return OperationRefusal.None;
    }

    internal static bool IsOn(DotStore store, int row) => TwoPhaseRule.Contains(store, row, default);
}
