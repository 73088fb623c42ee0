using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Types;

/// <summary>
/// Counters that can be reset (the problem of embedded counters: Baquero, Almeida, Lerche 2016).
/// </summary>
/// <remarks>
/// Each actor has one entry, with its ID as the element: <c>varint added | varint subtracted | varint added before |
/// varint subtracted before</c>, which are its cumulative totals and the parts that resets have cancelled. A reset
/// removes the entries that it saw and leaves a tombstone with each actor's totals, so a concurrent entry counts only
/// beyond them. Once the reset is closed, its totals are folded into the entries.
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

    /// <summary>The counter's value, clamped to 64 bits if concurrent updates went beyond.</summary>
    internal static long Value(DotStore store, int row) => Clamp(Sum(store, row));

    /// <summary>Removes the observed entries and writes a tombstone with their totals.</summary>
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

    /// <summary>Folds a closed reset into the actors' entries. Every later update has seen it.</summary>
    /// <remarks>Folds only this reset, because other replicas may not know the others yet.</remarks>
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
                Share.Read(store.ValueOf(own)).AfterReset(added, taken).Write(folded);
                store.Replace(own, folded.Written, 0);
            }
        }

        _ = store.Remove(store[slot].Dot);
        store.Commit();
        store.Objects.Release(row);
    }

    /// <summary>Whether an entry's reset amounts are no greater than its totals.</summary>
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

    /// <summary>
    /// Whether an update is allowed. If concurrent updates overflowed, one towards the range still is.
    /// </summary>
    private static bool IsWithin(Int128 value, long amount) =>
        amount == 0 || (amount < 0 ? value + amount >= long.MinValue : value + amount <= long.MaxValue);

    /// <summary>
    /// The part of an amount that keeps the value within 64 bits; 0 if it is already at or past that limit.
    /// </summary>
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

    /// <summary>An actor's totals, with all known resets applied.</summary>
    /// <param name="own">The slot of its entry, or -1 to continue from the totals that were reset.</param>
    private static Share ShareOf(DotStore store, int row, int actor, int own)
    {
        Share share = own < 0 ? default : Share.Read(store.ValueOf(own));
        for (int slot = store.First(row, default); slot >= 0; slot = store.Next(slot))
        {
            var reader = new ByteReader(store.ValueOf(slot));
            while (TryPart(ref reader, out int counted, out ulong added, out ulong taken))
            {
                share = counted == actor ? share.AfterReset(added, taken) : share;
            }
        }

        return share;
    }

    /// <summary>Reads the next actor's totals from a reset's tombstone.</summary>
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

        /// <summary>Applies a reset that cancelled the given totals.</summary>
        internal Share AfterReset(ulong added, ulong taken) => new(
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
