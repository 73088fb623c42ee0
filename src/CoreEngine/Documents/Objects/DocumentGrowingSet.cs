using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;

namespace CoreEngine;

/// <summary>A grow-only set (G-set). Elements cannot be removed, except by deleting the whole set with
/// <see cref="DocumentChange.Reset"/> or by removing its key.</summary>
public readonly record struct DocumentGrowingSet : IDocumentObject, IHasHandle
{
    private readonly DocumentSet _set;

    internal DocumentGrowingSet(Document? document, byte[] path) => _set = new DocumentSet(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle => _set.Handle;

    /// <inheritdoc cref="DocumentSet.AddAsync"/>
    public ValueTask<DocumentReceipt> AddAsync(
        string element, int? copies = null, CancellationToken cancellationToken = default) =>
        _set.AddAsync(element, copies, cancellationToken);

    /// <inheritdoc cref="DocumentSet.AddAsync"/>
    public ValueTask<DocumentReceipt> AddBytesAsync(
        ReadOnlySpan<byte> element, int? copies = null, CancellationToken cancellationToken = default) =>
        _set.AddBytesAsync(element, copies, cancellationToken);

    /// <inheritdoc cref="DocumentSet.ContainsAsync(string, DocumentRead, CancellationToken)"/>
    public ValueTask<Reading<bool>> ContainsAsync(
        string element, DocumentRead read = default, CancellationToken cancellationToken = default) =>
        _set.ContainsAsync(element, read, cancellationToken);

    /// <inheritdoc cref="DocumentSet.ContainsAsync(ReadOnlyMemory{byte}, DocumentRead, CancellationToken)"/>
    public ValueTask<Reading<bool>> ContainsAsync(
        ReadOnlyMemory<byte> element, DocumentRead read = default, CancellationToken cancellationToken = default) =>
        _set.ContainsAsync(element, read, cancellationToken);

    /// <inheritdoc cref="DocumentSet.CountAsync"/>
    public ValueTask<Reading<int>> CountAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        _set.CountAsync(read, cancellationToken);

    /// <inheritdoc cref="DocumentSet.ReadAsync"/>
    public ValueTask<Reading<IReadOnlyList<string>>> ReadAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        _set.ReadAsync(read, cancellationToken);

    /// <inheritdoc cref="DocumentSet.ReadBytesAsync"/>
    public ValueTask<Reading<IReadOnlyList<byte[]>>> ReadBytesAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        _set.ReadBytesAsync(read, cancellationToken);

    /// <inheritdoc cref="DocumentSet.ReadPageAsync"/>
    public ValueTask<Reading<DocumentPage<string>>> ReadPageAsync(
        int limit, string? cursor = null, DocumentRead read = default, CancellationToken cancellationToken = default) =>
        _set.ReadPageAsync(limit, cursor, read, cancellationToken);

    /// <inheritdoc cref="DocumentSet.ReadBytesPageAsync"/>
    public ValueTask<Reading<DocumentPage<byte[]>>> ReadBytesPageAsync(
        int limit, string? cursor = null, DocumentRead read = default, CancellationToken cancellationToken = default) =>
        _set.ReadBytesPageAsync(limit, cursor, read, cancellationToken);
}
