using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>The type of an update from the control group to a document.</summary>
internal enum UpdateKind : byte
{
    /// <summary>
    /// Control events (actor 0), applied in causal order. Once all members have had them they are not sent again, and a
    /// replica that starts empty gets them from its peers.
    /// </summary>
    Strict = 1,

    /// <summary>
    /// Accept no more events of an actor until its end is final. A repeated fence cancels an earlier final end, for
    /// example because its only holder is gone.
    /// </summary>
    Fence,

    /// <summary>
    /// An actor's final sequence: events up to it are accepted, later ones are not. A replica that has more replaces
    /// its state and reapplies its own changes.
    /// </summary>
    Final,

    /// <summary>Like <see cref="Final"/>, plus the boots that count, which exclude those of an older copy.</summary>
    Settled,
}

/// <summary>
/// Encodes a document's control updates after a log index. The replica appends them to the document's local log, so
/// each is applied once and in order, across restarts.
/// </summary>
/// <remarks>
/// Format: <c>since | through | last control sequence | item ...</c>; an item is its kind and fields. A replica whose
/// position is not <c>since</c> ignores the batch and requests one from its own position.
/// </remarks>
internal static class ControlUpdates
{
    /// <summary>The size limit of the updates in one command of a document's log.</summary>
    internal const int BytesMax = 64 * 1024;

    private readonly record struct Item(ulong Index, UpdateKind Kind, int Position) : IComparable<Item>
    {
        public int CompareTo(Item other) =>
            (Index, Kind, Position).CompareTo((other.Index, other.Kind, other.Position));
    }

    /// <summary>Encodes the next batch of updates; null if there are none.</summary>
    /// <param name="since">The control log index up to which the replica has applied updates.</param>
    /// <param name="index">The last applied index of the control group's log.</param>
    /// <param name="bytesMax">A soft limit: the updates from one command are never split.</param>
    /// <param name="wanted">
    /// An index that the replica must reach, such as that of its ID's assignment. An empty batch is returned if
    /// necessary.
    /// </param>
    internal static byte[]? Since(
        ControlDocument document, ulong since, ulong index, int bytesMax, ulong wanted = 0)
    {
        if (document.ChangedAt <= since && wanted <= since)
        {
            return null;
        }

        List<Item> items = Collect(document, since);
        var body = new ByteBuffer();
        int taken = 0;
        int length = 0;
        while (taken < items.Count)
        {
            int end = taken;
            while (end < items.Count && items[end].Index == items[taken].Index)
            {
                Write(body, document, items[end++]);
            }

            if (taken > 0 && body.Length > bytesMax)
            {
                break;
            }

            length = body.Length;
            taken = end;
        }

        var updates = new ByteBuffer(length + 20);
        updates.Varint(since);
        updates.Varint(taken < items.Count ? items[taken - 1].Index : index);
        updates.Varint(document.Strict.Last);
        updates.Raw(body.Written[..length]);
        return updates.Written.ToArray();
    }

    private static List<Item> Collect(ControlDocument document, ulong since)
    {
        var items = new List<Item>();
        for (int i = document.Strict.Kept.Count - 1; i >= 0 && document.Strict.Kept[i].Index > since; i--)
        {
            items.Add(new Item(document.Strict.Kept[i].Index, UpdateKind.Strict, i));
        }

        for (int i = 0; i < document.Fences.Count; i++)
        {
            ControlFence fence = document.Fences[i];
            if (fence.Index > since)
            {
                items.Add(new Item(fence.Index, UpdateKind.Fence, i));
            }

            if (fence.FinalIndex > since)
            {
                UpdateKind kind = fence.Boots is null ? UpdateKind.Final : UpdateKind.Settled;
                items.Add(new Item(fence.FinalIndex, kind, i));
            }
        }

        items.Sort();
        return items;
    }

    private static void Write(ByteBuffer target, ControlDocument document, in Item item)
    {
        target.Varint((ulong)item.Kind);
        switch (item.Kind)
        {
            case UpdateKind.Strict:
                StrictOperation operation = document.Strict.Kept[item.Position];
                target.Varint(operation.Sequence);
                target.Varint((ulong)operation.Count);
                target.Varint(operation.Timestamp);
                Vectors.Write(target, operation.Depends);
                target.Bytes(operation.Events);
                break;
            case UpdateKind.Fence:
                target.Varint(document.Fences[item.Position].Actor);
                break;
            default:
                target.Varint(document.Fences[item.Position].Actor);
                target.Varint(document.Fences[item.Position].Final);
                document.Fences[item.Position].Boots?.Write(target);
                break;
        }
    }
}

/// <summary>Reads a batch from <see cref="ControlUpdates.Since"/>, item by item.</summary>
internal ref struct ControlUpdateReader
{
    private ControlReader _reader;

    internal ControlUpdateReader(ReadOnlySpan<byte> updates)
    {
        _reader = new ControlReader(updates);
        Vector = [];
        Since = _reader.Next();
        Through = _reader.Next();
        Orders = _reader.Next(Dot.SequenceMax);
    }

    /// <summary>The position that a replica must have to apply the batch.</summary>
    internal ulong Since { get; }

    /// <summary>The replica's position afterwards.</summary>
    internal ulong Through { get; }

    /// <summary>
    /// The last sequence of actor 0. A replica that starts empty must reach its value as of the ID's assignment before
    /// it writes, so that it has everything that was stable.
    /// </summary>
    internal ulong Orders { get; }

    internal readonly bool IsValid => _reader.IsValid;

    internal UpdateKind Kind { get; private set; }

    /// <summary>For Fence, Final and Settled: the retired actor.</summary>
    internal ushort Actor { get; private set; }

    /// <summary>For Strict: the first sequence. For Final and Settled: the final one.</summary>
    internal ulong Sequence { get; private set; }

    /// <summary>For Settled: the boots that count.</summary>
    internal ActorBoots? Boots { get; private set; }

    /// <summary>For Strict: the number of events.</summary>
    internal int Count { get; private set; }

    /// <summary>For Strict: an upper bound on their timestamps.</summary>
    internal ulong Timestamp { get; private set; }

    /// <summary>For Strict: their causal dependencies.</summary>
    internal ulong[] Vector { get; private set; }

    /// <summary>For Strict: the length-prefixed events, pointing into the batch.</summary>
    internal ReadOnlySpan<byte> Events { get; private set; }

    /// <summary>Whether every item of a batch is well formed.</summary>
    internal static bool IsWellFormed(ReadOnlySpan<byte> updates)
    {
        var reader = new ControlUpdateReader(updates);
        bool any = true;
        while (any)
        {
            any = reader.MoveNext();
        }

        return reader.IsValid;
    }

    /// <returns>False at the end, or if the item is malformed.</returns>
    internal bool MoveNext()
    {
        if (_reader.IsComplete || !_reader.IsValid)
        {
            return false;
        }

        Kind = (UpdateKind)_reader.Next((ulong)UpdateKind.Settled);
        Boots = null;
        switch (Kind)
        {
            case UpdateKind.Strict:
                Sequence = _reader.Next(Dot.SequenceMax);
                Count = (int)_reader.Next(StrictOperations.EventBytesMax);
                Timestamp = _reader.Next(EntryRules.TimestampMax);
                Vector = _reader.NextVector(ControlActors.Max + 1);
                Events = _reader.NextBytes(StrictOperations.EventBytesMax);
                break;
            case UpdateKind.Fence:
                Actor = (ushort)_reader.Next(ControlActors.Max);
                break;
            case UpdateKind.Final:
            case UpdateKind.Settled:
                Actor = (ushort)_reader.Next(ControlActors.Max);
                Sequence = _reader.Next(Dot.SequenceMax);
                Boots = Kind == UpdateKind.Settled ? _reader.NextBoots() : null;
                break;
            default:
                _reader.Fail();
                break;
        }

        return _reader.IsValid;
    }
}
