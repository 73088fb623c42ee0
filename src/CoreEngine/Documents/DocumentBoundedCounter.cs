using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine;

/// <summary>What a bounded counter shows at a replica.</summary>
/// <param name="Value">What is left.</param>
/// <param name="Rights">How much of it this replica may take, whatever the others do at the same time.</param>
public readonly record struct BoundedValue(long Value, long Rights);

/// <summary>
/// A counter that never falls below zero, though every replica takes from it alone (escrow, Balegas and others 2015).
/// </summary>
/// <remarks>Who adds an amount has the right to take as much, and may hand rights on. A replica that is cut off takes
/// for as long as <see cref="DocumentOptions.RightsLease"/> says, then no more (RightsExpired): it may have been
/// removed, and its rights given to others. They do not know what it took alone until then, and can take it too: where
/// that must not be, take with <c>copies</c> of a majority.</remarks>
public readonly record struct DocumentBoundedCounter : IDocumentObject, IHasHandle
{
    internal DocumentBoundedCounter(Document document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>Adds an amount, or takes it: refused with TooFewRights when this replica may not take so much. The
    /// receipt's result is what is left, as far as this replica knows.</summary>
    /// <param name="amount">Negative to take.</param>
    /// <param name="copies">Replicas that must have it on their media first.</param>
    /// <param name="cancellationToken">Stops the wait, not the change.</param>
    public ValueTask<DocumentReceipt> AddAsync(
        long amount, int copies = 1, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Add(this, amount), copies, cancellationToken);

    /// <summary>Hands rights to another replica; the receipt's result is what this one keeps.</summary>
    /// <param name="actor">Under which that replica writes: <see cref="DocumentStatus.Actor"/> there.</param>
    /// <param name="amount">How much it may take from then on, and this one no longer.</param>
    /// <param name="copies">Replicas that must have it on their media first.</param>
    /// <param name="cancellationToken">Stops the wait, not the change.</param>
    public ValueTask<DocumentReceipt> GrantAsync(
        int actor, long amount, int copies = 1, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Grant(this, actor, amount), copies, cancellationToken);

    /// <summary>What is left, and what of it this replica may take.</summary>
    public ValueTask<Reading<BoundedValue>> ReadAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default)
    {
        Document document = Handle.Document;
        return document.ReadAsync(
            Handle.Path,
            (store, row) => new BoundedValue(
                BoundedCounterRule.Value(store, row),
                (long)ulong.Min(long.MaxValue, BoundedCounterRule.RightsOf(store, row, document.Actor))),
            read,
            cancellationToken);
    }
}
