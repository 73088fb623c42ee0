// Goal: replicas may differ in which batches they try without savepoints, and still agree on every reply and row.
// Method: one replica gets seeded commands singly, so each has a savepoint. Another gets them in batches, and is often
// restarted, which makes it try without savepoints again.
using System;
using System.Collections.Generic;
using System.Data.Common;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Sqlite;
using Microsoft.Data.Sqlite;
using Xunit;

namespace CoreEngine.Tests.Sqlite;

public sealed class SqlSavepointTests : IDisposable
{
    private const string Insert = "INSERT INTO t (a) VALUES (random())";
    private const string Pages = "CREATE VIRTUAL TABLE IF NOT EXISTS pages USING fts5 (body)";
    private const string Schema = """
        CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, a UNIQUE, made DEFAULT CURRENT_TIMESTAMP);
        CREATE TABLE once (n UNIQUE ON CONFLICT ROLLBACK);
        CREATE TABLE later (id REFERENCES t DEFERRABLE INITIALLY DEFERRED);
        CREATE TABLE blobs (bytes);
        CREATE TRIGGER copy AFTER DELETE ON t BEGIN INSERT INTO blobs VALUES (randomblob(4)); END;
        INSERT INTO t (a) VALUES (0); INSERT INTO once VALUES (0); INSERT INTO blobs VALUES (zeroblob(16));
        """;

    /// <summary>Steps are separated by bars. The command catches the error of one that starts with "try".</summary>
    private static readonly string[] Accepted =
    [
        Insert,
        $"{Insert}|SELECT last_insert_rowid(), changes(), total_changes(), seq FROM sqlite_sequence",
        "SELECT last_insert_rowid(), changes(), total_changes()",
        "INSERT OR IGNORE INTO t (a) VALUES (0)",
        "DELETE FROM t WHERE id = (SELECT max(id) FROM t) AND id > 1 RETURNING *",
        $"{Insert}|try INSERT INTO t (a) VALUES (random()), (0)|SELECT changes(), last_insert_rowid()",
        "try INSERT OR FAIL INTO t (a) VALUES (random()), (0)|SELECT count(*), total_changes() FROM t",
        "try INSERT INTO t (a) VALUES (random()), (json('{'))|SELECT count(*) FROM t",
        "blob|SELECT hex(bytes) FROM blobs",
        "CREATE TEMP TABLE s (n)|INSERT INTO s VALUES (1)|PRAGMA case_sensitive_like = 1",
        "SELECT 'a' LIKE 'A', count(*) FROM sqlite_temp_schema",
        "CREATE INDEX IF NOT EXISTS by_time ON t (made)",
    ];

    /// <summary>Each is rejected, or needs a savepoint for another reason. An ampersand separates commands.</summary>
    private static readonly string[] Delicate =
    [
        "reject",
        $"{Insert}|reject",
        "blob|reject",
        "INSERT OR IGNORE INTO t (a) VALUES (0)|reject",
        "DROP INDEX IF EXISTS by_time|CREATE TEMP TABLE s (n)|reject",
        $"{Insert}|INSERT INTO t (a) VALUES (0)",
        $"{Insert}|try INSERT INTO once VALUES (0)",
        $"{Insert}|INSERT INTO later VALUES (-1)",
        $"SAVEPOINT open|{Insert}&try ROLLBACK TO open",
        $"BEGIN|{Insert}|ROLLBACK|BEGIN|{Insert}|COMMIT",
    ];

    private readonly SqlReplicas _replicas = new();
    private int _runs;

    public void Dispose() => _replicas.Dispose();

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Batches_with_and_without_savepoints_give_the_same_replies_and_database(ulong seed)
    {
        var random = new Prng(seed);
        SqlReplica single = await OpenAsync("single"), batched = await OpenAsync("batched");
        (int kept, int repeated) = (0, 0);
        for (int round = 0; round < 4 * Delicate.Length; round++)
        {
            List<string> batch = [.. Enumerable.Range(0, 8).Select(_ => Accepted[random.Between(0, Accepted.Length)])];
            if (round % 2 == 1)
            {
                batch.InsertRange((int)random.Between(0, 9), Delicate[round / 2 % Delicate.Length].Split('&'));
            }

            bool isTried = batched.Runner.MayOmitSavepoints;
            Assert.Equal(await SendSinglyAsync(single, batch), await batched.BatchAsync([.. batch]));
            Assert.Equal((single.StateDigest, single.Hash()), (batched.StateDigest, batched.Hash()));
            kept += batched.Runner.MayOmitSavepoints ? 1 : 0;
            repeated += isTried && !batched.Runner.MayOmitSavepoints ? 1 : 0;
            if (round % 2 == 1)
            {
                batched.Dispose();
                batched = await OpenAsync("batched");
            }
        }

        Assert.Equal(await single.SnapshotAsync(), await batched.SnapshotAsync());
        Assert.Equal((2 * Delicate.Length, 2 * Delicate.Length), (kept, repeated));
    }

    [SimulatedTheory]
    [InlineData("command")]
    [InlineData("restart")]
    [InlineData("snapshot")]
    public async Task A_full_text_table_gets_the_same_segments_in_any_batch(string origin)
    {
        SqlReplica single = await OpenAsync("single"), batched = await OpenAsync("batched");
        string[] batch = [.. Enumerable.Repeat($"{Pages}|INSERT INTO pages VALUES (hex(randomblob(9)))", 3)];
        if (origin != "command")
        {
            _ = await single.SendAsync(Pages);
            await batched.RebuildFromAsync(single);
            batch = [.. batch.Select(static command => command.Split('|')[1])];
        }

        if (origin == "restart")
        {
            _ = await batched.BatchAsync();
            batched.Dispose();
            batched = await OpenAsync("batched");
        }

        Assert.Equal(await SendSinglyAsync(single, batch), await batched.BatchAsync(batch));
        Assert.Equal(await single.SnapshotAsync(), await batched.SnapshotAsync());
    }

    [SimulatedFact]
    public async Task Commands_run_again_only_at_the_first_rejection_after_many_without()
    {
        SqlReplica replica = await OpenAsync("replica");
        Assert.Equal(2, await CountRunsAsync(Insert, Insert));
        Assert.Equal(2 + 3, await CountRunsAsync(Insert, "reject", Insert));
        Assert.Equal(2, await CountRunsAsync(Insert, "reject"));

        _ = await CountRunsAsync([.. Enumerable.Repeat("", CommandRunner.CautiousCommands - 1)]);
        Assert.False(replica.Runner.MayOmitSavepoints);
        _ = await CountRunsAsync("");
        Assert.True(replica.Runner.MayOmitSavepoints);
        Assert.Equal(1, await CountRunsAsync("reject"));

        async Task<int> CountRunsAsync(params string[] batch)
        {
            _runs = 0;
            _ = await replica.BatchAsync(batch);
            return _runs;
        }
    }

    [SimulatedFact]
    public async Task A_command_that_reopens_the_connection_stops_the_replica_before_its_batch_is_recorded()
    {
        SqlReplica replica = await OpenAsync("replica");
        InvalidOperationException error =
            await Assert.ThrowsAsync<InvalidOperationException>(() => replica.BatchAsync(Insert, "reopen"));
        Assert.Contains("closed Connection", error.Message, StringComparison.Ordinal);
        replica.Dispose();
        Assert.Equal(0UL, (await OpenAsync("replica")).Index);
    }

    private static async Task<string[]> SendSinglyAsync(SqlReplica replica, IEnumerable<string> commands)
    {
        List<string> replies = [];
        foreach (string command in commands)
        {
            replies.Add(await replica.SendAsync(command));
        }

        return [.. replies];
    }

    private static string RunStep(SqlReplica replica, string step)
    {
        switch (step.Split(' ', 2))
        {
            case [""]:
                return "";
            case ["reject"]:
                throw new CommandRejectedException($"{replica.Context.Random.Next(1000)}");
            case ["reopen"]:
                replica.Database.Close();
                replica.Database.Open();
                return "";
            case ["blob"]:
                // This changes a row without running a statement.
                using (var blob = new SqliteBlob((SqliteConnection)replica.Database, "blobs", "bytes", rowid: 1))
                {
                    blob.Write(replica.Context.NewGuid().ToByteArray());
                }

                return "";
            case ["try", var sql]:
                return (Record.Exception(() => replica.Change(sql)) as DbException)?.Message ?? "";
            default:
                return replica.Rows(step);
        }
    }

    private async Task<SqlReplica> OpenAsync(string file)
    {
        SqlReplica replica = await _replicas.OpenAsync(Schema, file);
        replica.Handler = (_, command) =>
        {
            _runs++;
            return string.Join('|', command.Split('|').Select(step => RunStep(replica, step)));
        };
        return replica;
    }
}
