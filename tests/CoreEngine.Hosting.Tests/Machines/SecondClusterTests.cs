using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Members.Records;
using CoreEngine.Model;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Hosting.Tests.Machines;

public sealed class SecondClusterTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [Trait("Category", "Long")]
    public async Task A_first_machine_that_starts_a_second_cluster_is_stopped_until_it_is_replaced(int shards)
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("a"));
        cluster.Settings["Shards"] = $"{shards}";
        await GrowAsync(cluster);
        await cluster.StopAsync([1], losesDisks: true);
        Assert.Equal(2, await cluster.CountAsync(2, "a"));
        await cluster.StopAsync([2, 3]);
        await cluster.StartAsync([1], [1]);
        await cluster.StartAsync([2, 3], [1, 2, 3]);

        await Polling.UntilAsync(() => cluster.Tally(1, "a").Group.Fault is not null);
        await Polling.UntilAsync(() => cluster.Log.Count(
            static line => line.Contains("stopped: replica 1 has started", StringComparison.Ordinal)
                && line.Contains("shard ", StringComparison.Ordinal)) == shards);
        HealthReportEntry ready = await cluster.CheckAsync(1, "ready");
        Assert.Equal(HealthStatus.Unhealthy, ready.Status);
        Assert.Contains("admin replace 1 1", ready.Description, StringComparison.Ordinal);
        Assert.Equal(HealthStatus.Degraded, (await cluster.CheckAsync(1, "live")).Status);
        Assert.Equal(Outcome.Refused, (await cluster.Tally(1, "a").ProposeAsync(new Add("n"))).Receipt.Outcome);
        Assert.Equal(Outcome.Refused, (await cluster.TryChangeAsync(2, [1], [1])).Outcome);
        Assert.Equal([1, 2, 3], Fleet.VotersOf(cluster.Tally(2, "a").Group));

        await cluster.StopAsync(1);
        EngineOpenException error = await Assert.ThrowsAsync<EngineOpenException>(() => cluster.StartAsync(1));
        Assert.Contains("second cluster", error.Message, StringComparison.Ordinal);

        await cluster.StopAsync([1], losesDisks: true);
        await cluster.StartAsync([1], [1, 2, 3], joins: true);
        await Polling.UntilAsync(async () => (await cluster.TryChangeAsync(2, [1], [1])).Outcome == Outcome.Committed);
        Assert.Equal(3, await cluster.CountAsync(1, "a"));
    }

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_first_machine_that_lost_its_disk_waits_to_be_replaced(bool hasQuorum)
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("a"));
        await GrowAsync(cluster);
        await Polling.UntilAsync(async () => await cluster.CheckAsync(1, "ready") is
        { Status: HealthStatus.Degraded, Description: { } text } && text.Contains(":Peers", StringComparison.Ordinal));

        // Without Join, and with links that the founder has dialed.
        await cluster.StopAsync([2, 3]);
        await cluster.StartAsync(hasQuorum ? [2, 3] : [2], [1, 2, 3]);
        Assert.Equal(2, await cluster.CountAsync(2, "a"));
        await cluster.StopAsync([1], losesDisks: true);
        await cluster.StartAsync([1], [1]);
        Assert.Equal(HealthStatus.Unhealthy, (await cluster.CheckAsync(1, "ready")).Status);
        Assert.Equal(0UL, cluster.Tally(1, "a").Group.Frontiers.Committed);

        await cluster.StartAsync(hasQuorum ? [] : [3], [1, 2, 3]);
        await Polling.UntilAsync(async () => (await cluster.TryChangeAsync(2, [1], [1])).Outcome == Outcome.Committed);
        Assert.Equal(3, await cluster.CountAsync(1, "a"));
    }

    [SimulatedFact]
    public async Task A_former_member_without_a_quorum_cannot_stop_a_single_replica()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("a"));
        await GrowAsync(cluster);
        await cluster.StopAsync(3);
        await cluster.StopAsync([1, 2], losesDisks: true);
        await cluster.StartAsync([1], [1]);
        Assert.Equal(1, await cluster.CountAsync(1, "a"));

        // Replica 3 asks about the unknown incarnation as soon as they are connected, and again and again.
        await cluster.StartAsync([3], [1, 2, 3], joins: true);
        await Polling.UntilAsync(() => cluster.Log.Any(
            static line => line.Contains("ignoring replica 1", StringComparison.Ordinal)));
        await Ambient.Delay(TimeSpan.FromSeconds(1));

        Assert.Null(cluster.Engine(1).Fault);
        Assert.Equal(2, await cluster.CountAsync(1, "a"));
        Assert.Equal(ExitPhase.None, RecordFile.Read(cluster.DirectoryOf(1)).Exit);
    }

    private static async Task GrowAsync(HostCluster cluster)
    {
        await cluster.StartAsync([1], [1]);
        Assert.Equal(1, await cluster.CountAsync(1, "a"));
        await cluster.StartAsync([2, 3], [1, 2, 3], joins: true);
        _ = await cluster.ChangeAsync(1, [2, 3], []);
        await cluster.UntilAsync(2, "ready", HealthStatus.Healthy);
        await cluster.UntilAsync(3, "ready", HealthStatus.Healthy);
    }
}
