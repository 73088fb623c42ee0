using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine.Protocol.Crdt.Clients;

/// <summary>Identifies a client's entry by content, since only the importing replica assigns its dot.</summary>
internal static class EntryContent
{
    /// <summary>Values of this kind begin with a timestamp, which a replica may lower.</summary>
    internal static bool HasTimestamp(ObjectKind kind) =>
        kind is ObjectKind.LwwRegister or ObjectKind.LwwMap or ObjectKind.List or ObjectKind.Tree;

    /// <summary>Whether entries of this kind have no value. Clients tag them, so that equal additions differ.</summary>
    internal static bool IsTagged(ObjectKind kind) => kind is >= ObjectKind.EnableWinsFlag
        and <= ObjectKind.RemoveWinsSet;

    /// <summary>The entry's timestamp, or 0 if its kind has none.</summary>
    internal static ulong TimestampOf(DotStore store, int slot) =>
        HasTimestamp(store.Objects[store[slot].Object].Kind) ? LwwRule.TimestampOf(store.ValueOf(slot)) : 0;

    /// <summary>A hash of what stays the same when the entry is imported.</summary>
    /// <param name="tag">The tag that an untagged entry of a set or flag is about to get.</param>
    internal static ulong HashOf(DotStore store, int slot, ReadOnlySpan<byte> tag = default)
    {
        int row = store[slot].Object;
        ObjectKind kind = store.Objects[row].Kind;
        ReadOnlySpan<byte> value = store.ValueOf(slot);
        value = kind == ObjectKind.UpdateWinsMap ? default
            : HasTimestamp(kind) ? value[LwwRule.TimestampBytes..]
            : IsTagged(kind) && value.IsEmpty ? tag
            : value;
        ulong seed = StateHash.Of(store.Objects.NameOf(row), ((ulong)kind << 8) | store[slot].Mark);
        return StateHash.Of(value, StateHash.Of(store.ElementOf(slot), seed));
    }

    /// <summary>The slots of all entries under a key of a map.</summary>
    internal static List<int> Under(DotStore store, int map, ReadOnlySpan<byte> key)
    {
        var slots = new List<int>();
        for (int kind = 0; store.Objects.TryNext(map, key, ref kind, out int row);)
        {
            Collect(store, row, slots);
        }

        return slots;
    }

    /// <summary>Adds the slots of the entries of an object and of all that it holds.</summary>
    internal static void Collect(DotStore store, int row, List<int> slots)
    {
        for (int slot = store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            slots.Add(slot);
        }

        for (int child = store.Objects[row].FirstChild; child != 0; child = store.Objects[child].NextSibling)
        {
            Collect(store, child, slots);
        }
    }
}
