using System;
using System.Buffers;
using System.Collections.Generic;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine;

/// <summary>A single value. Its <see cref="DocumentRegisterKind"/> resolves concurrent writes.</summary>
public readonly record struct DocumentRegister : IDocumentObject, IHasHandle
{
    internal DocumentRegister(Document? document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>Writes the value.</summary>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    public ValueTask<DocumentReceipt> SetAsync(
        string value, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Set(this, value), copies, cancellationToken);

    /// <inheritdoc cref="SetAsync"/>
    public ValueTask<DocumentReceipt> SetBytesAsync(
        ReadOnlySpan<byte> value, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Set(this, value), copies, cancellationToken);

    /// <summary>Reads the value as UTF-8 text, or null if there is none. If the register keeps several values, this is
    /// the greatest.</summary>
    public ValueTask<Reading<string?>> ReadAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.PeekAsync(
            Handle.Path,
            0,
            static (store, row, _) => TryRead(store, row, out ReadOnlySpan<byte> value)
                ? Encoding.UTF8.GetString(value)
                : null,
            read,
            cancellationToken);

    /// <summary>Reads the value as bytes, or null if there is none.</summary>
    public ValueTask<Reading<byte[]?>> ReadBytesAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.PeekAsync(
            Handle.Path,
            0,
            static (store, row, _) => TryRead(store, row, out ReadOnlySpan<byte> value) ? value.ToArray() : null,
            read,
            cancellationToken);

    /// <summary>Appends the value to a buffer, without allocating. The result is false if there is no value.</summary>
    /// <param name="destination">Do not use it until the call completes. A cancelled call does not write to it.</param>
    public ValueTask<Reading<bool>> CopyToAsync(
        IBufferWriter<byte> destination, DocumentRead read = default, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        return new ValueCopy(destination).StartAsync(Handle.Document.PeekAsync(
            Handle.Path,
            0,
            static (store, row, _) =>
                TryRead(store, row, out ReadOnlySpan<byte> value) ? ValueCopy.Rent(value) : default,
            read,
            cancellationToken));
    }

    /// <summary>Reads all values, sorted by their bytes. Only <see cref="DocumentRegisterKind.All"/> can have more than
    /// one.</summary>
    public ValueTask<Reading<IReadOnlyList<byte[]>>> ReadAllAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.ReadAsync(Handle.Path, All, read, cancellationToken);

    /// <summary>Reads the register's winning value.</summary>
    internal static bool TryRead(DotStore store, int row, out ReadOnlySpan<byte> value)
    {
        bool hasTimestamp = row >= 0 && store.Objects[row].Kind == ObjectKind.LwwRegister;
        int slot = hasTimestamp ? LwwRule.Latest(store, row, default) : RegisterRule.Best(store, row);
        value = slot < 0 ? default : hasTimestamp ? LwwRule.ValueOf(store, slot) : store.ValueOf(slot);
        return slot >= 0;
    }

    internal static IReadOnlyList<byte[]> All(DotStore store, int row)
    {
        if (!TryRead(store, row, out ReadOnlySpan<byte> shown))
        {
            return [];
        }

        if (store.Objects[row].Kind != ObjectKind.MvRegister)
        {
            return [shown.ToArray()];
        }

        var values = new List<byte[]>();
        for (int slot = store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            values.Add(store.ValueOf(slot).ToArray());
        }

        values.Sort(static (one, other) => one.AsSpan().SequenceCompareTo(other));
        return values;
    }
}
