using System;
using System.Collections.Generic;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Outbox;

/// <summary>What a database knows about one group, or about one of its histories. A history's row has its horizon and
/// view, and the group's count when another history took over. The group's own row has the horizon of history 0.
/// </summary>
/// <param name="Fence">The largest fencing token seen.</param>
/// <param name="Applied">The number of effects applied.</param>
/// <param name="Horizon">For keys without a row, effects before it are done.</param>
/// <param name="CompactedAt">The newest <see cref="Outbox.Horizon.AsOf"/> used.</param>
/// <param name="Oldest">For all keys, effects before it are done.</param>
internal readonly record struct SourceRow(
    ulong Fence, long Applied, EffectPosition Horizon, EffectPosition CompactedAt, EffectPosition Oldest);

/// <summary>The statements of <see cref="SqlEffectSink"/>, in portable SQL. <c>@p0</c> is always the source.</summary>
internal sealed class SinkTables(DbTransaction transaction, string source, CancellationToken cancellationToken)
{
    private const int RowsPerStatement = 256;
    private const string SelectKeys = "SELECT key_hash, next_effect FROM coreengine_outbox_keys WHERE source_id = @p0";

    internal DbTransaction Transaction => transaction;

    /// <summary>Locks the source's row until the transaction ends. If two first transactions race to create it, the
    /// primary key fails one of them.</summary>
    internal async Task<SourceRow> LockSourceAsync()
    {
        const string Lock = "UPDATE coreengine_outbox_sources SET fence = fence WHERE source_id = @p0";
        if (await ExecuteAsync(Lock).ConfigureAwait(false) < 1)
        {
            // The row is missing, or the driver does not count it. It may also appear between two statements, so only
            // an update after it is known to exist is sure to lock it.
            _ = await ReadSourceAsync().ConfigureAwait(false);
            _ = await ExecuteAsync(Lock).ConfigureAwait(false);
        }

        return await ReadSourceAsync().ConfigureAwait(false);
    }

    /// <summary>The rows of one history. The group's lock covers them.</summary>
    internal SinkTables Of(ulong history) =>
        new(transaction, FormattableString.Invariant($"{source}-{history}"), cancellationToken);

    internal async Task<SourceRow> ReadSourceAsync()
    {
        List<SourceRow> rows = await QueryAsync(
            "SELECT fence, applied, horizon, compacted_at, oldest FROM coreengine_outbox_sources WHERE source_id = @p0",
            [],
            static row => new SourceRow(
                (ulong)row.GetInt64(0), row.GetInt64(1), PositionAt(row, 2), PositionAt(row, 3), PositionAt(row, 4)))
            .ConfigureAwait(false);
        return rows is [var found] ? found : await CreateSourceAsync().ConfigureAwait(false);
    }

    /// <summary>Returns the other cluster ID under which this group has written in one of some histories, or null.
    /// </summary>
    internal async Task<string?> FindFormerClusterAsync(IEnumerable<ulong> histories)
    {
        List<(string Id, ulong Fence)> rows = await QueryAsync(
            "SELECT source_id, fence FROM coreengine_outbox_sources WHERE source_id <> @p0 AND applied > 0",
            [],
            static row => (row.GetString(0), (ulong)row.GetInt64(1))).ConfigureAwait(false);
        return (from row in rows
                from history in histories
                let cluster = row.Id.Split('-')[0]
                let twin = cluster + source[source.IndexOf('-', StringComparison.Ordinal)..]
                where row.Id == twin ? EffectPosition.HistoryOf(row.Fence) == history : row.Id == $"{twin}-{history}"
                select cluster).FirstOrDefault();
    }

    internal Task UpdateSourceAsync(SourceRow row) => ExecuteAsync(
        "UPDATE coreengine_outbox_sources SET fence = @p1, applied = @p2, horizon = @p3, compacted_at = @p4, "
        + "oldest = @p5 WHERE source_id = @p0",
        [(long)row.Fence, row.Applied, row.Horizon.ToString(), row.CompactedAt.ToString(), row.Oldest.ToString()]);

    internal async Task<Dictionary<string, EffectPosition>> ReadAllKeysAsync() =>
        new(await QueryAsync(SelectKeys, [], KeyRow).ConfigureAwait(false));

    internal async Task<Dictionary<string, EffectPosition>> ReadKeysAsync(IEnumerable<string> hashes)
    {
        List<KeyValuePair<string, EffectPosition>> rows = [];
        foreach (string[] chunk in hashes.Chunk(RowsPerStatement))
        {
            rows.AddRange(await QueryAsync($"{SelectKeys} AND {KeyIn(chunk)}", chunk, KeyRow).ConfigureAwait(false));
        }

        return new(rows);
    }

    internal async Task DeleteKeysAsync(IEnumerable<string> hashes)
    {
        foreach (string[] chunk in hashes.Chunk(RowsPerStatement))
        {
            await ExecuteAsync($"DELETE FROM coreengine_outbox_keys WHERE source_id = @p0 AND {KeyIn(chunk)}", chunk)
                .ConfigureAwait(false);
        }
    }

    internal async Task InsertKeysAsync(Dictionary<string, EffectPosition> rows)
    {
        foreach (KeyValuePair<string, EffectPosition>[] chunk in rows.Chunk(RowsPerStatement))
        {
            string values =
                string.Join(", ", chunk.Select(static (_, i) => $"(@p0, @p{(2 * i) + 1}, @p{(2 * i) + 2})"));
            await ExecuteAsync(
                $"INSERT INTO coreengine_outbox_keys (source_id, key_hash, next_effect) VALUES {values}",
                chunk.SelectMany(static row => (string[])[row.Key, row.Value.ToString()])).ConfigureAwait(false);
        }
    }

    private async Task<SourceRow> CreateSourceAsync()
    {
        _ = await ExecuteAsync(
            "INSERT INTO coreengine_outbox_sources (source_id, fence, applied, horizon, compacted_at, oldest) "
            + "VALUES (@p0, 0, 0, '0-0-0', '0-0-0', '0-0-0')").ConfigureAwait(false);
        return default;
    }

    private static string KeyIn(string[] hashes) =>
        $"key_hash IN ({string.Join(", ", hashes.Select(static (_, i) => $"@p{i + 1}"))})";

    private static KeyValuePair<string, EffectPosition> KeyRow(DbDataReader row) =>
        new(row.GetString(0), PositionAt(row, 1));

    private static EffectPosition PositionAt(DbDataReader row, int column) =>
        EffectPosition.TryParse(row.GetString(column), out EffectPosition position)
            ? position
            : throw new InvalidDataException(
                $"The outbox's column {row.GetName(column)} is corrupt. Restore the database from a backup.");

    private async Task<int> ExecuteAsync(string sql, IEnumerable<object>? values = null)
    {
        using DbCommand command = CreateCommand(sql, values ?? []);
        return await command.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
    }

    private async Task<List<T>> QueryAsync<T>(string sql, IEnumerable<object> values, Func<DbDataReader, T> read)
    {
        using DbCommand command = CreateCommand(sql, values);
        using DbDataReader reader = await command.ExecuteReaderAsync(cancellationToken).ConfigureAwait(false);
        List<T> rows = [];
        while (await reader.ReadAsync(cancellationToken).ConfigureAwait(false))
        {
            rows.Add(read(reader));
        }

        return rows;
    }

    [SuppressMessage("Security", "CA2100", Justification = "only parameter names are generated")]
    private DbCommand CreateCommand(string sql, IEnumerable<object> values)
    {
        DbCommand command = transaction.Connection!.CreateCommand();
        command.Transaction = transaction;
        command.CommandText = sql;
        foreach (object value in values.Prepend(source))
        {
            DbParameter parameter = command.CreateParameter();
            parameter.ParameterName = $"@p{command.Parameters.Count}";
            parameter.Value = value;
            _ = command.Parameters.Add(parameter);
        }

        return command;
    }
}
