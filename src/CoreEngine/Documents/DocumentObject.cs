using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Protocol.Crdt.Custom;

namespace CoreEngine;

/// <summary>An object of a host's own type: see <see cref="IObjectType"/> and <see cref="DocumentOptions.Types"/>.
/// </summary>
public readonly record struct DocumentObject : IDocumentObject, IHasHandle
{
    internal DocumentObject(Document document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>Does an operation of the type; the receipt's result is what the type made of it.</summary>
    /// <param name="operation">Its number, as the type defines it. One that needs an order is refused with NeedsOrder:
    /// give it to <see cref="Document.CommitInOrderAsync"/>.</param>
    /// <param name="argument">As the type reads it; copied before the call returns.</param>
    /// <param name="copies">Replicas that must have it on their media first.</param>
    /// <param name="cancellationToken">Stops the wait, not the change.</param>
    public ValueTask<DocumentReceipt> DoAsync(
        byte operation,
        ReadOnlyMemory<byte> argument = default,
        int copies = 1,
        CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Do(this, operation, argument.Span), copies, cancellationToken);

    /// <summary>Its value, as the type writes it.</summary>
    public ValueTask<Reading<byte[]>> ReadAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default)
    {
        (Document document, byte[] path) = (Handle.Document, Handle.Path);
        return document.ReadAsync(path, (store, row) => document.ValueOf(store, row, path), read, cancellationToken);
    }
}
