using System;
using System.Collections.Generic;
using System.Data.Common;
using System.Linq;
using System.Runtime.InteropServices;
using System.Text;
using static CoreEngine.Sqlite.Sqlite3;

namespace CoreEngine.Sqlite;

/// <summary>The source of the SQL that is running.</summary>
internal enum SqlScope
{
    Query,
    Engine,
    Schema,

    /// <summary>A command that must have the effect that it had in 0.2.0.</summary>
    Lenient,
    Command,
}

/// <summary>SQLite's callbacks, which keep the application's SQL inside the replicated state.</summary>
internal sealed unsafe class SqlHooks : IDisposable
{
    // The authorizer's answers and actions: https://sqlite.org/c3ref/c_alter_table.html.
    private const int Allow = 0, Deny = 1, Ignore = 2;
    private const int Delete = 9, DropTable = 11, Insert = 18, Pragma = 19, Read = 20, Select = 21, Transaction = 22;
    private const int Update = 23, Attach = 24, Analyze = 28, CreateVirtualTable = 29, Function = 31, Savepoint = 32;
    private const int CreateTable = 2, AlterTable = 26, Recursive = 33;
    private const int DeferredForeignKeys = 10, WriteTransaction = 2, FileHasMoved = 20;

    /// <summary>These give equal results on all replicas. What they set lasts until the command ends.</summary>
    private static readonly HashSet<string> RepeatablePragmas = new(
        [
            .. SchemaRecord.SettingNames, "defer_foreign_keys", "user_version", "table_info", "table_xinfo",
            "table_list", "index_list", "index_info", "index_xinfo", "foreign_key_list", "foreign_key_check",
            "integrity_check", "quick_check",
        ],
        StringComparer.OrdinalIgnoreCase);

    /// <summary>These change no result, so a command skips them.</summary>
    private static readonly HashSet<string> TuningPragmas = new(
        [
            "optimize", "analysis_limit", "cache_size", "mmap_size", "temp_store", "busy_timeout", "shrink_memory",
            "wal_checkpoint", "incremental_vacuum", "read_uncommitted",
        ],
        StringComparer.OrdinalIgnoreCase);

    private readonly nint _db;
    private readonly Func<bool> _isStrict;
    private readonly nint _self;

    /// <summary>The application has begun a transaction since the last command started.</summary>
    private bool _hasTransaction;
    private long _rows;

    internal SqlHooks(SafeHandle handle, IEnumerable<string> builtInFunctions, Func<bool> isStrict)
    {
        // The pointer stays valid even if the application closes the connection.
        bool isHeld = false;
        handle.DangerousAddRef(ref isHeld);
        (Handle, _db, _isStrict) = (handle, handle.DangerousGetHandle(), isStrict);
        _self = (nint)GCHandle.Alloc(this);
        Functions = new(_db, builtInFunctions, () => Scope == SqlScope.Query);
        Dates = new(Functions);
        Changes = ChangedRows.IsSupported ? new(_db, () => Scope == SqlScope.Command) : null;
        _ = Api.SetAuthorizer(_db, (delegate* unmanaged<nint, int, nint, nint, nint, nint, int>)&OnPrepare, _self);
        _ = Api.CommitHook(_db, (delegate* unmanaged<nint, int>)&OnCommit, _self);
        _ = Api.UpdateHook(_db, (delegate* unmanaged<nint, int, nint, nint, long, void>)&OnRow, _self);
        _ = Api.TraceV2(_db, 1, (delegate* unmanaged<uint, nint, nint, nint, int>)&OnStatement, _self);
    }

    internal SafeHandle Handle { get; }

    internal SqlFunctions Functions { get; }

    internal StoredDates Dates { get; }

    internal ChangedRows? Changes { get; }

    internal SqlScope Scope { get; set; }

    /// <summary>The schema, the statistics, temporary tables or settings may have changed.</summary>
    internal bool IsDirty { get; set; } = true;

    /// <summary>Whether a statement that was compiled earlier in this scope does what it would if compiled now.
    /// </summary>
    /// <remarks>The authorizer runs only during compilation. After a schema change SQLite compiles again by itself, but
    /// a failure would look like an error from input. The driver ties a statement to its transaction object.</remarks>
    internal bool AllowsReuse =>
        Scope is SqlScope.Command or SqlScope.Query && !IsDirty && !_hasTransaction && Rollback is null;

    /// <summary>A command could have another effect without its savepoint. Once true, it stays so.</summary>
    /// <remarks>Releasing that savepoint also ends those that the command has left open. And at each savepoint, a
    /// full-text table writes its pending terms as a new segment, which snapshots contain.</remarks>
    internal bool NeedsSavepoints { get; set; }

    /// <summary>The rows that this connection has written, and those inserted less those deleted. The second omits
    /// tables without row IDs.</summary>
    internal (int Changes, long Rows) Writes => (Api.TotalChanges(_db), _rows);

    internal bool IsInTransaction => Api.GetAutocommit(_db) == 0;

    /// <summary>Why a statement or a commit was last refused.</summary>
    internal string? Denial { get; set; }

    /// <summary>Why the current command must be rejected although its statements succeeded.</summary>
    internal string? Violation { get; private set; }

    /// <summary>The result code of a failure to begin or end the application's transaction.</summary>
    internal int TransactionError { get; private set; }

    internal List<string> DroppedTables { get; } = [];

    /// <summary>The command has turned foreign keys on, which SQLite ignores inside a transaction.</summary>
    internal bool AsksForForeignKeys { get; private set; }

    /// <summary>The error with which SQLite rolled back the whole batch during the current command.</summary>
    internal Exception? Rollback { get; private set; }

    internal bool HasDeferredViolations
    {
        get
        {
            int count, highest;
            return Api.DbStatus(_db, DeferredForeignKeys, &count, &highest, 0) == 0 && count > 0;
        }
    }

    /// <summary>The path no longer leads to the open file. Windows prevents that, and does not answer.</summary>
    internal bool HasMoved
    {
        get
        {
            int hasMoved = 0;
            return Api.FileControl(_db, null, FileHasMoved, &hasMoved) == 0 && hasMoved != 0;
        }
    }

    internal void BeginCommand(SqlScope scope, CommandContext context)
    {
        (Scope, Denial, Violation, Rollback, TransactionError) = (scope, null, null, null, 0);
        (_hasTransaction, AsksForForeignKeys) = (false, false);
        DroppedTables.Clear();
        Dates.BeginCommand();
        Changes?.BeginCommand();
        Api.SetLastInsertRowid(_db, 0);
        Functions.BeginCommand(context, isUtc: scope != SqlScope.Lenient);
    }

    internal void OnError(Exception error) => Rollback ??= IsInTransaction ? null : error;

    internal void EndCommand()
    {
        Scope = SqlScope.Engine;
        Functions.EndCommand();
    }

    /// <inheritdoc cref="ChangedRows.EndCommand"/>
    internal void HashUnreported(DbConnection connection, SqlScope scope) =>
        Changes?.EndCommand(connection, IsDirty && scope == SqlScope.Command);

    /// <summary>Call it after closing the connection.</summary>
    public void Dispose()
    {
        Handle.DangerousRelease();
        Functions.Dispose();
        Changes?.Dispose();
        ((GCHandle)_self).Free();
    }

    private static SqlHooks From(nint self) => (SqlHooks)((GCHandle)self).Target!;

    [UnmanagedCallersOnly]
    private static int OnPrepare(nint self, int action, nint first, nint second, nint database, nint trigger) =>
        From(self) is { Scope: not SqlScope.Engine } hooks && action is not (Select or Function or Recursive)
            ? hooks.Authorize(action, first, second, database)
            : Allow;

    /// <summary>Refuses writes by queries, and by a command that continues after its batch was rolled back.</summary>
    [UnmanagedCallersOnly]
    private static int OnCommit(nint self)
    {
        SqlHooks hooks = From(self);
        fixed (byte* main = "main"u8)
        {
            return hooks.Scope switch
            {
                SqlScope.Engine => Allow,
                SqlScope.Query when !hooks._isStrict() || Api.TxnState(hooks._db, main) != WriteTransaction => Allow,
                SqlScope.Lenient when hooks.Rollback is null => Allow,
                _ => hooks.Refuse("A query cannot write to the database. Propose a command."),
            };
        }
    }

    [UnmanagedCallersOnly]
    private static void OnRow(nint self, int action, nint database, nint table, long rowid)
    {
        SqlHooks hooks = From(self);
        hooks.Dates.OnWritten(table, rowid);
        if (action == Delete)
        {
            hooks.Changes?.OnDeleted(database, table, rowid);
        }

        hooks._rows += action switch { Insert => 1, Delete => -1, _ => 0 };
        if (rowid == long.MaxValue && action != Delete && hooks.Scope == SqlScope.Command)
        {
            hooks.Violation = $"The rowid {rowid} in {Text(table)} would make SQLite choose later rowids at random.";
        }
    }

    /// <summary>The authorizer has emptied BEGIN, COMMIT and ROLLBACK. This runs a savepoint in their place.</summary>
    [UnmanagedCallersOnly]
    private static int OnStatement(uint kind, nint self, nint statement, nint text)
    {
        SqlHooks hooks = From(self);
        if (hooks.Scope == SqlScope.Command)
        {
            hooks.Changes?.Statements.Add(statement, text);
        }

        if (hooks.Scope is SqlScope.Command or SqlScope.Schema
            && Api.StmtReadonly(statement) != 0 && Api.ColumnCount(statement) == 0)
        {
            string[] tokens = SqlText.Normalize(Text(Api.Sql(statement))).ToUpperInvariant().Split(' ');
            ReadOnlySpan<byte> replacement = tokens switch
            {
                ["BEGIN", ..] => "SAVEPOINT application_transaction"u8,
                ["COMMIT" or "END", ..] => "RELEASE application_transaction"u8,
                ["ROLLBACK", .. var rest] when !rest.Contains("TO") =>
                    "ROLLBACK TO application_transaction; RELEASE application_transaction"u8,
                _ => ""u8,
            };
            fixed (byte* sql = replacement)
            {
                hooks.TransactionError = int.Max(hooks.TransactionError, Api.Exec(hooks._db, sql, 0, 0, 0));
            }
        }

        return 0;
    }

    private static bool IsEngineName(nint name) => Bytes(name).StartsWith("coreengine_"u8) && Text(name)
        is "coreengine_progress" or "coreengine_state" or "coreengine_schema" or "coreengine_command";

    private static bool ChangesConnection(int action, nint table, nint database) => action switch
    {
        Read or Transaction or Savepoint => false,
        Insert or Update or Delete => Bytes(database).SequenceEqual("temp"u8),
        Pragma => !Bytes(table).SequenceEqual("data_version"u8),
        _ => true,
    };

    private int Authorize(int action, nint first, nint second, nint database)
    {
        IsDirty |= ChangesConnection(action, first, database);
        _hasTransaction |= action == Transaction;
        NeedsSavepoints |= action is Transaction or Savepoint or CreateVirtualTable;
        NoteDefinition(action);
        if (Scope == SqlScope.Lenient || (Scope == SqlScope.Query && !_isStrict()))
        {
            return Allow;
        }

        if (action == Pragma && second != 0 && Ascii.EqualsIgnoreCase(Bytes(first), "foreign_keys"u8))
        {
            AsksForForeignKeys = Text(second).ToUpperInvariant() is "ON" or "1" or "TRUE" or "YES";
        }

        if (action == DropTable && Scope == SqlScope.Command)
        {
            DroppedTables.Add(Text(first));
        }

        return (action, Scope) switch
        {
            (Transaction, _) or (Savepoint, SqlScope.Query) => Ignore,
            (_, SqlScope.Schema) => Allow,
            (Analyze, _) => Ignore,
            (Attach, _) => Refuse("ATTACH is not allowed, because another database is not replicated."),
            (Pragma, _) => AuthorizePragma(Text(first), hasValue: second != 0, hasSchema: database != 0),
            _ => AuthorizeNames(first, action is Read or Update ? 0 : second),
        };
    }

    private void NoteDefinition(int action)
    {
        if (Scope == SqlScope.Command && action is CreateTable or CreateVirtualTable or AlterTable)
        {
            Changes?.Statements.DefinesTables = true;
        }
    }

    private int AuthorizeNames(nint first, nint second) =>
        Scope == SqlScope.Command && (IsEngineName(first) || IsEngineName(second))
            ? Refuse($"A command cannot use {Text(IsEngineName(first) ? first : second)}, which belongs to the engine.")
            : Allow;

    /// <remarks>FTS5 and R*Tree read data_version and page_size themselves, and name the schema.</remarks>
    private int AuthorizePragma(string name, bool hasValue, bool hasSchema) => name switch
    {
        _ when RepeatablePragmas.Contains(name) => Allow,
        _ when TuningPragmas.Contains(name) => Scope == SqlScope.Query ? Allow : Ignore,
        _ when !hasValue && (Scope == SqlScope.Query || (hasSchema && name is "data_version" or "page_size")) => Allow,
        _ => Refuse($"PRAGMA {name} is not allowed here, because its effect or result can differ between replicas."),
    };

    private int Refuse(string reason)
    {
        Denial = reason;
        return Deny;
    }
}
