using System;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model.Guarantees;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>A read-only view of all groups at one timestamp. What it has returned never changes. It is thread-safe.
/// </summary>
/// <remarks>Only a pinned snapshot needs to be disposed.</remarks>
public sealed class StoreSnapshot : IAsyncDisposable
{
    private readonly StoreClient _client;
    private readonly Task<SnapshotTime> _time;
    private StoreRequest? _unpin;

    /// <summary>Null unless the snapshot is externally consistent.</summary>
    private volatile CommitWait? _wait;

    internal StoreSnapshot(StoreClient client, Task<SnapshotTime> time, StoreRequest? unpin, CommitWait? wait) =>
        (_client, _time, _unpin, _wait) = (client, time, unpin, wait);

    /// <summary>What the reads so far guarantee. With <see cref="Sharding.ShardedStoreOptions.ExternalConsistency"/>,
    /// a snapshot of now has real-time order, and loses it when it meets a clock beyond the declared bound.</summary>
    public Guarantee Guarantee =>
        _wait is null ? StoreGuarantees.AtTimestamp(Scope.Global, Visibility.Serializable) : StoreGuarantees.External;

    /// <summary>The snapshot has exactly the transactions that commit at or before this timestamp.</summary>
    /// <remarks>Before the first read of a snapshot from <see cref="ShardedStore.OpenSnapshot"/>, this blocks until the
    /// groups have reported their clocks.</remarks>
    /// <exception cref="StoreException">A group did not report its clock.</exception>
    public ulong Timestamp => TimestampOf(_time.IsCompleted ? _time.Result : Ambient.Block(_time));

    /// <summary>Reads a key.</summary>
    /// <returns>The value, or null if there is none.</returns>
    /// <exception cref="StoreException">The read was refused.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<byte[]?> GetAsync(StoreKey key, CancellationToken cancellationToken = default) =>
        (await ReadAsync(KeyRange.Of(key), 1, cancellationToken).ConfigureAwait(false)).FirstValue;

    /// <summary>Reads up to 4,096 keys, with one request to each range of the map that has some of them.</summary>
    /// <returns>The value of each key, or null if it has none, in the order of the keys.</returns>
    /// <inheritdoc cref="GetAsync" path="/exception"/>
    public async ValueTask<IReadOnlyList<byte[]?>> GetManyAsync(
        IReadOnlyList<StoreKey> keys, CancellationToken cancellationToken = default)
    {
        StoreKey[] all = MultiKeyReads.Copy(keys);
        ulong timestamp = TimestampOf(await _time.WaitAsync(cancellationToken).ConfigureAwait(false));
        Dictionary<StoreKey, byte[]> found = await _client
            .ReadManyAsync(all, timestamp, (call, _, page) => AcceptAsync(call, page), cancellationToken)
            .ConfigureAwait(false);
        return [.. all.Select(key => found.GetValueOrDefault(key))];
    }

    /// <summary>Reads a range of any size in key order, a page at a time.</summary>
    /// <param name="range">The keys.</param>
    /// <param name="limit">The most keys to return.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <exception cref="StoreException">A read was refused.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async IAsyncEnumerable<KeyValuePair<StoreKey, byte[]>> ScanAsync(
        KeyRange range,
        int limit = int.MaxValue,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(limit);
        for (KeyRange? rest = range; limit > 0 && rest is { IsEmpty: false } next;)
        {
            ReadPage page = await ReadAsync(next, limit, cancellationToken).ConfigureAwait(false);
            foreach (KeyValuePair<StoreKey, byte[]> item in page.ToPairs())
            {
                yield return item;
            }

            limit -= page.Items.Count;
            rest = next.After(page.Range);
        }
    }

    /// <summary>Removes the pin. In groups that do not answer in time, it stays until it expires.</summary>
    /// <remarks>Reads still work afterwards, as on an unpinned snapshot, until its versions are collected.</remarks>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _unpin, null) is { } unpin)
        {
            await _client.UnpinAsync(unpin).ConfigureAwait(false);
        }
    }

    private static ulong TimestampOf(SnapshotTime time)
    {
        Refusals.ThrowIf(time.Refusal);
        return time.Timestamp;
    }

    private async ValueTask<ReadPage> ReadAsync(KeyRange range, int limit, CancellationToken cancellationToken)
    {
        StoreCall call = _client.NewCall(cancellationToken);
        ulong timestamp = TimestampOf(await _time.WaitAsync(cancellationToken).ConfigureAwait(false));
        ReadPage page = await _client.ReadAsync(call, range, timestamp, limit).ConfigureAwait(false);
        return await AcceptAsync(call, page).ConfigureAwait(false);
    }

    /// <summary>A commit is visible while it is waited out. Its reader waits too, or a later snapshot could miss it.
    /// </summary>
    private async ValueTask<ReadPage> AcceptAsync(StoreCall call, ReadPage page)
    {
        if (_wait is { } wait && (wait.IsBeyondBound(page.Clock)
            || !await wait.TryWaitOutAsync(page.ValidFrom, call).ConfigureAwait(false)))
        {
            _wait = null;
        }

        return page;
    }
}
