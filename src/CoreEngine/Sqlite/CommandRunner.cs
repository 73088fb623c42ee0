using System;
using System.Collections.Generic;
using System.Data;
using System.Data.Common;
using System.Linq;
using System.Runtime.ExceptionServices;
using System.Threading;
using CoreEngine.Apply;
using CoreEngine.Protocol.Releases;
using CoreEngine.Typed;

namespace CoreEngine.Sqlite;

/// <summary>Runs each command atomically, on a connection that keeps no trace of what ran before.</summary>
internal sealed class CommandRunner : IDisposable
{
    internal const int CachedMax = 128;

    /// <summary>This many commands get a savepoint after a rejection. That is many batches, so repeats cost little.
    /// </summary>
    internal const int CautiousCommands = 16_384;
    private const int CachedLengthMax = 4096;

    /// <summary>The engine's statements. Their texts are constants, so references are compared.</summary>
    private readonly Dictionary<string, PreparedSql> _prepared = new(ReferenceEqualityComparer.Instance);

    /// <summary>The application's statements. Emptied when the connection is reset after a change.</summary>
    private readonly Dictionary<CacheKey, PreparedSql> _cached = [];
    private readonly SqlErrors _errors;
    private readonly SqlHooks? _hooks;

    /// <summary>The temporary tables, views and triggers that the connection factory created.</summary>
    private readonly List<string> _factoryObjects;
    private bool _wasClosed;
    private bool _isRolledBack;
    private bool _isDetached;

    /// <summary>Any exception fails only its command. A member that runs 0.6.0 would stop there instead.</summary>
    private bool _failsAlone;

    /// <summary>How many of the <see cref="CautiousCommands"/> are left.</summary>
    private int _cautious;

    internal CommandRunner(DbConnection connection, Func<bool> isStrict)
    {
        (Connection, Checkpoints) = (connection, new(connection));
        Settings = FactorySettings = SchemaRecord.ReadSettings(connection);
        _factoryObjects = DropTemporaryObjects();
        _errors = new(error => _hooks?.OnError(error));
        connection.StateChange += (_, change) => _wasClosed |= change.CurrentState == ConnectionState.Closed;
        if (Sqlite3.HandleOf(connection) is { } handle)
        {
            const string BuiltIn = "SELECT name FROM pragma_function_list GROUP BY name HAVING min(builtin)";
            _hooks = new(handle, connection.Column<string>(BuiltIn), isStrict);
        }
    }

    internal DbConnection Connection { get; }

    internal WalCheckpoints Checkpoints { get; }

    internal int CachedCount => _cached.Count;

    /// <summary>After the schema: whether it got a time, or a random value that anyone can compute.</summary>
    internal bool HasUsedPlaceholder =>
        _hooks?.Functions is { Random.HasDrawnPublicValue: true } or { HasReadClock: true };

    /// <inheritdoc cref="SqlHooks.AsksForForeignKeys"/>
    internal bool AsksForForeignKeys => _hooks is { AsksForForeignKeys: true };

    /// <inheritdoc cref="SqlHooks.Writes"/>
    internal (int Changes, long Rows) Writes =>
        _hooks?.Writes ?? (unchecked((int)Connection.Column<long>("SELECT total_changes()")[0]), 0);

    internal string[] FactorySettings { get; }

    /// <summary>The settings with which each command starts.</summary>
    internal string[] Settings { get; set; }

    /// <inheritdoc cref="ApplyRules.KeepsOldSql"/>
    internal bool KeepsOldSql { get; set; }

    /// <summary>Whether other connections, and so a restart, no longer see what this one writes.</summary>
    internal bool IsDetached => _isDetached |= _hooks is { HasMoved: true };

    /// <summary>Whether a batch may be tried without savepoints. False once such an attempt has failed.</summary>
    internal bool MayOmitSavepoints => _cautious == 0 && _hooks is { NeedsSavepoints: false };

    private static bool HasStackTraces =>
        !AppContext.TryGetSwitch("System.Diagnostics.StackTrace.IsSupported", out bool isSupported) || isSupported;

    /// <summary>What cannot be enforced with this driver or build, or null.</summary>
    internal string? FindLimitation() => (_hooks, HasStackTraces) switch
    {
        (null, _) => $"cannot reach the SQLite library behind {Connection.GetType()}, so nothing keeps SQL from using "
            + "the clock, random(), pragmas or the connection's history, or a query from writing, and a deferred or "
            + "ROLLBACK constraint stops the group. Use Microsoft.Data.Sqlite with a dynamically linked library",
        (_, false) => "cannot see the SQL errors that the driver discards, or tell invalid SQL from invalid input, "
            + "because this build has no stack traces. Do not set StackTraceSupport to false",
        ({ Changes: null }, _) => "cannot compare the rows that a command changes before it replies, because its "
            + "SQLite library has no preupdate hook. Use the library that Microsoft.Data.Sqlite includes",
        _ => null,
    };

    /// <summary>Until the result is disposed, SQL is the engine's. At other times it is a query's.</summary>
    internal EngineScope Enter()
    {
        _hooks?.Scope = SqlScope.Engine;
        ThrowIfClosed();
        return new(_hooks);
    }

    /// <summary>Throws if the file is lost, or if <paramref name="reader"/> sees another one. That is final.</summary>
    internal void VerifyFile(DbConnection? reader = null)
    {
        _isDetached |= reader is not null && !reader.NewestRecord().SequenceEqual(Connection.NewestRecord());
        if (IsDetached)
        {
            throw new InvalidOperationException(
                $"{Connection.DataSource} was deleted or replaced while it was open, or the connection factory now "
                + "opens another file. Stop this replica, run 'coreengine repair discard-database', and start it "
                + "again, so that the file is rebuilt");
        }
    }

    /// <summary>Runs one of the engine's constant statements, which is compiled only once.</summary>
    internal void ExecutePrepared(string sql, params ReadOnlySpan<object?> values)
    {
        if (!_prepared.TryGetValue(sql, out PreparedSql? prepared))
        {
            _prepared[sql] = prepared = new(Connection, _hooks?.Handle, sql, values.Length);
        }

        _ = _wasClosed ? Connection.Execute(sql, values) : prepared.Run(values, null);
    }

    /// <summary>Runs the application's SQL, and keeps it compiled if it changes nothing but rows.</summary>
    internal int Execute(string sql, ReadOnlySpan<object?> values, Action<DbDataReader>? row, bool isStrict)
    {
        PreparedSql? prepared = null;
        if (!isStrict || _wasClosed || _hooks is not { AllowsReuse: true } || sql is not { Length: <= CachedLengthMax }
            || (_cached.TryGetValue(new(sql, values.Length, _hooks.Scope), out prepared) && prepared.IsRunning))
        {
            return Connection.Run(sql, values, row, isStrict);
        }

        return prepared?.Run(values, row) ?? ExecuteFirst(_hooks, sql, values, row);
    }

    /// <summary>Gives the reason if a query's statement failed because it was refused.</summary>
    internal string? TakeDenial()
    {
        string? denial = _hooks is { Scope: SqlScope.Query } ? _hooks.Denial : null;
        _hooks?.Denial = denial is null ? _hooks.Denial : null;
        return denial;
    }

    /// <summary>Removes what a restart or a rebuild would lose. The foreign_keys setting needs no open transaction.
    /// </summary>
    internal void Reset(bool always = false)
    {
        if (!always && _hooks is not { IsDirty: true })
        {
            return;
        }

        DropTemporaryObjects().Except(_factoryObjects).Concat(Settings.Except(SchemaRecord.ReadSettings(Connection)))
            .Append("PRAGMA defer_foreign_keys = 0").ToList().ForEach(sql => Connection.Execute(sql));
        if (Connection.HasTable("sqlite_stat1"))
        {
            // Statistics change query plans, and so the order of rows.
            _ = Connection.Execute(
                "DROP TABLE sqlite_stat1; DROP TABLE IF EXISTS sqlite_stat4; PRAGMA writable_schema = RESET");
        }

        ReadStoredExpressions();
    }

    /// <summary>Runs the application's code inside the batch's transaction.</summary>
    /// <param name="hasSavepoint">If false, a rejection only means that the batch must be repeated with savepoints.
    /// </param>
    /// <exception cref="CommandRejectedException">Its changes are undone. See also <see cref="TakeRollback"/>.
    /// </exception>
    internal T Run<TIn, T>(
        SqlScope scope, CommandContext context, TIn input, Func<TIn, CommandContext, T> run, bool hasSavepoint = true)
    {
        if (scope == SqlScope.Command)
        {
            Reset();
        }
        else if (_hooks is { IsDirty: true })
        {
            ReadStoredExpressions();
        }

        if (hasSavepoint)
        {
            _cautious = int.Max(_cautious - 1, 0);
            ExecutePrepared("SAVEPOINT coreengine_command");
        }

        // The DELETE sets changes() to 0.
        ExecutePrepared("DELETE FROM coreengine_state WHERE 0");
        try
        {
            T result = Watch(scope, context, input, run);
            if ((_errors.LocalFailure ?? _hooks?.Rollback ?? Discarded(scope)) is { } hidden)
            {
                ExceptionDispatchInfo.Throw(hidden);
            }

            CheckResult();
            CheckDates(scope);
            _hooks?.HashUnreported(Connection, scope);
            Release(hasSavepoint);
            return result;
        }
        catch (Exception error)
        {
            // An ORM may wrap a SQL error in any type.
            Exception cause = _errors.LocalFailure ?? _hooks?.Rollback ?? Discarded(scope) ?? error;
            ExceptionDispatchInfo.Throw(Undo(cause, hasSavepoint));
            throw;
        }
    }

    /// <inheritdoc cref="SqlRandom.Secret"/>
    internal void SetSecret(byte[]? secret)
    {
        _hooks?.Functions.Random.Secret = secret;
        _failsAlone = secret is not null;
    }

    /// <inheritdoc cref="ChangedRows.Take"/>
    internal Fingerprint TakeChanges() => _hooks?.Changes?.Take() ?? default;

    /// <inheritdoc cref="WritingStatements.Take"/>
    internal Fingerprint TakeStatements() => _hooks?.Changes?.Statements.Take() ?? default;

    /// <summary>Keeps the next step of a version rise from drawing the same random numbers again.</summary>
    internal void ContinueEntry(bool continues) => _hooks?.Functions.ContinuesEntry = continues && !KeepsOldSql;

    /// <summary>Whether the last rejection undoes the whole batch. True only once.</summary>
    internal bool TakeRollback() => Interlocked.Exchange(ref _isRolledBack, false);

    public void Dispose()
    {
        Checkpoints.Wait(default);
        ClearCache();
        _prepared.Values.ToList().ForEach(static prepared => prepared.Dispose());
        Connection.Dispose();
        _hooks?.Dispose();
    }

    private int ExecuteFirst(SqlHooks hooks, string sql, ReadOnlySpan<object?> values, Action<DbDataReader>? row)
    {
        if (_cached.Count >= CachedMax)
        {
            ClearCache();
        }

        PreparedSql? prepared = new(Connection, hooks.Handle, sql, values.Length);
        try
        {
            int changes = prepared.Run(values, row);
            bool isKept = hooks.AllowsReuse && _cached.Count < CachedMax
                && _cached.TryAdd(new(sql, values.Length, hooks.Scope), prepared);
            prepared = isKept ? null : prepared;
            return changes;
        }
        finally
        {
            prepared?.Dispose();
        }
    }

    private void ClearCache()
    {
        foreach (var (key, prepared) in _cached.Where(static entry => !entry.Value.IsRunning).ToList())
        {
            prepared.Dispose();
            _ = _cached.Remove(key);
        }
    }

    private List<string> DropTemporaryObjects() => Connection.Query(
        "SELECT type, name FROM sqlite_temp_schema WHERE name NOT GLOB 'sqlite_*' ORDER BY rowid",
        static row => $"DROP {row.GetString(0)} IF EXISTS temp.{SqlText.Quote(row.GetString(1))}");

    internal void ReadStoredExpressions()
    {
        const string VirtualTables = """
            SELECT 1 FROM (SELECT * FROM sqlite_schema UNION ALL SELECT * FROM sqlite_temp_schema)
            WHERE type = 'table' AND rootpage = 0
            """;
        ClearCache();
        _hooks?.IsDirty = false;
        _hooks?.Dates.Load(Connection);
        _hooks?.Changes?.Load(Connection);
        _hooks?.NeedsSavepoints |= Connection.Column<long>(VirtualTables) is not [];
        _hooks?.Functions.StoredExpressions = [.. Connection
            .Column<string>("SELECT sql FROM sqlite_schema WHERE type IN ('table', 'index') AND sql NOT NULL")
            .SelectMany(SqlText.StoredExpressions)];
    }

    private T Watch<TIn, T>(SqlScope scope, CommandContext context, TIn input, Func<TIn, CommandContext, T> run)
    {
        _hooks?.BeginCommand(scope, context);
        _errors.Start();
        try
        {
            return run(input, context);
        }
        catch when (_failsAlone && !_wasClosed)
        {
            // The driver runs no statement of the engine's while the application's transaction object is open.
            using DbCommand probe = Connection.CreateCommand();
            probe.Transaction?.Dispose();
            throw;
        }
        finally
        {
            SqlErrors.Stop();
            _hooks?.EndCommand();
        }
    }

    private Exception? Discarded(SqlScope scope) => scope == SqlScope.Lenient ? null : _errors.Discarded;

    private void CheckResult()
    {
        const string Cascades = """
            SELECT t.name FROM sqlite_schema t, pragma_foreign_key_list(t.name) k, pragma_foreign_keys
            WHERE foreign_keys AND t.type = 'table' AND k."table" = $1 COLLATE NOCASE
                AND k.on_delete NOT IN ('NO ACTION', 'RESTRICT') ORDER BY t.name
            """;
        if (_hooks is null)
        {
            return;
        }

        if (_hooks.TransactionError != 0)
        {
            throw new InvalidOperationException(
                $"BEGIN, COMMIT or ROLLBACK failed with SQLite error {_hooks.TransactionError}. In Apply, each COMMIT "
                + "and ROLLBACK needs its own BEGIN.");
        }

        foreach (string table in _hooks.DroppedTables)
        {
            if (Connection.Column<string>(Cascades, table) is [var child, ..])
            {
                throw new CommandRejectedException(
                    $"Dropping {table} would delete or change the rows of {child} that refer to it. Rebuild the table "
                    + "in SchemaMigrations, which run with foreign keys off.");
            }
        }

        if ((_hooks.Violation ?? (_hooks.HasDeferredViolations ? "A deferred FOREIGN KEY constraint failed." : null))
            is { } violation)
        {
            throw new CommandRejectedException(violation);
        }
    }

    private void CheckDates(SqlScope scope)
    {
        if (scope == SqlScope.Command && !KeepsOldSql
            && _hooks?.Dates.FindViolation(Connection, _hooks.IsDirty) is { } violation)
        {
            throw new CommandRejectedException(violation);
        }
    }

    private void ThrowIfClosed()
    {
        if (_wasClosed)
        {
            throw new InvalidOperationException("The application closed Connection. Leave it open, and restart.");
        }
    }

    /// <summary>Ends a command that has succeeded. Fails if the batch's transaction has ended meanwhile.</summary>
    private void Release(bool hasSavepoint)
    {
        if (hasSavepoint)
        {
            ExecutePrepared("RELEASE coreengine_command");
            return;
        }

        ThrowIfClosed();
        if (_hooks is not { NeedsSavepoints: false, IsInTransaction: true })
        {
            throw new CommandRejectedException("The command needs a savepoint.");
        }
    }

    /// <returns>A rejection, or the error that stops the replica.</returns>
    private Exception Undo(Exception error, bool hasSavepoint)
    {
        if (error is not CommandRejectedException && SqlErrors.FindInputError(error) is { } input)
        {
            string? denial = SqlErrors.CodeOf(input) == 23 ? _hooks?.Denial : null;
            error = new CommandRejectedException(denial ?? input.Message, error);
        }

        if (error is not CommandRejectedException)
        {
            if (!_failsAlone || _wasClosed || SqlErrors.IsLocal(error))
            {
                return error;
            }

            error = new CommandFailedException(error);
        }

        _cautious = CautiousCommands;
        if (_hooks is not null && (_hooks.Rollback is not null || !hasSavepoint))
        {
            (_isRolledBack, _hooks.IsDirty) = (true, true);
        }
        else
        {
            ExecutePrepared("ROLLBACK TO coreengine_command; RELEASE coreengine_command");
        }

        return error;
    }

    /// <param name="Scope">The authorizer's answers depend on it, and are compiled into the statement.</param>
    private readonly record struct CacheKey(string Sql, int ValueCount, SqlScope Scope);

    internal readonly struct EngineScope(SqlHooks? hooks) : IDisposable
    {
        public void Dispose()
        {
            hooks?.Scope = SqlScope.Query;
            hooks?.Denial = null;
        }
    }
}
