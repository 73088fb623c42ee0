// Goal: a database is safe with an old SQLite library, and works without a temporary directory.
using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Sqlite;
using CoreEngine.Tests.Support;
using Microsoft.Data.Sqlite;
using Xunit;

namespace CoreEngine.Tests.Sqlite;

public sealed class SqlDeploymentTests
{
    private const string Schema = "CREATE TABLE t (n)";
    private const string Fill = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 6000) "
        + "INSERT INTO t SELECT randomblob(1000) FROM c";

    [SimulatedTheory]
    [InlineData("3.37.0", false)]
    [InlineData("3.44.5", false)]
    [InlineData("3.44.6", true)]
    [InlineData("3.45.0", false)]
    [InlineData("3.49.1", false)]
    [InlineData("3.50.6", false)]
    [InlineData("3.50.7", true)]
    [InlineData("3.51.2", false)]
    [InlineData("3.51.3", true)]
    public async Task Only_the_writer_checkpoints_if_SQLite_has_the_WAL_reset_bug(string version, bool isFixed)
    {
        using var replicas = new SqlReplicas();
        HashSet<object> checkpointing = [];
        SqlReplica replica = await replicas.OpenAsync(Schema, "x", prepare: connection =>
        {
            connection.Open();
            connection.CreateFunction("sqlite_version", () => version);
            SQLitePCL.raw.sqlite3_trace(connection.Handle, (SQLitePCL.strdelegate_trace)Trace, connection);
        });
        for (int round = 0; round < 3; round++)
        {
            using var view = (SqliteSnapshot)replica.Capture();
            _ = view.Hash(default);
            Assert.Equal("", await replica.SendAsync($"DELETE FROM t; {Fill}"));
        }

        Assert.Equal(isFixed, checkpointing.Any(connection => connection != replica.Database));

        // Although each commit had a reader, the WAL never held more than one round.
        Assert.InRange(new FileInfo($"{replicas.Root}/x.db-wal").Length, 1, 10_000_000);

        void Trace(object connection, string sql) =>
            _ = sql.Contains("wal_checkpoint", StringComparison.Ordinal) && checkpointing.Add(connection);
    }

    /// <summary>SQLite can create no file in a directory with so long a path, whichever user runs the test.</summary>
    [Fact]
    [Trait("Category", "Slow")]
    public async Task Large_statements_and_restores_need_no_temporary_directory()
    {
        using var root = new ScratchDirectory();
        string name = new('d', 200);
        string unusable = Directory.CreateDirectory(Path.Combine(root.Sub(name), name, name)).FullName;
        ChildResult result = await ChildProcess.RunAsync(
            [.. Program.Command, nameof(SqlDeploymentTests), root.Sub("data")],
            new() { Environment = { ["SQLITE_TMPDIR"] = unusable, ["TMPDIR"] = root.Sub("missing") } },
            TimeSpan.FromMinutes(5));
        Assert.Equal("6000", result.RequireSuccess().Trim());
    }

    [SimulatedFact]
    public async Task A_usable_temporary_directory_is_left_alone()
    {
        using var replicas = new SqlReplicas();
        _ = await replicas.OpenAsync(Schema);
        using var other = new SqliteConnection("Data Source=:memory:");
        await other.OpenAsync();
        Assert.Empty(other.Column<string>("PRAGMA temp_store_directory"));
    }

    /// <summary>Runs in the child process.</summary>
    internal static async Task<string> RunAsync(string root)
    {
        using SqlReplica first = await OpenAsync($"{root}/first");
        using SqlReplica second = await OpenAsync($"{root}/second");
        Assert.Equal(["", ""], await first.BatchAsync(Fill, "UPDATE t SET n = randomblob(1000)"));
        await first.RaiseAsync(0, 1);
        Assert.Equal("6000", first.Rows("SELECT count(*) FROM (SELECT DISTINCT hex(n) FROM t ORDER BY 1)"));
        await second.RebuildFromAsync(first);
        Assert.Equal(first.Hash(), second.Hash());

        // The directory that took the temporary files goes with its database.
        first.Dispose();
        Directory.Delete($"{root}/first", recursive: true);
        Assert.Equal("", await second.SendAsync("UPDATE t SET n = randomblob(1000)"));

        HostProcess.Format($"{root}/old");
        using var backup = new MemoryStream();
        await using (Engine engine = await Engine.OpenAsync(HostProcess.Options($"{root}/old")))
        {
            _ = await engine.BackupAsync(backup);
        }

        using Stream download = PipeReader.Create(new ReadOnlySequence<byte>(backup.ToArray())).AsStream();
        _ = await Engine.RestoreAsync(download, HostProcess.Options($"{root}/new"));
        return second.Rows("SELECT count(*) FROM t");
    }

    private static async Task<SqlReplica> OpenAsync(string directory)
    {
        string source = $"Data Source={Directory.CreateDirectory(directory).FullName}/x.db";
        var replica = new SqlReplica(Schema, () => new SqliteConnection(source))
        {
            Migrations = { [1] = "CREATE INDEX i ON t (n)" },
        };
        replica.Index = await replica.OpenAsync(default);
        replica.Rules = new(true, 0, NeedsEqualSnapshots: false);
        return replica;
    }
}
