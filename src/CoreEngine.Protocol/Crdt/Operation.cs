using System;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>A client's operation, as stored in the log. Each kind of object supports a subset.</summary>
internal enum OperationCode : byte
{
    /// <summary>Adds the element.</summary>
    Add = 1,

    /// <summary>Removes the element, or the key with all that is under it.</summary>
    Remove = 2,

    /// <summary>Writes the value. For a map, the element is the key.</summary>
    Assign = 3,

    /// <summary>Adds the amount, a zig-zag varint, to a counter.</summary>
    Increment = 4,

    /// <summary>Clears the observed content of the object and its descendants.</summary>
    Reset = 5,

    Enable = 6,

    Disable = 7,

    /// <summary>
    /// Transfers a varint amount of a bounded counter's rights to the actor in the element. Actor 0 is the reserve,
    /// from which ordered changes distribute them.
    /// </summary>
    Grant = 8,

    /// <summary>Adds as much of the amount, a zig-zag varint, as the counter's range allows.</summary>
    IncrementWithin = 9,

    /// <summary>Applies the client's change in the value. The object is the document's client ledger.</summary>
    Import = 20,

    /// <summary>Inserts the value into a list or tree; see <see cref="Sequences.SequenceTarget"/>.</summary>
    Insert = 21,

    /// <summary>Moves an item of a list or tree.</summary>
    Move = 22,

    /// <summary>Packs the names in the value; see <see cref="Types.DeletedNames"/>.</summary>
    Pack = 23,

    /// <summary>The first value for operations of custom types.</summary>
    Custom = 64,
}

/// <summary>One operation, read in place: <c>u8 code | path | element | value</c>.</summary>
internal readonly ref struct Operation
{
    /// <summary>Precedes the operations of a transaction whose resets may exceed the size of an interval. Without it,
    /// as in older logs, such a transaction is refused. 0.2.0 wrote it once, and later versions write it twice: see
    /// <see cref="Mutation.IsLegacy"/>.</summary>
    internal const byte AnyResetSize = 0;

    public OperationCode Code { get; private init; }

    public ReadOnlySpan<byte> Path { get; private init; }

    public ReadOnlySpan<byte> Element { get; private init; }

    public ReadOnlySpan<byte> Value { get; private init; }

    /// <summary>The value of a removal that must win over concurrent additions even if the element is absent here.
    /// A removal without it, as in older logs, does nothing then.</summary>
    internal static ReadOnlySpan<byte> EvenIfAbsent => [1];

    /// <summary>The operations of a transaction, without the marker bytes <see cref="AnyResetSize"/>.</summary>
    internal static ReadOnlySpan<byte> WithoutPrefix(ReadOnlySpan<byte> transaction) =>
        transaction.TrimStart(AnyResetSize);

    internal static bool TryRead(scoped ref ByteReader source, out Operation operation)
    {
        operation = default;
        if (!source.TryByte(out byte code)
            || !ObjectPath.TryRead(ref source, out ReadOnlySpan<byte> path)
            || !source.TryBytes(CrdtLimits.ElementBytesMax, out ReadOnlySpan<byte> element)
            || !source.TryBytes(CrdtLimits.ValueBytesMax, out ReadOnlySpan<byte> value))
        {
            return false;
        }

        operation = new Operation { Code = (OperationCode)code, Path = path, Element = element, Value = value };
        return true;
    }

    /// <summary>Writes an operation. The path is an encoded <see cref="ObjectPath"/>.</summary>
    internal static void Write(
        ByteBuffer target,
        OperationCode code,
        ReadOnlySpan<byte> path,
        ReadOnlySpan<byte> element,
        ReadOnlySpan<byte> value)
    {
        target.Byte((byte)code);
        target.Raw(path);
        target.Bytes(element);
        target.Bytes(value);
    }
}

/// <summary>The reason why an operation, and with it its whole transaction, was refused.</summary>
internal enum OperationRefusal : byte
{
    None = 0,

    Malformed,

    /// <summary>The object's kind does not support the operation.</summary>
    NotSupported,

    /// <summary>This actor holds too few of the bounded counter's rights and must request more.</summary>
    TooFewRights,

    /// <summary>The operation must be ordered by the control group.</summary>
    NeedsOrder,

    /// <summary>The counter would leave the range of 64 bits.</summary>
    OutOfRange,

    /// <summary>The transaction or one of its entries exceeds a size limit.</summary>
    TooLarge,

    /// <summary>This replica has no actor ID, or its ID was retired.</summary>
    NoActor,

    /// <summary>A custom type refused the operation.</summary>
    RefusedByType,

    /// <summary>The custom type is not registered. Log replay must stop, or the operation would be lost.</summary>
    TypeMissing,

    /// <summary>A list or tree has no such item or index.</summary>
    ItemNotFound,

    /// <summary>A node would become its own descendant.</summary>
    MoveIntoItself,

    /// <summary>A client's change follows one that has not been applied.</summary>
    OutOfOrder,

    /// <summary>A client's change is older than the ledger remembers.</summary>
    Expired,

    /// <summary>A client has too many unconfirmed changes.</summary>
    PendingFull,
}
