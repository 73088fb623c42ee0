namespace CoreEngine.Protocol.Crdt.Types;

/// <summary>Add-wins sets (OR-Set, Shapiro and others 2011) and grow-only sets.</summary>
internal static class SetRule
{
    /// <summary>Adds or removes the element; the result is 1 when that changed the set.</summary>
    internal static OperationRefusal Execute(Mutation mutation, in Operation operation, out long result)
    {
        int row = mutation.Object;
        bool isPresent = mutation.Store.First(row, operation.Element) >= 0;
        bool grows = mutation.Store.Objects[row].Kind == ObjectKind.GrowSet;
        result = 0;
        switch (operation.Code)
        {
            case OperationCode.Add when grows && isPresent:
                return OperationRefusal.None;
            case OperationCode.Add:
                // Replace the observed dots with a new one, which a concurrent removal has not seen.
                mutation.RemoveAll(row, operation.Element);
                mutation.Add(row, operation.Element, default);
                result = isPresent ? 0 : 1;
                return OperationRefusal.None;
            case OperationCode.Remove when !grows:
                mutation.RemoveAll(row, operation.Element);
                result = isPresent ? 1 : 0;
                return OperationRefusal.None;
            default:
                return OperationRefusal.NotSupported;
        }
    }
}
