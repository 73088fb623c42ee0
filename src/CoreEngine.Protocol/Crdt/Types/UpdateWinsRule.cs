using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Types;

/// <summary>
/// Maps in which an update wins over a concurrent removal of its key, which then keeps all its content.
/// </summary>
/// <remarks>
/// A removal deletes nothing. It writes a tombstone whose value is a version vector of the entries seen under the key,
/// and the key is hidden while that vector covers all of them. An update to a hidden key first clears the hidden
/// content; an update to a visible key drops the tombstones that lost. Once a removal is closed, its tombstone and any
/// content that it hides are dropped.
/// </remarks>
internal static class UpdateWinsRule
{
    private const byte RemovedMark = 1;

    /// <summary>Removes a key; the result is how many entries were under it.</summary>
    internal static OperationRefusal Execute(Mutation mutation, in Operation operation, out long result)
    {
        result = 0;
        return operation.Code == OperationCode.Remove
            ? Remove(mutation, operation.Element, out result)
            : OperationRefusal.NotSupported;
    }

    /// <inheritdoc cref="Execute"/>
    internal static OperationRefusal Remove(Mutation mutation, ReadOnlySpan<byte> key, out long result)
    {
        result = 0;
        if (key.Length > CrdtLimits.NameBytesMax)
        {
            return OperationRefusal.NotSupported;
        }

        DotStore store = mutation.Store;
        int map = mutation.Object;
        if (IsHidden(store, map, key))
        {
            return OperationRefusal.None;
        }

        List<ulong> seen = mutation.Dots;
        seen.Clear();
        for (int kind = 0; store.Objects.TryNext(map, key, ref kind, out int row);)
        {
            OperationRefusal refusal = ResetRule.Validate(mutation, row, isHidden: true);
            if (refusal != OperationRefusal.None)
            {
                return refusal;
            }

            Collect(store, row, seen);
        }

        if (seen.Count == 0)
        {
            return OperationRefusal.None;
        }

        seen.Sort();
        WritePast(seen, mutation.Scratch);
        if (mutation.Scratch.Length > CrdtLimits.ValueBytesMax)
        {
            return OperationRefusal.TooLarge;
        }

        mutation.RemoveAll(map, key);
        mutation.Add(map, key, mutation.Scratch.Written, RemovedMark);
        result = seen.Count;
        return OperationRefusal.None;
    }

    /// <summary>Whether the object or an ancestor is under a removed key.</summary>
    internal static bool IsHidden(DotStore store, int row)
    {
        ObjectTable objects = store.Objects;
        for (int at = row; at > 0; at = objects[at].Parent)
        {
            int parent = objects[at].Parent;
            if (objects[parent].Kind == ObjectKind.UpdateWinsMap && IsHidden(store, parent, objects.NameOf(at)))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Whether the key was removed and has no concurrent update.</summary>
    internal static bool IsHidden(DotStore store, int map, ReadOnlySpan<byte> key)
    {
        for (int slot = store.First(map, key); slot >= 0; slot = store.Next(slot))
        {
            if (Covers(store, slot))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Deletes the hidden content of the keys above an object, before the object is changed.</summary>
    internal static void ClearHidden(Mutation mutation, int row)
    {
        DotStore store = mutation.Store;
        ObjectTable objects = store.Objects;
        for (int at = row; at != 0; at = objects[at].Parent)
        {
            int map = objects[at].Parent;
            if (objects[map].Kind == ObjectKind.UpdateWinsMap && IsHidden(store, map, objects.NameOf(at)))
            {
                for (int kind = 0; objects.TryNext(map, objects.NameOf(at), ref kind, out int child);)
                {
                    _ = ResetRule.Reset(mutation, child);
                }

                mutation.RemoveAll(map, objects.NameOf(at));
            }
        }
    }

    /// <summary>Drops the tombstones of the keys above an object, after the object was changed.</summary>
    internal static void DropLost(Mutation mutation, int row)
    {
        ObjectTable objects = mutation.Store.Objects;
        for (int at = row; at != 0; at = objects[at].Parent)
        {
            if (objects[objects[at].Parent].Kind == ObjectKind.UpdateWinsMap)
            {
                mutation.RemoveAll(objects[at].Parent, objects.NameOf(at));
            }
        }
    }

    /// <summary>Drops a closed tombstone, and the key's content if the removal won.</summary>
    internal static void Fold(DotStore store, int slot)
    {
        int map = store[slot].Object;
        store.Objects.Hold(map);
        if (Covers(store, slot))
        {
            var hidden = new List<ulong>();
            for (int kind = 0; store.Objects.TryNext(map, store.ElementOf(slot), ref kind, out int row);)
            {
                Collect(store, row, hidden);
            }

            foreach (ulong dot in hidden)
            {
                _ = store.Remove(dot);
            }
        }

        _ = store.Remove(store[slot].Dot);
        store.Commit();
        store.Objects.Release(map);
    }

    /// <summary>Whether a tombstone is well formed: a key and an encoded <see cref="VersionVector"/>.</summary>
    internal static bool IsRemoval(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        if (key.Length > CrdtLimits.NameBytesMax)
        {
            return false;
        }

        var reader = new ByteReader(value);
        bool read = reader.TryCount(CrdtLimits.ActorsMax + 1, 2, out int count);
        ulong actor = 0;
        for (int i = 0; i < count && read; i++)
        {
            read = reader.TryVarint(out ulong gap) && gap <= CrdtLimits.ActorsMax
                && reader.TryVarint(out ulong sequence) && sequence is > 0 and <= Dot.SequenceMax;
            actor += gap + (i > 0 ? 1UL : 0);
            read &= actor <= CrdtLimits.ActorsMax;
        }

        return read && reader.IsAtEnd;
    }

    private static void WritePast(List<ulong> dots, ByteBuffer target)
    {
        int actors = 0;
        for (int i = 0; i < dots.Count; i++)
        {
            actors += IsLastOfActor(dots, i) ? 1 : 0;
        }

        target.Clear();
        target.Varint((ulong)actors);
        ulong next = 0;
        for (int i = 0; i < dots.Count; i++)
        {
            if (IsLastOfActor(dots, i))
            {
                target.Varint((dots[i] >> Dot.SequenceBits) - next);
                target.Varint(dots[i] & Dot.SequenceMax);
                next = (dots[i] >> Dot.SequenceBits) + 1;
            }
        }
    }

    private static bool IsLastOfActor(List<ulong> dots, int at) =>
        at == dots.Count - 1 || dots[at] >> Dot.SequenceBits != dots[at + 1] >> Dot.SequenceBits;

    /// <summary>Whether a tombstone's vector covers every entry under its key.</summary>
    private static bool Covers(DotStore store, int slot)
    {
        int map = store[slot].Object;
        for (int kind = 0; store.Objects.TryNext(map, store.ElementOf(slot), ref kind, out int row);)
        {
            if (!Covers(store, store.ValueOf(slot), row))
            {
                return false;
            }
        }

        return true;
    }

    private static bool Covers(DotStore store, ReadOnlySpan<byte> past, int row)
    {
        for (int slot = store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            // Tombstones of removals and resets do not count as updates.
            if (store[slot].Mark == 0 && !Covers(past, store[slot].Dot))
            {
                return false;
            }
        }

        for (int child = store.Objects[row].FirstChild; child != 0; child = store.Objects[child].NextSibling)
        {
            if (store.Objects[child].Weight > 0 && !Covers(store, past, child))
            {
                return false;
            }
        }

        return true;
    }

    private static bool Covers(ReadOnlySpan<byte> past, ulong dot)
    {
        var reader = new ByteReader(past);
        _ = reader.TryVarint(out _);
        ulong next = 0;
        while (reader.TryVarint(out ulong gap) && reader.TryVarint(out ulong sequence))
        {
            if (next + gap == dot >> Dot.SequenceBits)
            {
                return (dot & Dot.SequenceMax) <= sequence;
            }

            next += gap + 1;
        }

        return false;
    }

    private static void Collect(DotStore store, int row, List<ulong> dots)
    {
        for (int slot = store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            if (store[slot].Mark == 0)
            {
                dots.Add(store[slot].Dot);
            }
        }

        for (int child = store.Objects[row].FirstChild; child != 0; child = store.Objects[child].NextSibling)
        {
            Collect(store, child, dots);
        }
    }
}
