using System;
using System.Collections.Generic;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;

namespace CoreEngine.Sqlite;

/// <summary>Runs SQL with the parameters $1, $2 and so on. SQLite has no asynchronous I/O.</summary>
internal static class SqlCommands
{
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

    internal static int Execute(this DbConnection connection, string sql, params ReadOnlySpan<object?> values)
    {
        using DbCommand command = connection.Command(sql, values);
        return command.ExecuteNonQuery();
    }

    internal static List<T> Query<T>(
        this DbConnection connection, string sql, Func<DbDataReader, T> map, params ReadOnlySpan<object?> values)
    {
        using DbCommand command = connection.Command(sql, values);
        using DbDataReader reader = command.ExecuteReader();
        List<T> rows = [];
        while (reader.Read())
        {
            rows.Add(map(reader));
        }

        return rows;
    }

    internal static List<T> Column<T>(this DbConnection connection, string sql, params ReadOnlySpan<object?> values) =>
        connection.Query(sql, static row => row.GetFieldValue<T>(0), values);

    /// <summary>Ends any transaction, so that a pooled connection keeps no lock.</summary>
    /// <remarks>The savepoint starts one if there is none, as after an error that SQLite rolled back itself.</remarks>
    internal static void RollBack(this DbConnection connection) => connection.Execute("SAVEPOINT last; ROLLBACK");
}
