using System;
using System.Collections.Generic;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;

namespace CoreEngine.Sqlite;

/// <summary>Runs SQL with the parameters $1, $2 and so on. SQLite has no asynchronous I/O.</summary>
internal static class SqlCommands
{
    internal const string EndTransaction = "SAVEPOINT last; ROLLBACK";

    [SuppressMessage("Security", "CA2100", Justification = "values are passed as parameters")]
    internal static DbCommand Command(this DbConnection connection, string sql, params ReadOnlySpan<object?> values)
    {
        DbCommand command = connection.CreateCommand();
        command.CommandText = sql;
        foreach (object? value in values)
        {
            DbParameter parameter = command.CreateParameter();
            parameter.ParameterName = $"${command.Parameters.Count + 1}";
            parameter.Value = value ?? DBNull.Value;
            _ = command.Parameters.Add(parameter);
        }

        return command;
    }

    internal static int Execute(this DbConnection connection, string sql, params ReadOnlySpan<object?> values) =>
        connection.Run(sql, values, null, isStrict: true);

    internal static List<T> Query<T>(
        this DbConnection connection, string sql, Func<DbDataReader, T> map, params ReadOnlySpan<object?> values)
    {
        List<T> rows = [];
        _ = connection.Run(sql, values, row => rows.Add(map(row)), isStrict: true);
        return rows;
    }

    internal static int Run(
        this DbConnection db, string sql, ReadOnlySpan<object?> values, Action<DbDataReader>? row, bool isStrict)
    {
        using DbCommand command = db.Command(sql, values);
        return command.Run(row, isStrict);
    }

    /// <summary>Passes on each row of the first result, and returns the number of changed rows.</summary>
    /// <remarks>Unless it is strict, the driver discards errors after the first result, as it did in 0.2.0.</remarks>
    internal static int Run(this DbCommand command, Action<DbDataReader>? row, bool isStrict)
    {
        if (row is null && !isStrict)
        {
            return command.ExecuteNonQuery();
        }

        using DbDataReader reader = command.ExecuteReader();
        while (row is not null && reader.Read())
        {
            row(reader);
        }

        while (isStrict && reader.NextResult())
        {
            // Each call runs the statements up to the next one that has a result.
        }

        return reader.RecordsAffected;
    }

    internal static bool HasTable(this DbConnection connection, string name) =>
        connection.Column<long>("SELECT 1 FROM sqlite_schema WHERE name = $1", name) is not [];

    /// <summary>The progress record that names the database's group and index. Empty if there is none.</summary>
    internal static byte[] NewestRecord(this DbConnection connection) => connection.HasTable("coreengine_progress")
        && connection.Column<byte[]>("SELECT record FROM coreengine_progress ORDER BY idx DESC LIMIT 1") is [var record]
            ? record
            : [];

    internal static List<T> Column<T>(this DbConnection connection, string sql, params ReadOnlySpan<object?> values) =>
        connection.Query(sql, static row => row.GetFieldValue<T>(0), values);

    /// <summary>Ends any transaction, so that the connection keeps no lock.</summary>
    /// <remarks>The savepoint starts one if there is none, as after an error that SQLite rolled back itself.</remarks>
    internal static void RollBack(this DbConnection connection) => connection.Execute(EndTransaction);
}
