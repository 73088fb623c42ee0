using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Transactions;

namespace CoreEngine.Recipes;

// Reads, writes, snapshots and transactions.
public sealed partial class ShardedStore
{
    private readonly StoreClient _client;
    private readonly LevelReads _levels;

    /// <summary>Reads a key linearizably.</summary>
    /// <returns>The value, or null if there is none.</returns>
    /// <exception cref="StoreException">The read was refused.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<byte[]?> GetAsync(StoreKey key, CancellationToken cancellationToken = default) =>
        _client.GetAsync(key, cancellationToken);

    /// <summary>Reads a key at a level. A replica that hosts the key's group serves Local and Stale reads and the
    /// fallbacks from its own copy. Other replicas send Stale reads to the nearest copy. Everything else is read
    /// linearizably.</summary>
    /// <returns>The value or null, with its age and guarantee; or the refusal. It has no index or token, so
    /// <c>ConsistencyContext.Observe</c> records no position. Pass the context to the read instead.</returns>
    /// <exception cref="ArgumentException">The level is AtLeast or AsOf.</exception>
    /// <exception cref="StoreException">The key is too long.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    [OverloadResolutionPriority(-1)]
    [SuppressMessage("ApiDesign", "RS0026", Justification = "GetAsync(key, default) keeps the released overload")]
    public ValueTask<QueryResult<byte[]>> GetAsync(
        StoreKey key, Read level, CancellationToken cancellationToken = default) =>
        _levels.GetAsync(key, level, cancellationToken);

    /// <summary>Reads a key so that it includes what the context's client has written and read, from the nearest
    /// copy if possible, and records the result in the context. Without a position, the read is linearizable.
    /// </summary>
    /// <returns>The value or null; or the refusal, which is NoHistory for a position from before a restore.</returns>
    /// <exception cref="StoreException">The key is too long.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    [OverloadResolutionPriority(-1)]
    [SuppressMessage("ApiDesign", "RS0026", Justification = "GetAsync(key, default) keeps the released overload")]
    public ValueTask<QueryResult<byte[]>> GetAsync(
        StoreKey key, ConsistencyContext context, CancellationToken cancellationToken = default) =>
        _levels.GetAsync(key, context, null, cancellationToken);

    /// <summary>Reads a key at a level and with a context, and records the result there. The level's deadline and
    /// fallback apply to both, so a degraded result may lack what the client has written or read.</summary>
    /// <returns>The value or null, with its age and guarantee; or the refusal.</returns>
    /// <inheritdoc cref="GetAsync(StoreKey, Read, CancellationToken)" path="/exception"/>
    [OverloadResolutionPriority(-1)]
    [SuppressMessage("ApiDesign", "RS0026", Justification = "GetAsync(key, default) keeps the released overload")]
    public ValueTask<QueryResult<byte[]>> GetAsync(
        StoreKey key, ConsistencyContext context, Read level, CancellationToken cancellationToken = default) =>
        _levels.GetAsync(key, context, level, cancellationToken);

    /// <summary>Records a result of this store in a context, so that reads with it include the commit.</summary>
    /// <returns>The result.</returns>
    public TransactionResult Observe(ConsistencyContext context, TransactionResult result)
    {
        ArgumentNullException.ThrowIfNull(result);
        _levels.Observe(context, result.IsCommitted ? result.Timestamp : 0, result.Guarantee);
        return result;
    }

    /// <summary>Reads up to 4,096 keys of any length from one snapshot, as a transaction without writes does.</summary>
    /// <returns>The value of each key, or null if it has none, in the order of the keys.</returns>
    /// <inheritdoc cref="GetAsync(StoreKey, CancellationToken)" path="/exception"/>
    public ValueTask<IReadOnlyList<byte[]?>> GetManyAsync(
        IReadOnlyList<StoreKey> keys, CancellationToken cancellationToken = default) =>
        _client.GetManyAsync(keys, cancellationToken);

    /// <summary>Reads the first keys of a range. Each page is linearizable by itself; for one view of many pages, use
    /// <see cref="OpenSnapshot"/>.</summary>
    /// <param name="range">The keys.</param>
    /// <param name="limit">The most keys to return; at least 1.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <inheritdoc cref="GetAsync(StoreKey, CancellationToken)" path="/exception"/>
    public ValueTask<ScanPage> ScanAsync(KeyRange range, int limit, CancellationToken cancellationToken = default) =>
        _client.ScanAsync(range, limit, cancellationToken);

    /// <summary>Sets a key. The write takes effect once, however often the store has to send it.</summary>
    /// <param name="key">At most 1 KiB.</param>
    /// <param name="value">At most 32 KiB, copied before the call returns.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The result; always check its outcome.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<TransactionResult> PutAsync(
        StoreKey key, ReadOnlySpan<byte> value, CancellationToken cancellationToken = default) =>
        _client.PutAsync(key, value, cancellationToken);

    /// <summary>Removes a key if it exists. The write takes effect once, however often the store has to send it.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The result; always check its outcome.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<TransactionResult> DeleteAsync(StoreKey key, CancellationToken cancellationToken = default) =>
        _client.DeleteAsync(key, cancellationToken);

    /// <summary>Begins a transaction. It sends nothing yet.</summary>
    /// <param name="options">The settings, or null for a serializable transaction.</param>
    /// <exception cref="ArgumentException">An option is invalid.</exception>
    public Transaction BeginTransaction(TransactionOptions? options = null) => _client.Begin(options);

    /// <summary>Runs a function in a transaction and commits it. After a conflict it runs the function again in a new
    /// transaction, but never after an unknown outcome.</summary>
    /// <param name="body">Reads and writes, without committing. It should have no other effects. A
    /// <see cref="StoreException"/> from it becomes the refusal; other exceptions pass through and write nothing.
    /// </param>
    /// <param name="options">The settings, or null for a serializable transaction.</param>
    /// <param name="cancellationToken">Stops the wait. A commit in flight may still take effect.</param>
    /// <returns>The result of the last attempt; always check its outcome.</returns>
    /// <exception cref="ArgumentException">An option is invalid, or the options have an ID.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<TransactionResult> RunTransactionAsync(
        Func<Transaction, ValueTask> body,
        TransactionOptions? options = null,
        CancellationToken cancellationToken = default) =>
        _client.RunAsync(body, options, cancellationToken);

    /// <summary>Makes an ID for <see cref="TransactionOptions.Id"/>. Use it soon, because it ages from now.</summary>
    /// <param name="anchor">The key whose group will keep the decision. A key that the transaction writes is cheapest.
    /// </param>
    /// <exception cref="StoreException">The key is too long.</exception>
    public TransactionId NewTransactionId(StoreKey anchor) => _client.NewId(anchor);

    /// <summary>Returns the final outcome of a transaction or plain write, on any replica. If it has none yet, this
    /// call aborts it.</summary>
    /// <param name="id">An ID from this store.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>Committed or Refused. It is Unknown if the decision's group is unavailable, or the ID has expired or is
    /// from before a restore or format.</returns>
    /// <exception cref="ArgumentException">The ID is <c>default</c>.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<TransactionResult> ResolveAsync(TransactionId id, CancellationToken cancellationToken = default) =>
        _client.ResolveAsync(id, cancellationToken);

    /// <summary>Returns a view of the whole store at one timestamp. It can be read until its versions are collected,
    /// normally for 30 seconds.</summary>
    /// <remarks>A view of now includes every commit that was acknowledged before the call. It asks all groups for their
    /// clocks, and its reads are refused if one does not answer.</remarks>
    /// <param name="timestamp">The timestamp of a result or of another snapshot, or null for now.</param>
    /// <exception cref="ArgumentOutOfRangeException">The number is not a timestamp.</exception>
    public StoreSnapshot OpenSnapshot(ulong? timestamp = null) => _client.OpenSnapshot(timestamp);

    /// <summary>Returns a view of the whole store whose versions are kept until it is disposed or expires, as long as
    /// no group has more than 256 MiB of old versions.</summary>
    /// <param name="duration">When the pin expires: from 1 millisecond to 1 hour.</param>
    /// <param name="timestamp">The timestamp of a result or of another snapshot, or null for now.</param>
    /// <param name="cancellationToken">Stops the wait, and removes the pin in the background.</param>
    /// <exception cref="ArgumentOutOfRangeException">The duration or timestamp is out of range.</exception>
    /// <exception cref="StoreException">A group refused the pin.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<StoreSnapshot> PinSnapshotAsync(
        TimeSpan duration, ulong? timestamp = null, CancellationToken cancellationToken = default) =>
        _client.PinSnapshotAsync(duration, timestamp, cancellationToken);
}
