using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Types;

/// <summary>Counters that never fall below zero under concurrent updates (escrow: Balegas and others 2015).</summary>
/// <remarks>
/// An increment gives its actor the right to subtract as much, and rights can be granted to others. Each actor writes
/// one entry, with its ID as the element: <c>varint added | varint spent | count x (varint actor, varint granted)</c>,
/// all cumulative and sorted by actor. An actor spends only what its entry and the grants it has seen allow; unseen
/// grants can only add to that. Other bounds, lower or upper, count the distance to the bound. The control group holds
/// rights too, as a reserve. It takes over those of retired actors by writing a grant into their entries, which is safe
/// because all their spending is known by then.
/// </remarks>
internal static class BoundedCounterRule
{
    /// <summary>Adds, subtracts or grants. The result is the new value or, for a grant, the remaining rights.</summary>
    internal static OperationRefusal Execute(Mutation mutation, in Operation operation, out long result)
    {
        result = 0;
        var reader = new ByteReader(operation.Value);
        if (operation.Code is not (OperationCode.Increment or OperationCode.Grant))
        {
            return OperationRefusal.NotSupported;
        }

        if (!reader.TryVarint(out ulong amount) || !reader.IsAtEnd)
        {
            return OperationRefusal.Malformed;
        }

        if (operation.Code == OperationCode.Grant)
        {
            return Grant(mutation, operation.Element, amount, out result);
        }

        long change = Varint.UnZigZag(amount);
        UInt128 value = Sum(mutation.Store, mutation.Object);
        if (change >= 0)
        {
            if (value + (ulong)change > long.MaxValue)
            {
                return OperationRefusal.OutOfRange;
            }

            result = (long)value + change;
            return change == 0
                ? OperationRefusal.None
                : Write(mutation, mutation.Actor, (ulong)change, spent: 0, to: -1, given: 0);
        }

        ulong size = (ulong)-(change + 1) + 1;
        if (AcquireRights(mutation, size) < size)
        {
            return OperationRefusal.TooFewRights;
        }

        result = Clamp(value - UInt128.Min(value, size));
        return Write(mutation, mutation.Actor, added: 0, size, to: -1, given: 0);
    }

    /// <summary>Whether an operation spends or grants rights, which two writers must never both use.</summary>
    internal static bool UsesRights(in Operation operation)
    {
        var reader = new ByteReader(operation.Value);
        bool isMore = operation.Code == OperationCode.Increment
            && reader.TryVarint(out ulong amount) && Varint.UnZigZag(amount) >= 0;
        return operation.Code is OperationCode.Increment or OperationCode.Grant && !isMore
            && ObjectPath.KindOf(operation.Path) == ObjectKind.BoundedCounter;
    }

    internal static long Value(DotStore store, int row) => Clamp(Sum(store, row));

    /// <summary>The amount that an actor may subtract, according to this state.</summary>
    internal static ulong RightsOf(DotStore store, int row, int actor)
    {
        UInt128 held = 0;
        UInt128 gone = 0;
        for (int slot = row < 0 ? -1 : store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            bool isOwn = HolderOf(store, slot) == actor;
            ByteReader reader = Open(store, slot, out ulong added, out ulong spent);
            held += isOwn ? added : 0;
            gone += isOwn ? spent : 0;
            while (TryReadGrant(ref reader, out int to, out ulong given))
            {
                gone += isOwn ? given : 0;
                held += to == actor ? given : 0;
            }
        }

        return held <= gone ? 0 : (ulong)UInt128.Min(held - gone, ulong.MaxValue);
    }

    /// <summary>Whether a live actor holds rights, and so may be spending them concurrently.</summary>
    internal static bool AreRightsOut(Mutation mutation, int row)
    {
        UInt128 free = RightsOf(mutation.Store, row, 0);
        foreach (int actor in mutation.Ended)
        {
            free += RightsOf(mutation.Store, row, actor);
        }

        return Sum(mutation.Store, row) > free;
    }

    /// <summary>Resets the counter by having the control group spend the rest. Concurrent increments survive.</summary>
    internal static void Reset(Mutation mutation, int row)
    {
        Invariant.Holds(mutation.Actor == 0);
        int before = mutation.Object;
        mutation.Object = row;
        ulong rights = AcquireRights(mutation, ulong.MaxValue);
        if (rights > 0)
        {
            OperationRefusal refusal = Write(mutation, 0, added: 0, rights, to: -1, given: 0);
            mutation.IsOverLimit |= refusal != OperationRefusal.None;
        }

        mutation.Object = before;
    }

    /// <summary>Whether a value is a well-formed entry.</summary>
    internal static bool IsRow(ReadOnlySpan<byte> value)
    {
        var reader = new ByteReader(value);
        if (!reader.TryVarint(out _) || !reader.TryVarint(out _))
        {
            return false;
        }

        int last = -1;
        while (!reader.IsAtEnd)
        {
            if (!reader.TryVarint(out ulong to) || to > CrdtLimits.ActorsMax || (int)to <= last
                || !reader.TryVarint(out _))
            {
                return false;
            }

            last = (int)to;
        }

        return true;
    }

    private static OperationRefusal Grant(
        Mutation mutation, ReadOnlySpan<byte> element, ulong amount, out long result)
    {
        result = 0;
        var reader = new ByteReader(element);
        if (!reader.TryVarint(out ulong to) || !reader.IsAtEnd || to > CrdtLimits.ActorsMax
            || to == (ulong)mutation.Actor)
        {
            return OperationRefusal.Malformed;
        }

        ulong rights = AcquireRights(mutation, amount);
        if (rights < amount)
        {
            return OperationRefusal.TooFewRights;
        }

        result = Clamp(rights - amount);
        return amount == 0
            ? OperationRefusal.None
            : Write(mutation, mutation.Actor, added: 0, spent: 0, (int)to, amount);
    }

    /// <summary>
    /// The writer's rights. If the control group has too few, it first takes over those of retired actors.
    /// </summary>
    private static ulong AcquireRights(Mutation mutation, ulong wanted)
    {
        DotStore store = mutation.Store;
        ulong rights = RightsOf(store, mutation.Object, mutation.Actor);
        if (mutation.Actor != 0 || rights >= wanted)
        {
            return rights;
        }

        foreach (int actor in mutation.Ended)
        {
            ulong left = RightsOf(store, mutation.Object, actor);
            if (left > 0 && Write(mutation, actor, added: 0, spent: 0, to: 0, left) == OperationRefusal.None)
            {
                rights += ulong.Min(left, ulong.MaxValue - rights);
            }
        }

        return rights;
    }

    private static UInt128 Sum(DotStore store, int row)
    {
        UInt128 added = 0;
        UInt128 spent = 0;
        for (int slot = row < 0 ? -1 : store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            _ = Open(store, slot, out ulong more, out ulong less);
            added += more;
            spent += less;
        }

        // Only a writer that breaks the rule could have spent more.
        return added < spent ? 0 : added - spent;
    }

    private static long Clamp(UInt128 value) => (long)UInt128.Min(value, long.MaxValue);

    /// <summary>Replaces an actor's entry with one whose totals are increased by the given amounts.</summary>
    private static OperationRefusal Write(
        Mutation mutation, int holder, ulong added, ulong spent, int to, ulong given)
    {
        DotStore store = mutation.Store;
        Span<byte> element = stackalloc byte[Varint.BytesMax];
        element = element[..Varint.Write(element, (ulong)holder)];
        int own = store.First(mutation.Object, element);
        ByteReader grants = default;
        ulong addedBefore = 0;
        ulong spentBefore = 0;
        if (own >= 0)
        {
            grants = Open(store, own, out addedBefore, out spentBefore);
        }

        if (added > ulong.MaxValue - addedBefore || spent > ulong.MaxValue - spentBefore
            || given > ulong.MaxValue - GrantedTo(grants, to))
        {
            return OperationRefusal.OutOfRange;
        }

        mutation.Scratch.Clear();
        mutation.Scratch.Varint(addedBefore + added);
        mutation.Scratch.Varint(spentBefore + spent);
        WriteGrants(mutation.Scratch, grants, to, given);
        if (own >= 0)
        {
            mutation.Remove(own);
        }

        mutation.Add(mutation.Object, element, mutation.Scratch.Written);
        return OperationRefusal.None;
    }

    private static void WriteGrants(ByteBuffer target, ByteReader grants, int to, ulong given)
    {
        bool isWritten = to < 0;
        while (TryReadGrant(ref grants, out int holder, out ulong sum))
        {
            if (!isWritten && to <= holder)
            {
                target.Varint((ulong)to);
                target.Varint(holder == to ? sum + given : given);
                isWritten = true;
            }

            if (holder != to)
            {
                target.Varint((ulong)holder);
                target.Varint(sum);
            }
        }

        if (!isWritten)
        {
            target.Varint((ulong)to);
            target.Varint(given);
        }
    }

    private static ulong GrantedTo(ByteReader grants, int actor)
    {
        while (TryReadGrant(ref grants, out int to, out ulong given))
        {
            if (to == actor)
            {
                return given;
            }
        }

        return 0;
    }

    private static int HolderOf(DotStore store, int slot)
    {
        var reader = new ByteReader(store.ElementOf(slot));
        bool read = reader.TryVarint(out ulong holder);
        Invariant.Holds(read);
        return (int)holder;
    }

    /// <summary>Reads an entry's totals and returns a reader at its grants.</summary>
    private static ByteReader Open(DotStore store, int slot, out ulong added, out ulong spent)
    {
        var reader = new ByteReader(store.ValueOf(slot));
        bool read = reader.TryVarint(out added) & reader.TryVarint(out spent);
        Invariant.Holds(read);
        return reader;
    }

    private static bool TryReadGrant(scoped ref ByteReader grants, out int to, out ulong given)
    {
        given = 0;
        bool read = grants.TryVarint(out ulong actor) && grants.TryVarint(out given);
        to = read ? (int)actor : -1;
        return read;
    }
}
