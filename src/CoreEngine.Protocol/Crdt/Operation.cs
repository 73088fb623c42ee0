using System;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>What a client wants done to an object. The byte in the log; each kind of object knows some of
/// them.</summary>
internal enum OperationCode : byte
{
    /// <summary>Adds the element.</summary>
    Add = 1,

    /// <summary>Removes the element, or the key with all that is under it.</summary>
    Remove = 2,

    /// <summary>Writes the value; of a map, at the element.</summary>
    Assign = 3,

    /// <summary>Adds the amount, a zig-zag varint, to a counter.</summary>
    Increment = 4,

    /// <summary>Forgets all that is known of the object, and of those that it holds.</summary>
    Reset = 5,

    /// <summary>Switches a flag on.</summary>
    Enable = 6,

    /// <summary>Switches it off.</summary>
    Disable = 7,

    /// <summary>Hands rights of a bounded counter, a varint amount, to the actor in the element; 0: to the reserve, out
    /// of which ordered changes hand them on.</summary>
    Grant = 8,

    /// <summary>Adds as much of the amount, a zig-zag varint, as the counter has room for.</summary>
    IncrementWithin = 9,

    /// <summary>Applies the client's change in the value. The object is the document's client ledger.</summary>
    Import = 20,

    /// <summary>Inserts the value into a list or tree; see <see cref="Sequences.SequenceTarget"/>.</summary>
    Insert = 21,

    /// <summary>Moves an item of a list or tree.</summary>
    Move = 22,

    /// <summary>From here on: operations of hosts' types.</summary>
    Custom = 64,
}

/// <summary>One operation, read in place: <c>u8 code | path | element | value</c>.</summary>
internal readonly ref struct Operation
{
    /// <summary>Precedes the operations of a transaction whose resets may exceed the size of an interval. Without it,
    /// as in older logs, such a transaction is refused.</summary>
    internal const byte AnyResetSize = 0;

    public OperationCode Code { get; private init; }

    /// <summary>The object.</summary>
    public ReadOnlySpan<byte> Path { get; private init; }

    public ReadOnlySpan<byte> Element { get; private init; }

    public ReadOnlySpan<byte> Value { get; private init; }

    /// <summary>The value of a removal that must win over concurrent additions even if the element is absent here.
    /// A removal without it, as in older logs, does nothing then.</summary>
    internal static ReadOnlySpan<byte> EvenIfAbsent => [1];

    /// <summary>The operations of a transaction, without <see cref="AnyResetSize"/>.</summary>
    internal static ReadOnlySpan<byte> WithoutPrefix(ReadOnlySpan<byte> transaction) =>
        transaction is [AnyResetSize, ..] ? transaction[1..] : transaction;

    /// <summary>Takes the next operation of a transaction.</summary>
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

    /// <summary>Writes an operation; the path as <see cref="ObjectPath"/> says.</summary>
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

/// <summary>Why an operation was not done. Nothing of its transaction was.</summary>
internal enum OperationRefusal : byte
{
    /// <summary>It was done.</summary>
    None = 0,

    /// <summary>The bytes make no sense.</summary>
    Malformed,

    /// <summary>The object's kind does not know the operation.</summary>
    NotSupported,

    /// <summary>This actor holds too few rights of the bounded counter: ask for more.</summary>
    TooFewRights,

    /// <summary>It needs an order that all replicas agree on: the control group's.</summary>
    NeedsOrder,

    /// <summary>The counter would leave the range of 64 bits.</summary>
    OutOfRange,

    /// <summary>The transaction is longer than one may be.</summary>
    TooLarge,

    /// <summary>This replica has no actor number, or its number was retired.</summary>
    NoActor,

    /// <summary>The host's type has refused it.</summary>
    RefusedByType,

    /// <summary>The host's type is not known here. Who finds that in a log must not go on: the operation would be lost.
    /// </summary>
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
