using System;
using System.Collections.Generic;
using System.Data;
using System.Data.Common;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Applies each effect to a SQL database exactly once. It checks the fencing token and the effect's ID in the
/// transaction that applies the effect.</summary>
/// <remarks>A transaction holds a batch of effects and locks one row per group, so a group's transactions run one at a
/// time. The ADO.NET provider must accept parameters of the form <c>@name</c>.</remarks>
public sealed class SqlEffectSink : IEffectSink
{
    /// <summary>Creates the sink's two tables on PostgreSQL, MariaDB and SQLite.</summary>
    public const string Schema = """
        CREATE TABLE IF NOT EXISTS coreengine_outbox_sources (
            source_id VARCHAR(64) NOT NULL PRIMARY KEY, fence BIGINT NOT NULL, applied BIGINT NOT NULL,
            horizon VARCHAR(64) NOT NULL, compacted_at VARCHAR(64) NOT NULL, oldest VARCHAR(64) NOT NULL);
        CREATE TABLE IF NOT EXISTS coreengine_outbox_keys (
            source_id VARCHAR(64) NOT NULL, key_hash VARCHAR(64) NOT NULL, next_effect VARCHAR(64) NOT NULL,
            PRIMARY KEY (source_id, key_hash))
        """;

    private const string ReplacedAdvice = "A cluster that was formatted or restored later has replaced this one. If "
        + "that is wrong, stop the other cluster and set fence to 0 in coreengine_outbox_sources.";

    private readonly EffectSource _source;
    private readonly Func<DbConnection> _connect;
    private readonly Func<CertifiedEffect, DbTransaction, CancellationToken, Task> _apply;
    private volatile bool _hasTables;
    private volatile string _database = "";
    private long _fenced;

    /// <summary>Creates the sink. It does not connect yet.</summary>
    /// <param name="cluster">The only cluster whose effects are accepted.</param>
    /// <param name="group">The only group whose effects are accepted.</param>
    /// <param name="connect">Creates a connection on each call. The sink opens and disposes it.</param>
    /// <param name="apply">Applies one effect in the given transaction, which it must not end. It runs again if the
    /// transaction is rolled back, so it must change nothing outside the database.</param>
    public SqlEffectSink(
        ClusterId cluster,
        uint group,
        Func<DbConnection> connect,
        Func<CertifiedEffect, DbTransaction, CancellationToken, Task> apply)
    {
        ArgumentNullException.ThrowIfNull(connect);
        ArgumentNullException.ThrowIfNull(apply);
        (_source, _connect, _apply) = (new(cluster, group), connect, apply);
    }

    /// <summary>The group's public keys. If they are set, an effect without a valid proof is refused.</summary>
    public TrustedKeys? Keys { get; init; }

    /// <summary>Whether the sink runs <see cref="Schema"/> if the tables are missing. The default is true.</summary>
    public bool CreatesTables { get; init; } = true;

    /// <summary>The most effects per transaction, up to 1,024. The default is 256.</summary>
    public int MaxBatchSize { get; init; } = 256;

    /// <summary>How many batches this object has refused for a stale fencing token.</summary>
    internal long FencedBatches => Interlocked.Read(ref _fenced);

    int IEffectSink.MaxConcurrency => 1;

    /// <summary>Applies, in one transaction, the effects that were not applied before.</summary>
    /// <inheritdoc/>
    public async ValueTask<DeliveryResult> DeliverAsync(EffectBatch batch, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(batch);
        // The database has passed a probe with a higher count.
        string latest = _database;
        if (batch.ProbedCount is { } count && batch.Databases!.CountOf(latest) is { } known && known > count)
        {
            return DeliveryResult.Applied with { Database = latest, SinkCount = known };
        }

        if (batch.ProbedCount is null && FindInvalidCertificate(batch) is { } reason)
        {
            return new(DeliveryStatus.Untrusted, reason);
        }

        try
        {
            DbConnection connection = _connect();
            await using (connection.ConfigureAwait(false))
            {
                string database = _database = connection.ConnectionString;
                await OpenAsync(connection, cancellationToken).ConfigureAwait(false);
                DbTransaction transaction = await connection
                    .BeginTransactionAsync(IsolationLevel.ReadCommitted, cancellationToken).ConfigureAwait(false);
                var guard = new TransactionGuard(connection, transaction, _connect, cancellationToken);
                await using (transaction.ConfigureAwait(false))
                await using (guard.ConfigureAwait(false))
                {
                    await guard.BeginAsync().ConfigureAwait(false);
                    DeliveryResult result = await TransactAsync(batch, database, transaction, guard, cancellationToken)
                        .ConfigureAwait(false);
                    return result with { Database = database };
                }
            }
        }
        catch (Exception error)
        {
            // The database may come back without the tables.
            _hasTables = false;
            return DeliveryResult.Of(DeliveryStatus.Unavailable, error);
        }
    }

    private string? FindInvalidCertificate(EffectBatch batch)
    {
        foreach (EffectCertificate certificate in batch.Select(static effect => effect.Certificate))
        {
            if (certificate.Source != _source)
            {
                return $"Effect {certificate.Id} is from another cluster or group. This sink accepts {_source}.";
            }

            if (!certificate.IsWellFormed || certificate.FencingToken != batch[0].Certificate.FencingToken)
            {
                return $"No leader issues the certificate of effect {certificate.Id} with this fencing token.";
            }
        }

        return Keys is null ? null : CertifiedEffect.FindForgery(batch, Keys);
    }

    private async Task OpenAsync(DbConnection connection, CancellationToken cancellationToken)
    {
        if (connection.State != ConnectionState.Open)
        {
            await connection.OpenAsync(cancellationToken).ConfigureAwait(false);
        }

        if (CreatesTables && !_hasTables)
        {
            using DbCommand command = connection.CreateCommand();
            try
            {
                // Even CREATE TABLE IF NOT EXISTS needs the right to create tables.
                command.CommandText = "SELECT 1 FROM coreengine_outbox_sources, coreengine_outbox_keys WHERE 1 = 0";
                _ = await command.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false);
            }
            catch (DbException)
            {
                command.CommandText = Schema;
                _ = await command.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
            }

            _hasTables = true;
        }
    }

    private async Task<DeliveryResult> TransactAsync(
        EffectBatch batch, string database, DbTransaction transaction, TransactionGuard guard,
        CancellationToken cancellationToken)
    {
        var tables = new SinkTables(transaction, _source.ToString(), cancellationToken);
        SourceRow row = await tables.LockSourceAsync().ConfigureAwait(false);
        bool isCheck = batch.Count == 0 || batch.ProbedCount is not null;
        ulong fence = isCheck ? row.Fence : batch[0].Certificate.FencingToken;
        (ulong writer, ulong next) = (EffectPosition.HistoryOf(row.Fence), EffectPosition.HistoryOf(fence));
        if (fence < row.Fence)
        {
            return Fence(fence, row.Fence, isReplaced: writer != next);
        }

        if (await FindRenamingAsync(tables, row, batch).ConfigureAwait(false) is { } advice)
        {
            return new(DeliveryStatus.Unavailable, advice);
        }

        // The effects of a history that the group does not continue must not hide those that are missing.
        (ulong delivered, ulong current) = batch.Databases?.Histories ?? default;
        SourceRow own = writer > delivered && writer < current
            ? await tables.Of(delivered).ReadSourceAsync().ConfigureAwait(false)
            : row;

        // Applying anything now would move keys past the effects that are missing.
        long expected = batch.Databases?.Expected(batch, database) ?? 0;
        if (own.Applied < expected)
        {
            string reason = $"The database has {own.Applied} effects, but had {expected}.";
            return new(DeliveryStatus.Unavailable, reason) { SinkCount = own.Applied, RestoredTo = own.Oldest };
        }

        if (isCheck)
        {
            return DeliveryResult.Applied with { SinkCount = own.Applied };
        }

        if (next != writer && row.Applied > 0)
        {
            SourceRow ended = await tables.Of(writer).ReadSourceAsync().ConfigureAwait(false);
            await tables.Of(writer).UpdateSourceAsync(ended with { Applied = row.Applied }).ConfigureAwait(false);
        }

        row = row with { Fence = fence };
        List<FreshEffects> fresh = await Deduplication.FindAsync(tables, row, batch).ConfigureAwait(false);
        return await ApplyAsync(batch, fresh, tables, row, guard, cancellationToken).ConfigureAwait(false);
    }

    private DeliveryResult Fence(ulong token, ulong seen, bool isReplaced)
    {
        _ = Interlocked.Increment(ref _fenced);
        string cause = $"The fencing token is {token}, but the database has seen {seen}.";
        return new(DeliveryStatus.Fenced, isReplaced ? $"{cause} {ReplacedAdvice}" : cause);
    }

    /// <summary>After a restore under a new cluster ID, effects that the database has would look new.</summary>
    private async Task<string?> FindRenamingAsync(SinkTables tables, SourceRow row, EffectBatch batch)
    {
        if (row.Applied > 0 || batch.Databases?.Histories is not var (delivered, current))
        {
            return null;
        }

        ulong[] inherited =
            [.. batch.Select(static it => it.Certificate.Position.History).Append(delivered).Except([0UL, current])];
        return inherited is not [] && await tables.FindFormerClusterAsync(inherited).ConfigureAwait(false) is { } former
            ? "The database has these effects under a former cluster ID. Use another, or in both coreengine_outbox "
                + $"tables set source_id = replace(source_id, '{former}', '{_source.Cluster}')."
            : null;
    }

    private async Task<DeliveryResult> ApplyAsync(
        EffectBatch batch, List<FreshEffects> fresh, SinkTables tables, SourceRow row, TransactionGuard guard,
        CancellationToken cancellationToken)
    {
        DbConnection connection = tables.Transaction.Connection!;
        int? current = null;
        try
        {
            foreach (int index in fresh.SelectMany(static it => it.Indexes).Order())
            {
                current = index;
                await _apply(batch[index], tables.Transaction, cancellationToken).ConfigureAwait(false);
            }

            // Last, because it fails if a handler swallowed an error. PostgreSQL would turn COMMIT into ROLLBACK.
            current = null;
            row = await Deduplication.MarkAsync(fresh, row, batch.Horizon).ConfigureAwait(false);
            await tables.UpdateSourceAsync(row).ConfigureAwait(false);
            await guard.CommitAsync().ConfigureAwait(false);
            return DeliveryResult.Applied with { SinkCount = row.Applied };
        }
        catch (Exception error)
        {
            // The application's handler: rolls back and becomes the result.
            bool isUp = connection.State == ConnectionState.Open;
            var result = DeliveryResult.Of(isUp ? DeliveryStatus.Failed : DeliveryStatus.Unavailable, error);
            return result with { FailedIndex = current };
        }
    }
}
