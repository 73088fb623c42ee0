using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;

namespace CoreEngine.Protocol.Crdt.Types;

/// <summary>Counts and lists the visible items of an object: elements of a set, fields, or keys of a map.</summary>
/// <remarks>An item's ID is an entry's slot, or for a map the row of a child.</remarks>
internal static class ObjectItems
{
    /// <summary>Smaller objects are sorted for each page instead of keeping an index.</summary>
    private const int IndexedIdsMin = 256;

    /// <summary>Whether the store maintains <see cref="ObjectRow.Visible"/> for this kind.</summary>
    internal static bool IsCounted(ObjectKind kind) => kind
        is ObjectKind.Set or ObjectKind.GrowSet or ObjectKind.TwoPhaseSet or ObjectKind.RemoveWinsSet
        or ObjectKind.LwwMap;

    /// <summary>The number of elements or fields.</summary>
    internal static int Count(DotStore store, int row) => row < 0 ? 0 : store.Objects[row].Visible;

    /// <summary>Whether an element or field is visible.</summary>
    internal static bool Contains(DotStore store, int row, ReadOnlySpan<byte> element) =>
        store.Objects[row].Kind == ObjectKind.LwwMap
            ? LwwRule.Latest(store, row, element) >= 0
            : TwoPhaseRule.Contains(store, row, element);

    /// <summary>The element, field name or key of an item.</summary>
    internal static ReadOnlySpan<byte> KeyOf(DotStore store, int row, int id) =>
        ObjectPath.HoldsObjects(store.Objects[row].Kind) ? store.Objects.NameOf(id) : store.ElementOf(id);

    /// <summary>Lists one ID for each visible item, sorted by key, up to a limit.</summary>
    /// <param name="row">An object that is not hidden, or -1.</param>
    /// <param name="after">Only greater keys are listed; null for all.</param>
    /// <param name="keepsIndex">Keeps the order up to date from now on, so that the next call need not sort.</param>
    internal static List<int> Sorted(DotStore store, int row, byte[]? after, bool keepsIndex, int limit = int.MaxValue)
    {
        if (row < 0)
        {
            return [];
        }

        SortedIds sorted = store.Objects.IndexOf(row) ?? Sort(store, row, keepsIndex);
        int last = -1;
        return sorted.After(after, limit, id =>
        {
            // A key of a map can hold objects of several kinds.
            bool isNext = IsVisible(store, row, id)
                && (last < 0 || !sorted.KeyOf(id).SequenceEqual(sorted.KeyOf(last)));
            last = isNext ? id : last;
            return isNext;
        });
    }

    private static SortedIds Sort(DotStore store, int row, bool keepsIndex)
    {
        ObjectTable objects = store.Objects;
        bool isMap = ObjectPath.HoldsObjects(objects[row].Kind);
        var ids = new List<int>(objects[row].Entries);
        for (int child = objects[row].FirstChild; child != 0; child = objects[child].NextSibling)
        {
            ids.Add(child);
        }

        for (int slot = isMap ? -1 : store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            ids.Add(slot);
        }

        var sorted = new SortedIds(CollectionsMarshal.AsSpan(ids), isMap ? objects.NameOf : store.ElementOf);
        if (keepsIndex && ids.Count >= IndexedIdsMin)
        {
            objects.KeepIndex(row, sorted);
        }

        return sorted;
    }

    private static bool IsVisible(DotStore store, int row, int id)
    {
        ref ObjectRow holder = ref store.Objects[row];
        return holder.Kind switch
        {
            ObjectKind.Root or ObjectKind.Map => MapRule.IsVisible(store, id),
            ObjectKind.UpdateWinsMap =>
                !UpdateWinsRule.IsHidden(store, row, store.Objects.NameOf(id)) && MapRule.IsVisible(store, id),
            _ when holder.Visible == holder.Entries => true,
            ObjectKind.LwwMap => LwwRule.Latest(store, row, store.ElementOf(id)) == id,
            _ => TwoPhaseRule.Contains(store, row, store.ElementOf(id)),
        };
    }
}
