using System;

namespace CoreEngine.Protocol.Crdt.Types;

/// <summary>Maps of objects (OR-Map with reset-remove). A key exists while any of its objects has content.</summary>
internal static class MapRule
{
    /// <summary>Removes the observed content of every kind under a key. The result is the number of entries.</summary>
    internal static OperationRefusal Execute(Mutation mutation, in Operation operation, out long result)
    {
        result = 0;
        if (operation.Code != OperationCode.Remove || operation.Element.Length > CrdtLimits.NameBytesMax)
        {
            return OperationRefusal.NotSupported;
        }

        DotStore store = mutation.Store;
        for (int kind = 0; store.Objects.TryNext(mutation.Object, operation.Element, ref kind, out int row);)
        {
            OperationRefusal refusal = ResetRule.Validate(mutation, row);
            if (refusal != OperationRefusal.None)
            {
                return refusal;
            }

            result += ResetRule.Reset(mutation, row);
        }

        return OperationRefusal.None;
    }

    /// <summary>
    /// Whether an object has content that no removed key hides. Does not check its ancestors: see
    /// <see cref="UpdateWinsRule.IsHidden(DotStore, int)"/>.
    /// </summary>
    internal static bool IsVisible(DotStore store, int row)
    {
        ObjectTable objects = store.Objects;
        if (row < 0 || objects[row].Weight == 0 || !ObjectPath.HoldsObjects(objects[row].Kind))
        {
            return row >= 0 && objects[row].Weight > 0;
        }

        for (int child = objects[row].FirstChild; child != 0; child = objects[child].NextSibling)
        {
            bool isHidden = objects[row].Kind == ObjectKind.UpdateWinsMap
                && UpdateWinsRule.IsHidden(store, row, objects.NameOf(child));
            if (!isHidden && IsVisible(store, child))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// The number of visible kinds under a key. More than one is a conflict, which the reader resolves.
    /// </summary>
    internal static int KindsAt(DotStore store, int map, ReadOnlySpan<byte> key)
    {
        int count = 0;
        for (int kind = 0; TryNextAt(store, map, key, ref kind);)
        {
            count++;
        }

        return count;
    }

    /// <summary>Enumerates the visible kinds of object under a key.</summary>
    /// <param name="map">The map's row; -1 if it does not exist.</param>
    /// <param name="kind">The cursor: initially 0, then the kind found.</param>
    internal static bool TryNextAt(DotStore store, int map, ReadOnlySpan<byte> key, ref int kind)
    {
        while (map >= 0 && store.Objects.TryNext(map, key, ref kind, out int row))
        {
            if (IsVisible(store, row))
            {
                return true;
            }
        }

        return false;
    }
}
