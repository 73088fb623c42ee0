using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;

namespace CoreEngine;

/// <summary>A list whose items can be moved.</summary>
/// <remarks>An item that is moved concurrently ends up once, where the latest move put it. A removal wins over a
/// concurrent move and loses to a concurrent write. An unknown item or index is refused with ItemNotFound.
/// </remarks>
public readonly record struct DocumentList : IDocumentObject, IHasHandle
{
    internal DocumentList(Document? document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>Inserts a value. The receipt's result is the <see cref="ItemId.Value"/> of the new item.</summary>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    public ValueTask<DocumentReceipt> InsertAsync(
        ItemPosition position, string value, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(
            Document.Rent().Insert(this, ItemId.New(), position, value), copies, cancellationToken);

    /// <summary>Moves an item.</summary>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    public ValueTask<DocumentReceipt> MoveAsync(
        ItemId item, ItemPosition position, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Move(this, item, position), copies, cancellationToken);

    /// <summary>Replaces a value. Among concurrent writes, the latest wins.</summary>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    public ValueTask<DocumentReceipt> SetAsync(
        ItemId item, string value, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Set(this, item, value), copies, cancellationToken);

    /// <summary>Removes an item. The receipt's result is 1 if this replica had it.</summary>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    public ValueTask<DocumentReceipt> RemoveAsync(
        ItemId item, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Remove(this, item), copies, cancellationToken);

    /// <summary>Reads one item, or null if there is none with this ID.</summary>
    public ValueTask<Reading<DocumentItem?>> FindAsync(
        ItemId item, DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.ReadAsync(
            Handle.Path, (store, row) => DocumentItem.Find(store, row, item), read, cancellationToken);

    /// <summary>Reads the number of items.</summary>
    public ValueTask<Reading<int>> CountAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.ReadAsync(
            Handle.Path, static (store, row) => DocumentItem.CountUnder(store, row, default), read, cancellationToken);

    /// <summary>Reads the items in order.</summary>
    /// <param name="start">The index of the first item to read.</param>
    /// <param name="count">The most items to read.</param>
    public ValueTask<Reading<IReadOnlyList<DocumentItem>>> ReadAsync(
        int start = 0,
        int count = int.MaxValue,
        DocumentRead read = default,
        CancellationToken cancellationToken = default)
    {
        DocumentItem.VerifyRange(start, count);
        return Handle.Document.ReadLargeAsync(
            Handle.Path,
            (store, row, fits) => DocumentItem.Under(store, row, default, start, count, fits),
            read,
            cancellationToken);
    }
}
