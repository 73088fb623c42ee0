using System;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>A read-only view of all groups at one timestamp. What it has returned never changes. It is thread-safe.
/// </summary>
/// <remarks>Only a pinned snapshot needs to be disposed.</remarks>
public sealed class StoreSnapshot : IAsyncDisposable
{
    private readonly StoreClient _client;
    private StoreRequest? _unpin;

    internal StoreSnapshot(StoreClient client, ulong timestamp, StoreRequest? unpin) =>
        (_client, Timestamp, _unpin) = (client, timestamp, unpin);

    /// <summary>The snapshot has exactly the transactions that commit at or before this timestamp.</summary>
    public ulong Timestamp { get; }

    /// <summary>Reads a key.</summary>
    /// <returns>The value, or null if there is none.</returns>
    /// <exception cref="StoreException">The read was refused.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<byte[]?> GetAsync(StoreKey key, CancellationToken cancellationToken = default) =>
        (await _client.ReadAsync(_client.NewCall(cancellationToken), KeyRange.Of(key), Timestamp, 1)
            .ConfigureAwait(false)).FirstValue;

    /// <summary>Reads up to 4,096 keys, with one request to each range of the map that has some of them.</summary>
    /// <returns>The value of each key, or null if it has none, in the order of the keys.</returns>
    /// <inheritdoc cref="GetAsync" path="/exception"/>
    public async ValueTask<IReadOnlyList<byte[]?>> GetManyAsync(
        IReadOnlyList<StoreKey> keys, CancellationToken cancellationToken = default)
    {
        StoreKey[] all = MultiKeyReads.Copy(keys);
        Dictionary<StoreKey, byte[]> found =
            await _client.ReadManyAsync(all, Timestamp, null, cancellationToken).ConfigureAwait(false);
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
            ReadPage page = await _client.ReadAsync(_client.NewCall(cancellationToken), next, Timestamp, limit)
                .ConfigureAwait(false);
            foreach (KeyValuePair<StoreKey, byte[]> item in page.Pairs)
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
            await _client.NewCall(CancellationToken.None).BroadcastAsync(unpin).ConfigureAwait(false);
        }
    }
}
