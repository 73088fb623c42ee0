using System;
using System.Data;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Keeps a batch atomic on MariaDB and MySQL, where DDL commits a transaction, a deadlock rolls it back, and
/// later statements still succeed. On other databases it only commits.</summary>
/// <remarks>An XA transaction refuses DDL, and all statements after a rollback. Galera has none. There, the later
/// statements form a new transaction, which is rolled back if a marker row from the start is missing. A savepoint would
/// also vanish in an implicit commit, after which the rest must not be undone.</remarks>
/// <param name="connect">Creates another connection, which ends a session that cannot be rolled back.</param>
internal sealed class TransactionGuard(
    DbConnection connection, DbTransaction transaction, Func<DbConnection> connect, CancellationToken cancellationToken)
    : IAsyncDisposable
{
    private const string MarkerSource = "transaction";
    private const string NotSupported = "42000";

    private string _id = "";
    private bool _isInXa;
    private bool _hasMarker;
    private bool _hadAutocommit;

    private SinkTables Markers => new(transaction, MarkerSource, cancellationToken);

    /// <summary>Call it before the transaction's first statement.</summary>
    internal async Task BeginAsync()
    {
        // Only these two servers run the comment, whatever driver or wrapper leads to them.
        int mode = Convert.ToInt32(
            await RunAsync("SELECT 0 /*! + 1 + @@autocommit */", cancellationToken).ConfigureAwait(false),
            CultureInfo.InvariantCulture);
        if (mode == 0)
        {
            return;
        }

        // The driver keeps its object, which the handler needs, and the server replaces the empty transaction.
        (_id, _isInXa) = (Ambient.NewGuid().ToString("N"), true);
        try
        {
            _ = await RunAsync(
                $"COMMIT; SET TRANSACTION ISOLATION LEVEL READ COMMITTED; XA START '{_id}'; DO GET_LOCK('{_id}', 0)",
                cancellationToken).ConfigureAwait(false);
        }
        catch (DbException error) when (error.SqlState is NotSupported)
        {
            (_isInXa, _hasMarker, _hadAutocommit) = (false, true, mode == 2);
            _ = await RunAsync("SET autocommit = 0", cancellationToken).ConfigureAwait(false);
            await Markers.InsertKeysAsync(new() { [_id] = default }).ConfigureAwait(false);
        }
    }

    internal async Task CommitAsync()
    {
        if (_isInXa)
        {
            _ = await RunAsync(
                $"XA END '{_id}'; XA COMMIT '{_id}' ONE PHASE; DO RELEASE_LOCK('{_id}')", cancellationToken)
                .ConfigureAwait(false);
            _isInXa = false;
        }
        else if (_hasMarker)
        {
            if ((await Markers.ReadKeysAsync([_id]).ConfigureAwait(false)).Count == 0)
            {
                throw new InvalidOperationException(
                    "The database rolled back the transaction, as after a deadlock, and the handler continued. The "
                    + "batch will be retried. Let such errors leave the handler.");
            }

            await Markers.DeleteKeysAsync([_id]).ConfigureAwait(false);
        }

        await transaction.CommitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Call it before disposing the transaction. A pool may pass the session on without a reset.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_isInXa)
        {
            await RollBackAsync().ConfigureAwait(false);
        }
        else if (_hadAutocommit && connection.State == ConnectionState.Open)
        {
            // Turning autocommit on would commit whatever is still open.
            _ = await RunAsync("ROLLBACK; SET autocommit = 1", default).ConfigureAwait(false);
        }
    }

    private async Task RollBackAsync()
    {
        foreach (string sql in (string[])[$"XA END '{_id}'", $"XA ROLLBACK '{_id}'", $"DO RELEASE_LOCK('{_id}')"])
        {
            try
            {
                _ = await RunAsync(sql, default).ConfigureAwait(false);
            }
            catch (DbException error) when (error.SqlState is ['X', 'A', ..])
            {
                // The transaction has passed this step already, as after a deadlock.
            }
            catch (Exception error) when (error is DbException or InvalidOperationException)
            {
                await KillAsync().ConfigureAwait(false);
                return;
            }
        }
    }

    /// <summary>A handler that closes the connection or leaves a reader open would put the session into the pool with
    /// its transaction. The named lock finds that session, unless it has been reset or has ended.</summary>
    [SuppressMessage("Security", "CA2100", Justification = "only a GUID and a number are inserted")]
    private async Task KillAsync()
    {
        try
        {
            DbConnection other = connect();
            await using (other.ConfigureAwait(false))
            {
                await (other.State == ConnectionState.Open ? Task.CompletedTask : other.OpenAsync())
                    .ConfigureAwait(false);
                using DbCommand command = other.CreateCommand();
                command.CommandText = $"SELECT IS_USED_LOCK('{_id}')";
                if (await command.ExecuteScalarAsync().ConfigureAwait(false) is { } session and not DBNull)
                {
                    command.CommandText = FormattableString.Invariant($"KILL {session}");
                    _ = await command.ExecuteNonQueryAsync().ConfigureAwait(false);
                }
            }
        }
        catch (DbException)
        {
            // The server is down, or the pool has handed out that very session. The batch's own error is reported.
        }
    }

    [SuppressMessage("Security", "CA2100", Justification = "only a GUID is inserted")]
    private async Task<object?> RunAsync(string sql, CancellationToken token)
    {
        using DbCommand command = connection.CreateCommand();
        (command.Transaction, command.CommandText) = (transaction.Connection is null ? null : transaction, sql);
        return await command.ExecuteScalarAsync(token).ConfigureAwait(false);
    }
}
