using System;
using System.Collections.Generic;
using System.Data.Common;
using CoreEngine.Apply;

namespace CoreEngine.Sqlite;

/// <summary>Runs the migrations of a version's rise, and then the application's hook.</summary>
internal static class Migrations
{
    /// <summary>Begins a transaction, which the caller must end.</summary>
    /// <param name="mayFail">False while a member may run 0.6.0, which stops at a failure.</param>
    /// <returns>Null, or what has failed.</returns>
    internal static string? TryRun(
        CommandRunner runner, SchemaRecord record, VersionRise rise, Action<VersionRise> hook, bool mayFail)
    {
        (DbConnection connection, int version) = (runner.Connection, rise.Context.ApplicationVersion);
        List<KeyValuePair<int, string>> migrations = record.Migrations(rise.PreviousVersion, version);
        bool checksKeys = migrations is not [] && connection.Column<long>("PRAGMA foreign_keys") is [1];
        _ = connection.Execute(checksKeys ? "PRAGMA foreign_keys = 0; BEGIN IMMEDIATE" : "BEGIN IMMEDIATE");
        string step = "";
        try
        {
            foreach ((int number, string sql) in migrations)
            {
                step = $"Migration {number}";
                _ = runner.Run(SqlScope.Command, rise.Context, connection, (db, _) => db.Execute(sql));
                record.Add(connection, number);
                CheckForeignKeys(connection, checksKeys);
                runner.ContinueEntry(true);
            }

            step = $"OnVersionRaised for version {version}";
            _ = runner.Run(SqlScope.Command, rise.Context, rise, (it, _) =>
            {
                hook(it);
                return 0;
            });
            record.Add(connection, version);
            CheckForeignKeys(connection, checksKeys);
            return null;
        }
        catch (Exception error) when (error is DbException or CommandRejectedException or InvalidOperationException)
        {
            // Another attempt must draw the same random numbers as the other replicas.
            runner.ContinueEntry(false);
            _ = runner.TakeRollback();
            string failure = $"{step} failed and changed nothing: {error.Message.TrimEnd('.')}.";
            return mayFail && !SqlErrors.IsLocal(error)
                ? failure
                : throw new InvalidOperationException($"{failure} Deploy a release that corrects it.", error);
        }
    }

    private static void CheckForeignKeys(DbConnection connection, bool isEnabled)
    {
        const string Orphans = "SELECT * FROM pragma_foreign_key_check LIMIT 1";
        if (isEnabled && connection.Query(Orphans, static row => (row[0], row[2])) is [var (child, parent)])
        {
            throw new InvalidOperationException($"A row of {child} refers to a missing row of {parent}.");
        }
    }
}
