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
internal sealed class TransactionGuard(
    DbConnection connection, DbTransaction transaction, CancellationToken cancellationToken) : IAsyncDisposable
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
                $"COMMIT; SET TRANSACTION ISOLATION LEVEL READ COMMITTED; XA START '{_id}'", cancellationToken)
                .ConfigureAwait(false);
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
            _ = await RunAsync($"XA END '{_id}'; XA COMMIT '{_id}' ONE PHASE", cancellationToken).ConfigureAwait(false);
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
            await TryRunAsync($"XA END '{_id}'").ConfigureAwait(false);
            await TryRunAsync($"XA ROLLBACK '{_id}'").ConfigureAwait(false);
        }
        else if (_hadAutocommit)
        {
            // Turning autocommit on would commit whatever is still open.
            await TryRunAsync("ROLLBACK; SET autocommit = 1").ConfigureAwait(false);
        }
    }

    private async Task TryRunAsync(string sql)
    {
        try
        {
            _ = connection.State == ConnectionState.Open ? await RunAsync(sql, default).ConfigureAwait(false) : null;
        }
        catch (DbException error) when (error.SqlState is ['X', 'A', ..])
        {
            // The XA transaction has passed this step already, as after a deadlock.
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
