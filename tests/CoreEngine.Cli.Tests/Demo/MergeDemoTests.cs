// Goal: a replica that is cut off goes on with the document, and all become equal again.
// Method: the demonstration itself, three processes and a real cut; its verdict is its exit code.
using System;
using System.Collections.Generic;
using System.IO;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Demo;
using CoreEngine.Cli.Demo.Documents;
using Xunit;

namespace CoreEngine.Cli.Tests.Demo;

public sealed class MergeDemoTests
{
    [Fact]
    public async Task Cli_Documents_MergeAfterACut()
    {
        string directory = Path.Combine(AppContext.BaseDirectory, $"merge-{Environment.ProcessId}");
        _ = Directory.CreateDirectory(directory);
        var lines = new List<string>();
        using ChildProcess demo = ToolProcess.Start(
            ["demo", "--crdt", "--keep", Path.Combine(directory, "demo")],
            Path.Combine(directory, "demo.log"),
            lines.Add);
        int code = await demo.WaitAsync();
        string said = string.Join('\n', lines);
        Assert.True(code == ExitCode.Ok, $"{said}\n{demo.Tail()}");
        Assert.Contains("demo: all is well", said, StringComparison.Ordinal);
        Directory.Delete(directory, recursive: true);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_text_demo_converges_after_its_partition()
    {
        string directory = Directory.CreateDirectory(
            Path.Combine(AppContext.BaseDirectory, $"text-{Environment.ProcessId}")).FullName;
        var lines = new List<string>();
        using ChildProcess demo = ToolProcess.Start(
            ["demo", "--text", "--keep", Path.Combine(directory, "demo")],
            Path.Combine(directory, "demo.log"),
            lines.Add);
        Assert.True(await demo.WaitAsync() == ExitCode.Ok, $"{string.Join('\n', lines)}\n{demo.Tail()}");
        Assert.Contains("PASS  no phrase is lost or interleaved", lines);
        Directory.Delete(directory, recursive: true);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_partition_holds_when_the_isolated_replica_connects_outwards()
    {
        string path = Path.Combine(AppContext.BaseDirectory, $"partition-{Environment.ProcessId}");
        using (ServerCluster cluster = DemoCluster.Format(DemoDirectory.Create(path), partitioned: 1))
        {
            await cluster.StartAsync();
            _ = await cluster.FindLeaderAsync(TimeSpan.FromSeconds(30), default);
            cluster.Partition();

            // A replica that no peer reaches opens its own connections within about five seconds.
            await Task.Delay(TimeSpan.FromSeconds(10));
            using DocumentCaller isolated = await DocumentCaller.ConnectAsync(cluster.Replicas[^1], default);
            Assert.StartsWith("NOLEADER", await isolated.TryAsync("SET", "key", "1"), StringComparison.Ordinal);
        }

        Directory.Delete(path, recursive: true);
    }
}
