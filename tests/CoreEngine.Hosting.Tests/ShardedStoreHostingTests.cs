using System;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Package.Tests;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public sealed class ShardedStoreHostingTests
{
    [Fact]
    public async Task Keys_move_to_a_machine_that_was_added_later_and_never_asks_for_the_store()
    {
        var options = new ShardedStoreOptions { Timeout = TimeSpan.FromMinutes(1) };
        await using var cluster = new HostCluster(1, builder => builder.AddShardedStore(options: options));
        await cluster.StartAsync(1);
        Assert.Equal(Outcome.Committed, (await Store().PutAsync("a", "1"u8)).Outcome);

        await cluster.StopAsync(1);
        cluster.Settings["Peers:2"] = $"127.0.0.1:{FreePorts.Below(1) + 1}";
        await cluster.StartAsync(1);
        cluster.Settings["Join"] = "true";
        await cluster.StartAsync(2);
        MapResult moved = await Store().MoveAsync(KeyRange.All, (await Store().GetMapAsync()).Map.Version, [2]);

        Assert.Equal(MapOutcome.Completed, moved.Outcome);
        Assert.Equal([2], Assert.Single(moved.Map.Ranges).Replicas);
        Assert.Equal("1"u8.ToArray(), await Store().GetAsync("a"));

        ShardedStore Store() => cluster[1].GetRequiredService<ShardedStore>();
    }

    [Fact]
    public async Task A_name_can_be_added_once()
    {
        await using var cluster = new HostCluster(1, static builder => builder.AddShardedStore().AddShardedStore());
        _ = await Assert.ThrowsAsync<ArgumentException>(() => cluster.StartAsync(1));
    }
}
