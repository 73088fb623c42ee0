// Goal: an outcome tells different writes apart and no equal ones, and an exception undoes only its command.
using System;
using System.Threading.Tasks;
using CoreEngine.Protocol.Releases;
using CoreEngine.Typed;
using Xunit;

namespace CoreEngine.Tests.Sqlite;

public sealed class SqlOutcomeTests : IDisposable
{
    private const string Schema = """
        CREATE TABLE t (v, twice AS (v || v));
        CREATE TABLE keyed (k PRIMARY KEY, v) WITHOUT ROWID;
        CREATE VIRTUAL TABLE words USING fts5(word);
        INSERT INTO t VALUES (1), (2); INSERT INTO keyed VALUES ('a', 1), ('b', 1); INSERT INTO words VALUES ('tea');
        ALTER TABLE keyed ADD price REAL DEFAULT 3;
        CREATE TABLE pairs (note, tenant, id, PRIMARY KEY (tenant, id)) WITHOUT ROWID;
        INSERT INTO pairs VALUES ('', 1, 1), ('', 1, 2), ('', 2, 1);
        ALTER TABLE pairs ADD price REAL DEFAULT 3;
        CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO counted VALUES (1);
        CREATE VIRTUAL TABLE boxes USING rtree(id, low, high); INSERT INTO boxes VALUES (1, 0, 1), (2, 0, 1);
        CREATE VIRTUAL TABLE noted USING rtree_i32(id, low, high, +note); INSERT INTO noted VALUES (1, 0, 1, '');
        CREATE VIRTUAL TABLE bare USING fts5(word, content='', contentless_delete=1);
        INSERT INTO bare (rowid, word) VALUES (1, 'tea'), (2, 'tea');
        CREATE VIRTUAL TABLE sizeless USING fts5(word, content='', columnsize=0);
        CREATE VIRTUAL TABLE outside USING fts5(v, content=t);
        CREATE VIRTUAL TABLE older USING fts4(word, content='');
        CREATE VIEW entrance AS SELECT 1 AS word;
        CREATE TRIGGER enter INSTEAD OF INSERT ON entrance
            BEGIN INSERT INTO bare (rowid, word) VALUES (9, new.word); END;
        """;

    private readonly SqlReplicas _replicas = new();

    public void Dispose() => _replicas.Dispose();

    [Theory]
    [InlineData("INSERT INTO t VALUES (3)", "INSERT INTO t VALUES (4)")]
    [InlineData("INSERT INTO t VALUES (0.5)", "INSERT INTO t VALUES (0.25)")]
    [InlineData("INSERT INTO t VALUES ('')", "INSERT INTO t VALUES (NULL)")]
    [InlineData("INSERT INTO t VALUES (x'61')", "INSERT INTO t VALUES ('a')")]
    [InlineData("UPDATE t SET v = 7 WHERE v = 1", "UPDATE t SET v = 7 WHERE v = 2")]
    [InlineData("DELETE FROM t", "DELETE FROM t WHERE v = 1")]
    [InlineData("UPDATE keyed SET v = 2", "UPDATE keyed SET v = 3")]
    [InlineData("DELETE FROM keyed WHERE k = 'a'", "DELETE FROM keyed WHERE k = 'b'")]
    [InlineData("DELETE FROM pairs WHERE tenant = 1 AND id = 1", "DELETE FROM pairs WHERE id = 2")]
    [InlineData("DELETE FROM pairs WHERE tenant = 1 AND id = 1", "DELETE FROM pairs WHERE tenant = 2")]
    [InlineData("UPDATE pairs SET id = 3 WHERE tenant = 1 AND id = 1", "UPDATE pairs SET id = 3 WHERE id = 2")]
    [InlineData("INSERT INTO words VALUES ('milk')", "INSERT INTO words VALUES ('salt')")]
    [InlineData("INSERT INTO boxes VALUES (3, 0, 1)", "INSERT INTO boxes VALUES (3, 0, 2)")]
    [InlineData("UPDATE boxes SET high = 2 WHERE id = 1", "UPDATE boxes SET high = 3 WHERE id = 1")]
    [InlineData("DELETE FROM boxes WHERE id = 1", "DELETE FROM boxes WHERE id = 2")]
    [InlineData("UPDATE noted SET note = 'a'", "UPDATE noted SET note = 'b'")]
    [InlineData("DELETE FROM bare WHERE rowid = 1", "DELETE FROM bare WHERE rowid > 1")]
    [InlineData("UPDATE sqlite_sequence SET seq = 5", "UPDATE sqlite_sequence SET seq = 6")]
    [InlineData("PRAGMA user_version = 5", "PRAGMA user_version = 6")]
    [InlineData("ALTER TABLE t ADD a", "ALTER TABLE t ADD b")]
    [InlineData("CREATE INDEX a ON t (v)", "CREATE INDEX b ON t (v)")]
    [InlineData("INSERT INTO boxes VALUES (3, 0, 1); DROP TABLE boxes", "DROP TABLE noted")]
    public async Task Only_another_write_gives_another_outcome(string sql, string other)
    {
        SqlReplica first = await OpenAsync(), restored = await OpenAsync(), odd = await OpenAsync();
        await restored.RebuildFromAsync(first);
        CommandOutcome outcome = await RunAsync(first, sql);
        Assert.Equal(outcome, await RunAsync(restored, sql));
        Assert.True(outcome.DiffersFrom(await RunAsync(odd, other)));
    }

    [Theory]
    [InlineData("INSERT INTO bare (rowid, word) VALUES (3, $1)")]
    [InlineData("UPDATE bare SET word = $1 WHERE rowid = 1")]
    [InlineData("INSERT INTO sizeless (rowid, word) VALUES (3, $1)")]
    [InlineData("INSERT INTO outside (rowid, v) VALUES (3, $1)")]
    [InlineData("INSERT INTO older (docid, word) VALUES (3, $1)")]
    [InlineData("INSERT INTO entrance VALUES ($1)")]
    [InlineData("CREATE TEMP TABLE x AS SELECT $1 AS w; INSERT INTO bare (rowid, word) SELECT 3, w FROM x")]
    [InlineData("CREATE TABLE copied AS SELECT $1 AS v")]
    public async Task A_value_that_no_row_shows_gives_another_outcome(string sql)
    {
        SqlReplica first = await OpenAsync(), restored = await OpenAsync(), odd = await OpenAsync();
        await restored.RebuildFromAsync(first);
        CommandOutcome outcome = await RunAsync(first, sql, "milk");
        Assert.Equal(outcome, await RunAsync(restored, sql, "milk"));
        Assert.True(outcome.DiffersFrom(await RunAsync(odd, sql, "salt")));

        outcome = await RunAsync(await OpenAsync(), sql.Replace("$1", "'milk'", StringComparison.Ordinal));
        Assert.True(outcome.DiffersFrom(
            await RunAsync(await OpenAsync(), sql.Replace("$1", "'salt'", StringComparison.Ordinal))));
    }

    [Theory]
    [InlineData("INSERT INTO bare (rowid, word) VALUES (3, 'a')", "INSERT INTO bare (word, rowid) SELECT 'a', 3")]
    [InlineData("INSERT INTO boxes VALUES (3, 0, 1)", "INSERT INTO boxes (low, high) VALUES (0, 1)")]
    [InlineData("CREATE TABLE IF NOT EXISTS t (v)", "SELECT 1 WHERE 0")]
    public async Task Other_statements_with_the_same_effect_do_not_differ(string sql, string reworded)
    {
        CommandOutcome outcome = await RunAsync(await OpenAsync(), sql);
        Assert.False(outcome.DiffersFrom(await RunAsync(await OpenAsync(), reworded)));
    }

    [Theory]
    [InlineData("boxes", "id, low, high", "n, n * 7 % 1009, 2000", "high = 3000")]
    [InlineData("noted", "id, low, high, note", "n, n * 7 % 1009, 2000, n", "high = 3000, note = 1")]
    [InlineData("bare", "rowid, word", "n, 'w' || n", "word = 'x'")]
    public async Task The_layout_of_an_index_does_not_change_an_outcome(
        string table, string columns, string values, string change)
    {
        string Fill(int from, int to, string order = "") =>
            $"WITH RECURSIVE s (n) AS (SELECT {from} UNION ALL SELECT n + 1 FROM s WHERE n < {to}) "
            + $"INSERT INTO {table} ({columns}) SELECT {values} FROM s ORDER BY n {order};";
        SqlReplica first = await OpenAsync(), second = await OpenAsync();
        _ = await RunAsync(first, Fill(10, 900));
        _ = await RunAsync(second, Fill(500, 900, "DESC") + Fill(10, 499, "DESC"));
        string layout = $"SELECT hex({(table == "bare" ? "block) FROM bare_data" : $"data) FROM {table}_node")}";
        Assert.NotEqual(first.Rows(layout), second.Rows(layout));

        foreach (string sql in (string[])[
            Fill(901, 1500),
            $"UPDATE {table} SET {change} WHERE rowid % 3 = 0",
            $"DELETE FROM {table} WHERE rowid % 5 <> 0",
            $"ALTER TABLE {table} RENAME TO moved; DELETE FROM moved WHERE rowid % 2 = 0",
        ])
        {
            Assert.Equal(await RunAsync(first, sql), await RunAsync(second, sql));
        }
    }

    [Fact]
    public async Task An_exception_with_an_open_transaction_undoes_only_its_command()
    {
        SqlReplica replica = await OpenAsync();
        replica.Handler = (connection, value) =>
        {
            _ = replica.Change("INSERT INTO t VALUES ($1)", value);
            return value == "bad" ? throw new FormatException($"{connection.BeginTransaction().IsolationLevel}") : "ok";
        };
        string[] replies = await replica.BatchAsync("a", "bad", "b");
        Assert.Matches("^ok !Serializable.*FormatException.* ok$", string.Join(' ', replies));
        Assert.Equal("1;2;a;b", replica.Rows("SELECT v FROM t"));
    }

    private static async Task<CommandOutcome> RunAsync(SqlReplica replica, string sql, string? value = null)
    {
        replica.Handler = value is null ? null : (connection, text) =>
        {
            _ = replica.Change(text, value);
            return "";
        };
        RecentOutcomes outcomes = ((IReleasedMachine)replica).Outcomes = new(replica, null);
        Assert.Equal("", await replica.SendAsync(sql));
        return outcomes.Computed(replica.Index);
    }

    private async Task<SqlReplica> OpenAsync()
    {
        SqlReplica replica = await _replicas.OpenAsync(Schema);
        replica.Rules = replica.Rules with { Secret = new byte[ReleaseEntry.SecretBytes] };
        return replica;
    }
}
