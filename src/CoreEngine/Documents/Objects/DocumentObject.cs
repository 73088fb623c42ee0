using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Protocol.Crdt.Custom;

namespace CoreEngine;

/// <summary>An object of a custom type. See <see cref="IObjectType"/> and
/// <see cref="DocumentOptions.Types"/>.</summary>
public readonly record struct DocumentObject : IDocumentObject, IHasHandle
{
    internal DocumentObject(Document? document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>Performs an operation. The receipt's result is the one that the type returned.</summary>
    /// <param name="operation">The operation code defined by the type. An ordered operation is refused with NeedsOrder:
    /// use <see cref="Document.CommitInOrderAsync"/>.</param>
    /// <param name="argument">Passed to the type; copied before the call returns.</param>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still take effect.</param>
    public ValueTask<DocumentReceipt> DoAsync(
        byte operation,
        ReadOnlyMemory<byte> argument = default,
        int? copies = null,
        CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Do(this, operation, argument.Span), copies, cancellationToken);

    /// <summary>Reads the value that <see cref="IObjectType.Read"/> produces. An exception from the type fails only
    /// this call.</summary>
    public ValueTask<Reading<byte[]>> ReadAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default)
    {
        (Document document, byte[] path) = (Handle.Document, Handle.Path);
        return document.ReadAsync(path, (store, row) => document.ValueOf(store, row, path), read, cancellationToken);
    }
}
