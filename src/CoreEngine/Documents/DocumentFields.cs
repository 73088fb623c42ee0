using System;
using System.Collections.Generic;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine;

/// <summary>Fields with one value each: of writes to the same field the latest wins, by hybrid clock.</summary>
/// <remarks>For records that are read as a whole. Values that are to merge belong into a <see cref="DocumentMap"/>.
/// </remarks>
public readonly record struct DocumentFields : IDocumentObject, IHasHandle
{
    internal DocumentFields(Document document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>Writes a field; the receipt's result is 1 when it had a value before.</summary>
    /// <param name="field">Its name.</param>
    /// <param name="value">Its value.</param>
    /// <param name="copies">Replicas that must have it on their media first.</param>
    /// <param name="cancellationToken">Stops the wait, not the change.</param>
    public ValueTask<DocumentReceipt> SetAsync(
        string field, string value, int copies = 1, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Set(this, field, value), copies, cancellationToken);

    /// <summary>Removes a field; the receipt's result is 1 when it was there.</summary>
    /// <param name="field">Its name.</param>
    /// <param name="copies">Replicas that must have it on their media first.</param>
    /// <param name="cancellationToken">Stops the wait, not the change.</param>
    public ValueTask<DocumentReceipt> RemoveAsync(
        string field, int copies = 1, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Remove(this, field), copies, cancellationToken);

    /// <summary>The value of a field; null when it has none.</summary>
    public ValueTask<Reading<byte[]?>> ReadAsync(
        string field, DocumentRead read = default, CancellationToken cancellationToken = default)
    {
        byte[] wanted = StrictUtf8.GetBytes(field);
        return Handle.Document.ReadAsync(
            Handle.Path,
            (store, row) => LwwRule.Latest(store, row, wanted) is >= 0 and int slot
                ? LwwRule.ValueOf(store, slot).ToArray()
                : null,
            read,
            cancellationToken);
    }

    /// <summary>All fields, sorted by name.</summary>
    public ValueTask<Reading<IReadOnlyDictionary<string, byte[]>>> ReadAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.ReadAsync(Handle.Path, All, read, cancellationToken);

    private static IReadOnlyDictionary<string, byte[]> All(DotStore store, int row)
    {
        var found = new SortedDictionary<string, byte[]>(StrictUtf8.ByteOrder);
        for (int slot = row < 0 ? -1 : store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            if (LwwRule.Latest(store, row, store.ElementOf(slot)) == slot)
            {
                found.Add(Encoding.UTF8.GetString(store.ElementOf(slot)), LwwRule.ValueOf(store, slot).ToArray());
            }
        }

        return found;
    }
}
