using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Types;

/// <summary>
/// Counters that can be reset (the problem of embedded counters: Baquero, Almeida, Lerche 2016).
/// </summary>
/// <remarks>
/// Each actor has one entry, its element is the actor's number: <c>varint added | varint taken | varint added before |
/// varint taken before</c>, sums since it began and what of them a reset has taken back. A reset removes the entries
/// that it saw and leaves one with a mark, which says how far each actor had come: an entry written without knowing the
/// reset counts only from there on. When all know of the reset, its numbers go into the entries.
/// </remarks>
internal static class CounterRule
{
    private const byte ResetMark = 1;

    /// <summary>Adds to the counter; the result is its value afterwards.</summary>
    internal static OperationRefusal Execute(
        Mutation mutation, in Operation operation, bool mayFall, out long result)
    {
        result = 0;
        var reader = new ByteReader(operation.Value);
        if (operation.Code is not (OperationCode.Increment or OperationCode.IncrementWithin))
        {
            return OperationRefusal.NotSupported;
        }

        if (!reader.TryVarint(out ulong coded) || !reader.IsAtEnd)
        {
            return OperationRefusal.Malformed;
        }

        long amount = Varint.UnZigZag(coded);
        if (amount < 0 && !mayFall)
        {
            return OperationRefusal.NotSupported;
        }

        DotStore store = mutation.Store;
        int row = mutation.Object;
        Span<byte> element = stackalloc byte[Varint.BytesMax];
        element = element[..Varint.Write(element, (ulong)mutation.Actor)];
        int own = store.First(row, element);
        Share share = ShareOf(store, row, mutation.Actor, own);
        Int128 value = Sum(store, row);
        amount = operation.Code == OperationCode.IncrementWithin ? Within(value, amount) : amount;
        ulong size = amount < 0 ? (ulong)-(amount + 1) + 1 : (ulong)amount;
        if (!IsWithin(value, amount) || size > ulong.MaxValue - (amount < 0 ? share.Taken : share.Added))
        {
            return OperationRefusal.OutOfRange;
        }

        result = Clamp(value + amount);
        if (amount == 0)
        {
            return OperationRefusal.None;
        }

        share = amount < 0 ? share with { Taken = share.Taken + size } : share with { Added = share.Added + size };
        if (own >= 0)
        {
            mutation.Remove(own);
        }

        mutation.Scratch.Clear();
        share.Write(mutation.Scratch);
        mutation.Add(row, element, mutation.Scratch.Written);
        return OperationRefusal.None;
    }

    /// <summary>The counter's value, within 64 bits: where actors together went beyond, the nearest end.</summary>
    internal static long Value(DotStore store, int row) => Clamp(Sum(store, row));

    /// <summary>Takes back what is seen, and leaves word of how much that was.</summary>
    internal static void Reset(Mutation mutation, int row)
    {
        DotStore store = mutation.Store;
        ByteBuffer seen = mutation.Scratch;
        seen.Clear();
        for (int actor = 0; actor < store.Columns.Length; actor++)
        {
            int slot = FindShare(store, row, actor);
            if (slot >= 0)
            {
                Share share = ShareOf(store, row, actor, slot);
                seen.Varint((ulong)actor);
                seen.Varint(share.Added);
                seen.Varint(share.Taken);
            }
        }

        if (seen.Length == 0)
        {
            return;
        }

        for (int actor = 0; actor < store.Columns.Length; actor++)
        {
            int slot = FindShare(store, row, actor);
            if (slot >= 0)
            {
                mutation.Remove(slot);
            }
        }

        mutation.Add(row, default, seen.Written, ResetMark);
    }

    /// <summary>Whoever counts on has seen the reset: what it took back stands in the entries from now on.</summary>
    /// <remarks>Of this reset alone: others may be known here and not yet elsewhere.</remarks>
    internal static void Fold(DotStore store, int slot)
    {
        int row = store[slot].Object;
        store.Objects.Hold(row);
        var folded = new ByteBuffer(40);
        var reader = new ByteReader(store.ValueOf(slot));
        while (TryPart(ref reader, out int actor, out ulong added, out ulong taken))
        {
            int own = FindShare(store, row, actor);
            if (own >= 0)
            {
                folded.Clear();
                Share.Read(store.ValueOf(own)).Behind(added, taken).Write(folded);
                store.Replace(own, folded.Written, 0);
            }
        }

        _ = store.Remove(store[slot].Dot);
        store.Keep();
        store.Objects.Release(row);
    }

    /// <summary>Four numbers are what an actor can have counted: resets take back no more than that.</summary>
    internal static bool IsShare(ReadOnlySpan<byte> value)
    {
        var share = Share.Read(value);
        return share.AddedBefore <= share.Added && share.TakenBefore <= share.Taken;
    }

    private static int FindShare(DotStore store, int row, int actor)
    {
        Span<byte> element = stackalloc byte[Varint.BytesMax];
        return store.First(row, element[..Varint.Write(element, (ulong)actor)]);
    }

    /// <summary>Where actors together have left the range, each may still lead back.</summary>
    private static bool IsWithin(Int128 value, long amount) =>
        amount == 0 || (amount < 0 ? value + amount >= long.MinValue : value + amount <= long.MaxValue);

    /// <summary>So much of an amount that the value stays within 64 bits; nothing where it is beyond already.</summary>
    private static long Within(Int128 value, long amount) => amount < 0
        ? (long)Int128.Min(0, Int128.Max(amount, long.MinValue - value))
        : (long)Int128.Max(0, Int128.Min(amount, long.MaxValue - value));

    private static long Clamp(Int128 value) => (long)Int128.Clamp(value, long.MinValue, long.MaxValue);

    private static Int128 Sum(DotStore store, int row)
    {
        Int128 value = 0;
        for (int slot = row < 0 ? -1 : store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            if (store[slot].Mark == 0)
            {
                Share share = ShareOf(store, row, (int)(store[slot].Dot >> Dot.SequenceBits), slot);
                value += (Int128)(share.Added - share.AddedBefore) - (Int128)(share.Taken - share.TakenBefore);
            }
        }

        return value;
    }

    /// <summary>What an actor has counted, with all resets that are known here.</summary>
    /// <param name="own">Its entry; -1: it has none, and goes on behind what was reset.</param>
    private static Share ShareOf(DotStore store, int row, int actor, int own)
    {
        Share share = own < 0 ? default : Share.Read(store.ValueOf(own));
        for (int slot = store.First(row, default); slot >= 0; slot = store.Next(slot))
        {
            var reader = new ByteReader(store.ValueOf(slot));
            while (TryPart(ref reader, out int counted, out ulong added, out ulong taken))
            {
                share = counted == actor ? share.Behind(added, taken) : share;
            }
        }

        return share;
    }

    /// <summary>Reads how far the next actor had come when a reset was made.</summary>
    private static bool TryPart(scoped ref ByteReader reset, out int actor, out ulong added, out ulong taken)
    {
        added = 0;
        taken = 0;
        bool read = reset.TryVarint(out ulong number) && reset.TryVarint(out added) && reset.TryVarint(out taken);
        actor = int.CreateSaturating(number);
        return read;
    }

    private readonly record struct Share(ulong Added, ulong Taken, ulong AddedBefore, ulong TakenBefore)
    {
        internal static Share Read(ReadOnlySpan<byte> value)
        {
            var reader = new ByteReader(value);
            bool read = reader.TryVarint(out ulong added) & reader.TryVarint(out ulong taken)
                & reader.TryVarint(out ulong addedBefore) & reader.TryVarint(out ulong takenBefore);
            Invariant.Holds(read);
            return new Share(added, taken, addedBefore, takenBefore);
        }

        /// <summary>A reset has taken back what was counted up to here.</summary>
        internal Share Behind(ulong added, ulong taken) => new(
            ulong.Max(Added, added),
            ulong.Max(Taken, taken),
            ulong.Max(AddedBefore, added),
            ulong.Max(TakenBefore, taken));

        internal void Write(ByteBuffer target)
        {
            target.Varint(Added);
            target.Varint(Taken);
            target.Varint(AddedBefore);
            target.Varint(TakenBefore);
        }
    }
}
