using System;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading.Tasks;
using Dapper;
using Microsoft.Data.Sqlite;
using Xunit;

namespace CoreEngine.Tests.Sqlite;

public sealed class SqlDeterminismTests : IDisposable
{
    private const string Schema = """
        CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, a, made DEFAULT CURRENT_TIMESTAMP, r DEFAULT (random()));
        CREATE INDEX by_a ON t (a);
        CREATE TABLE z_child (id REFERENCES t ON DELETE CASCADE);
        CREATE TABLE a_child (id REFERENCES t ON DELETE CASCADE, _rowid_);
        CREATE TRIGGER z AFTER DELETE ON z_child BEGIN INSERT INTO t (a) VALUES ('z'); END;
        CREATE TRIGGER a AFTER DELETE ON a_child BEGIN INSERT INTO t (a) VALUES ('a'); END;
        CREATE VIRTUAL TABLE pages USING fts5 (body);
        CREATE VIRTUAL TABLE bare USING fts5 (body, content = '', contentless_delete = 1);
        CREATE VIRTUAL TABLE words USING fts5vocab (pages, row);
        CREATE VIRTUAL TABLE old USING fts4 (body);
        CREATE VIRTUAL TABLE boxes USING rtree (id, low, high);
        INSERT INTO t (a) VALUES (randomblob(5));
        """;

    private static readonly string[] Commands =
    [
        "SELECT last_insert_rowid(), changes(), total_changes()",
        "INSERT INTO t (a) VALUES (hex(randomblob(9))), (datetime('now', 'localtime')) RETURNING *",
        "INSERT INTO t (a) VALUES (CAST(x'ff00fe' AS TEXT)), ('\uFFFD'); SELECT total_changes()",
        "SELECT group_concat(hex(a)), group_concat(typeof(a)) FROM t",
        "CREATE TEMP TABLE IF NOT EXISTS s (n); INSERT INTO s VALUES (1); SELECT count(*) FROM s",
        "PRAGMA case_sensitive_like = 1; PRAGMA reverse_unordered_selects = 1; PRAGMA defer_foreign_keys = 1",
        "SELECT 'a' LIKE 'A', (SELECT id FROM t), * FROM pragma_defer_foreign_keys",
        "ANALYZE; PRAGMA optimize",
        "SELECT count(*) FROM sqlite_schema WHERE name = 'sqlite_stat1'",
        "INSERT INTO t (a) VALUES (0); INSERT INTO z_child SELECT max(id) FROM t; "
            + "INSERT INTO a_child SELECT max(id), 7 FROM t",
        "DELETE FROM t WHERE a = 0; SELECT id, a FROM t WHERE a IN ('a', 'z')",
        "INSERT INTO pages VALUES ('tea ' || hex(randomblob(200))); INSERT INTO old VALUES ('tea ' || random())",
        "INSERT INTO pages VALUES ('tea'), ('pot'); INSERT INTO bare VALUES ('tea'); INSERT INTO t (id) VALUES ('x')",
        "INSERT INTO bare VALUES ('tea ' || random()); DELETE FROM bare WHERE rowid = abs(random() % 20)",
        "DELETE FROM pages WHERE rowid = abs(random() % 40); SELECT total_changes()",
        "SELECT rowid, rank FROM pages('tea') UNION ALL SELECT count(*), 0 FROM bare('tea')",
        "SELECT count(*) FROM words UNION ALL SELECT count(*) FROM old WHERE old MATCH 'tea'",
        "INSERT INTO boxes SELECT NULL, id, id + 2 FROM t LIMIT 20; SELECT id FROM boxes WHERE low < 3",
    ];

    private readonly SqlReplicas _replicas = new();

    public void Dispose() => _replicas.Dispose();

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Results_do_not_depend_on_batches_restarts_or_rebuilds(ulong seed)
    {
        var random = new Model.Prng(seed);
        string[] log = [.. Enumerable.Range(0, 600).Select(_ => Commands[random.Between(0, Commands.Length)])];
        SqlReplica steady = await _replicas.OpenAsync(Schema), other = await _replicas.OpenAsync(Schema, "0th");
        string[] expected = await steady.BatchAsync(log);
        Assert.Equal(log.Count(static sql => sql == Commands[12]), expected.Count(static reply => reply is ['!', ..]));

        for (int done = 0, files = 0; done < log.Length;)
        {
            int end = int.Min(log.Length, done + (int)random.Between(1, 12));
            Assert.Equal(expected[done..end], await other.BatchAsync(log[done..end]));
            done = end;
            _ = other.Rows("CREATE TEMP TABLE IF NOT EXISTS s (n); INSERT INTO s VALUES (random())");
            if (random.Between(0, 10) is var choice and < 3)
            {
                SqlReplica next = await _replicas.OpenAsync(Schema, $"{(choice == 0 ? ++files : files)}th");
                await (choice == 1 ? Task.CompletedTask : next.RebuildFromAsync(other));
                other.Dispose();
                other = next;
            }
        }

        Assert.Equal(await steady.SnapshotAsync(), await other.SnapshotAsync());
        Assert.Equal(steady.Hash(), other.Hash());
        Assert.Equal("ok", other.Rows("PRAGMA integrity_check"));
    }

    [SimulatedFact]
    public async Task Commands_see_the_time_of_their_entry_and_queries_the_clock()
    {
        SqlReplica replica = await _replicas.OpenAsync(Schema);
        Assert.Equal("1970-01-01 00:00:00", replica.Rows("SELECT made FROM t"));
        Assert.Equal(
            [
                "2001-09-09 01:46:40,2001-09-09,01:46:40,2001-09-09,1000000000,2001,01:46:40.123",
                "2001-09-10 01:46:40,2020-01-01 00:00:00,+0000-00-01 01:46:40.123,1,,now",
            ],
            await replica.BatchAsync(
                "SELECT CURRENT_TIMESTAMP, CURRENT_DATE, CURRENT_TIME, date(), unixepoch('NOW'), strftime('%Y'), "
                    + "time('subsec')",
                "SELECT datetime('now', 'localtime', '+1 day'), datetime('2020-01-01', 'utc'), "
                    + "timediff('now', '2001-09-08'), julianday() = julianday('2001-09-09 01:46:40.123'), date('x'), "
                    + "strftime('now', 0)"));
        Assert.Equal("1,1", replica.Rows("SELECT date('now') > '2020', CURRENT_DATE > '2020'"));
    }

    [SimulatedTheory]
    [InlineData("(a, b); CREATE INDEX i ON t (date(a || '') DESC)", "now")]
    [InlineData("(a, b); CREATE INDEX i ON t (b) WHERE DATE(a) > '2000'", "subsec")]
    [InlineData("(a, b); CREATE INDEX i ON t (date(b, a))", "localtime")]
    [InlineData("(a, b); CREATE INDEX i ON t (b) WHERE rowid > 0 AND date(main.t.a) > '2000' -- end", "now")]
    [InlineData("(a, b); CREATE UNIQUE INDEX i ON t (b ASC, \"date\" /* ( */ (a) COLLATE NOCASE DESC) WHERE b", "now")]
    [InlineData("(a, b, c AS (strftime('%Y', a)) STORED)", "NOW")]
    [InlineData("(a PRIMARY KEY, b) WITHOUT ROWID; CREATE INDEX i ON t (date(a))", "now")]
    public async Task A_computed_value_cannot_put_the_clock_or_zone_in_an_index(string table, string word)
    {
        SqlReplica replica = await _replicas.OpenAsync($"CREATE TABLE t {table}");
        string[] replies = await replica.BatchAsync(
            "INSERT INTO t VALUES ('2020-01-01', date('now', 'localtime'))",
            $"INSERT INTO t VALUES (trim(' {word}'), date('now'))",
            $"UPDATE t SET a = trim(' {word}')",
            "CREATE TABLE u (a); INSERT INTO u VALUES ('now'); CREATE INDEX late ON u (time(a))");

        Assert.All(replies[1..], reply => Assert.StartsWith("!non-deterministic", reply, StringComparison.Ordinal));
        Assert.Equal("2020-01-01,2001-09-09", replica.Rows("SELECT a, b FROM t"));
    }

    [SimulatedTheory]
    [InlineData("(a, b); CREATE INDEX i ON t (date(a ->> 'due')) WHERE json_valid(a)")]
    [InlineData("(a, b); CREATE INDEX i ON t (b) WHERE length(a) = 10 AND date(a) > '2000'")]
    [InlineData("(a, b); CREATE INDEX i ON t (iif(length(a) = 10, date(a), 0))")]
    [InlineData("(a, b, c AS (CASE WHEN json_valid(a) THEN date(a ->> 'due') END))")]
    [InlineData("(a, desc); CREATE INDEX i ON t (desc DESC, date(desc)) WHERE desc > 0.5e-1")]
    [InlineData("(a, b, c AS (CAST(a AS DATE(10))))")]
    public async Task A_date_function_that_the_schema_skips_for_a_row_rejects_nothing(string table)
    {
        SqlReplica replica = await _replicas.OpenAsync($"CREATE TABLE t {table}");
        Assert.Equal("now", await replica.SendAsync("INSERT INTO t VALUES ('now', date('now')) RETURNING a"));
    }

    [SimulatedFact]
    public async Task The_migrations_of_one_rise_draw_different_numbers()
    {
        const string Draw = "INSERT INTO t VALUES (random())";
        SqlReplica replica =
            await _replicas.OpenAsync("CREATE TABLE t (a)", migrations: new() { [1] = Draw, [2] = Draw });
        await replica.RaiseAsync(0, 2);
        Assert.Equal("2", replica.Rows("SELECT count(DISTINCT a) FROM t"));
    }

    [SimulatedFact]
    public async Task Entries_of_an_older_engine_keep_their_effect()
    {
        const string Draw = "INSERT INTO t VALUES (random()), (trim('now'))";
        SqlReplica replica = await _replicas.OpenAsync(
            "CREATE TABLE t (a); CREATE INDEX i ON t (date(a))", migrations: new() { [1] = Draw, [2] = Draw });
        var ledger = new Protocol.Releases.ReleaseLedger();
        void Announce(uint member, ulong build)
        {
            ledger.Execute(new(default, member) { Release = new(1, 0, build, []) }, ++replica.Index);
            replica.Rules = replica.Rules with { KeepsOldSql = ledger.MayHaveOldEngine };
        }

        Announce(1, 7);
        Announce(2, Protocol.Releases.Release.Tag(7));
        await replica.RaiseAsync(0, 2);
        Assert.Equal("4,2", replica.Rows("SELECT count(*), count(DISTINCT a) FROM t"));

        Announce(1, Protocol.Releases.Release.Tag(7));
        Assert.StartsWith("!non-deterministic", await replica.SendAsync(Draw), StringComparison.Ordinal);
        Assert.Equal("", await replica.SendAsync("INSERT INTO t VALUES (date('now'))"));
    }

    /// <summary>Replicas of different releases must draw the same numbers and compute the same hash.</summary>
    [SimulatedFact]
    public async Task Random_numbers_and_the_hash_never_change()
    {
        SqlReplica replica = await _replicas.OpenAsync("CREATE TABLE t (a, b)");
        string[] rows = await replica.BatchAsync(
            [.. Enumerable.Repeat("INSERT INTO t VALUES (random(), hex(randomblob(3))) RETURNING *", 2)]);
        Assert.Equal(["-4821082806924285523,1A96DD", "3058194346566154312,46127D"], rows);
        Assert.Equal(0xE7AAB91ADA43E474UL, replica.Hash());
    }

    /// <summary>The values were computed with another language's HMAC.</summary>
    [SimulatedFact]
    public async Task Commands_and_migrations_derive_their_random_numbers_from_the_secret()
    {
        const string Draw = "INSERT INTO t VALUES (random(), hex(randomblob(27)))";
        SqlReplica replica = await _replicas.OpenAsync("CREATE TABLE t (a, b)", migrations: new() { [1] = Draw });
        replica.Rules = replica.Rules with { Secret = [.. Enumerable.Range(0, 32).Select(static it => (byte)it)] };
        _ = await replica.SendAsync(Draw);
        await replica.RaiseAsync(0, 1);
        Assert.Equal(
            "-6805808442539512096,66ADD6B6255E8E0690BD8D9437DCB7C7261545B1AFA54D7C708239;"
            + "-7555877797508012714,0FB4820333A9527F316A69A13B39C3E1C311941BB12145AE88CFE5",
            replica.Rows("SELECT * FROM t"));
    }

    [SimulatedTheory]
    [InlineData("UPDATE t SET a = 1")]
    [InlineData("UPDATE t SET id = 2")]
    [InlineData("DELETE FROM sqlite_sequence")]
    [InlineData("CREATE INDEX other ON t (r)")]
    [InlineData("ALTER TABLE t ADD COLUMN b")]
    [InlineData("PRAGMA user_version = 1")]
    [InlineData("INSERT INTO pages VALUES ('tea')")]
    [InlineData("INSERT INTO bare VALUES ('tea')")]
    [InlineData("INSERT INTO boxes VALUES (1, 2, 3)")]
    [InlineData("ALTER TABLE bare RENAME TO \"other (name)\"")]
    public async Task The_hash_notices_a_change_and_survives_a_rebuild(string sql)
    {
        SqlReplica replica = await _replicas.OpenAsync(Schema), copy = await _replicas.OpenAsync(Schema);
        Assert.Equal("", await replica.SendAsync(sql));
        Assert.NotEqual(copy.Hash(), replica.Hash());
        await copy.RebuildFromAsync(replica);
        Assert.Equal(copy.Hash(), replica.Hash());
        Assert.Equal(await copy.SnapshotAsync(), await replica.SnapshotAsync());
    }

    [SimulatedTheory]
    [InlineData("DELETE FROM t")]
    [InlineData("DELETE FROM t RETURNING id")]
    [InlineData("BEGIN; DELETE FROM t; COMMIT")]
    [InlineData("SAVEPOINT s; DELETE FROM t")]
    [InlineData("DROP TABLE pages")]
    [InlineData("PRAGMA user_version = 3")]
    [InlineData("PRAGMA query_only = 1")]
    [InlineData("VACUUM")]
    public async Task A_query_cannot_write(string sql)
    {
        SqlReplica replica = await _replicas.OpenAsync(Schema);
        ulong before = replica.Hash();
        _ = Assert.Throws<InvalidOperationException>(() => replica.Rows(sql));
        _ = Assert.Throws<SqliteException>(() => replica.Database.Execute(sql));
        Assert.Equal(before, replica.Hash());
        Assert.Equal("2", await replica.SendAsync("INSERT INTO t (a) VALUES (1) RETURNING id"));
    }

    [SimulatedFact]
    public async Task A_database_keeps_its_settings_when_the_connection_string_changes()
    {
        const string Orphan = "INSERT INTO z_child VALUES (77)";
        (await _replicas.OpenAsync(Schema, "on")).Dispose();
        SqlReplica on = await _replicas.OpenAsync(Schema, "on", "Foreign Keys=False");
        SqlReplica off = await _replicas.OpenAsync(Schema, "off", "Foreign Keys=False");
        Assert.Contains("FOREIGN KEY", await on.SendAsync(Orphan), StringComparison.Ordinal);
        Assert.Equal("", await off.SendAsync(Orphan));
        await off.RebuildFromAsync(on);
        Assert.Contains("FOREIGN KEY", await off.SendAsync(Orphan), StringComparison.Ordinal);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_shared_cache_and_the_pool_are_bypassed(bool factoryOpens)
    {
        Action<SqliteConnection>? prepare = factoryOpens ? static connection => connection.Open() : null;
        SqlReplica replica = await _replicas.OpenAsync("CREATE TABLE t (a)", "x", "Cache=Shared", prepare: prepare);
        byte[] empty = await replica.SnapshotAsync();
        ISnapshot view = replica.Capture();
        using (var bytes = new MemoryStream())
        using ((IDisposable)view)
        {
            _ = await replica.SendAsync("INSERT INTO t VALUES (1)");
            await view.WriteAsync(PipeWriter.Create(bytes), default);
            Assert.Equal(empty, bytes.ToArray());
        }

        replica.Dispose();
        Array.ForEach(Directory.GetFiles(_replicas.Root), File.Delete);
        replica = await _replicas.OpenAsync("CREATE TABLE t (a)", "x", "Cache=Shared", prepare: prepare);
        Assert.Equal("0", replica.Rows("SELECT count(*) FROM t"));
    }

    [SimulatedFact]
    public async Task A_function_of_the_application_is_not_replaced()
    {
        SqlReplica replica = await _replicas.OpenAsync(
            "", prepare: static connection => connection.CreateFunction("random", static () => 4));
        Assert.Equal("4", await replica.SendAsync("SELECT random()"));
    }
}
