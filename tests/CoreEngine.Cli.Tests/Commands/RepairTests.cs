using System;
using System.IO;
using System.Text.Json.Serialization;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Model;
using Microsoft.Data.Sqlite;
using Xunit;

namespace CoreEngine.Cli.Tests.Commands;

/// <summary>Each test follows the advice of an error message, and then finds the replica's data.</summary>
public sealed class RepairTests
{
    [Fact]
    public async Task A_replica_that_led_a_second_cluster_starts_again_with_its_data()
    {
        await using var cluster = new DiskCluster(1);
        Assert.Equal(1, await AddAsync(cluster, "CREATE TABLE t (n)"));
        string[] remedy = ["repair", "keep-cluster", cluster.Directory(1)];
        Assert.Equal(ExitCode.Fault, await Program.Main(remedy));
        cluster.Engine(1).Host.Standing.StopSecondCluster(2);
        await cluster.StopAsync(1);
        EngineOpenException error = await Assert.ThrowsAsync<EngineOpenException>(() => cluster.OpenEngineAsync(1));
        Assert.Contains($"'coreengine {string.Join(' ', remedy)}'", error.Message, StringComparison.Ordinal);

        Assert.Equal(ExitCode.BadInput, await Program.Main(["repair", "keep-cluster", cluster.Root.Sub("other")]));
        Assert.Equal(ExitCode.Ok, await Program.Main(remedy));
        Assert.Equal(2, await AddAsync(cluster, "CREATE TABLE t (n)"));
    }

    [Fact]
    public async Task A_database_of_a_faulty_release_is_rebuilt()
    {
        await using var cluster = new DiskCluster(1);
        Assert.Equal(1, await AddAsync(cluster, "CREATE TABLE t (faulty)"));
        string[] remedy = ["repair", "discard-database", cluster.Directory(1), DatabaseOf(cluster)];
        Assert.Equal(ExitCode.Fault, await Program.Main(remedy));
        await cluster.StopAsync(1);
        Exception error = await Assert.ThrowsAnyAsync<Exception>(() => AddAsync(cluster, "CREATE TABLE t (n)"));
        Assert.Contains("'coreengine repair discard-database'", error.Message, StringComparison.Ordinal);
        await cluster.StopAsync(1);

        string superblock = Path.Combine(cluster.Directory(1), "superblock");
        Assert.Equal(ExitCode.BadInput, await Program.Main([.. remedy[..^1], superblock]));
        Assert.Equal(ExitCode.Ok, await Program.Main(remedy));
        Assert.Empty(Directory.GetFiles(cluster.Directory(1), "app.db*"));
        Assert.Equal(2, await AddAsync(cluster, "CREATE TABLE t (n)"));
    }

    [Fact]
    public async Task A_database_without_its_header_is_rebuilt()
    {
        await using var cluster = new DiskCluster(1);
        Assert.Equal(1, await AddAsync(cluster, "CREATE TABLE t (n)"));
        await cluster.StopAsync(1);
        Array.ForEach(Directory.GetFiles(cluster.Directory(1), "app.db-*"), File.Delete);
        await File.WriteAllTextAsync(DatabaseOf(cluster), new string('x', 4096));

        Assert.Equal(
            ExitCode.Ok, await Program.Main(["repair", "discard-database", cluster.Directory(1), DatabaseOf(cluster)]));
        Assert.Equal(2, await AddAsync(cluster, "CREATE TABLE t (n)"));
    }

    [Fact]
    public async Task The_database_of_a_running_replica_is_not_discarded_with_the_directory_of_a_stopped_one()
    {
        await using var running = new DiskCluster(1);
        await using var stopped = new DiskCluster(1);
        Assert.Equal(1, await AddAsync(running, "CREATE TABLE t (n)"));
        _ = await stopped.StartEngineAsync(1);
        await stopped.StopAsync(1);

        // A process does not see its own file locks.
        ChildResult result = await ChildProcess.RunAsync(
            ToolProcess.Command(["repair", "discard-database", stopped.Directory(1), DatabaseOf(running)]));
        Assert.Equal(ExitCode.BadInput, result.ExitCode);
        Assert.Contains("a process has", result.Errors, StringComparison.Ordinal);
        Assert.True(File.Exists(DatabaseOf(running)));
    }

    private static string DatabaseOf(DiskCluster cluster) => Path.Combine(cluster.Directory(1), "app.db");

    /// <summary>Starts the replica, adds a row and returns the number of rows.</summary>
    private static async Task<int> AddAsync(DiskCluster cluster, string schema)
    {
        _ = await cluster.StartEngineAsync(1);
        Group group = await cluster.StartGroupAsync(1, new Rows(DatabaseOf(cluster), schema), GroupOptions.Raft());
        CommandResult<int> result = await group.As<Rows>().ProposeAsync(7);
        Assert.Equal(Outcome.Committed, result.Receipt.Outcome);
        return result.Reply;
    }

    private sealed class Rows(string path, string schema) : SqliteStateMachine<int, int>(
        () => new SqliteConnection($"Data Source={path};Pooling=False"), RepairJson.Default)
    {
        protected override string Schema => schema;

        protected override int Apply(int command, CommandContext context)
        {
            _ = Execute("INSERT INTO t VALUES ($1)", command);
            return Query("SELECT count(*) FROM t", static row => row.GetInt32(0))[0];
        }
    }
}

[JsonSerializable(typeof(int))]
internal sealed partial class RepairJson : JsonSerializerContext;
