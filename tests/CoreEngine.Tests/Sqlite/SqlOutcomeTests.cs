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
    public async Task Only_another_write_gives_another_outcome(string sql, string other)
    {
        SqlReplica first = await OpenAsync(), restored = await OpenAsync(), odd = await OpenAsync();
        await restored.RebuildFromAsync(first);
        CommandOutcome outcome = await RunAsync(first, sql);
        Assert.Equal(outcome, await RunAsync(restored, sql));
        Assert.True(outcome.DiffersFrom(await RunAsync(odd, other)));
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

    private static async Task<CommandOutcome> RunAsync(SqlReplica replica, string sql)
    {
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
