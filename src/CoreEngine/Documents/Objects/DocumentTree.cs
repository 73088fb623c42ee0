using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;

namespace CoreEngine;

/// <summary>A tree with ordered children, whose nodes can be moved.</summary>
/// <remarks>Concurrent moves take effect in timestamp order, and one that would make a cycle has no effect. An unknown
/// node or index is refused with ItemNotFound, and a move below the node itself with MoveIntoItself.</remarks>
public readonly record struct DocumentTree : IDocumentObject, IHasHandle
{
    internal DocumentTree(Document? document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>Inserts a value. The receipt's result is the <see cref="ItemId.Value"/> of the new node.</summary>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    public ValueTask<DocumentReceipt> InsertAsync(
        ItemPosition position, string value, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(
            Document.Rent().Insert(this, ItemId.New(), position, value), copies, cancellationToken);

    /// <summary>Moves a node with its descendants.</summary>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    public ValueTask<DocumentReceipt> MoveAsync(
        ItemId node, ItemPosition position, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Move(this, node, position), copies, cancellationToken);

    /// <summary>Replaces a value. Among concurrent writes, the latest wins.</summary>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    public ValueTask<DocumentReceipt> SetAsync(
        ItemId node, string value, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Set(this, node, value), copies, cancellationToken);

    /// <summary>Moves a node to <see cref="ItemId.Trash"/>, from where it can be moved back until it is purged.
    /// </summary>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    public ValueTask<DocumentReceipt> RemoveAsync(
        ItemId node, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Remove(this, node), copies, cancellationToken);

    /// <summary>Reads one node, or null if there is none with this ID.</summary>
    public ValueTask<Reading<DocumentItem?>> FindAsync(
        ItemId node, DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.ReadAsync(
            Handle.Path, (store, row) => DocumentItem.Find(store, row, node), read, cancellationToken);

    /// <summary>Reads the children of a node in order; none if the node does not exist.</summary>
    /// <param name="parent">A node, <see cref="ItemId.Root"/> or <see cref="ItemId.Trash"/>.</param>
    /// <param name="start">The index of the first child to read.</param>
    /// <param name="count">The most children to read.</param>
    public ValueTask<Reading<IReadOnlyList<DocumentItem>>> ChildrenAsync(
        ItemId parent = default,
        int start = 0,
        int count = int.MaxValue,
        DocumentRead read = default,
        CancellationToken cancellationToken = default)
    {
        DocumentItem.VerifyRange(start, count);
        return Handle.Document.ReadLargeAsync(
            Handle.Path,
            (store, row, fits) => DocumentItem.Under(store, row, parent, start, count, fits),
            read,
            cancellationToken);
    }
}
