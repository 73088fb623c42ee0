using System;
using System.Collections.Generic;
using System.Data.Common;
using System.Globalization;
using System.Linq;
using System.Text;

namespace CoreEngine.Sqlite;

/// <summary>Finds rows for which an index or generated column reads the clock or the time zone.</summary>
/// <remarks>A replaced date function cannot tell who calls it. So if a command has called one in that way, the
/// schema's expressions are evaluated again, alone, on the rows that the command wrote.</remarks>
internal sealed class StoredDates(SqlFunctions functions)
{
    /// <summary>A command that writes this many rows of a table has the whole table checked.</summary>
    private const int RowsMax = 4096;

    private List<Call> _calls = [];

    internal void Load(DbConnection connection) => _calls = Read(connection);

    internal void BeginCommand() => _calls.ForEach(static call => call.Rows.Clear());

    internal void OnWritten(nint table, long rowid)
    {
        foreach (Call call in _calls)
        {
            if (call.Rows.Count < RowsMax && Sqlite3.Bytes(table).SequenceEqual(call.Table))
            {
                call.Rows.Add(rowid);
            }
        }
    }

    /// <summary>Says why the command that has just run must be rejected, or returns null.</summary>
    internal string? FindViolation(DbConnection connection, bool mayHaveNewSchema) =>
        functions.Impure.Count == 0 || (_calls is [] && !mayHaveNewSchema)
            ? null
            : FindViolation(connection, mayHaveNewSchema ? Read(connection) : _calls);

    private string? FindViolation(DbConnection connection, List<Call> calls) =>
        calls.FindAll(call => functions.Impure.Overlaps(call.Functions)).Exists(call => IsImpure(connection, call))
            ? $"non-deterministic use of {functions.Impure.Min(StringComparer.Ordinal)}(): a value that an index or "
                + "generated column uses cannot be 'now', 'localtime' or 'utc'"
            : null;

    private static List<Call> Read(DbConnection connection) =>
    [
        .. from item in connection.Query(
            """
            SELECT t.name, s.sql, t.sql FROM sqlite_schema s JOIN sqlite_schema t ON t.name = s.tbl_name
            WHERE s.type IN ('table', 'index') AND t.type = 'table' AND s.sql NOT NULL ORDER BY s.name
            """,
            static row => (Table: row.GetString(0), Sql: row.GetString(1), TableSql: row.GetString(2)))
           from call in SqlText.Probes(item.Sql, SqlFunctions.IsReplaced)
           where call.Functions is not []
           select new Call(
               Encoding.UTF8.GetBytes(item.Table),
               call.Functions,
               $"SELECT count({call.Text}) FROM main.{SqlText.Quote(item.Table)} NOT INDEXED",
               SqlText.HasRowids(item.TableSql)),
    ];

    private bool IsImpure(DbConnection connection, Call call)
    {
        Call? known = _calls.Find(each => each.Probe == call.Probe);
        string filter = call.HasRowids && known is { Rows: { Count: < RowsMax } rows }
            ? $" WHERE _rowid_ IN ({string.Join(',', rows.Select(id => id.ToString(CultureInfo.InvariantCulture)))})"
            : "";
        functions.Impure.Clear();
        _ = connection.Column<long>(call.Probe + filter);
        return functions.Impure.Count > 0;
    }

    private sealed record Call(byte[] Table, string[] Functions, string Probe, bool HasRowids)
    {
        internal List<long> Rows { get; } = [];
    }
}
