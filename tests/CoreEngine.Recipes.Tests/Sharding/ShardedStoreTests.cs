using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using Xunit;
using static CoreEngine.Recipes.Tests.Sharding.RegisterLoad;
using static CoreEngine.Recipes.Tests.Sharding.StoreCluster;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>The public API on real engines.</summary>
public sealed class ShardedStoreTests
{
    private const int Keys = 24;

    private static readonly ShardedStoreOptions Small = new() { SliceBytes = 4096 };

    [Fact]
    public async Task Ranges_split_move_and_merge_under_load_and_emptied_groups_are_deleted()
    {
        await using StoreCluster cluster = await StartAsync(5, Small);
        await PutAllAsync(cluster[5], 0);
        using var stop = new CancellationTokenSource();
        Task<int> load = WriteUntilAsync(cluster[5], stop.Token);

        RangeMap map = Completed(await cluster[4].SplitAsync(Key(12), 2));
        Assert.Equal([[1, 2, 3], [1, 4, 5]], map.Ranges.Select(static range => range.Replicas));
        map = Completed(await cluster[1].MoveAsync(map.Ranges[0].Range, map.Version, [2, 3, 4]));
        await Task.WhenAll(cluster.Engines[4].Groups.Select(static group => group.SnapshotAsync().AsTask()));
        await cluster.RestartAsync(4);
        map = Completed(await cluster[4].MergeAsync(Key(12), map.Version));
        await stop.CancelAsync();

        await CheckAllAsync(cluster[1], await load);
        RangeAssignment only = Assert.Single(map.Ranges);
        Assert.Equal(KeyRange.All, only.Range);
        Assert.Equal([2, 3, 4], only.Replicas);
        for (uint replica = 1; replica <= 5; replica++)
        {
            int expected = only.Replicas.Contains(replica) ? 2 : 1;
            await UntilAsync(async () => (await cluster.Engines[replica].ListGroupsAsync()).Count == expected);
        }
    }

    [Fact]
    public async Task Compose_SH05_Restarted_replicas_serve_keys_while_the_map_has_no_quorum()
    {
        await using StoreCluster cluster = await StartAsync(
            5, Small with { MapReplicas = [1, 5], InitialRanges = [new(KeyRange.All, [1, 2, 3])] });
        await PutAllAsync(cluster[4], 0);
        RangeMap map = Completed(await cluster[4].SplitAsync(Key(12), 2, [2, 3, 5]));

        await cluster.StopAsync(5);
        for (uint replica = 1; replica <= 4; replica++)
        {
            await cluster.RestartAsync(replica);
        }

        await CheckAllAsync(cluster[4], 0);
        await PutAllAsync(cluster[4], 1);
        await CheckAllAsync(cluster[1], 1);
        Task<MapResult> merge = cluster[4].MergeAsync(Key(12), map.Version);
        await cluster.RestartAsync(5);
        _ = Assert.Single(Completed(await merge).Ranges);
        await CheckAllAsync(cluster[5], 1);
    }

    [Fact]
    public async Task A_move_finishes_after_the_operator_and_the_leader_of_the_map_have_stopped()
    {
        await using StoreCluster cluster = await StartAsync(3, new() { SliceBytes = 1024 });
        await PutAllAsync(cluster[1], 0);
        uint leader = await cluster.Engines[1].Groups[0].WaitForLeaderAsync();
        uint other = (leader % 3) + 1;
        Task<MapResult> split = cluster[leader].SplitAsync(Key(1), 2, [other]);
        await UntilAsync(async () => (await cluster[other].GetMapAsync()).Map.Version > 3);
        await cluster.StopAsync(leader);
        _ = await split;

        await UntilAsync(async () => Completed(await cluster[other].GetMapAsync()).Moving is null);
        Assert.Equal([other], Completed(await cluster[other].GetMapAsync()).Find(Key(Keys - 1)).Replicas);
        await CheckAllAsync(cluster[other], 0);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_largest_keys_and_values_move_between_replicas_that_do_not_host_the_map()
    {
        await using StoreCluster cluster =
            await StartAsync(3, new() { MapReplicas = [1], InitialRanges = [new(KeyRange.All, [2])] });
        byte[] value = new byte[StoreLimits.ValueBytesMax];
        new Random(1).NextBytes(value);
        StoreKey[] keys = [.. Enumerable.Range(0, 100).Select(static i => new StoreKey($"{i:D1024}"))];

        // The first key gets more versions than one command can carry.
        foreach (StoreKey key in keys.Concat(Enumerable.Repeat(keys[0], 40)))
        {
            Assert.Equal(Outcome.Committed, (await cluster[1].PutAsync(key, value)).Outcome);
        }

        RangeMap map = Completed(await cluster[1].MoveAsync(KeyRange.All, 2, [3]));
        Assert.InRange(map.Version, 12ul, 30ul);
        foreach (StoreKey key in keys)
        {
            Assert.Equal(value, await cluster[2].GetAsync(key));
        }
    }

    [Fact]
    public async Task A_backup_restores_a_store_whose_groups_are_all_on_the_replica()
    {
        using var backup = new MemoryStream();
        await using StoreCluster source = await StartAsync(1, Small);
        await PutAllAsync(source[1], 7);
        RangeMap map = Completed(await source[1].SplitAsync(Key(12), 2));
        _ = await source.Engines[1].BackupAsync(backup);

        await using var restored = new DiskCluster(1);
        _ = await restored.RestoreAsync(backup.ToArray());
        Engine engine = await restored.OpenEngineAsync(1);
        await using ShardedStore store =
            await ShardedStore.OpenAsync(engine, "test", new() { Timeout = StoreCluster.Timeout });
        MapResult stale = await store.MergeAsync(Key(12), map.Version);
        Assert.Equal(StoreRefusalCode.VersionChanged, stale.Refusal.Code);
        _ = Completed(await store.MergeAsync(Key(12), stale.Map.Version));
        await CheckAllAsync(store, 7);
    }

    [Fact]
    public async Task A_store_opens_once_per_engine_and_only_with_its_own_group_ids()
    {
        await using StoreCluster cluster = await StartAsync(1, new() { MapGroup = 100 });
        Engine engine = cluster.Engines[1];
        _ = await Assert.ThrowsAsync<ArgumentException>(() => ShardedStore.OpenAsync(engine, "test"));
        _ = await Assert.ThrowsAsync<EngineOpenException>(
            () => ShardedStore.OpenAsync(engine, "other", new() { MapGroup = 50 }));
        await PutAllAsync(cluster[1], 3);

        await cluster[1].DisposeAsync();
        Assert.Empty(engine.Groups);
        Assert.Equal(StoreRefusalCode.Closed, (await cluster[1].GetMapAsync()).Refusal.Code);
        _ = await Assert.ThrowsAsync<EngineOpenException>(() => ShardedStore.OpenAsync(engine, "test"));
        await using ShardedStore reopened =
            await ShardedStore.OpenAsync(engine, "test", new() { MapGroup = 100, Timeout = StoreCluster.Timeout });
        await CheckAllAsync(reopened, 3);
    }

    private static byte[] Value(int round) => [.. BitConverter.GetBytes(round), .. new byte[500]];

    private static Task PutAllAsync(ShardedStore store, int round) => Task.WhenAll(
        Enumerable.Range(0, Keys).Select(async index =>
            Assert.Equal(Outcome.Committed, (await store.PutAsync(Key(index), Value(round))).Outcome)));

    private static async Task CheckAllAsync(ShardedStore store, int round)
    {
        IEnumerable<Task<byte[]?>> reads = Enumerable.Range(0, Keys).Select(key => store.GetAsync(Key(key)).AsTask());
        Assert.All(await Task.WhenAll(reads), value => Assert.Equal(Value(round), value));
    }

    private static async Task<int> WriteUntilAsync(ShardedStore store, CancellationToken stop)
    {
        int round = 0;
        while (!stop.IsCancellationRequested)
        {
            await PutAllAsync(store, ++round);
            await CheckAllAsync(store, round);
            await Task.Delay(20, CancellationToken.None);
        }

        return round;
    }
}
