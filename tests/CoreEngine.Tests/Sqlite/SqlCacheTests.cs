// Goal: a statement that is kept compiled behaves as a new one does. Method: run the same SQL several times, across
// whatever could outdate it, and compare with the driver.
using System;
using System.Data.Common;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Sqlite;
using Microsoft.Data.Sqlite;
using Xunit;

namespace CoreEngine.Tests.Sqlite;

public sealed class SqlCacheTests : IDisposable
{
    private const string Schema = """
        CREATE TABLE t (a);
        CREATE TABLE keyed (n UNIQUE);
        CREATE TABLE once (n UNIQUE ON CONFLICT ROLLBACK);
        CREATE TABLE later (n REFERENCES keyed (n) DEFERRABLE INITIALLY DEFERRED);
        CREATE VIRTUAL TABLE pages USING fts5 (body);
        """;

    private const string IntoExtra = "INSERT INTO extra VALUES (1)";

    private static readonly string[] Commands =
    [
        "INSERT INTO t (a) VALUES (random()), (changes()), (last_insert_rowid()), (total_changes())",
        "INSERT INTO t (a) VALUES (datetime('now')) RETURNING a",
        "INSERT INTO t (a) VALUES (1); DELETE FROM t WHERE rowid % 3 = 0",
        "UPDATE t SET a = 'a' LIKE 'A' WHERE rowid % 7 = 0;  ",
        "INSERT INTO t (rowid) VALUES (9223372036854775807)",
        "INSERT INTO keyed VALUES (abs(random() % 20))",
        "INSERT OR FAIL INTO keyed VALUES (abs(random() % 90)), (abs(random() % 90))",
        "INSERT INTO once VALUES (abs(random() % 200))",
        "INSERT INTO later VALUES (abs(random() % 20))",
        "INSERT INTO t (a) VALUES (json(iif(random() > 0, '{', '1')))",
        "INSERT INTO pages VALUES ('tea ' || random())",
        "DELETE FROM coreengine_progress",
        "CREATE TEMP TABLE t (a); INSERT INTO t VALUES (5)",
        "CREATE TRIGGER IF NOT EXISTS copy AFTER INSERT ON keyed BEGIN INSERT INTO t (a) VALUES (new.n); END",
        "DROP TRIGGER IF EXISTS copy",
        "PRAGMA case_sensitive_like = 1",
        "BEGIN; DELETE FROM t; ROLLBACK",
        "-- nothing",
    ];

    private readonly SqlReplicas _replicas = new();

    public void Dispose() => _replicas.Dispose();

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Replies_and_rows_are_those_of_the_driver(ulong seed)
    {
        var random = new Model.Prng(seed);
        SqlReplica cached = await OpenAsync(), driver = await _replicas.OpenAsync(Schema);
        driver.Handler = static (connection, sql) => SqlCommands.Execute(connection, sql);
        for (int round = 0; round < 60; round++)
        {
            string[] some = [.. Enumerable.Range(0, 3).Select(_ => Commands[random.Between(0, Commands.Length)])];
            string[] batch = [.. Enumerable.Range(0, 12).Select(_ => some[random.Between(0, some.Length)])];
            Assert.Equal(await driver.BatchAsync(batch), await cached.BatchAsync(batch));
        }

        Assert.Equal(await driver.SnapshotAsync(), await cached.SnapshotAsync());
    }

    [SimulatedFact]
    public async Task Values_are_stored_as_the_driver_stores_them()
    {
        object?[] values =
        [
            0, null, DBNull.Value, "", "é\0😀", "\ud800x", new string('x', 1_100_000), int.MinValue, long.MaxValue,
            true, false, -0.0, double.PositiveInfinity, double.NaN, 1.5f, 1.50m, 'c', DayOfWeek.Friday, Guid.Empty,
            DateTime.UnixEpoch, Array.Empty<byte>(), new byte[] { 0, 255 }, 7,
        ];
        const string Sql = "INSERT INTO t VALUES ($3), ($2), ($3)";
        SqlReplica cached = await OpenAsync(), driver = await _replicas.OpenAsync(Schema);
        foreach (object? value in values)
        {
            cached.Handler = (_, _) => cached.Change(Sql, "unused", "second", value);
            driver.Handler = (connection, _) => SqlCommands.Execute(connection, Sql, "unused", "second", value);
            Assert.Equal(await driver.SendAsync("x"), await cached.SendAsync("x"));
        }

        Assert.Equal(await driver.SnapshotAsync(), await cached.SnapshotAsync());
        cached.Handler = (_, _) => cached.Change(Sql, "unused", "the third is missing");
        _ = await Assert.ThrowsAsync<InvalidOperationException>(() => cached.SendAsync("x"));
    }

    [Fact]
    public async Task A_repeated_statement_allocates_nothing_and_throws_the_exception_of_the_driver()
    {
        SqlReplica replica = await OpenAsync();
        object?[] values = ["text"];
        replica.Handler = (_, _) =>
        {
            int changes = 0;
            long bytes = AllocationMeter.Least(() => changes = replica.Change("INSERT INTO t VALUES ($1)", values));
            return $"{changes} row, {bytes} bytes";
        };
        Assert.Equal("1 row, 0 bytes", (await replica.BatchAsync("x", "x", "x", "x"))[^1]);

        replica.Handler = (_, sql) => (Record.Exception(() => replica.Change(sql)) as SqliteException)?
            .SqliteExtendedErrorCode;
        Assert.Equal(["", "2067"], await replica.BatchAsync([.. Enumerable.Repeat("INSERT INTO keyed VALUES (1)", 2)]));
    }

    [SimulatedTheory]
    [InlineData("command")]
    [InlineData("rejection")]
    [InlineData("failed batch")]
    [InlineData("migration")]
    [InlineData("restore")]
    public async Task A_statement_whose_table_is_gone_stops_the_replica_as_after_a_restart(string cause)
    {
        const string Create = "CREATE TABLE extra (a)";
        SqlReplica replica = await OpenAsync();
        replica.Handler = (_, script) => script.Split('|').Sum(sql => replica.Change(sql));
        if (cause == "rejection")
        {
            string reply = await replica.SendAsync($"{Create}|{IntoExtra}|{IntoExtra}|SELECT json('{{')");
            Assert.StartsWith("!", reply, StringComparison.Ordinal);
        }
        else if (cause == "failed batch")
        {
            _ = await Assert.ThrowsAsync<SqliteException>(() => replica.BatchAsync(Create, IntoExtra, IntoExtra, "?"));
        }
        else
        {
            _ = await replica.BatchAsync(Create, IntoExtra, IntoExtra);
            Assert.Equal(1, replica.Runner.CachedCount);
            await (cause switch
            {
                "command" => replica.SendAsync("DROP TABLE extra"),
                "migration" => replica.RaiseAsync(0, 1),
                _ => replica.RebuildFromAsync(await OpenAsync()),
            });
        }

        _ = await Assert.ThrowsAsync<SqliteException>(() => replica.SendAsync(IntoExtra));
    }

    [SimulatedFact]
    public async Task Queries_and_commands_keep_their_own_permissions()
    {
        const string Progress = "SELECT count(*) > 0 FROM coreengine_progress", Insert = "INSERT INTO t VALUES (1)";
        SqlReplica replica = await OpenAsync();
        _ = await replica.BatchAsync(Insert, Insert);
        Assert.Equal(("1", "1"), (replica.Rows(Progress), replica.Rows(Progress)));

        _ = Assert.Throws<InvalidOperationException>(() => replica.Change(Insert));
        Assert.Contains("belongs to the engine", await replica.SendAsync(Progress), StringComparison.Ordinal);
        Assert.Equal("1;1", replica.Rows("SELECT * FROM t"));
    }

    [SimulatedFact]
    public async Task A_statement_runs_inside_a_transaction_of_the_application()
    {
        SqlReplica replica = await OpenAsync();
        replica.Handler = (connection, text) =>
        {
            using DbTransaction? undone = text == "undo" ? connection.BeginTransaction() : null;
            _ = replica.Change("INSERT INTO t VALUES (1)");
            return replica.Rows("SELECT count(*) FROM t");
        };
        Assert.Equal(["1", "2", "3", "3"], await replica.BatchAsync("keep", "keep", "undo", "keep"));
        Assert.Equal("3", replica.Rows("SELECT count(*) FROM t"));
    }

    [SimulatedFact]
    public async Task The_cache_is_bounded_and_spares_a_running_statement()
    {
        const string Outer = "SELECT 1 UNION ALL SELECT 2";
        SqlReplica replica = await OpenAsync();
        _ = await replica.SendAsync("SELECT 0");
        Assert.Equal("1;2", replica.Rows(Outer));

        Assert.Equal(["1 1;2", "2 1;2"], replica.Select(Outer, row =>
        {
            for (int i = 0; i < 3 * CommandRunner.CachedMax; i++)
            {
                Assert.Equal($"{i}", replica.Rows($"SELECT {i}"));
                Assert.InRange(replica.Runner.CachedCount, 1, CommandRunner.CachedMax);
            }

            string inner = replica.Rows(Outer);
            return $"{row[0]} {inner}";
        }));
    }

    private async Task<SqlReplica> OpenAsync()
    {
        SqlReplica replica = await _replicas.OpenAsync(Schema, migrations: new() { [1] = "DROP TABLE extra" });
        replica.Handler = (_, sql) => replica.Change(sql);
        return replica;
    }
}
