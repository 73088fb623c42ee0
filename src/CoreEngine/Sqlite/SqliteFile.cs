using System.Data.Common;
using System.Linq;

namespace CoreEngine.Sqlite;

/// <summary>Creates and drops the tables of a replicated database.</summary>
internal static class SqliteFile
{
    internal static void Clear(CommandRunner runner)
    {
        DbConnection connection = runner.Connection;
        try
        {
            _ = connection.Execute("PRAGMA foreign_keys = 0; BEGIN IMMEDIATE");
            SqliteSnapshot.DropReplicated(connection);
            _ = connection.Execute("DROP TABLE coreengine_progress; PRAGMA user_version = 0; COMMIT");
        }
        finally
        {
            connection.RollBack();
            _ = connection.Execute(string.Join(';', runner.FactorySettings.SkipLast(1)));
        }
    }

    internal static void Create(CommandRunner runner, SchemaRecord record, string schema)
    {
        DbConnection connection = runner.Connection;
        try
        {
            _ = connection.Execute(
                """
                BEGIN IMMEDIATE;
                CREATE TABLE coreengine_progress (idx INTEGER PRIMARY KEY, record BLOB NOT NULL);
                CREATE TABLE coreengine_state (digest INTEGER NOT NULL);
                INSERT INTO coreengine_state VALUES (0);
                INSERT INTO coreengine_progress VALUES ($1, x'00');
                """,
                SchemaMistakes.Unused);
            string[] settings = SchemaRecord.ReadSettings(connection);
            _ = runner.Run(SqlScope.Schema, default, connection, (db, _) => db.Execute($"{schema};"));
            if (runner.HasUsedPlaceholder || !SchemaRecord.ReadSettings(connection).SequenceEqual(settings)
                || (runner.AsksForForeignKeys && connection.Column<long>("PRAGMA foreign_keys") is [0]))
            {
                SchemaMistakes.Record(connection);
            }

            record.Create(connection, runner.FactorySettings);
            _ = connection.Execute("COMMIT");
        }
        finally
        {
            connection.RollBack();
        }
    }
}
