using System;
using System.Data;
using System.Data.Common;
using System.Globalization;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Keeps a batch atomic on MariaDB and MySQL, where a deadlock rolls back the transaction and later statements
/// still succeed. On other databases it does nothing.</summary>
/// <remarks>With autocommit off, those statements form a new transaction, which is rolled back if a marker row from
/// the start is missing. A savepoint would also vanish in an implicit commit, after which the rest must not be undone.
/// </remarks>
internal sealed class RollbackGuard(DbConnection connection, CancellationToken cancellationToken) : IAsyncDisposable
{
    private const string MarkerSource = "transaction";

    private string? _marker;
    private bool _hadAutocommit;

    internal async Task BeginAsync(DbTransaction transaction)
    {
        using DbCommand command = connection.CreateCommand();
        command.Transaction = transaction;

        // Only these two servers run the comment, whatever driver or wrapper leads to them.
        command.CommandText = "SELECT 0 /*! + 1 + @@autocommit */";
        int mode = Convert.ToInt32(
            await command.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false), CultureInfo.InvariantCulture);
        if (mode == 0)
        {
            return;
        }

        (_marker, _hadAutocommit) = (Ambient.NewGuid().ToString("N"), mode == 2);
        command.CommandText = "SET autocommit = 0";
        _ = await command.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
        await new SinkTables(transaction, MarkerSource, cancellationToken)
            .InsertKeysAsync(new() { [_marker] = default }).ConfigureAwait(false);
    }

    internal async Task VerifyAsync(DbTransaction transaction)
    {
        if (_marker is null)
        {
            return;
        }

        var markers = new SinkTables(transaction, MarkerSource, cancellationToken);
        if ((await markers.ReadKeysAsync([_marker]).ConfigureAwait(false)).Count == 0)
        {
            throw new InvalidOperationException(
                "The database rolled back the transaction, as after a deadlock, and the handler continued. The batch "
                + "will be retried. Let such errors leave the handler.");
        }

        await markers.DeleteKeysAsync([_marker]).ConfigureAwait(false);
    }

    /// <summary>Call it after the transaction has ended. A pool may pass the session on without resetting it.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_hadAutocommit && connection.State == ConnectionState.Open)
        {
            using DbCommand command = connection.CreateCommand();

            // Turning autocommit on would commit whatever is still open.
            command.CommandText = "ROLLBACK; SET autocommit = 1";
            _ = await command.ExecuteNonQueryAsync(CancellationToken.None).ConfigureAwait(false);
        }
    }
}
