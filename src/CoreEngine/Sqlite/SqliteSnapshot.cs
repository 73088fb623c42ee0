using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Data.Common;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text.Unicode;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Typed;
using static CoreEngine.Sqlite.SqlText;

namespace CoreEngine.Sqlite;

/// <summary>A logical dump of a database, from a read transaction that does not block later commands.</summary>
/// <remarks>Equal contents give equal bytes, as signed groups require and a copy of the file would not. The dump is a
/// list of steps: SQL, or NULL to repeat the previous SQL, followed by its parameters.</remarks>
internal sealed class SqliteSnapshot : IComparableState, IDisposable
{
    private const string Replicated = "name <> 'coreengine_progress' AND name NOT GLOB 'sqlite_*'";
    private const string ClearSequences = "DELETE FROM sqlite_sequence";

    private readonly DbConnection _connection;
    private readonly ApplyRules _rules;
    private WalCheckpoints? _checkpoints;

    /// <summary>The token of the latest pass over the view.</summary>
    private CancellationToken _abandoned = new(canceled: true);

    internal SqliteSnapshot(DbConnection connection, CommandRunner writer, ApplyRules rules)
    {
        (_connection, _rules) = (connection, rules);
        try
        {
            // The first read fixes what the transaction sees.
            _ = _connection.Execute("BEGIN; SELECT count(*) FROM sqlite_schema");
            writer.VerifyFile(_connection);
        }
        catch (Exception error) when (error is DbException or InvalidOperationException)
        {
            _connection.RollBack();
            _connection.Dispose();
            throw;
        }

        _checkpoints = writer.Checkpoints;
        _checkpoints.BeginRead();
    }

    public ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken)
    {
        _abandoned = cancellationToken;
        return RowStream.WriteAsync(Dump(), writer, cancellationToken);
    }

    /// <summary>Hashes the application's schema and rows. Releases compare the result, so it must not change.</summary>
    public StateSummary Hash(CancellationToken cancellationToken)
    {
        _abandoned = cancellationToken;
        List<Table> tables = [.. Tables("s.name").Where(static table => !table.IsEngineTable)];
        IEnumerable<object[]> steps = tables.Where(static table => table.Type != "shadow").Select(static t => t.Sql)
            .Concat(OtherObjects("type, name")).Select(static sql => new object[] { Normalize(sql) })
            .Concat(tables.Where(static table => table.IsCompared).SelectMany(table => Rows(table.Name, true)))
            .Concat(HasSequences() ? Rows("sqlite_sequence", true) : []);
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        long bytes = 0;
        foreach (ReadOnlyMemory<byte> chunk in RowStream.Encode(steps))
        {
            cancellationToken.ThrowIfCancellationRequested();
            hash.AppendData(chunk.Span);
            bytes += chunk.Length;
        }

        return new(BinaryPrimitives.ReadUInt64LittleEndian(hash.GetHashAndReset()), bytes);
    }

    /// <summary>Waits for the checkpoint unless the view was abandoned. Otherwise the next view could begin first, and
    /// the WAL would never restart.</summary>
    public void Dispose()
    {
        WalCheckpoints? checkpoints = Interlocked.Exchange(ref _checkpoints, null);
        checkpoints?.EndRead(_connection);
        checkpoints?.Wait(_abandoned);
    }

    /// <summary>Replaces everything but the engine's progress table, in one transaction.</summary>
    /// <remarks><paramref name="verify"/> runs before the commit, and may throw.</remarks>
    internal static async Task RestoreAsync(
        DbConnection target, PipeReader reader, Action verify, CancellationToken cancellationToken)
    {
        string settings = string.Join(';', SchemaRecord.ReadSettings(target).SkipLast(1));
        _ = target.Execute("PRAGMA foreign_keys = 0; PRAGMA ignore_check_constraints = 1; BEGIN IMMEDIATE");
        SafeHandle? handle = Sqlite3.HandleOf(target);
        PreparedSql? statement = null;
        try
        {
            DropReplicated(target);
            bool hasSequences = false;
            await foreach (object[] step in RowStream.ReadAsync(reader, cancellationToken).ConfigureAwait(false))
            {
                hasSequences |= step[0] is ClearSequences;
                if (step[0] is string sql)
                {
                    statement?.Dispose();
                    statement = new PreparedSql(target, handle, sql, step.Length - 1);
                }

                _ = statement?.Run(step.AsSpan(1), null)
                    ?? throw new InvalidDataException("The snapshot does not start with a statement.");
            }

            verify();
            bool hasStaleSequences = !hasSequences && target.HasTable("sqlite_sequence");
            _ = target.Execute(hasStaleSequences ? $"{ClearSequences}; COMMIT" : "COMMIT");
        }
        finally
        {
            statement?.Dispose();
            target.RollBack();

            // The reset makes virtual tables forget what they have cached.
            _ = target.Execute($"{settings}; PRAGMA writable_schema = RESET");
        }
    }

    /// <remarks>Virtual tables have no root page, and go before the tables that store them.</remarks>
    internal static void DropReplicated(DbConnection target) => target.Query(
        $"SELECT type, name FROM sqlite_schema WHERE type IN ('table', 'view') AND {Replicated} ORDER BY rootpage",
        static row => $"DROP {row.GetString(0)} IF EXISTS main.{Quote(row.GetString(1))}")
        .ForEach(drop => target.Execute(drop));

    private IEnumerable<object[]> Dump()
    {
        // Cascades run in the order in which the tables were created. A restore by 0.2.0 has changed that order on
        // some replicas, so equal bytes need the order of names.
        List<Table> tables = Tables(_rules is { IsStrict: true, NeedsEqualSnapshots: false } ? "s.rowid" : "s.name");
        _ = tables.RemoveAll(table => !_rules.IsStrict && table.Name == "coreengine_schema");
        if (tables.Find(table => table.Type == "virtual" && !(_rules.IsStrict && table.CanCopy)) is { } unsupported)
        {
            throw new NotSupportedException(
                $"Snapshots cannot copy the virtual table {unsupported.Name}. They support FTS4, FTS5 and R*Tree, once "
                + "no member runs 0.2.0. Drop it, or derive from PersistentStateMachine.");
        }

        // Triggers come after the rows, so that they do not fire again.
        return tables.SelectMany(static table => table.Create()).Select(static sql => new object[] { sql })
            .Concat(tables.Where(static t => t.Type != "virtual").SelectMany(t => Rows(t.Name, _rules.IsStrict)))
            .Concat(HasSequences() ? Rows("sqlite_sequence", _rules.IsStrict).Prepend([ClearSequences]) : [])
            .Concat(OtherObjects("rowid").Select(static sql => new object[] { sql }));
    }

    /// <summary>Ordinary tables, virtual tables, and then the tables that store those.</summary>
    /// <remarks>The engine's tables are created at different times on different replicas, so they go by name.</remarks>
    private List<Table> Tables(string order) => _connection.Query(
        $"""
        SELECT s.name, l.type, sql FROM (SELECT rowid, * FROM sqlite_schema WHERE type = 'table' AND {Replicated}) s
        JOIN pragma_table_list l ON l.name = s.name AND l.schema = 'main'
        ORDER BY l.type = 'shadow', l.type = 'virtual', iif(s.name GLOB 'coreengine_s*', s.name, {order})
        """,
        static row => new Table(row.GetString(0), row.GetString(1), row.GetString(2)));

    private List<string> OtherObjects(string order) =>
    [
        .. _connection.Column<string>(
            $"SELECT sql FROM sqlite_schema WHERE type <> 'table' AND {Replicated} ORDER BY {order}"),
        .. _connection.Column<string>("SELECT 'PRAGMA user_version = ' || user_version FROM pragma_user_version"),
    ];

    private bool HasSequences() =>
        _connection.HasTable("sqlite_sequence") && _connection.Column<long>("SELECT 1 FROM sqlite_sequence") is not [];

    private IEnumerable<object[]> Rows(string table, bool isStrict)
    {
        List<string> columns = _connection
            .Column<string>("SELECT name FROM pragma_table_xinfo($1) WHERE hidden = 0", table).ConvertAll(Quote);
        List<string> key = _connection
            .Column<string>("SELECT name FROM pragma_table_info($1) WHERE pk ORDER BY pk", table).ConvertAll(Quote);
        if (_connection.Column<long>("SELECT wr FROM pragma_table_list($1)", table) is [0, ..])
        {
            // A column may have taken the rowid's usual name.
            key = [isStrict && columns.Contains("\"_rowid_\"", StringComparer.OrdinalIgnoreCase) ? "oid" : "_rowid_"];
            columns.InsertRange(0, key);
        }

        string names = string.Join(", ", columns);
        string[] parameters = [.. columns.Select(static (_, i) => $"${i + 1}")];
        string Insert(string[] values) => $"INSERT INTO {Quote(table)} ({names}) VALUES ({string.Join(", ", values)})";
        using DbCommand select = _connection.Command(
            $"SELECT NULL, {names} FROM {Quote(table)} ORDER BY {string.Join(", ", key)}");
        using DbDataReader reader = select.ExecuteReader();
        object[] step = new object[reader.FieldCount];
        (string usual, string? previous) = (Insert(parameters), null);
        while (reader.Read())
        {
            _ = reader.GetValues(step);
            string sql = CastInvalidText(reader, step, parameters) is { } casts ? Insert(casts) : usual;
            if (!isStrict && sql != usual)
            {
                throw new NotSupportedException(
                    $"{table} has TEXT that is not valid UTF-8, which snapshots can keep once no member runs 0.2.0.");
            }

            (step[0], previous) = (sql == previous ? DBNull.Value : sql, sql);
            yield return step;
        }
    }

    /// <summary>Replaces text that the driver could not decode by its bytes.</summary>
    /// <returns>The parameters with casts back to text, or null if all text is valid.</returns>
    private static string[]? CastInvalidText(DbDataReader reader, object[] step, string[] parameters)
    {
        string[]? casts = null;
        for (int i = 1; i < step.Length; i++)
        {
            if (step[i] is string text && text.Contains('\uFFFD', StringComparison.Ordinal)
                && reader.GetFieldValue<byte[]>(i) is var bytes && !Utf8.IsValid(bytes))
            {
                casts ??= [.. parameters];
                (step[i], casts[i - 1]) = (bytes, $"CAST(${i} AS TEXT)");
            }
        }

        return casts;
    }

    /// <summary>Its type is table, virtual, or shadow for one that stores a virtual table.</summary>
    private sealed record Table(string Name, string Type, string Sql)
    {
        internal bool IsEngineTable => Name is "coreengine_state" or "coreengine_schema";

        internal bool CanCopy => Module is "FTS4" or "FTS5" or "FTS5VOCAB" or "RTREE" or "RTREE_I32";

        /// <summary>The layout of an index is left out, because it can differ between versions of SQLite.</summary>
        internal bool IsCompared => Type switch
        {
            "virtual" => Module is "RTREE" or "RTREE_I32",
            "shadow" => Name.Split('_')[^1] is "content" or "docsize" or "config",
            _ => true,
        };

        private string? Module => ModuleOf(Sql);

        /// <remarks>A virtual table creates and fills its own tables, and quotes their names in its own way.</remarks>
        internal string[] Create() => Type != "shadow" ? [Sql] :
        [
            $"CREATE TABLE IF NOT EXISTS {Quote(Name)} {Sql[Sql.IndexOf('(', "CREATE TABLE ".Length + Name.Length)..]}",
            $"DELETE FROM {Quote(Name)}",
        ];
    }
}
