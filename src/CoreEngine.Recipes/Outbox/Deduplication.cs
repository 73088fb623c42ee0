using System;
using System.Collections.Generic;
using System.Linq;
using System.Security.Cryptography;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Decides which effects a database has not applied yet, with a table that stays small.</summary>
/// <remarks>A key's effects arrive in order, so one position per key says which of them are done. A key without a row
/// is done up to the source's horizon. Raising the horizon therefore replaces rows instead of forgetting them.
/// Each history has its own rows and horizon: a history knows nothing of the effects that another one emitted, and a
/// backup of that one may be restored later.</remarks>
internal static class Deduplication
{
    /// <summary>A compaction takes time per waiting key, so one delivery pays for at most this many. Its inserts and
    /// deletes are limited to a multiple of the deliveries since the last one: they keep up, but do not time out.
    /// </summary>
    internal const int KeysPerDelivery = 8;

    /// <summary>Marks the batch as applied, and compacts the table if the batch brings a horizon.</summary>
    /// <returns>The indexes of the effects that were not applied before, and the group's new row.</returns>
    internal static async Task<(List<int> Fresh, SourceRow Row)> ClaimAsync(
        SinkTables group, SourceRow row, EffectBatch batch)
    {
        List<int> fresh = [];
        ILookup<ulong, int> histories =
            Enumerable.Range(0, batch.Count).ToLookup(i => batch[i].Certificate.Coordinate.History);
        foreach (IGrouping<ulong, int> indexes in histories)
        {
            SinkTables tables = indexes.Key == 0 ? group : group.Of(indexes.Key);
            SourceRow source = tables == group ? row : await tables.ReadSourceAsync().ConfigureAwait(false);
            await ClaimAsync(tables, source, batch, [.. indexes], fresh).ConfigureAwait(false);

            // An older view does not know all the keys whose rows must stay.
            if (batch.Horizon is { } view && view.AsOf.History == indexes.Key && view.AsOf > source.CompactedAt)
            {
                source = await CompactAsync(tables, source, view).ConfigureAwait(false);
                await tables.UpdateSourceAsync(source).ConfigureAwait(false);
                row = tables == group ? source : row with { Oldest = source.Oldest };
            }
        }

        fresh.Sort();
        return (fresh, row);
    }

    private static async Task ClaimAsync(
        SinkTables tables, SourceRow source, EffectBatch batch, int[] indexes, List<int> fresh)
    {
        string[] hashes = [.. indexes.Select(i => Hash(batch[i].Key))];
        Dictionary<string, EffectPosition> rows = await tables.ReadKeysAsync(hashes.Distinct()).ConfigureAwait(false);
        Dictionary<string, EffectPosition> changed = [];
        foreach ((int index, string hash) in indexes.Zip(hashes))
        {
            EffectPosition position = batch[index].Certificate.Position;
            if (position >= changed.GetValueOrDefault(hash, rows.GetValueOrDefault(hash, source.Horizon)))
            {
                changed[hash] = position.Successor;
                fresh.Add(index);
            }
        }

        await tables.DeleteKeysAsync(changed.Keys.Where(rows.ContainsKey)).ConfigureAwait(false);
        await tables.InsertKeysAsync(changed).ConfigureAwait(false);
    }

    /// <summary>Raises the horizon and deletes the rows that it covers. Keys with pending effects keep or get a row,
    /// so a parked effect does not hold the horizon back.</summary>
    private static async Task<SourceRow> CompactAsync(SinkTables tables, SourceRow source, Horizon view)
    {
        int deliveries = view.Heads.Length / KeysPerDelivery;
        (int insertsMax, int deletesMax) = (1024 + (2 * deliveries), (16 * 1024) + (4 * deliveries));
        Dictionary<string, EffectPosition> rows = await tables.ReadAllKeysAsync().ConfigureAwait(false);
        Dictionary<string, EffectPosition> added = [];

        // No further than the rows to delete: the keys that wait beyond the horizon need no row.
        EffectPosition horizon = rows.Values.Where(next => next <= view.AsOf).Append(source.Horizon).Max();
        EffectPosition oldest = view.Heads.Select(static head => head.Position).Append(view.AsOf).Min();
        foreach (var head in view.Heads.Where(head => head.Position < horizon).OrderBy(static head => head.Position))
        {
            string hash = Hash(head.Key);

            // A head is below the old horizon if the cluster was restored from a backup. It was applied since.
            var next = EffectPosition.Max(head.Position, source.Horizon);
            if (!rows.Remove(hash) && next < horizon)
            {
                if (added.Count < insertsMax)
                {
                    added.Add(hash, next);
                }
                else
                {
                    horizon = next;
                }
            }
        }

        await tables.InsertKeysAsync(added).ConfigureAwait(false);
        await tables.DeleteKeysAsync(rows.Where(row => row.Value <= horizon).Take(deletesMax).Select(row => row.Key))
            .ConfigureAwait(false);
        return source with { Horizon = horizon, CompactedAt = view.AsOf, Oldest = oldest };
    }

    /// <summary>A hash is independent of the database's collation, encoding and index limits.</summary>
    private static string Hash(string key) =>
        Convert.ToHexStringLower(SHA256.HashData(System.Text.Encoding.UTF8.GetBytes(key)));
}
