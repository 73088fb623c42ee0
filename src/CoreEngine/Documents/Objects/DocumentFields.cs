using System;
using System.Buffers;
using System.Collections.Generic;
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
    internal DocumentFields(Document? document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>Writes a field. The receipt's result is 1 if it had a value before.</summary>
    /// <param name="field">The field's name.</param>
    /// <param name="value">The new value.</param>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still take effect.</param>
    public ValueTask<DocumentReceipt> SetAsync(
        string field, string value, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Set(this, field, value), copies, cancellationToken);

    /// <inheritdoc cref="SetAsync"/>
    public ValueTask<DocumentReceipt> SetBytesAsync(
        string field, ReadOnlySpan<byte> value, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Set(this, field, value), copies, cancellationToken);

    /// <summary>Removes a field if this replica has it, in which case the receipt's result is 1.</summary>
    /// <param name="field">The field's name.</param>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still take effect.</param>
    public ValueTask<DocumentReceipt> RemoveAsync(
        string field, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Remove(this, field), copies, cancellationToken);

    /// <summary>Reads a field's value, or null if it has none.</summary>
    public ValueTask<Reading<byte[]?>> ReadAsync(
        string field, DocumentRead read = default, CancellationToken cancellationToken = default)
    {
        StrictUtf8.Verify(field);
        return Handle.Document.PeekAsync(
            Handle.Path,
            field,
            static (store, row, name) =>
                Find(store, row, name) is >= 0 and int slot ? LwwRule.ValueOf(store, slot).ToArray() : null,
            read,
            cancellationToken);
    }

    /// <summary>Appends a field's value to a buffer, without allocating. The result is false if it has none.</summary>
    /// <param name="destination">Do not use it until the call completes. A cancelled call does not write to it.</param>
    public ValueTask<Reading<bool>> CopyToAsync(
        string field,
        IBufferWriter<byte> destination,
        DocumentRead read = default,
        CancellationToken cancellationToken = default)
    {
        StrictUtf8.Verify(field);
        ArgumentNullException.ThrowIfNull(destination);
        return new ValueCopy(destination).StartAsync(Handle.Document.PeekAsync(
            Handle.Path,
            field,
            static (store, row, name) =>
                Find(store, row, name) is >= 0 and int slot ? ValueCopy.Rent(LwwRule.ValueOf(store, slot)) : default,
            read,
            cancellationToken));
    }

    /// <summary>Reads the number of fields, in constant time.</summary>
    public ValueTask<Reading<int>> CountAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.PeekAsync(
            Handle.Path, 0, static (store, row, _) => ObjectItems.Count(store, row), read, cancellationToken);

    /// <summary>Reads all fields, sorted by the UTF-8 bytes of their names.</summary>
    public ValueTask<Reading<IReadOnlyDictionary<string, byte[]>>> ReadAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        ToDictionaryAsync(
            ObjectScans.AllAsync(Handle.Document, Handle.Path, ObjectScans.Field, read, cancellationToken));

    /// <summary>Reads the names of all fields, sorted by their UTF-8 bytes. It loads no value.</summary>
    public ValueTask<Reading<IReadOnlyList<string>>> KeysAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        ObjectScans.AllAsync(Handle.Document, Handle.Path, ObjectScans.Text, read, cancellationToken);

    /// <summary>Reads a page of the fields.</summary>
    /// <inheritdoc cref="DocumentMap.KeysPageAsync"/>
    public ValueTask<Reading<DocumentPage<KeyValuePair<string, byte[]>>>> ReadPageAsync(
        int limit, string? cursor = null, DocumentRead read = default, CancellationToken cancellationToken = default) =>
        ObjectScans.PageAsync(
            Handle.Document, Handle.Path, ObjectScans.Field, (limit, cursor), read, cancellationToken);

    private static int Find(DotStore store, int row, string field)
    {
        using var utf8 = new PooledUtf8(field);
        return LwwRule.Latest(store, row, utf8.Bytes);
    }

    /// <summary>Runs after the read, so that the document's writes do not wait for it.</summary>
    private static async ValueTask<Reading<IReadOnlyDictionary<string, byte[]>>> ToDictionaryAsync(
        ValueTask<Reading<IReadOnlyList<KeyValuePair<string, byte[]>>>> pending)
    {
        Reading<IReadOnlyList<KeyValuePair<string, byte[]>>> all = await pending.ConfigureAwait(false);
        IReadOnlyList<KeyValuePair<string, byte[]>> pairs = all.IsGranted ? all.Value ?? [] : [];
        var fields = new SortedList<string, byte[]>(pairs.Count, StrictUtf8.ByteOrder);
        foreach ((string name, byte[] value) in pairs)
        {
            fields.Add(name, value);
        }

        return new(all.IsGranted ? fields : null, all.Token, all.Guarantee, all.Refusal);
    }
}
