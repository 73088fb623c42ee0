using System;
using System.Collections.Generic;
using System.Data.Common;
using System.Linq;
using System.Security.Cryptography;
using System.Text;

namespace CoreEngine.Sqlite;

/// <summary>Records what a database was made with, in the replicated table coreengine_schema.</summary>
/// <remarks>Row -1 has the connection's settings, row 0 a hash of the schema, and each higher row a hash of that
/// version's migration. The hash is empty if the version had none.</remarks>
internal sealed class SchemaRecord
{
    /// <summary>The pragmas that change what a statement does.</summary>
    internal static readonly string[] SettingNames =
    [
        "foreign_keys", "recursive_triggers", "legacy_alter_table", "ignore_check_constraints",
        "reverse_unordered_selects", "automatic_index", "case_sensitive_like",
    ];

    private readonly SortedDictionary<int, string> _scripts = [];

    internal SchemaRecord(string schema, IReadOnlyDictionary<int, string> migrations)
    {
        _scripts[0] = schema;
        foreach ((int version, string sql) in migrations)
        {
            _scripts[version] = version > 0 && sql is not null ? sql : throw new InvalidOperationException(
                $"SchemaMigrations has an invalid entry for version {version}. Use versions from 1, and no null.");
        }
    }

    internal static bool Exists(DbConnection connection) => connection.HasTable("coreengine_schema");

    /// <summary>The statements that give a connection this one's settings.</summary>
    internal static string[] ReadSettings(DbConnection connection) => Array.ConvertAll(SettingNames, name =>
        $"PRAGMA {name} = "
        + connection.Column<long>(name == "case_sensitive_like" ? "SELECT 'a' NOT LIKE 'A'" : $"PRAGMA {name}")[0]);

    /// <returns>Null if there is no record.</returns>
    internal static string[]? RecordedSettings(DbConnection connection) => Exists(connection)
        ? connection.Column<string>("SELECT record FROM coreengine_schema WHERE version = -1")[0].Split(';')
        : null;

    internal void Create(DbConnection connection, string[] settings) => connection.Execute(
        """
        CREATE TABLE coreengine_schema (version INTEGER PRIMARY KEY, record TEXT NOT NULL);
        INSERT INTO coreengine_schema VALUES (-1, $1), (0, $2)
        """,
        string.Join(';', settings),
        HashOf(0));

    internal void Add(DbConnection connection, int version) =>
        connection.Execute("REPLACE INTO coreengine_schema VALUES ($1, $2)", version, HashOf(version));

    internal List<KeyValuePair<int, string>> Migrations(int after, int upTo) =>
        [.. _scripts.Where(script => script.Key > after && script.Key <= upTo)];

    /// <summary>Says why this release would not have made the same database, or returns null.</summary>
    /// <remarks>Versions above <paramref name="upTo"/> are left to the engine, which pauses the replica.</remarks>
    internal string? FindDifference(DbConnection connection, int upTo)
    {
        if (!Exists(connection))
        {
            return null;
        }

        var rows = connection
            .Query("SELECT * FROM coreengine_schema", static row => (row.GetInt32(0), row.GetString(1))).ToDictionary();
        int current = rows.Keys.Max();
        upTo = int.Min(upTo, current);
        foreach (int version in rows.Keys.Union(_scripts.Keys).Where(key => key >= 0 && key <= upTo).Order())
        {
            string recorded = rows.GetValueOrDefault(version, "");
            if (recorded != HashOf(version))
            {
                return Explain(version, current, hasRun: recorded.Length > 0);
            }
        }

        return null;
    }

    private string Explain(int version, int current, bool hasRun)
    {
        string remedy = $"put the change in SchemaMigrations under a version above {current}";
        return (version, hasRun, _scripts.ContainsKey(version)) switch
        {
            (0, _, _) => $"Schema was edited after the database was created. Undo the edit, and {remedy}",
            (_, true, true) => $"Migration {version} was edited after it ran. Undo the edit, and {remedy}",
            (_, true, _) => $"Migration {version} has run, but this release lacks it. Deploy a release that has it",
            _ => $"Migration {version} was added after the group reached version {current}. Remove it, and {remedy}",
        };
    }

    private string HashOf(int version) => _scripts.TryGetValue(version, out string? sql)
        ? Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(SqlText.Normalize(sql))))
        : "";
}
