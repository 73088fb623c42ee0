using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>Stores a text's entries. It interprets no offsets, so an operation can be retried, or replayed under
/// another actor, without changing its meaning.</summary>
/// <remarks>Add stores a batch or a part of a snapshot. Remove names a snapshot's key, and in its value the keys that
/// the snapshot replaces. Without a key, it removes the snapshots that have lost their anchor.</remarks>
internal static class TextRule
{
    [ThreadStatic]
    private static TextUpdate? _decoder;

    internal static OperationRefusal Execute(Mutation mutation, in Operation operation, out long result)
    {
        result = 0;
        ReadOnlySpan<byte> key = operation.Element;
        switch (operation.Code)
        {
            case OperationCode.Add when !key.IsEmpty && IsValid(key, operation.Value):
                Add(mutation, key, operation.Value);
                return OperationRefusal.None;
            case OperationCode.Remove when TextKey.IsValid(key) && key[0] == TextKey.Part:
                return IsComplete(mutation.Store, mutation.Object, key)
                    ? Remove(mutation, operation.Value)
                    : OperationRefusal.None;
            case OperationCode.Remove when key.IsEmpty && operation.Value.IsEmpty:
                OrphansOf(mutation.Store, mutation.Object).ForEach(mutation.Remove);
                return OperationRefusal.None;
            default:
                return OperationRefusal.Malformed;
        }
    }

    internal static bool IsValid(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) => key.IsEmpty
        ? value.Length == TextKey.ShortBytes
        : TextKey.IsValid(key) && (key[0] != TextKey.Batch || (_decoder ??= new()).TryRead(value));

    /// <summary>The number of characters that a batch deletes.</summary>
    internal static long DeletedBy(ReadOnlySpan<byte> batch)
    {
        long count = 0;
        _ = (_decoder ??= new()).TryRead(batch);
        foreach (TextEdit edit in _decoder.Edits)
        {
            count += edit.Kind == EditKind.Delete ? edit.Length : 0;
        }

        return count;
    }

    internal static bool OnlyDeletes(ReadOnlySpan<byte> batch) =>
        (_decoder ??= new()).TryRead(batch) && _decoder.Edits.TrueForAll(static edit => edit.Kind == EditKind.Delete);

    internal static bool IsPart(DotStore store, int slot) =>
        store.Objects[store[slot].Object].Kind == ObjectKind.Text && store[slot].ElementLength == TextKey.PartBytes;

    /// <summary>The parts of snapshots that were concurrent with a reset, by dot, so that a replay agrees.</summary>
    internal static List<int> OrphansOf(DotStore store, int row)
    {
        var slots = new List<int>();
        for (int slot = row < 0 ? -1 : store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            if (IsPart(store, slot) && !IsAnchored(store, row, store.ElementOf(slot)))
            {
                slots.Add(slot);
            }
        }

        slots.Sort((one, other) => store[one].Dot.CompareTo(store[other].Dot));
        return slots;
    }

    private static void Add(Mutation mutation, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        (DotStore store, int row) = (mutation.Store, mutation.Object);
        if (store.First(row, key) >= 0 || (key[0] == TextKey.Part && !IsAnchored(store, row, key)))
        {
            return;
        }

        if (key[0] == TextKey.Batch && store.First(row, default) < 0)
        {
            mutation.Add(row, default, key);
        }

        mutation.Add(row, key, value);
    }

    private static bool IsAnchored(DotStore store, int row, ReadOnlySpan<byte> part)
    {
        int slot = store.First(row, default);
        while (slot >= 0 && !store.ValueOf(slot).SequenceEqual(TextKey.AnchorOf(part)))
        {
            slot = store.Next(slot);
        }

        return slot >= 0;
    }

    private static bool IsComplete(DotStore store, int row, ReadOnlySpan<byte> snapshot)
    {
        Span<byte> key = stackalloc byte[TextKey.PartBytes];
        snapshot.CopyTo(key);
        bool isComplete = IsAnchored(store, row, key);
        for (int part = 0; isComplete && part < TextKey.PartsOf(key); part++)
        {
            TextKey.SetPart(key, part);
            isComplete = store.First(row, key) >= 0;
        }

        return isComplete;
    }

    private static OperationRefusal Remove(Mutation mutation, ReadOnlySpan<byte> keys)
    {
        var reader = new ByteReader(keys);
        while (!reader.IsAtEnd)
        {
            if (!reader.TryBytes(TextKey.PartBytes, out ReadOnlySpan<byte> key) || !TextKey.IsValid(key))
            {
                return OperationRefusal.Malformed;
            }

            mutation.RemoveAll(mutation.Object, key);
        }

        return OperationRefusal.None;
    }
}
