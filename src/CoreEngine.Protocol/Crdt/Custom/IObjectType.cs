using System;
using System.Buffers;

namespace CoreEngine.Protocol.Crdt.Custom;

/// <summary>A custom type of document object: how operations change its entries, and how entries form a
/// value.</summary>
/// <remarks>The type must be deterministic, stateless and the same on every replica. Operations are replayed after a
/// restart, so a changed rule needs a new <see cref="Kind"/>. Entries always converge; <see cref="ObjectTypeCheck"/>
/// tests whether their meaning does. They run on the shard thread or a worker, and must not block.</remarks>
public interface IObjectType
{
    /// <summary>The type's permanent ID on the wire and on disk, from 64 to 255.</summary>
    byte Kind { get; }

    /// <summary>Whether an operation can run at any replica or needs a total order.</summary>
    /// <param name="operation">The operation code, from 0 to 191.</param>
    OperationOrder OrderOf(byte operation);

    /// <summary>Performs an operation by removing and adding entries.</summary>
    /// <remarks>An exception refuses the change too, but costs a snapshot of the document, which keeps the operation
    /// from being replayed. An exception while replaying an operation that had succeeded fails the opening.</remarks>
    /// <param name="operation">The operation code.</param>
    /// <param name="argument">The caller's argument, valid during the call.</param>
    /// <param name="pen">Reads and writes the object's entries.</param>
    /// <param name="result">Returned in the receipt.</param>
    /// <returns>False to refuse the whole change.</returns>
    bool TryExecute(byte operation, ReadOnlySpan<byte> argument, in ObjectPen pen, out long result);

    /// <summary>Writes the object's value. Equal entries must give equal values.</summary>
    /// <param name="entries">All entries of the object, ordered by dot.</param>
    /// <param name="value">Receives the value.</param>
    void Read(ObjectEntries entries, IBufferWriter<byte> value);
}

/// <summary>The coordination that an operation needs.</summary>
public enum OperationOrder
{
    /// <summary>None. Concurrent operations have the same result as some sequential order of them.</summary>
    Commuting = 0,

    /// <summary>The operation must be ordered by the control group.</summary>
    Ordered = 1,
}
