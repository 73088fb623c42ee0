using System;
using System.Buffers.Binary;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Types;

/// <summary>Multi-value (MV) registers, and max and min registers that compare values as bytes.</summary>
internal static class RegisterRule
{
    /// <summary>Writes the value. The result is 1 if it was stored.</summary>
    internal static OperationRefusal Execute(Mutation mutation, in Operation operation, out long result)
    {
        result = 0;
        if (operation.Code != OperationCode.Assign)
        {
            return OperationRefusal.NotSupported;
        }

        int row = mutation.Object;
        ObjectKind kind = mutation.Store.Objects[row].Kind;
        int best = Best(mutation.Store, row);
        if (kind != ObjectKind.MvRegister && best >= 0
            && !IsBetter(kind, operation.Value, mutation.Store.ValueOf(best)))
        {
            return OperationRefusal.None;
        }

        if (kind == ObjectKind.MvRegister && !operation.Element.IsEmpty)
        {
            if (!TryRemoveRead(mutation, operation.Element))
            {
                return OperationRefusal.Malformed;
            }
        }
        else
        {
            mutation.RemoveAll(row, default);
        }

        mutation.Add(row, default, operation.Value);
        result = 1;
        return OperationRefusal.None;
    }

    /// <summary>
    /// The slot of the least value for a min register, otherwise of the greatest; -1 if there is none.
    /// </summary>
    internal static int Best(DotStore store, int row)
    {
        int best = row < 0 ? -1 : store.FirstOf(row);
        ObjectKind kind = row < 0 ? ObjectKind.Root : store.Objects[row].Kind;
        for (int slot = best; slot >= 0; slot = store[slot].NextInObject)
        {
            best = IsBetter(kind, store.ValueOf(slot), store.ValueOf(best)) ? slot : best;
        }

        return best;
    }

    /// <summary>
    /// Removes only the dots that the client had read, given as <c>varint count, count x u64</c> (dotted version
    /// vectors, Preguica and others 2010).
    /// </summary>
    private static bool TryRemoveRead(Mutation mutation, ReadOnlySpan<byte> context)
    {
        var reader = new ByteReader(context);
        bool read = reader.TryCount(CrdtLimits.RemovedDotsMax, sizeof(ulong), out int count);
        for (int i = 0; i < count && read; i++)
        {
            read = reader.TryTake(sizeof(ulong), out ReadOnlySpan<byte> dot);
            int slot = read ? mutation.Store.Find(BinaryPrimitives.ReadUInt64LittleEndian(dot)) : -1;
            if (slot >= 0 && mutation.Store[slot].Object == mutation.Object)
            {
                mutation.Remove(slot);
            }
        }

        return read && reader.IsAtEnd;
    }

    private static bool IsBetter(ObjectKind kind, ReadOnlySpan<byte> value, ReadOnlySpan<byte> other)
    {
        int order = value.SequenceCompareTo(other);
        return kind == ObjectKind.MinRegister ? order < 0 : order > 0;
    }
}
