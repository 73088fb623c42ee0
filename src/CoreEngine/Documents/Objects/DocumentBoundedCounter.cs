using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine;

/// <summary>The state of a bounded counter at one replica.</summary>
/// <param name="Value">The remaining amount, as far as this replica knows.</param>
/// <param name="Rights">How much this replica may take, whatever others do concurrently.</param>
public readonly record struct BoundedValue(long Value, long Rights);

/// <summary>A counter that never falls below zero, although each replica takes from it without coordination (escrow,
/// Balegas et al. 2015).</summary>
/// <remarks>A replica that adds an amount gains the right to take as much, and can grant rights to others. A
/// disconnected replica can take for at most <see cref="DocumentOptions.RightsLease"/> and is then refused with
/// RightsExpired. What it takes meanwhile is LocalOnly: if its disk is then lost, the others can take the same rights
/// again. That cannot happen to a change that a majority has acknowledged.</remarks>
public readonly record struct DocumentBoundedCounter : IDocumentObject, IHasHandle
{
    internal DocumentBoundedCounter(Document? document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>Adds or takes an amount. The receipt's result is the new value at this replica. Taking more than this
    /// replica's rights is refused with TooFewRights.</summary>
    /// <param name="amount">Negative to take.</param>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still take effect.</param>
    public ValueTask<DocumentReceipt> AddAsync(
        long amount, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Add(this, amount), copies, cancellationToken);

    /// <summary>Transfers rights to another replica. The receipt's result is the rights that this one keeps.</summary>
    /// <param name="actor">The recipient's <see cref="DocumentStatus.Actor"/>, or 0 for the reserve. An unused ID is
    /// refused with NoSuchActor.</param>
    /// <param name="amount">The rights to transfer.</param>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still take effect.</param>
    public ValueTask<DocumentReceipt> GrantAsync(
        int actor, long amount, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Grant(this, actor, amount), copies, cancellationToken);

    /// <summary>Reads the remaining amount and this replica's rights.</summary>
    public ValueTask<Reading<BoundedValue>> ReadAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.PeekAsync(
            Handle.Path,
            Handle.Document,
            static (store, row, document) => new BoundedValue(
                BoundedCounterRule.Value(store, row),
                (long)ulong.Min(long.MaxValue, BoundedCounterRule.RightsOf(store, row, document.Actor))),
            read,
            cancellationToken);
}
