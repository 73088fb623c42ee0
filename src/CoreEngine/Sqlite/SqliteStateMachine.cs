using System;
using System.Collections.Generic;
using System.Data;
using System.Data.Common;
using System.IO.Pipelines;
using System.Text.Json.Serialization;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Sqlite;
using CoreEngine.Typed;

namespace CoreEngine;

/// <summary>A typed state machine whose state is a SQLite file. It supplies transactions, resuming and
/// snapshots.</summary>
/// <remarks>The application provides the driver, such as Microsoft.Data.Sqlite. Each replica and group needs its own
/// file, which nothing else may write. Dispose the state machine after the engine.</remarks>
public abstract class SqliteStateMachine<TCommand, TReply> : PersistentStateMachine<TCommand, TReply>, IDisposable
{
    private readonly Func<DbConnection> _connect;
    private DbConnection? _connection;

    /// <summary>Uses source-generated JSON.</summary>
    /// <param name="connect">Creates a new connection to the file on each call.</param>
    /// <param name="json">A context that covers the command and reply types.</param>
    protected SqliteStateMachine(Func<DbConnection> connect, JsonSerializerContext json)
        : this(connect, new JsonFormat<TCommand>(json), new JsonFormat<TReply>(json))
    {
    }

    /// <summary>Uses other serializers.</summary>
    protected SqliteStateMachine(
        Func<DbConnection> connect, ISerializer<TCommand> commands, ISerializer<TReply> replies)
        : base(commands, replies)
    {
        ArgumentNullException.ThrowIfNull(connect);
        _connect = connect;
    }

    /// <summary>A hash of which commands were rejected. It does not cover the tables.</summary>
    public override ulong StateDigest => RejectionDigest;

    /// <summary>The open connection, for <see cref="Apply"/> and queries. Do not start or end transactions.</summary>
    protected DbConnection Connection =>
        _connection ?? throw new InvalidOperationException("The database is not open. Use it in Apply or a query.");

    /// <summary>The SQL that initializes a new database. Make later changes to the schema with commands, so that all
    /// replicas make them at the same index.</summary>
    protected abstract string Schema { get; }

    /// <inheritdoc/>
    public sealed override ValueTask<ulong> OpenAsync(CancellationToken cancellationToken)
    {
        _connection ??= Connect();
        bool isNew = Connection.Column<long>("SELECT 1 FROM sqlite_schema WHERE name = 'coreengine_progress'") is [];
        if (isNew && Connection.Column<long>("SELECT 1 FROM sqlite_schema") is not [])
        {
            throw new InvalidOperationException(
                $"{Connection.DataSource} has tables that were not replicated. Use a new file, and import the data "
                + "with commands.");
        }

        if (Connection.Column<string>("PRAGMA journal_mode = WAL") is not ["wal"])
        {
            throw new NotSupportedException("Snapshots need SQLite's WAL mode. Use a file on a local disk.");
        }

        // A power loss may undo the latest transactions, which the engine then applies again from its log.
        _ = Execute("PRAGMA synchronous = NORMAL");
        if (isNew)
        {
            _ = Execute($"""
                BEGIN IMMEDIATE;
                CREATE TABLE coreengine_progress (idx INTEGER PRIMARY KEY, record BLOB NOT NULL);
                CREATE TABLE coreengine_state (digest INTEGER NOT NULL);
                INSERT INTO coreengine_state VALUES (0);
                {Schema}
                ;COMMIT
                """);
        }

        LoadDigest();
        return new((ulong)Connection.Column<long>("SELECT coalesce(max(idx), 0) FROM coreengine_progress")[0]);
    }

    /// <inheritdoc/>
    public sealed override ValueTask<IReadOnlyList<byte[]>> ReadRecordsAsync(
        ulong fromIndex, int limit, CancellationToken cancellationToken) => new(Connection.Column<byte[]>(
            "SELECT record FROM coreengine_progress WHERE idx >= $1 ORDER BY idx LIMIT $2", (long)fromIndex, limit));

    /// <inheritdoc/>
    public sealed override async ValueTask ApplyAsync(PersistentBatch batch, CancellationToken cancellationToken)
    {
        _ = Execute("BEGIN IMMEDIATE");
        try
        {
            await ApplyCommandsAsync(batch, (command, context) =>
            {
                cancellationToken.ThrowIfCancellationRequested();
                return new(ApplyAtomically(command, context));
            }).ConfigureAwait(false);
            _ = Execute(
                """
                REPLACE INTO coreengine_progress VALUES ($1, $2);
                DELETE FROM coreengine_progress WHERE idx < $3;
                UPDATE coreengine_state SET digest = $4 WHERE digest <> $4;
                COMMIT
                """,
                (long)batch.LastIndex,
                batch.CreateRecord(),
                (long)batch.KeepFrom,
                unchecked((long)RejectionDigest));
        }
        finally
        {
            Connection.RollBack();
        }
    }

    /// <inheritdoc/>
    public sealed override ISnapshot Capture() => new SqliteSnapshot(Connect);

    /// <inheritdoc/>
    public sealed override async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        await SqliteSnapshot.RestoreAsync(Connection, reader, cancellationToken).ConfigureAwait(false);
        LoadDigest();
    }

    /// <summary>Closes the database.</summary>
    public void Dispose()
    {
        Dispose(true);
        GC.SuppressFinalize(this);
    }

    /// <inheritdoc cref="Dispose()"/>
    protected virtual void Dispose(bool disposing)
    {
        if (disposing)
        {
            _connection?.RollBack();
            _connection?.Dispose();
            _connection = null;
        }
    }

    /// <summary>Applies a committed command and returns its reply. Use no <c>random()</c> or current time.</summary>
    /// <exception cref="CommandRejectedException">Rolls back and fails this command only, as does a violated
    /// constraint. Any other exception stops the group.</exception>
    protected abstract TReply Apply(TCommand command, CommandContext context);

    /// <summary>Runs SQL with the values as $1, $2 and so on, and returns the number of changed rows.</summary>
    protected int Execute(string sql, params ReadOnlySpan<object?> values) => Connection.Execute(sql, values);

    /// <summary>Runs SQL with the values as $1, $2 and so on, and maps each row of the result.</summary>
    protected IReadOnlyList<T> Query<T>(string sql, Func<DbDataReader, T> map, params ReadOnlySpan<object?> values) =>
        Connection.Query(sql, map, values);

    private protected sealed override IComparableState? CaptureComparable() => Capture() as IComparableState;

    private TReply ApplyAtomically(TCommand command, CommandContext context)
    {
        const string Undo = "ROLLBACK TO coreengine_command; RELEASE coreengine_command";
        _ = Execute("SAVEPOINT coreengine_command");
        try
        {
            TReply reply = Apply(command, context);
            _ = Execute("RELEASE coreengine_command");
            return reply;
        }
        catch (CommandRejectedException)
        {
            _ = Execute(Undo);
            throw;
        }
        catch (DbException error) when (IsConstraintViolation(error))
        {
            _ = Execute(Undo);
            throw new CommandRejectedException(error.Message, error);
        }
    }

    /// <summary>SQLITE_CONSTRAINT is 19. Through DbException, Microsoft's driver shows it only in the text.</summary>
    private static bool IsConstraintViolation(DbException error) =>
        error.ErrorCode == 19 || error.Message.StartsWith("SQLite Error 19:", StringComparison.Ordinal);

    private void LoadDigest() =>
        RejectionDigest = unchecked((ulong)Connection.Column<long>("SELECT digest FROM coreengine_state")[0]);

    private DbConnection Connect()
    {
        DbConnection connection = _connect();
        if (connection == _connection)
        {
            throw new InvalidOperationException("The connection factory must create a new connection on each call.");
        }

        if (connection.State != ConnectionState.Open)
        {
            connection.Open();
        }

        return connection;
    }
}
