using System;
using System.Collections.Generic;
using System.Data.Common;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Sqlite;

/// <summary>A logical dump of a database, from a read transaction that does not block later commands.</summary>
/// <remarks>Equal contents give equal bytes, as signed groups require and a copy of the file would not. The dump is a
/// list of steps: SQL, or NULL to repeat the previous SQL, followed by its parameters.</remarks>
internal sealed class SqliteSnapshot : ISnapshot, IDisposable
{
    private const string Replicated = "name <> 'coreengine_progress' AND name NOT GLOB 'sqlite_*'";

    private readonly DbConnection _connection;

    internal SqliteSnapshot(Func<DbConnection> connect)
    {
        _connection = connect();
        try
        {
            // The first read fixes what the transaction sees.
            _ = _connection.Execute("BEGIN; SELECT count(*) FROM sqlite_schema");
        }
        catch (DbException)
        {
            Dispose();
            throw;
        }
    }

    public ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken) =>
        RowStream.WriteAsync(Dump(), writer, cancellationToken);

    public void Dispose()
    {
        _connection.RollBack();
        _connection.Dispose();
    }

    /// <summary>Replaces everything but the engine's progress table, in one transaction.</summary>
    internal static async Task RestoreAsync(DbConnection target, PipeReader reader, CancellationToken cancellationToken)
    {
        long foreignKeys = target.Column<long>("PRAGMA foreign_keys")[0];
        _ = target.Execute("PRAGMA foreign_keys = 0; BEGIN IMMEDIATE");
        DbCommand? command = null;
        try
        {
            target.Query(
                $"SELECT type, name FROM sqlite_schema WHERE type IN ('table', 'view') AND {Replicated}",
                static row => $"DROP {row.GetString(0)} IF EXISTS {Quote(row.GetString(1))}")
                .ForEach(drop => target.Execute(drop));
            await foreach (object[] step in RowStream.ReadAsync(reader, cancellationToken).ConfigureAwait(false))
            {
                Run(target, step, ref command);
            }

            _ = target.Execute("COMMIT");
        }
        finally
        {
            if (command is not null)
            {
                await command.DisposeAsync().ConfigureAwait(false);
            }

            target.RollBack();
            _ = target.Execute($"PRAGMA foreign_keys = {foreignKeys}");
        }
    }

    private static void Run(DbConnection target, object[] step, ref DbCommand? command)
    {
        if (step[0] is string sql)
        {
            command?.Dispose();
            command = target.Command(sql, step.AsSpan(1));
        }

        _ = command ?? throw new InvalidDataException("The snapshot does not start with a statement.");
        for (int i = 1; i < step.Length; i++)
        {
            command.Parameters[i - 1].Value = step[i];
        }

        _ = command.ExecuteNonQuery();
    }

    private static string Quote(string name) => $"\"{name.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";

    private IEnumerable<object[]> Dump()
    {
        if (_connection.Column<string>("SELECT name FROM pragma_table_list WHERE type = 'virtual'") is [var name, ..])
        {
            throw new NotSupportedException(
                $"Snapshots cannot copy the virtual table {name}. Drop it, or derive from PersistentStateMachine.");
        }

        const string Tables = $"FROM sqlite_schema WHERE type = 'table' AND {Replicated} ORDER BY name";
        bool hasSequences = _connection.Column<long>("SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_sequence'")
            is not [] && _connection.Column<long>("SELECT 1 FROM sqlite_sequence") is not [];

        // Triggers come after the rows, so that they do not fire again.
        return Statements($"SELECT sql {Tables}")
            .Concat(_connection.Column<string>($"SELECT name {Tables}").SelectMany(Rows))
            .Concat(hasSequences ? Rows("sqlite_sequence").Prepend(["DELETE FROM sqlite_sequence"]) : [])
            .Concat(Statements($"SELECT sql FROM sqlite_schema WHERE type <> 'table' AND {Replicated} ORDER BY rowid"))
            .Concat(Statements("SELECT 'PRAGMA user_version = ' || user_version FROM pragma_user_version"));
    }

    private List<object[]> Statements(string query) =>
        _connection.Query<object[]>(query, static row => [row.GetString(0)]);

    private IEnumerable<object[]> Rows(string table)
    {
        List<string> columns = _connection
            .Column<string>("SELECT name FROM pragma_table_xinfo($1) WHERE hidden = 0", table).ConvertAll(Quote);
        List<string> key = _connection
            .Column<string>("SELECT name FROM pragma_table_info($1) WHERE pk ORDER BY pk", table).ConvertAll(Quote);
        if (_connection.Column<long>("SELECT wr FROM pragma_table_list($1)", table) is [0, ..])
        {
            key = ["_rowid_"];
            columns.InsertRange(0, key);
        }

        string names = string.Join(", ", columns);
        object sql = $"INSERT INTO {Quote(table)} ({names}) "
            + $"VALUES ({string.Join(", ", columns.Select(static (_, i) => $"${i + 1}"))})";
        using DbCommand select = _connection.Command(
            $"SELECT NULL, {names} FROM {Quote(table)} ORDER BY {string.Join(", ", key)}");
        using DbDataReader reader = select.ExecuteReader();
        object[] step = new object[reader.FieldCount];
        while (reader.Read())
        {
            _ = reader.GetValues(step);
            (step[0], sql) = (sql, DBNull.Value);
            yield return step;
        }
    }
}
