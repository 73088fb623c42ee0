using System;
using System.Collections.Generic;
using System.Diagnostics.Metrics;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Transactions;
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
    [Trait("Category", "Slow")]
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

    [SimulatedFact]
    [Trait("Category", "Slow")]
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

    [SimulatedFact]
    [Trait("Category", "Slow")]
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

    [SimulatedFact]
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

    [SimulatedFact]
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

    [Fact]
    public async Task A_replica_that_has_not_caught_up_since_its_restart_is_served_by_its_peers()
    {
        await using StoreCluster cluster = await StartAsync(3, Small);
        await PutAllAsync(cluster[3], 0);
        cluster.Engines.Partition(3);
        await cluster.RestartAsync(3);

        // The blocked state machine stands for a long replay. It gives up before a local read would time out.
        using var gate = new ManualResetEventSlim();
        Group data = cluster.Engines[3].Groups.Single(static group => group.Name != "test@map");
        await PutAllAsync(cluster[1], 1);
        var blocked = data.QueryAsync(
            static (IStateMachine _, ManualResetEventSlim open) => open.Wait(9000), gate, Read.Local).AsTask();
        cluster.Engines.Heal();
        await CheckAllAsync(cluster[3], 1);
        await PutAllAsync(cluster[3], 2);
        gate.Set();
        (_, bool wasReleased) = await blocked;
        Assert.True(wasReleased);

        await UntilAsync(async () =>
        {
            long before = cluster[3].GetLocalRanges()[0].Reads;
            await CheckAllAsync(cluster[3], 2);
            return cluster[3].GetLocalRanges()[0].Reads >= before + Keys;
        });
    }

    [SimulatedTheory]
    [InlineData(1u)]
    [InlineData(2u)]
    public async Task Calls_on_a_disposed_engine_say_so_whether_or_not_it_hosts_a_group(uint replica)
    {
        await using StoreCluster cluster =
            await StartAsync(2, new() { MapReplicas = [1], InitialRanges = [new(KeyRange.All, [1])] });
        ShardedStore store = cluster[replica];
        await PutAllAsync(store, 0);
        await cluster.Engines[replica].DisposeAsync();

        TransactionResult put = await store.PutAsync("a", []);
        Assert.Equal((Outcome.Refused, StoreRefusalCode.Closed), (put.Outcome, put.Refusal.Code));
        Assert.Contains("engine was disposed", put.Refusal.Message, StringComparison.Ordinal);
        StoreException read = await Assert.ThrowsAsync<StoreException>(() => store.GetAsync("a").AsTask());
        Assert.Equal(put.Refusal, read.Refusal);
        Assert.Equal(put.Refusal, (await store.GetMapAsync()).Refusal);
    }

    [Fact]
    public async Task Each_range_has_metrics_whose_tags_hold_no_key()
    {
        await using StoreCluster cluster = await StartAsync(1, new() { MapGroup = 7700 });
        await PutAllAsync(cluster[1], 0);
        _ = Completed(await cluster[1].SplitAsync(Key(20), 2));
        Dictionary<string, long> values = [];
        using var listener = new MeterListener
        {
            InstrumentPublished = static (instrument, self) =>
            {
                if (instrument.Name.StartsWith("coreengine.store.", StringComparison.Ordinal))
                {
                    self.EnableMeasurementEvents(instrument);
                }
            },
        };
        listener.SetMeasurementEventCallback<long>(
            (source, value, tags, _) => values[$"{source.Name} {string.Concat(tags.ToArray())}"] = value);
        listener.Start();
        listener.RecordObservableInstruments();

        Assert.Equal([20, 4], [Of("keys", 7701), Of("keys", 7702)]);
        Assert.Equal(4 * VersionTable.SizeOf(Key(0), Value(0)), Of("size", 7702));
        Assert.InRange(Of("writes", 7701), Keys, long.MaxValue);
        Assert.InRange(Of("reads", 7701), 1, long.MaxValue);
        Assert.Equal([0, 0], [Of("conflicts", 7701), Of("lock_waits", 7701)]);
        Assert.Equal(
            [new(default, Key(20)), new(Key(20), null)],
            cluster[1].GetLocalRanges().SelectMany(static it => it.Ranges));

        long Of(string name, uint group) =>
            values[$"coreengine.store.{name} [replica.id, 1][store.name, test][group.id, {group}]"];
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
            await Ambient.Delay(20, CancellationToken.None);
        }

        return round;
    }
}
