// Goal: an erasure leaves no deleted row in a SQLite file or its WAL, and changes nothing that replicas compare.
// Method: a search of the files' bytes, after deletions that leave free pages and gaps in the used ones.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Tests.Sqlite;
using Microsoft.Data.Sqlite;
using Xunit;
using static CoreEngine.Tests.Erasure.NotesCluster;

namespace CoreEngine.Tests.Erasure;

public sealed class SqliteErasureTests
{
    private const string Schema = """
        CREATE TABLE plain (text TEXT);
        CREATE TABLE people (id INTEGER PRIMARY KEY AUTOINCREMENT, text TEXT);
        CREATE INDEX by_text ON people (text);
        CREATE TABLE orders (person INTEGER REFERENCES people ON DELETE CASCADE);
        """;

    private const string Insert = $"""
        WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000)
        INSERT INTO people (text) SELECT (i * 7919 % 3001) || iif(i % 3 OR i > 2000, '{Secret}', '{Kept}')
            || iif(i % 100, '', hex(zeroblob(5000))) FROM n;
        INSERT INTO plain SELECT text FROM people;
        INSERT INTO orders SELECT id FROM people;
        """;

    private const string Delete = $"""
        DELETE FROM people WHERE text NOT LIKE '%{Kept}%'; DELETE FROM plain WHERE text NOT LIKE '%{Kept}%';
        """;

    /// <summary>The files of earlier releases have no auto_vacuum.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public async Task A_rewrite_keeps_the_contents_and_rowids_and_waits_for_a_reader(int autoVacuum)
    {
        using var files = new SqlReplicas();
        SqlReplica replica = await files.OpenAsync(Schema, "db");
        replica.Dispose();
        await using var other = new SqliteConnection($"Data Source={files.Root}/db.db;Pooling=False");
        await other.OpenAsync();
        Run(other, $"PRAGMA auto_vacuum = {autoVacuum}; VACUUM");
        replica = await files.OpenAsync(Schema, "db");
        Assert.Equal("", await replica.SendAsync(Insert));
        Assert.Equal("", await replica.SendAsync(Delete));
        byte[] before = await replica.SnapshotAsync();
        Assert.NotEmpty(FileSearch.Find(files.Root, Secret));
        _ = await Assert.ThrowsAnyAsync<OperationCanceledException>(
            async () => await ((IErasableDatabase)replica).TryEraseAsync(replica.Index, new(canceled: true)));
        Assert.Equal(before, await replica.SnapshotAsync());
        Run(other, "BEGIN; SELECT count(*) FROM people");

        Assert.False(await ((IErasableDatabase)replica).TryEraseAsync(replica.Index, default));
        Run(other, "ROLLBACK");
        Assert.True(await ((IErasableDatabase)replica).TryEraseAsync(replica.Index, default));

        Assert.Empty(FileSearch.Find(files.Root, Secret));
        Assert.Equal(before, await replica.SnapshotAsync());
        Assert.Equal("0", await replica.SendAsync("DELETE FROM people; SELECT count(*) FROM orders"));
        Run(other, "SELECT iif(integrity_check = 'ok', 1, json('corrupt')) FROM pragma_integrity_check");
    }

    /// <summary>An index abbreviates a word that begins like its predecessor, so the kept word begins otherwise.
    /// </summary>
    [Theory]
    [InlineData("fts4(text)")]
    [InlineData("fts5(text)")]
    [InlineData("fts5(text, content='', contentless_delete=1)")]
    public async Task Rows_indexed_words_and_stored_replies_leave_every_replica_which_then_resumes(string module)
    {
        await using var cluster = new DiskCluster(3);
        Dictionary<uint, SqlReplica> machines = [];
        await StartAsync();
        await UntilAsync(() => machines.Values.All(static it => it.Rules.Secret is not null));
        _ = await SendAsync(Insert);
        Assert.Contains(Secret, await SendAsync("SELECT text FROM people WHERE id = 1"), StringComparison.Ordinal);
        _ = await SendAsync(Delete);
        _ = await SendAsync($"CREATE VIRTUAL TABLE \"the words\" USING {module}");
        _ = await SendAsync("INSERT INTO \"the words\" (rowid, text) VALUES (1, 'quixotic'), (2, 'stays')");
        _ = await SendAsync("DELETE FROM \"the words\" WHERE rowid = 1");

        _ = (await cluster.Group(2).EraseHistoryAsync(cluster.Timeout)).EnsureSuccess();

        Assert.Empty(FileSearch.Find(cluster.Root.Path, Secret));
        Assert.Empty(FileSearch.Find(cluster.Root.Path, "quixotic"));
        Assert.Equal("2", await SendAsync("SELECT rowid FROM \"the words\" WHERE text MATCH 'stays'"));
        _ = await SendAsync("INSERT INTO plain VALUES ('new')");
        await StopAsync();
        await StartAsync();
        foreach (uint id in cluster.Replicas)
        {
            Assert.Equal("667,1999", await SendAsync("SELECT count(*), max(rowid) FROM plain", id));
        }

        await StopAsync();

        async Task StartAsync()
        {
            foreach (uint id in cluster.Replicas)
            {
                _ = await cluster.StartEngineAsync(id);
                machines[id] = new(Schema, () => new SqliteConnection($"Data Source={cluster.Directory(id)}/db"));
                _ = await cluster.StartGroupAsync(id, machines[id], GroupOptions.Raft());
            }
        }

        async Task StopAsync()
        {
            await cluster.StopAsync(1, 2, 3);
            Assert.All(machines.Values, static it => it.Dispose());
        }

        async Task<string> SendAsync(string sql, uint id = 1)
        {
            var key = IdempotencyKey.Of(Guid.NewGuid(), TimeSpan.FromHours(1));
            return (await cluster.RetryAsync(
                () => cluster.Group(id).As<SqlReplica>().ProposeAsync(sql, key),
                static result => result.Status == CommandStatus.Applied)).Reply;
        }
    }

    private static void Run(SqliteConnection connection, string sql) =>
        _ = CoreEngine.Sqlite.SqlCommands.Execute(connection, sql);
}
