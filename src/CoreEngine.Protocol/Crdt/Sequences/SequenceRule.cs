using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine.Protocol.Crdt.Sequences;

/// <summary>How an operation names the position of an item.</summary>
internal enum AnchorKind : byte
{
    /// <summary>At an index among the anchor's children.</summary>
    Index = 0,

    /// <summary>As the anchor's last child.</summary>
    Last = 1,

    After = 2,

    Before = 3,
}

/// <summary>The element of an operation on a list or tree: <c>i64 item | i64 anchor | i32 index | u8 kind</c>.
/// </summary>
internal readonly record struct SequenceTarget(long Item, AnchorKind Kind = default, long Anchor = 0, int Index = 0)
{
    internal const int Bytes = 21;

    internal static SequenceTarget Read(ReadOnlySpan<byte> source) => new(
        BinaryPrimitives.ReadInt64LittleEndian(source),
        (AnchorKind)source[20],
        BinaryPrimitives.ReadInt64LittleEndian(source[8..]),
        BinaryPrimitives.ReadInt32LittleEndian(source[16..]));

    internal void Write(Span<byte> target)
    {
        BinaryPrimitives.WriteInt64LittleEndian(target, Item);
        BinaryPrimitives.WriteInt64LittleEndian(target[8..], Anchor);
        BinaryPrimitives.WriteInt32LittleEndian(target[16..], Index);
        target[20] = (byte)Kind;
    }
}

/// <summary>Inserts, moves, writes and removes the items of lists and trees.</summary>
internal static class SequenceRule
{
    /// <summary>A key of up to this length is never replaced. Longer ones are, if that saves as much.</summary>
    private const int KeyGrowthMax = 128;

    /// <summary>Next to a shorter key, no pattern of insertions is looked for.</summary>
    private const int PatternKeyMin = 24;

    /// <summary>How many neighbours on each side get new keys then.</summary>
    private const int SpreadItems = 256;

    /// <summary>The result of an insertion is the item's ID. Other results are 1 if something changed.</summary>
    internal static OperationRefusal Execute(Mutation mutation, in Operation operation, out long result)
    {
        result = 0;
        SequenceTarget target = operation.Element.Length == SequenceTarget.Bytes
            ? SequenceTarget.Read(operation.Element)
            : default;
        if (target.Item <= SequenceEntries.Trash || target.Kind > AnchorKind.Before)
        {
            return OperationRefusal.Malformed;
        }

        SequenceIndex index = SequenceIndex.Of(mutation.Store, mutation.Object);
        SequenceNode? item = index.Find(target.Item);
        long changes = mutation.Changes;
        OperationRefusal refusal = operation.Code switch
        {
            OperationCode.Insert => item is null ? Insert(mutation, index, target, operation.Value) : default,
            OperationCode.Remove => item is null ? default : Remove(mutation, index, item),
            OperationCode.Move or OperationCode.Assign when item is null => OperationRefusal.ItemNotFound,
            OperationCode.Move => Place(mutation, index, target),
            OperationCode.Assign => Assign(mutation, index, item!, operation.Value),
            _ => OperationRefusal.NotSupported,
        };
        if (refusal == OperationRefusal.None && mutation.Changes != changes)
        {
            result = operation.Code == OperationCode.Insert ? target.Item : 1;
            SequenceGarbage.Collect(mutation, mutation.Object, writes: 1);
        }

        return refusal;
    }

    private static OperationRefusal Insert(
        Mutation mutation, SequenceIndex index, SequenceTarget target, ReadOnlySpan<byte> value)
    {
        OperationRefusal refusal = Place(mutation, index, target);
        if (refusal == OperationRefusal.None)
        {
            SequenceEntries.Replace(mutation, target.Item, isPlacement: false, mutation.WriteTimestamp, value);
        }

        return refusal;
    }

    private static OperationRefusal Remove(Mutation mutation, SequenceIndex index, SequenceNode item)
    {
        if (index.Moves is not null)
        {
            return item.Parent == index.Trash
                ? OperationRefusal.None
                : Place(mutation, index, item.Id, index.Trash, index.Trash.ChildCount);
        }

        SequenceEntries.Remove(mutation, mutation.Object, item.Id, isPlacement: false);
        SequenceEntries.Remove(mutation, mutation.Object, item.Id, isPlacement: true);
        return OperationRefusal.None;
    }

    private static OperationRefusal Assign(
        Mutation mutation, SequenceIndex index, SequenceNode item, ReadOnlySpan<byte> value)
    {
        SequenceEntries.Replace(mutation, item.Id, isPlacement: false, mutation.WriteTimestamp, value);

        // The item outlives a concurrent removal from a list or purge of the trash, so its placement must too.
        bool isAtRisk = index.Moves is not { } moves
            || (!mutation.IsLegacy && SequenceGarbage.MayPurge(index)
                && moves.IsWithin(item.Id, SequenceEntries.Trash));
        return isAtRisk && item.Key.Length > 0
            ? Write(mutation, index, item.Id, item.Parent!, item.Key, isMove: false)
            : OperationRefusal.None;
    }

    private static OperationRefusal Place(Mutation mutation, SequenceIndex index, SequenceTarget target)
    {
        SequenceNode? anchor = index.Find(target.Anchor);
        SequenceNode? parent = target.Kind is AnchorKind.After or AnchorKind.Before ? anchor?.Parent : anchor;
        if (parent is null || parent == index.Trash || (index.Moves is null && parent != index.Root))
        {
            return OperationRefusal.ItemNotFound;
        }

        var siblings = new Siblings(parent, index.Find(target.Item));
        int at = target.Kind switch
        {
            AnchorKind.Index => target.Index,
            AnchorKind.Last => siblings.Count,
            AnchorKind.After when anchor!.Id != target.Item => siblings.IndexOf(anchor) + 1,
            _ => siblings.IndexOf(anchor!),
        };
        return at < 0 || at > siblings.Count ? OperationRefusal.ItemNotFound
            : index.Moves?.IsWithin(parent.Id, target.Item) == true ? OperationRefusal.MoveIntoItself
            : Place(mutation, index, target.Item, parent, at);
    }

    /// <param name="at">The index among the parent's other children.</param>
    private static OperationRefusal Place(
        Mutation mutation, SequenceIndex index, long item, SequenceNode parent, int at)
    {
        var siblings = new Siblings(parent, index.Find(item));
        byte[] low = siblings.KeyAt(at - 1);
        int turn = mutation.IsLegacy || low.Length < PatternKeyMin ? 0 : PredictTurn(mutation, index, siblings, at);

        // Concurrent changes can leave equal keys, which have no room between them.
        int end = at;
        while (end < siblings.Count && siblings.KeyAt(end).AsSpan().SequenceEqual(low))
        {
            end++;
        }

        int start = at;
        var keys = new List<byte[]>(1);
        while (keys.Count <= end - at)
        {
            keys.Add(PositionKey.Between(low, siblings.KeyAt(end), mutation.WriterTag, turn));
            low = keys[^1];
        }

        if (keys[0].Length > KeyGrowthMax)
        {
            (int first, int last) = mutation.IsLegacy
                ? (int.Max(0, at - SpreadItems), int.Min(siblings.Count, end + SpreadItems))
                : (at - siblings.LongKeys(at - 1, -1), end + siblings.LongKeys(end, 1));
            (byte[] below, byte[] above) = (siblings.KeyAt(first - 1), siblings.KeyAt(last));
            if (keys[0].Length > KeyGrowthMax + PositionKey.Spread(below, above, mutation.WriterTag, 1, 0)[0].Length)
            {
                start = first;
                keys.Clear();
                keys.AddRange(PositionKey.Spread(below, above, mutation.WriterTag, last - first + 1, at - first));
            }
        }

        OperationRefusal refusal = OperationRefusal.None;
        for (int i = start; i < start + keys.Count && refusal == OperationRefusal.None; i++)
        {
            long id = i == at ? item : siblings.At(i < at ? i : i - 1)!.Id;
            refusal = Write(mutation, index, id, parent, keys[i - start], isMove: i == at);
        }

        return refusal;
    }

    /// <summary>Predicts whether the next insertion comes after (1) or before (-1) this one, if the last 32 turns
    /// repeat earlier ones; otherwise 0. It reads only entries, so that a replay chooses the same key.</summary>
    private static int PredictTurn(Mutation mutation, SequenceIndex index, Siblings siblings, int at)
    {
        // Going outwards, the newer neighbour is the previous insertion. A bit is 1 if the next one went after it.
        (ulong turns, int low, int high) = (0, at - 1, at);
        for (int bit = 0; bit < 64; bit++)
        {
            bool isAfter = PlacedAt(low).CompareTo(PlacedAt(high)) > 0;
            (turns, low, high) = isAfter ? (turns | (1UL << bit), low - 1, high) : (turns, low, high + 1);
        }

        for (int period = 1; period <= 32; period++)
        {
            if ((turns ^ (turns >> period)) << 32 == 0)
            {
                return ((turns >> (period - 1)) & 1) == 1 ? 1 : -1;
            }
        }

        return 0;

        (ulong Timestamp, ulong Dot) PlacedAt(int place)
        {
            DotStore store = mutation.Store;
            int slot = siblings.At(place) is not { } node ? -1
                : index.Moves?.CurrentOf(node.Id) is { } move ? store.Find(move.Dot)
                : SequenceEntries.Find(store, mutation.Object, node.Id, isPlacement: true);
            return slot < 0 ? default : (LwwRule.TimestampOf(store.ValueOf(slot)), store[slot].Dot);
        }
    }

    /// <param name="isMove">If not, it sorts just after the item's placement, so that a concurrent move wins.</param>
    private static OperationRefusal Write(
        Mutation mutation, SequenceIndex index, long item, SequenceNode parent, byte[] key, bool isMove)
    {
        if (!PositionKey.IsValid(key))
        {
            return OperationRefusal.TooLarge;
        }

        if (index.Moves is { } moves)
        {
            // A move must sort after all that it has seen, even if the wall clock is behind them.
            ulong after = moves.Last is not { } last ? 0
                : last.Timestamp + (new Dot(last.Dot).Actor == mutation.Actor ? 0UL : 1);
            after = isMove || mutation.IsLegacy ? ulong.Max(mutation.WriteTimestamp, after)
                : moves.CurrentOf(item) is { } current ? SequenceEntries.After(mutation, current.Timestamp)
                : 0;
            SequenceEntries.AddMove(mutation, item, parent.Id, after, key);
            return OperationRefusal.None;
        }

        int slot = SequenceEntries.Find(mutation.Store, mutation.Object, item, isPlacement: true);
        ulong timestamp = slot < 0 ? 0 : LwwRule.TimestampOf(mutation.Store.ValueOf(slot));
        timestamp = isMove ? ulong.Max(mutation.WriteTimestamp, timestamp)
            : mutation.IsLegacy || key.AsSpan().SequenceEqual(index.Find(item)!.Key) ? timestamp
            : SequenceEntries.After(mutation, timestamp);
        SequenceEntries.Replace(mutation, item, isPlacement: true, timestamp, key);
        return OperationRefusal.None;
    }

    /// <summary>A node's children, without the one that is being moved.</summary>
    private readonly struct Siblings(SequenceNode parent, SequenceNode? moved)
    {
        private readonly int _skipped = moved?.Parent == parent ? moved.Index : int.MaxValue;

        internal int Count => parent.ChildCount - (_skipped == int.MaxValue ? 0 : 1);

        internal SequenceNode? At(int index) => parent.ChildAt(index < _skipped ? index : index + 1);

        /// <summary>Empty if the index is out of range.</summary>
        internal byte[] KeyAt(int index) => At(index)?.Key ?? [];

        /// <summary>How many long keys in a row start at an index, up to <see cref="SpreadItems"/>.</summary>
        internal int LongKeys(int index, int direction)
        {
            int count = 0;
            while (count < SpreadItems && KeyAt(index + (count * direction)).Length > KeyGrowthMax)
            {
                count++;
            }

            return count;
        }

        internal int IndexOf(SequenceNode child) => child.Index is var index && index > _skipped ? index - 1 : index;
    }
}
