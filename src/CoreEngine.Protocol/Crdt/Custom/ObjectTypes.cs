using System;
using System.Buffers;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt.Custom;

/// <summary>A document's registered custom types. Entries of unregistered types still replicate.</summary>
internal sealed class ObjectTypes
{
    private readonly IObjectType?[] _types = new IObjectType?[byte.MaxValue + 1 - (int)ObjectKind.Custom];
    private readonly DotBuffer _read = new();

    /// <summary>Registers a type; false if its kind is out of range or taken.</summary>
    internal bool TryAdd(IObjectType type)
    {
        if (type.Kind < (byte)ObjectKind.Custom || Of((ObjectKind)type.Kind) is not null)
        {
            return false;
        }

        _types[type.Kind - (int)ObjectKind.Custom] = type;
        return true;
    }

    internal OperationRefusal Execute(Mutation mutation, in Operation operation, out long result)
    {
        result = 0;
        if (operation.Code < OperationCode.Custom || !operation.Element.IsEmpty)
        {
            return OperationRefusal.NotSupported;
        }

        if (Of(mutation.Store.Objects[mutation.Object].Kind) is not { } type)
        {
            return OperationRefusal.TypeMissing;
        }

        byte code = (byte)(operation.Code - OperationCode.Custom);
        Calls++;
        try
        {
            return Execute(type, mutation, code, operation.Value, out result);
        }
        catch (Exception error) when (error is not (InvariantException or OutOfMemoryException))
        {
            // The operation is already in the log, so rethrowing would stop the document on every reopening.
            Thrown = error;
            Failures++;
            result = 0;
            return OperationRefusal.RefusedByType;
        }
    }

    /// <summary>
    /// The last exception from a type. Documents treat it as a refusal, and the type check rethrows it.
    /// </summary>
    internal Exception? Thrown { get; private set; }

    /// <summary>The number of operations passed to custom types.</summary>
    internal long Calls { get; private set; }

    /// <summary>The number of those that threw.</summary>
    internal long Failures { get; private set; }

    private static OperationRefusal Execute(
        IObjectType type, Mutation mutation, byte code, ReadOnlySpan<byte> argument, out long result)
    {
        result = 0;
        if (type.OrderOf(code) != OperationOrder.Commuting && mutation.Actor != 0)
        {
            return OperationRefusal.NeedsOrder;
        }

        mutation.Entries.Clear();
        bool isDone = type.TryExecute(code, argument, new ObjectPen(mutation), out result);
        return isDone ? OperationRefusal.None : OperationRefusal.RefusedByType;
    }

    /// <summary>Writes the value of an object.</summary>
    /// <param name="row">-1 if the object does not exist; the type then writes its empty value.</param>
    /// <returns>False when the kind is not known.</returns>
    internal bool TryRead(DotStore store, int row, ObjectKind kind, IBufferWriter<byte> value)
    {
        if (Of(kind) is not { } type)
        {
            return false;
        }

        Invariant.Holds(row < 0 || store.Objects[row].Kind == kind);
        _read.Clear();
        type.Read(ObjectEntries.Of(store, row, _read), value);
        return true;
    }

    private IObjectType? Of(ObjectKind kind) =>
        kind < ObjectKind.Custom ? null : _types[(int)kind - (int)ObjectKind.Custom];
}
