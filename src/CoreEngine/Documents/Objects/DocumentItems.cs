using System;
using System.Collections.Generic;
using System.Globalization;
using System.Text;
using CoreEngine.IO;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Sequences;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine;

/// <summary>Identifies an item of a list or a node of a tree on every replica, wherever it is moved.</summary>
/// <param name="Value">The ID as a number, which is also the result of the insertion.</param>
public readonly record struct ItemId(long Value)
{
    /// <summary>The parent of a tree's top-level nodes. It is the default value.</summary>
    public static ItemId Root => new(SequenceEntries.Root);

    /// <summary>The parent of the nodes that were removed from a tree.</summary>
    public static ItemId Trash => new(SequenceEntries.Trash);

    /// <summary>Returns a random ID for a new item.</summary>
    public static ItemId New()
    {
        Span<byte> random = stackalloc byte[sizeof(long)];
        Ambient.FillRandom(random);
        return new(long.Max(BitConverter.ToInt64(random) & long.MaxValue, SequenceEntries.Trash + 1));
    }

    /// <summary>The ID in hexadecimal, which can serve as a key for the item's data in a map.</summary>
    public override string ToString() => Value.ToString("x16", CultureInfo.InvariantCulture);
}

/// <summary>Where an item is inserted or moved to. A parent can only be given in a tree.</summary>
/// <remarks>The position is resolved when the change is applied. A replica can apply a remote change between your read
/// and your write, so prefer a neighbour to an index there.</remarks>
public readonly record struct ItemPosition
{
    private readonly SequenceTarget _target;

    private ItemPosition(AnchorKind kind, ItemId anchor, int index) =>
        _target = new SequenceTarget(0, kind, anchor.Value, index);

    /// <summary>Before all siblings.</summary>
    public static ItemPosition First(ItemId parent = default) => new(AnchorKind.Index, parent, 0);

    /// <summary>After all siblings.</summary>
    public static ItemPosition Last(ItemId parent = default) => new(AnchorKind.Last, parent, 0);

    /// <summary>So that the item has this index among its siblings afterwards.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The index is negative.</exception>
    public static ItemPosition At(int index, ItemId parent = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(index);
        return new(AnchorKind.Index, parent, index);
    }

    /// <summary>Directly after another item, under the same parent.</summary>
    public static ItemPosition After(ItemId sibling) => new(AnchorKind.After, sibling, 0);

    /// <summary>Directly before another item, under the same parent.</summary>
    public static ItemPosition Before(ItemId sibling) => new(AnchorKind.Before, sibling, 0);

    internal SequenceTarget For(ItemId item) => _target with { Item = item.Value };
}

/// <summary>An item of a list or a node of a tree, as it was read.</summary>
/// <param name="Id">The item's ID.</param>
/// <param name="Parent"><see cref="ItemId.Root"/> in a list.</param>
/// <param name="Index">Its index among its siblings.</param>
/// <param name="ChildCount">The number of its children; 0 in a list.</param>
/// <param name="Value">A copy of its value.</param>
public readonly record struct DocumentItem(
    ItemId Id, ItemId Parent, int Index, int ChildCount, ReadOnlyMemory<byte> Value)
{
    /// <summary>The value as UTF-8 text. Invalid UTF-8 becomes U+FFFD.</summary>
    public string Text => Encoding.UTF8.GetString(Value.Span);

    internal static int CountUnder(DotStore store, int row, ItemId parent) =>
        SequenceIndex.Of(store, row).Find(parent.Value)?.ChildCount ?? 0;

    internal static IReadOnlyList<DocumentItem> Under(
        DotStore store, int row, ItemId parent, int start, int count, Predicate<long>? fits = null)
    {
        SequenceNode? node = SequenceIndex.Of(store, row).Find(parent.Value);
        count = int.Clamp((node?.ChildCount ?? 0) - start, 0, count);
        long bytes = count * Documents.ObjectScans.ItemOverheadBytes;
        for (int i = 0; i < count && fits is not null; i++)
        {
            bytes += store[SequenceEntries.Find(store, row, node!.ChildAt(start + i)!.Id, isPlacement: false)].Length;
        }

        var items = new DocumentItem[fits?.Invoke(bytes) == false ? 0 : count];
        for (int i = 0; i < items.Length; i++)
        {
            items[i] = Of(store, row, node!.ChildAt(start + i)!, start + i);
        }

        return items;
    }

    internal static DocumentItem? Find(DotStore store, int row, ItemId id) =>
        SequenceIndex.Of(store, row).Find(id.Value) is { Parent: not null } node
            ? Of(store, row, node, node.Index)
            : null;

    internal static void VerifyRange(int start, int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(start);
        ArgumentOutOfRangeException.ThrowIfNegative(count);
    }

    private static DocumentItem Of(DotStore store, int row, SequenceNode node, int index) => new(
        new ItemId(node.Id),
        new ItemId(node.Parent!.Id),
        index,
        node.ChildCount,
        LwwRule.ValueOf(store, SequenceEntries.Find(store, row, node.Id, isPlacement: false)).ToArray());
}
