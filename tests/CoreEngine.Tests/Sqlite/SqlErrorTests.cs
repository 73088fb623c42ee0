using System;
using System.Data;
using System.Data.Common;
using System.Linq;
using System.Threading.Tasks;
using Dapper;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;
using Xunit;

namespace CoreEngine.Tests.Sqlite;

public sealed class SqlErrorTests : IDisposable
{
    private const string Schema = """
        CREATE TABLE log (n INTEGER PRIMARY KEY);
        CREATE TABLE users (Id INTEGER PRIMARY KEY, Name TEXT UNIQUE);
        CREATE TABLE once (n UNIQUE ON CONFLICT ROLLBACK);
        CREATE TABLE later (n REFERENCES users DEFERRABLE INITIALLY DEFERRED);
        CREATE TABLE child (n REFERENCES users ON DELETE CASCADE);
        CREATE TABLE days (day TEXT);
        CREATE INDEX by_day ON days (date(day));
        CREATE TRIGGER never BEFORE DELETE ON once BEGIN SELECT RAISE(ROLLBACK, 'never delete'); END;
        CREATE VIRTUAL TABLE pages USING fts5 (body);
        INSERT INTO once VALUES (1); INSERT INTO users VALUES (1, 'ann'); INSERT INTO child VALUES (1);
        """;

    private readonly SqlReplicas _replicas = new();

    public void Dispose() => _replicas.Dispose();

    [SimulatedTheory]
    [InlineData("INSERT INTO users VALUES (2, 'bo') RETURNING Id; INSERT INTO users VALUES (3, 'ann')", "UNIQUE")]
    [InlineData("INSERT INTO child VALUES (7) RETURNING n", "FOREIGN KEY")]
    [InlineData("INSERT INTO later VALUES (7)", "deferred FOREIGN KEY")]
    [InlineData("PRAGMA defer_foreign_keys = 1; INSERT INTO child VALUES (7)", "deferred FOREIGN KEY")]
    [InlineData("INSERT INTO once VALUES (1)", "UNIQUE")]
    [InlineData("DELETE FROM once", "never delete")]
    [InlineData("SELECT json('{')", "malformed JSON")]
    [InlineData("INSERT INTO log VALUES ('x')", "datatype mismatch")]
    [InlineData("SELECT zeroblob(2000000000)", "too big")]
    [InlineData("SELECT randomblob(2000000000)", "too big")]
    [InlineData("SELECT abs(-9223372036854775807 - 1)", "integer overflow")]
    [InlineData("SELECT * FROM pages WHERE pages MATCH 'a AND'", "fts5: syntax error")]
    [InlineData("SELECT * FROM pages WHERE pages MATCH 'title: a'", "no such column")]
    [InlineData("CREATE TABLE log (n)", "already exists")]
    [InlineData("INSERT INTO log VALUES (9223372036854775807)", "at random")]
    [InlineData("SELECT * FROM coreengine_progress", "belongs to the engine")]
    [InlineData("DROP TABLE coreengine_state", "belongs to the engine")]
    [InlineData("RELEASE coreengine_command", "belongs to the engine")]
    [InlineData("ATTACH ':memory:' AS other", "ATTACH")]
    [InlineData("PRAGMA page_count", "PRAGMA page_count")]
    [InlineData("SELECT * FROM pragma_freelist_count", "PRAGMA freelist_count")]
    [InlineData(
        "PRAGMA foreign_keys = OFF; CREATE TABLE new (Id INTEGER PRIMARY KEY); INSERT INTO new SELECT Id FROM users; "
            + "DROP TABLE users; ALTER TABLE new RENAME TO users",
        "SchemaMigrations")]
    public async Task An_error_from_input_rejects_only_its_command_in_any_batch(string sql, string reason)
    {
        string[] commands =
            ["INSERT INTO log VALUES (1)", $"INSERT INTO log VALUES (2); {sql}", "INSERT INTO log VALUES (3)"];
        SqlReplica whole = await _replicas.OpenAsync(Schema), single = await _replicas.OpenAsync(Schema);
        SqlReplica direct = await _replicas.OpenAsync(Schema);
        direct.Handler = static (connection, text) => connection.ExecuteScalar(text);
        string[] replies = await whole.BatchAsync(commands);

        Assert.StartsWith("!", replies[1], StringComparison.Ordinal);
        Assert.Contains(reason, replies[1], StringComparison.Ordinal);
        Assert.Equal("1;3;1", whole.Rows("SELECT n FROM log UNION ALL SELECT n FROM child"));
        Assert.Equal(replies, await direct.BatchAsync(commands));
        for (int i = 0; i < commands.Length; i++)
        {
            Assert.Equal(replies[i], await single.SendAsync(commands[i]));
        }

        Assert.Equal(await whole.SnapshotAsync(), await single.SnapshotAsync());
        Assert.Equal(await whole.SnapshotAsync(), await direct.SnapshotAsync());
    }

    [SimulatedFact]
    public async Task An_error_that_the_driver_discards_rejects_unless_the_entry_is_from_0_2_0()
    {
        const string Sql = "INSERT INTO log VALUES (NULL) RETURNING n; INSERT INTO users VALUES (2, 'ann')";
        SqlReplica replica = await _replicas.OpenAsync(Schema, isStrict: false);
        Assert.Equal("1", await replica.SendAsync(Sql));
        replica.Handler = static (connection, sql) =>
        {
            using IDataReader reader = connection.ExecuteReader(sql);
            return reader.Read() ? reader[0] : null;
        };
        Assert.Equal("2", await replica.SendAsync(Sql));

        replica.Rules = replica.Rules with { IsStrict = true };
        Assert.StartsWith("!SQLite Error 19", await replica.SendAsync(Sql), StringComparison.Ordinal);
        Assert.Equal("1;2", replica.Rows("SELECT n FROM log"));
    }

    [SimulatedFact]
    public async Task A_command_may_catch_a_constraint_but_cannot_go_on_after_a_rollback()
    {
        SqlReplica replica = await _replicas.OpenAsync(Schema);
        replica.Handler = static (connection, sql) =>
        {
            _ = Record.Exception(() => connection.Execute(sql));
            return connection.Execute("INSERT INTO log VALUES (NULL)");
        };
        string[] replies = await replica.BatchAsync(
            "INSERT INTO users VALUES (2, 'ann')", "INSERT INTO once VALUES (1)", "DELETE FROM once", "SELECT 1");
        Assert.Equal("1!!1", Initials(replies));
        Assert.Equal("1;2", replica.Rows("SELECT n FROM log"));
    }

    [SimulatedFact]
    public async Task A_full_disk_stops_the_replica_even_if_the_application_catches_it()
    {
        SqlReplica replica = await _replicas.OpenAsync(Schema, prepare: static connection =>
        {
            connection.Open();
            _ = connection.Execute("PRAGMA max_page_count = 100");
        });
        replica.Handler = static (connection, sql) => Record.Exception(() => connection.Execute(sql)) is null
            ? "" : throw new CommandRejectedException();
        SqliteException error = await Assert.ThrowsAsync<SqliteException>(() => replica.BatchAsync(
            "INSERT INTO log VALUES (1)", "INSERT INTO users VALUES (2, zeroblob(1000000))"));
        Assert.Equal((13, ""), (error.SqliteErrorCode, replica.Rows("SELECT * FROM log")));
    }

    [SimulatedTheory]
    [InlineData("INSERT INTO users VALUES (2, zeroblob(1000000))")]
    [InlineData("CREATE TABLE more AS SELECT zeroblob(1000000)")]
    public async Task A_batch_waits_while_its_volume_is_full_and_then_applies_once(string large)
    {
        SqlReplica peer = await _replicas.OpenAsync(Schema);
        SqlReplica replica = await _replicas.OpenAsync(Schema, prepare: static connection =>
        {
            connection.Open();
            _ = connection.Execute("PRAGMA max_page_count = 100");
        });
        int attempts = 0;
        replica.FullVolume.Measure = file =>
        {
            _ = ++attempts == 5 ? replica.Database.Execute("PRAGMA max_page_count = 10000") : 0;
            return 0;
        };

        string[] batch = ["INSERT INTO log VALUES (1)", "INSERT INTO users VALUES (2, 'ann')", large];
        string[] replies = await replica.BatchAsync(batch);
        Assert.Equal(await peer.BatchAsync(batch), replies);
        Assert.Equal((5, "!", "1"), (attempts, replies[1][..1], replica.Rows("SELECT n FROM log")));
        Assert.Equal((peer.StateDigest, peer.Hash()), (replica.StateDigest, replica.Hash()));
    }

    [SimulatedTheory]
    [InlineData("SELECT * FROM missing")]
    [InlineData("SELECT 1; UPDATE log SET missing = 1")]
    [InlineData("SELEC 1")]
    public async Task Sql_that_does_not_compile_stops_the_replica(string sql)
    {
        SqlReplica replica = await _replicas.OpenAsync(Schema);
        _ = await Assert.ThrowsAsync<SqliteException>(() => replica.BatchAsync("INSERT INTO log VALUES (1)", sql));
        replica.Handler = static (connection, text) => connection.ExecuteScalar(text);
        _ = await Assert.ThrowsAsync<SqliteException>(() => replica.SendAsync(sql));
        Assert.Equal("", replica.Rows("SELECT * FROM log"));
    }

    [SimulatedFact]
    public async Task Input_cannot_put_the_current_time_in_an_index_or_store_nan()
    {
        SqlReplica replica = await _replicas.OpenAsync(Schema);
        replica.Handler = static (connection, text) => connection.Execute(
            "INSERT INTO days VALUES (@day), (date('now'))", new { day = text is "" ? (object)double.NaN : text });
        string[] replies = await replica.BatchAsync("now", "2020-01-02", "");
        Assert.Contains("non-deterministic use of date()", replies[0], StringComparison.Ordinal);
        Assert.Contains("NaN", replies[2], StringComparison.Ordinal);
        Assert.Equal("2020-01-02;2001-09-09", replica.Rows("SELECT day FROM days"));
    }

    [SimulatedFact]
    public async Task Dapper_rolls_back_all_rows_of_a_rejected_command()
    {
        SqlReplica replica = await _replicas.OpenAsync(Schema);
        replica.Handler = static (connection, names) => connection.Execute(
            "INSERT INTO users (Name) VALUES (@name)", names.Split(',').Select(static name => new { name }));
        Assert.Equal("2!1", Initials(await replica.BatchAsync("bo,cy", "di,ann", "ed")));
        Assert.Equal("ann;bo;cy;ed", replica.Rows("SELECT Name FROM users ORDER BY Id"));
    }

    [SimulatedTheory]
    [InlineData(false, "2!1")]
    [InlineData(true, "201")]
    public async Task Ef_core_saves_several_rows_atomically_with_default_settings(bool catches, string replies)
    {
        SqlReplica replica = await _replicas.OpenAsync(Schema);
        replica.Handler = (connection, names) =>
        {
            using var database = new UserContext(connection);
            database.AddRange(names.Split(',').Select(static name => new User { Name = name }));
            try
            {
                return database.SaveChanges();
            }
            catch (DbUpdateException) when (catches)
            {
                return 0;
            }
        };
        Assert.Equal(replies, Initials(await replica.BatchAsync("bo,cy", "di,ann", "ed")));
        await using var query = new UserContext(replica.Database);
        Assert.Equal(["ann", "bo", "cy", "ed"], query.Users.OrderBy(static user => user.Id).Select(static u => u.Name));
    }

    private static string Initials(string[] replies) => string.Concat(replies.Select(static reply => reply[0]));

    private sealed class User
    {
        public int Id { get; set; }

        public string Name { get; set; } = "";
    }

    private sealed class UserContext(DbConnection connection) : DbContext
    {
        public DbSet<User> Users => Set<User>();

        protected override void OnConfiguring(DbContextOptionsBuilder options) => options.UseSqlite(connection);
    }
}
