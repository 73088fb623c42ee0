using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public sealed class ShardedStoreHostingTests
{
    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Keys_move_to_a_machine_that_was_added_later_and_never_asks_for_the_store()
    {
        var options = new ShardedStoreOptions { Timeout = TimeSpan.FromMinutes(1) };
        await using var cluster = new HostCluster(1, builder => builder.AddShardedStore(options: options));
        await cluster.StartAsync(1);
        Assert.Equal(Outcome.Committed, (await Store().PutAsync("a", "1"u8)).Outcome);

        await cluster.StopAsync(1);
        cluster.Settings["Peers:2"] = $"127.0.0.1:{TestPorts.Below(1) + 1}";
        await cluster.StartAsync(1);
        cluster.Settings["Join"] = "true";
        await cluster.StartAsync(2);
        MapResult moved = await Store().MoveAsync(KeyRange.All, (await Store().GetMapAsync()).Map.Version, [2]);

        Assert.Equal(MapOutcome.Completed, moved.Outcome);
        Assert.Equal([2], Assert.Single(moved.Map.Ranges).Replicas);
        Assert.Equal("1"u8.ToArray(), await Store().GetAsync("a"));

        ShardedStore Store() => cluster[1].GetRequiredService<ShardedStore>();
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_range_that_lost_all_replicas_is_named_by_recovery_readiness_and_a_refused_backup()
    {
        var options = new ShardedStoreOptions
        {
            InitialRanges = [new(new(default, "h"), [1, 2]), new(new("h", null), [2])],
            MapReplicas = [1, 2],
            Timeout = TimeSpan.FromSeconds(3),
        };
        await using var cluster = new HostCluster(2, builder => builder.AddShardedStore(options: options));
        await cluster.StartAllAsync();
        ShardedStore store = cluster[1].GetRequiredService<ShardedStore>();
        await UntilAsync(async () => (await store.PutAsync("a", "1"u8)).Outcome == Outcome.Committed);
        await cluster.StopAsync(2);
        Engine engine = cluster[1].GetRequiredService<Engine>();
        await UntilAsync(() => engine.FaultTolerance < 0);
        foreach (Outcome expected in (Outcome[])[Outcome.Unknown, Outcome.Refused])
        {
            (Outcome outcome, string message) = await engine.ForceRecoverAsync(acceptDataLoss: true);
            Assert.Equal(expected, outcome);
            Assert.Matches(@"has the range \['h', end\) on replicas \[2\]\. .*restore a backup", message);
        }

        // The map still lists replica 2 for the first range, which was recovered and must not be named.
        HealthReportEntry ready = default;
        await UntilAsync(async () => (ready = await cluster.CheckAsync(1, "ready")).Status != HealthStatus.Unhealthy);
        Assert.Equal(HealthStatus.Degraded, ready.Status);
        Assert.Contains("answers for ['h', end) on replicas [2]. ", ready.Description, StringComparison.Ordinal);
        Exception refused = await Assert.ThrowsAsync<BackupException>(() => engine.BackupAsync(Stream.Null).AsTask());
        Assert.Contains("Range ['h', end): ", refused.Message, StringComparison.Ordinal);
    }

    [SimulatedFact]
    public async Task A_name_can_be_added_once()
    {
        await using var cluster = new HostCluster(1, static builder => builder.AddShardedStore().AddShardedStore());
        _ = await Assert.ThrowsAsync<ArgumentException>(() => cluster.StartAsync(1));
    }

    [SimulatedFact]
    public async Task Typed_values_are_shared_by_the_store_its_transactions_and_snapshots()
    {
        var options = new ShardedStoreOptions { Timeout = TimeSpan.FromMinutes(1) };
        await using var cluster = new HostCluster(1, builder => builder.AddShardedStore(options: options));
        await cluster.StartAllAsync();
        ShardedStore store = cluster[1].GetRequiredService<ShardedStore>();
        ISerializer<Add> json = Add.Serializer;
        Assert.Null(await store.GetAsync("a", json));
        Assert.True((await store.PutAsync("a", new("x"), json)).IsCommitted);
        Assert.True((await store.RunTransactionAsync(async it =>
        {
            it.Put("b", (await it.GetAsync("a", json))! with { Amount = 2 }, json);
            Assert.Equal([1, 2], await it.ScanAsync(KeyRange.All, json).Select(row => row.Value.Amount).ToListAsync());
        })).IsCommitted);

        (var items, KeyRange? next) = await store.ScanAsync(KeyRange.All, json, limit: 1);
        Assert.Equal(new Add("x"), Assert.Single(items).Value);
        await using var snapshot = await store.PinSnapshotAsync(TimeSpan.FromMinutes(1));
        Assert.Equal(new Add("x", 2), (await snapshot.ScanAsync(next!.Value, json).SingleAsync()).Value);
        Assert.Equal(new Add("x", 2), await snapshot.GetAsync("b", json));
    }
}
