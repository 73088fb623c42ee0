using System;
using System.Collections.Generic;
using System.Linq;
using System.Security.Cryptography;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Outbox;

/// <summary>A batch's effects of one history that a database lacks, and their keys' rows before and after.</summary>
internal sealed record FreshEffects(
    ulong History, SinkTables Tables, SourceRow Source, Dictionary<string, EffectPosition> OldRows)
{
    internal List<int> Indexes { get; } = [];

    internal Dictionary<string, EffectPosition> NewRows { get; } = [];
}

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

    /// <summary>Finds the effects that were not applied before, for each history in the batch.</summary>
    internal static async Task<List<FreshEffects>> FindAsync(SinkTables group, SourceRow row, EffectBatch batch)
    {
        List<FreshEffects> found = [];
        foreach (var indexes in Enumerable.Range(0, batch.Count).GroupBy(i => batch[i].Certificate.Coordinate.History))
        {
            SinkTables tables = indexes.Key == 0 ? group : group.Of(indexes.Key);
            SourceRow source = tables == group ? row : await tables.ReadSourceAsync().ConfigureAwait(false);
            string[] hashes = [.. indexes.Select(i => Hash(batch[i].Key))];
            var rows = await tables.ReadKeysAsync(hashes.Distinct()).ConfigureAwait(false);
            var fresh = new FreshEffects(indexes.Key, tables, source, rows);
            found.Add(fresh);
            foreach ((int index, string hash) in indexes.Zip(hashes))
            {
                EffectPosition position = batch[index].Certificate.Position;
                if (position >= fresh.NewRows.GetValueOrDefault(hash, rows.GetValueOrDefault(hash, source.Horizon)))
                {
                    fresh.NewRows[hash] = position.Successor;
                    fresh.Indexes.Add(index);
                }
            }
        }

        return found;
    }

    /// <summary>Marks the effects as applied, and compacts the table if their batch brings a horizon.</summary>
    /// <remarks>It follows the handlers, because DDL in one makes MariaDB commit what came before.</remarks>
    /// <returns>The group's new row.</returns>
    internal static async Task<SourceRow> MarkAsync(List<FreshEffects> found, SourceRow row, Horizon? horizon)
    {
        foreach (FreshEffects fresh in found)
        {
            SinkTables tables = fresh.Tables;
            await tables.DeleteKeysAsync(fresh.NewRows.Keys.Where(fresh.OldRows.ContainsKey)).ConfigureAwait(false);
            await tables.InsertKeysAsync(fresh.NewRows).ConfigureAwait(false);

            // An older view does not know all the keys whose rows must stay.
            if (horizon is { } view && view.AsOf.History == fresh.History && view.AsOf > fresh.Source.CompactedAt)
            {
                SourceRow source = await CompactAsync(tables, fresh.Source, view).ConfigureAwait(false);
                await tables.UpdateSourceAsync(source).ConfigureAwait(false);
                row = fresh.History == 0 ? source : row with { Oldest = source.Oldest };
            }
        }

        return row with { Applied = row.Applied + found.Sum(static fresh => fresh.Indexes.Count) };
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
