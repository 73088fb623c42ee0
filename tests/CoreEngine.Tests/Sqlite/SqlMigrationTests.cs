using System;
using System.Collections.Generic;
using System.Security.Cryptography;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Tests.Sqlite;

public sealed class SqlMigrationTests : IDisposable
{
    private const string Schema = """
        CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT DEFAULT 'a  b');
        CREATE TABLE orders (user REFERENCES users ON DELETE CASCADE);
        INSERT INTO users (id) VALUES (1); INSERT INTO orders VALUES (1);
        """;

    private const string Rebuild = """
        PRAGMA foreign_keys = OFF;
        BEGIN TRANSACTION;
        CREATE TABLE new (id INTEGER PRIMARY KEY, name TEXT NOT NULL);
        INSERT INTO new SELECT * FROM users;
        DROP TABLE users;
        ALTER TABLE new RENAME TO users;
        COMMIT;
        PRAGMA foreign_keys = ON;
        """;

    private const string AddCredit = "ALTER TABLE users ADD credit DEFAULT 5";

    private readonly SqlReplicas _replicas = new();

    public void Dispose() => _replicas.Dispose();

    [SimulatedFact]
    public async Task Migrations_run_in_order_and_keep_child_rows()
    {
        SqlReplica replica = await _replicas.OpenAsync(
            Schema, migrations: new() { [5] = "UPDATE users SET credit = credit + 1", [3] = AddCredit, [1] = Rebuild });
        Assert.Equal(5, replica.Version);
        await replica.RaiseAsync(0, 4);
        Assert.Equal("1,a  b,5,1", replica.Rows("SELECT * FROM users, orders"));
        await replica.RaiseAsync(4, 5);
        Assert.Equal("6", replica.Rows("SELECT credit FROM users"));
        Assert.Equal("0", await replica.SendAsync("DELETE FROM users; SELECT count(*) FROM orders"));
    }

    [SimulatedTheory]
    [InlineData("SELECT 1; ALTER TABLE missing ADD x", "no such table: missing")]
    [InlineData("DELETE FROM users", "A row of orders refers to a missing row of users")]
    [InlineData("INSERT OR ROLLBACK INTO users (id) VALUES (1)", "UNIQUE")]
    public async Task A_failed_migration_changes_nothing_and_can_be_corrected(string sql, string cause)
    {
        SqlReplica replica = await _replicas.OpenAsync(Schema, "x", migrations: new() { [1] = AddCredit, [2] = sql });
        byte[] before = await replica.SnapshotAsync();
        string error = (await Assert.ThrowsAsync<InvalidOperationException>(() => replica.RaiseAsync(0, 2))).Message;
        Assert.StartsWith("Migration 2 failed", error, StringComparison.Ordinal);
        Assert.Contains(cause, error, StringComparison.Ordinal);
        Assert.Equal(before, await replica.SnapshotAsync());

        replica.Dispose();
        replica = await _replicas.OpenAsync(Schema, "x", migrations: new() { [1] = AddCredit, [2] = "SELECT 1" });
        Assert.Equal(0UL, replica.Index);
        await replica.RaiseAsync(0, 2);
        Assert.Equal("5", replica.Rows("SELECT credit FROM users"));
    }

    [SimulatedTheory]
    [InlineData("'a b'", 2, AddCredit, "Schema was edited")]
    [InlineData("'a  b'", 2, AddCredit + "0", "Migration 2 was edited")]
    [InlineData("'a  b'", 4, AddCredit, "Migration 2 has run, but this release lacks it")]
    [InlineData("'a  b'", 1, "SELECT 1", "Migration 1 was added after the group reached version 3")]
    public async Task An_edit_stops_the_start_and_a_rebuild(string name, int version, string sql, string cause)
    {
        SqlReplica source = await _replicas.OpenAsync(Schema, "x", migrations: new() { [2] = AddCredit });
        await source.RaiseAsync(0, 3);
        string schema = Schema.Replace("'a  b'", name, StringComparison.Ordinal);
        Dictionary<int, string> migrations = new() { [version] = sql };
        SqlReplica fresh = await _replicas.OpenAsync(schema, migrations: migrations);
        foreach (Func<Task> start in new Func<Task>[]
            { () => fresh.RebuildFromAsync(source), () => _replicas.OpenAsync(schema, "x", migrations: migrations) })
        {
            string error = (await Assert.ThrowsAsync<InvalidOperationException>(start)).Message;
            Assert.StartsWith(cause, error, StringComparison.Ordinal);
        }
    }

    [SimulatedFact]
    public async Task A_release_below_a_recorded_migration_opens_and_restores_without_a_change()
    {
        SqlReplica newer = await _replicas.OpenAsync(Schema, "x", migrations: new() { [1] = Rebuild, [2] = AddCredit });
        await newer.RaiseAsync(0, 2);
        byte[] before = await newer.SnapshotAsync();
        newer.Dispose();

        SqlReplica older = await _replicas.OpenAsync(Schema, "x", migrations: new() { [1] = Rebuild });
        SqlReplica oldest = await _replicas.OpenAsync(Schema);
        await oldest.RebuildFromAsync(older);
        Assert.Equal(1UL, older.Index);
        Assert.Equal(before, await older.SnapshotAsync());
        Assert.Equal(before, await oldest.SnapshotAsync());
    }

    [SimulatedFact]
    public async Task A_file_of_another_schema_is_created_again_only_if_it_has_had_no_command()
    {
        const string Faulty = $"""
            {Schema} CREATE TABLE a (id INTEGER PRIMARY KEY AUTOINCREMENT, user REFERENCES users);
            INSERT INTO a VALUES (7, 1); CREATE VIRTUAL TABLE f USING fts5(text); PRAGMA user_version = 3
            """;
        SqlReplica replica = await _replicas.OpenAsync(Faulty, "x");
        _ = await replica.SendAsync("SELECT 1");
        replica.Dispose();
        Exception error = await Assert.ThrowsAsync<InvalidOperationException>(() => _replicas.OpenAsync(Schema, "x"));
        Assert.Matches("Undo the edit.*x.db, stop the replica and run.*repair discard-database", error.Message);

        replica = await _replicas.OpenAsync(Faulty, "y");
        replica.Index = 3;
        _ = await replica.BatchAsync();
        replica.Dispose();
        replica = await _replicas.OpenAsync(Schema, "y");
        Assert.Equal(0UL, replica.Index);
        Assert.Equal("1", replica.Rows("SELECT * FROM pragma_foreign_keys"));
        Assert.Equal(await (await _replicas.OpenAsync(Schema)).SnapshotAsync(), await replica.SnapshotAsync());
    }

    [SimulatedFact]
    public async Task A_refused_restore_does_not_block_the_right_release()
    {
        SqlReplica source = await _replicas.OpenAsync(Schema);
        _ = await source.SendAsync("INSERT INTO orders VALUES (1)");
        SqlReplica replica = await _replicas.OpenAsync("CREATE TABLE other (n)", "x");
        await replica.BeginRestoreAsync(source.Index);
        _ = await Assert.ThrowsAsync<InvalidOperationException>(() => replica.RebuildFromAsync(source));
        replica.Dispose();

        replica = await _replicas.OpenAsync(Schema, "x");
        await replica.RebuildFromAsync(source);
        Assert.Equal(source.Hash(), replica.Hash());
    }

    [SimulatedFact]
    public async Task Whitespace_and_comments_may_change()
    {
        string formatted = $"-- it's new\r\n{Schema.Replace(", ", "/* ' */,\r\n\t", StringComparison.Ordinal)} -- end";
        SqlReplica first = await _replicas.OpenAsync(Schema, "x");
        ulong hash = first.Hash();
        first.Dispose();
        Assert.Equal(hash, (await _replicas.OpenAsync(formatted, "x")).Hash());
        Assert.Equal(hash, (await _replicas.OpenAsync(formatted)).Hash());
    }

    [SimulatedFact]
    public async Task Data_of_0_2_0_opens_with_any_schema_and_is_recorded_from_then_on()
    {
        const string Edited = "CREATE TABLE other (n)";
        SqlReplica old = await _replicas.OpenAsync(Schema, "x", isStrict: false);
        _ = old.Rows("DROP TABLE coreengine_schema");
        Assert.Equal("wal", await old.SendAsync("PRAGMA journal_mode; ANALYZE"));
        SqlReplica rebuilt = await _replicas.OpenAsync(Edited, isStrict: false);
        await rebuilt.RebuildFromAsync(old);
        old.Dispose();
        old = await _replicas.OpenAsync(Edited, "x");

        old.Rules = rebuilt.Rules = new(IsStrict: true, 0, NeedsEqualSnapshots: true);
        Assert.Equal(await old.SnapshotAsync(), await rebuilt.SnapshotAsync());
        Assert.Equal(old.Hash(), rebuilt.Hash());
        Assert.Equal("", await old.SendAsync("SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_stat1'"));
        _ = await Assert.ThrowsAsync<InvalidOperationException>(() => _replicas.OpenAsync(Schema, "x"));
    }

    /// <summary>The expected hash is that of the snapshot which 0.2.0 writes for this schema.</summary>
    [SimulatedFact]
    public async Task Snapshots_have_the_bytes_of_0_2_0_until_the_group_is_strict()
    {
        SqlReplica replica = await _replicas.OpenAsync(
            $"{Schema} CREATE TABLE a (id INTEGER PRIMARY KEY AUTOINCREMENT, x); CREATE VIEW v AS SELECT 1;"
                + "INSERT INTO a (x) VALUES (0.5), (x'01'); CREATE INDEX i ON a (x); PRAGMA user_version = 2",
            isStrict: false);
        Assert.Equal("8789AFECCAC164D3", Convert.ToHexString(SHA256.HashData(await replica.SnapshotAsync()))[..16]);
    }
}
