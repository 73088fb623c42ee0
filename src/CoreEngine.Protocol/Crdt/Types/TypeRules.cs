using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Crdt.Custom;
using CoreEngine.Protocol.Crdt.Sequences;
using CoreEngine.Protocol.Crdt.Text;

namespace CoreEngine.Protocol.Crdt.Types;

/// <summary>Dispatches operations and tombstone folding to the rule for each kind of object.</summary>
internal static class TypeRules
{
    /// <summary>Executes one operation on the mutation's object.</summary>
    /// <param name="result">Its meaning depends on the type.</param>
    /// <returns>None on success, even if nothing changed.</returns>
    internal static OperationRefusal Execute(
        Mutation mutation, ObjectTypes types, in Operation operation, out long result)
    {
        if (operation.Code == OperationCode.Import)
        {
            return ClientChangeRule.Execute(mutation, types, operation, out result);
        }

        if (operation.Code == OperationCode.Pack)
        {
            result = 0;
            return DeletedNames.Pack(mutation, operation);
        }

        int row = mutation.Object;
        if (mutation.Store.Objects[row].Parent == 0)
        {
            return ExecuteHere(mutation, types, operation, out result);
        }

        if (UpdateWinsRule.IsHidden(mutation.Store, row))
        {
            if (operation.Code is OperationCode.Remove or OperationCode.Reset or OperationCode.Disable)
            {
                // The object is already hidden. Keep the key's tombstone, which a concurrent update may still beat.
                result = 0;
                return OperationRefusal.None;
            }

            UpdateWinsRule.ClearHidden(mutation, row);
        }

        long changes = mutation.Changes;
        OperationRefusal refusal = ExecuteHere(mutation, types, operation, out result);
        if (mutation.Changes != changes)
        {
            UpdateWinsRule.DropLost(mutation, row);
        }

        return refusal;
    }

    /// <summary>Executes an operation without regard to the enclosing maps.</summary>
    internal static OperationRefusal ExecuteHere(
        Mutation mutation, ObjectTypes types, in Operation operation, out long result)
    {
        result = 0;
        if (operation.Code == OperationCode.Reset)
        {
            OperationRefusal refusal = ResetRule.Validate(mutation, mutation.Object);
            result = refusal == OperationRefusal.None ? ResetRule.Reset(mutation, mutation.Object) : 0;
            return refusal;
        }

        switch (mutation.Store.Objects[mutation.Object].Kind)
        {
            case ObjectKind.GrowCounter:
                return CounterRule.Execute(mutation, operation, mayFall: false, out result);
            case ObjectKind.Counter:
                return CounterRule.Execute(mutation, operation, mayFall: true, out result);
            case ObjectKind.BoundedCounter:
                return BoundedCounterRule.Execute(mutation, operation, out result);
            case ObjectKind.Map:
                return MapRule.Execute(mutation, operation, out result);
            case ObjectKind.UpdateWinsMap:
                return UpdateWinsRule.Execute(mutation, operation, out result);
            case ObjectKind.Text:
                return TextRule.Execute(mutation, operation, out result);
            case ObjectKind.List or ObjectKind.Tree:
                return SequenceRule.Execute(mutation, operation, out result);
            case >= ObjectKind.Custom:
                return types.Execute(mutation, operation, out result);
            default:
                return ExecuteFlat(mutation, operation, out result);
        }
    }

    /// <summary>Sets, flags and registers.</summary>
    private static OperationRefusal ExecuteFlat(Mutation mutation, in Operation operation, out long result)
    {
        switch (mutation.Store.Objects[mutation.Object].Kind)
        {
            case ObjectKind.Set:
            case ObjectKind.GrowSet:
                return SetRule.Execute(mutation, operation, out result);
            case ObjectKind.TwoPhaseSet:
                return TwoPhaseRule.Execute(mutation, operation, out result);
            case ObjectKind.RemoveWinsSet:
                return RemoveWinsRule.Execute(mutation, operation, out result);
            case ObjectKind.EnableWinsFlag:
            case ObjectKind.DisableWinsFlag:
                return FlagRule.Execute(mutation, operation, out result);
            case ObjectKind.LwwRegister:
            case ObjectKind.LwwMap:
                return LwwRule.Execute(mutation, operation, out result);
            case ObjectKind.MvRegister:
            case ObjectKind.MaxRegister:
            case ObjectKind.MinRegister:
                return RegisterRule.Execute(mutation, operation, out result);
            default:
                result = 0;
                return OperationRefusal.NotSupported;
        }
    }

    /// <summary>Whether this kind's tombstones are dropped once they are closed.</summary>
    internal static bool IsFolded(ObjectKind kind) => kind != ObjectKind.TwoPhaseSet;

    /// <summary>
    /// Folds a closed tombstone into the state and drops it. Every replica has it and all concurrent events, and does
    /// this at the same control event.
    /// </summary>
    internal static void Fold(DotStore store, int slot)
    {
        switch (store.Objects[store[slot].Object].Kind)
        {
            case ObjectKind.RemoveWinsSet:
            case ObjectKind.DisableWinsFlag:
                RemoveWinsRule.Fold(store, slot);
                break;
            case ObjectKind.LwwMap:
                LwwRule.Fold(store, slot);
                break;
            case ObjectKind.GrowCounter:
            case ObjectKind.Counter:
                CounterRule.Fold(store, slot);
                break;
            case ObjectKind.UpdateWinsMap:
                UpdateWinsRule.Fold(store, slot);
                break;
            default:
                break;
        }
    }
}
