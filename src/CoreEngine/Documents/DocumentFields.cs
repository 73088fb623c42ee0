using System;
using System.Collections.Generic;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine;

/// <summary>Named fields with one value each. Among concurrent writes to a field, the one with the latest timestamp
/// wins.</summary>
/// <remarks>Use a <see cref="DocumentMap"/> for values that should merge.</remarks>
public readonly record struct DocumentFields : IDocumentObject, IHasHandle
{
    internal DocumentFields(Document document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>Writes a field. The receipt's result is 1 if it had a value before.</summary>
    /// <param name="field">The field's name.</param>
    /// <param name="value">The new value.</param>
    /// <param name="copies">How many replicas, including this one, must have the change on disk.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still take effect.</param>
    public ValueTask<DocumentReceipt> SetAsync(
        string field, string value, int copies = 1, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Set(this, field, value), copies, cancellationToken);

    /// <summary>Removes a field if this replica has it, in which case the receipt's result is 1.</summary>
    /// <param name="field">The field's name.</param>
    /// <param name="copies">How many replicas, including this one, must have the change on disk.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still take effect.</param>
    public ValueTask<DocumentReceipt> RemoveAsync(
        string field, int copies = 1, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Remove(this, field), copies, cancellationToken);

    /// <summary>Reads a field's value, or null if it has none.</summary>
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

    /// <summary>Reads all fields, sorted by the UTF-8 bytes of their names.</summary>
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
