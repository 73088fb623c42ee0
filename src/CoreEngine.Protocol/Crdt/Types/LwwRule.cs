using System;
using System.Buffers.Binary;

namespace CoreEngine.Protocol.Crdt.Types;

/// <summary>
/// Last-writer-wins registers and maps, ordered by HLC timestamp and then by actor. A value starts with its 8-byte
/// timestamp. A removed key keeps a tombstone until the removal is closed.
/// </summary>
/// <remarks>There are no further ties: each write removes its actor's previous one.</remarks>
internal static class LwwRule
{
    internal const int TimestampBytes = 8;
    private const byte RemovedMark = 1;

    /// <summary>Writes or removes a value. The result is 1 if there was one before.</summary>
    internal static OperationRefusal Execute(Mutation mutation, in Operation operation, out long result)
    {
        int row = mutation.Object;
        bool isMap = mutation.Store.Objects[row].Kind == ObjectKind.LwwMap;
        result = 0;
        if ((!isMap && !operation.Element.IsEmpty)
            || operation.Code is not (OperationCode.Assign or OperationCode.Remove))
        {
            return OperationRefusal.NotSupported;
        }

        bool isPresent = Latest(mutation.Store, row, operation.Element) >= 0;
        result = isPresent ? 1 : 0;
        bool isRemoval = operation.Code == OperationCode.Remove;
        if (isRemoval && !isPresent)
        {
            return OperationRefusal.None;
        }

        mutation.RemoveAll(row, operation.Element);
        mutation.UsedTimestamp = ulong.Max(mutation.UsedTimestamp, mutation.WriteTimestamp);
        mutation.Scratch.Clear();
        BinaryPrimitives.WriteUInt64LittleEndian(mutation.Scratch.Take(TimestampBytes), mutation.WriteTimestamp);
        mutation.Scratch.Raw(isRemoval ? default : operation.Value);
        mutation.Add(row, operation.Element, mutation.Scratch.Written, isRemoval ? RemovedMark : (byte)0);
        return OperationRefusal.None;
    }

    /// <summary>The slot of a key's visible entry; -1 if there is none.</summary>
    internal static int Latest(DotStore store, int row, ReadOnlySpan<byte> element)
    {
        int latest = Winner(store, row, element);
        return latest >= 0 && store[latest].Mark == 0 ? latest : -1;
    }

    /// <summary>The value of an entry, without its timestamp.</summary>
    internal static ReadOnlySpan<byte> ValueOf(DotStore store, int slot) => store.ValueOf(slot)[TimestampBytes..];

    internal static ulong TimestampOf(ReadOnlySpan<byte> value) => BinaryPrimitives.ReadUInt64LittleEndian(value);

    /// <summary>Drops a closed tombstone. If it is the winner, also drops the entries that it beat.</summary>
    internal static void Fold(DotStore store, int slot)
    {
        int row = store[slot].Object;
        if (Winner(store, row, store.ElementOf(slot)) == slot)
        {
            RemoveWinsRule.Fold(store, slot);
            return;
        }

        store.Objects.Hold(row);
        _ = store.Remove(store[slot].Dot);
        store.Commit();
        store.Objects.Release(row);
    }

    private static int Winner(DotStore store, int row, ReadOnlySpan<byte> element)
    {
        int winner = row < 0 ? -1 : store.First(row, element);
        for (int slot = winner; slot >= 0; slot = store.Next(slot))
        {
            winner = IsLater(store, slot, winner) ? slot : winner;
        }

        return winner;
    }

    private static bool IsLater(DotStore store, int slot, int other)
    {
        ReadOnlySpan<byte> value = store.ValueOf(slot);
        ReadOnlySpan<byte> held = store.ValueOf(other);
        int order = TimestampOf(value).CompareTo(TimestampOf(held));
        order = order != 0 ? order : store[slot].Dot.CompareTo(store[other].Dot);
        return order > 0;
    }
}
