using System;
using System.Buffers.Binary;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sequences;

/// <summary>The entries of lists and trees. They are unmarked, so older versions replicate them too.</summary>
/// <remarks>
/// An item has a value entry, <c>u64 ID, 0 = timestamp | bytes</c>, and a placement. In a list that is <c>u64 ID, 1 =
/// timestamp | key</c>, and the latest wins. In a tree each move is an entry: <c>u64 ID, 1, timestamp = timestamp |
/// u64 parent | key</c>.
/// </remarks>
internal static class SequenceEntries
{
    /// <summary>The parent of a list's items and of a tree's top-level nodes.</summary>
    internal const long Root = 0;

    /// <summary>The parent of a tree's removed nodes.</summary>
    internal const long Trash = 1;

    private const int ElementBytes = sizeof(long) + 1;

    internal static bool IsSequence(ObjectKind kind) => kind is ObjectKind.List or ObjectKind.Tree;

    internal static bool IsValid(ObjectKind kind, ReadOnlySpan<byte> element, ReadOnlySpan<byte> value)
    {
        if (element.Length < ElementBytes || value.Length < LwwRule.TimestampBytes || ItemOf(element) <= Trash)
        {
            return false;
        }

        value = value[LwwRule.TimestampBytes..];
        if (!IsPlacement(element) || kind == ObjectKind.List)
        {
            return element.Length == ElementBytes && (!IsPlacement(element) || PositionKey.IsValid(value));
        }

        return value.Length > sizeof(long) && ItemOf(value) >= Root && PositionKey.IsValid(value[sizeof(long)..]);
    }

    internal static long ItemOf(ReadOnlySpan<byte> element) => BinaryPrimitives.ReadInt64LittleEndian(element);

    internal static bool IsPlacement(ReadOnlySpan<byte> element) => element[sizeof(long)] != 0;

    /// <summary>The slot of an item's current value, or of its placement in a list; -1 if it has none.</summary>
    internal static int Find(DotStore store, int row, long item, bool isPlacement)
    {
        Span<byte> element = stackalloc byte[ElementBytes];
        WriteElement(element, item, isPlacement);
        return LwwRule.Latest(store, row, element);
    }

    /// <summary>Removes an item's values, or its placements in a list.</summary>
    internal static void Remove(Mutation mutation, int row, long item, bool isPlacement)
    {
        Span<byte> element = stackalloc byte[ElementBytes];
        WriteElement(element, item, isPlacement);
        mutation.RemoveAll(row, element);
    }

    /// <summary>Replaces an item's value, or its placement in a list.</summary>
    internal static void Replace(
        Mutation mutation, long item, bool isPlacement, ulong timestamp, ReadOnlySpan<byte> bytes)
    {
        Span<byte> element = stackalloc byte[ElementBytes];
        WriteElement(element, item, isPlacement);
        ByteBuffer value = BeginValue(mutation, timestamp);
        value.Raw(bytes);
        mutation.RemoveAll(mutation.Object, element);
        mutation.Add(mutation.Object, element, value.Written);
    }

    /// <summary>Adds a move to a tree. The timestamp in the element spreads a node's moves over the store's buckets.
    /// </summary>
    internal static void AddMove(Mutation mutation, long item, long parent, ulong timestamp, ReadOnlySpan<byte> key)
    {
        Span<byte> element = stackalloc byte[ElementBytes + sizeof(ulong)];
        WriteElement(element, item, isPlacement: true);
        BinaryPrimitives.WriteUInt64LittleEndian(element[ElementBytes..], timestamp);
        ByteBuffer value = BeginValue(mutation, timestamp);
        BinaryPrimitives.WriteInt64LittleEndian(value.Take(sizeof(long)), parent);
        value.Raw(key);
        mutation.Add(mutation.Object, element, value.Written);
    }

    /// <summary>The next timestamp, but none beyond the transaction's, which would make it invalid. Entries of one
    /// transaction are ordered by their dots.</summary>
    internal static ulong After(Mutation mutation, ulong timestamp) =>
        timestamp < mutation.Timestamp ? timestamp + 1 : timestamp;

    private static ByteBuffer BeginValue(Mutation mutation, ulong timestamp)
    {
        mutation.UsedTimestamp = ulong.Max(mutation.UsedTimestamp, timestamp);
        mutation.Scratch.Clear();
        BinaryPrimitives.WriteUInt64LittleEndian(mutation.Scratch.Take(LwwRule.TimestampBytes), timestamp);
        return mutation.Scratch;
    }

    private static void WriteElement(Span<byte> element, long item, bool isPlacement)
    {
        BinaryPrimitives.WriteInt64LittleEndian(element, item);
        element[sizeof(long)] = isPlacement ? (byte)1 : (byte)0;
    }
}
