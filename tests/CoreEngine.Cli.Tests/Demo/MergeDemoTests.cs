// Goal: a replica that is cut off goes on with the document, and all become equal again.
// Method: the demonstration itself, three processes and a real cut; its verdict is its exit code.
using System;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Demo;
using CoreEngine.Cli.Demo.Documents;
using Xunit;
using static CoreEngine.Cli.Tests.Admin.AdminCalls;

namespace CoreEngine.Cli.Tests.Demo;

public sealed class MergeDemoTests
{
    [Fact]
    [Trait("Category", "Slow")]
    public async Task Cli_Documents_MergeAfterACut()
    {
        using var scratch = new ScratchDirectory(AppContext.BaseDirectory);
        ChildResult demo = await RunToolAsync("demo", "--crdt", "--keep", scratch.Sub("demo"));
        Assert.Contains("demo: all is well", demo.RequireSuccess(), StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_text_demo_converges_after_its_partition()
    {
        using var scratch = new ScratchDirectory(AppContext.BaseDirectory);
        ChildResult demo = await RunToolAsync("demo", "--text", "--keep", scratch.Sub("demo"));
        Assert.Contains("PASS  no phrase is lost or interleaved", demo.RequireSuccess().Split('\n'));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_partition_holds_when_the_isolated_replica_connects_outwards()
    {
        using var scratch = new ScratchDirectory(AppContext.BaseDirectory);
        using ServerCluster cluster = DemoCluster.Format(scratch.Path, partitioned: 1);
        await cluster.StartAsync();
        _ = await cluster.FindLeaderAsync(TimeSpan.FromSeconds(30), default);
        cluster.Partition();

        // A replica that no peer reaches opens its own connections within about five seconds.
        await Task.Delay(TimeSpan.FromSeconds(10));
        using DocumentCaller isolated = await DocumentCaller.ConnectAsync(cluster.Replicas[^1], default);
        Assert.StartsWith("NOLEADER", await isolated.TryAsync("SET", "key", "1"), StringComparison.Ordinal);
    }
}
