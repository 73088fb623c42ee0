using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>Reads many keys with one query for each range of the map, in parallel.</summary>
internal static class MultiKeyReads
{
    /// <summary>With the longest keys, this many fit in one request.</summary>
    private const int BatchKeysMax = 256;

    /// <summary>Checks and copies the keys that the application passed.</summary>
    /// <exception cref="StoreException">There are too many keys, or one is too long.</exception>
    internal static StoreKey[] Copy(IReadOnlyList<StoreKey> keys)
    {
        ArgumentNullException.ThrowIfNull(keys);
        Refusals.ThrowIf(
            Refusals.IfOver(keys.Count, StoreLimits.TransactionReadsMax, "keys in one read", "Divide the keys.")
            ?? Refusals.IfTooLarge(keys.DefaultIfEmpty().MaxBy(static key => key.Length)));
        return [.. keys];
    }

    internal static KeyRange CoverOf(StoreKey[] sorted) => new(sorted[0], sorted[^1].Successor());

    /// <summary>Returns the keys that have a value. The caller sees each page first, and may replace it.</summary>
    /// <exception cref="StoreException">A read was refused.</exception>
    internal static async ValueTask<Dictionary<StoreKey, byte[]>> ReadManyAsync(
        this StoreClient client,
        IEnumerable<StoreKey> keys,
        ulong timestamp,
        Func<StoreCall, StoreKey[], ReadPage, ValueTask<ReadPage>> accept,
        CancellationToken cancellationToken)
    {
        var found = new Dictionary<StoreKey, byte[]>();
        for (List<StoreKey> rest = [.. keys.Distinct()]; rest.Count > 0;)
        {
            StoreCall call = client.NewCall(cancellationToken);
            StoreKey[][] batches =
                [.. rest.Order().GroupBy(call.Router.Locate).SelectMany(static part => part.Chunk(BatchKeysMax))];
            ReadPage[] pages = await Task.WhenAll(batches.Select(batch =>
                client.ReadAsync(call, CoverOf(batch), timestamp, 1, batch).AsTask())).ConfigureAwait(false);
            rest.Clear();
            foreach ((StoreKey[] batch, ReadPage read) in batches.Zip(pages))
            {
                ReadPage page = await accept(call, batch, read).ConfigureAwait(false);
                rest.AddRange(batch.Where(key => !page.Range.Contains(key)));
                foreach ((StoreKey key, byte[] value) in page.ToPairs())
                {
                    found.Add(key, value);
                }
            }
        }

        return found;
    }
}
