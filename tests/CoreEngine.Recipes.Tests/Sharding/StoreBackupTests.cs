using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Transactions;
using Xunit;
using static CoreEngine.Recipes.Tests.Sharding.StoreCluster;
using static CoreEngine.Recipes.Tests.Transactions.FakeBank;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>Backups and restores of a store on real engines.</summary>
public sealed class StoreBackupTests
{
    private const int VersionOffset = 18;

    private static readonly ShardedStoreOptions Spread = new()
    {
        InitialRanges = [new(new(default, "h"), [1, 2, 3]), new(new("h", "p"), [2, 3, 4]), new(new("p", null), [4])],
        MapReplicas = [1, 2, 3],
    };

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_replica_without_groups_saves_the_store_and_it_restores_onto_other_replicas()
    {
        await using StoreCluster source = await StartAsync(5, Spread);
        await FillAsync(source[1]);
        Assert.Empty(source.Engines[5].Groups);
        byte[] backup = await BackUpAsync(source.Engines[5]);
        Assert.Equal(2, backup[VersionOffset]);

        foreach (uint[] replicas in (uint[][])[[7, 8, 9, 11, 12], [6]])
        {
            await using var cluster = new DiskStore(new(), replicas);
            BackupSummary summary = await cluster.RestoreAsync(backup);
            Assert.Equal(("test", 4), summary.Items.Select(static item => (item.Name, item.OwnedGroups)).Single());
            Assert.Empty(summary.Warnings);
            RangeMap map = await cluster.StartAllAsync();
            Assert.Equal(["", "h", "p"], map.Ranges.Select(static range => range.Range.Start.ToString()));
            await CheckAsync(cluster[replicas[^1]], 0);
            await AssertOnlyHostedDataAsync(cluster, map);

            ShardedStore store = cluster[replicas[0]];
            AssertCommitted(await store.RunTransactionAsync(TransferAsync));
            map = Completed(await store.SplitAsync("b", map.Version));
            _ = Completed(await store.MergeAsync("p", map.Version));
            await CheckAsync(store, 1);
            backup = await BackUpAsync(cluster.Engine(replicas[^1]));
            backup = replicas.Length > 1 ? await BackUpAsync(source.Engines[4], "test") : backup;
        }

        await using var again = new DiskStore(new(), 1) { Options = static options => options with { Shards = 3 } };
        _ = await again.RestoreAsync(backup);
        RangeMap merged = await again.StartAllAsync();
        Assert.Equal(["", "b", "h"], merged.Ranges.Select(static range => range.Range.Start.ToString()));
        await CheckAsync(again[1], 1);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_restore_survives_crashes_during_the_first_open_and_after_snapshots()
    {
        await using var cluster = new DiskStore(Spread with { MapReplicas = [2, 5] }, 2, 5, 6);
        _ = await cluster.RestoreAsync(await BackUpOneAsync(Spread with { MapReplicas = null }));
        await cluster.StartAsync(2);
        await cluster.StopAsync(2);

        // Without replica 6, the map places the groups, but none of them can form.
        await Task.WhenAll(cluster.StartAsync(2), cluster.StartAsync(5));
        await UntilAsync(() => cluster.Engine(2).Groups.Count == 4);
        await cluster.StopAsync([.. cluster.Replicas]);
        RangeMap map = await cluster.StartAllAsync();
        await CheckAsync(cluster[6], 0);
        await AssertOnlyHostedDataAsync(cluster, map, [2, 5]);

        AssertCommitted(await cluster[6].RunTransactionAsync(TransferAsync));
        foreach (Group group in cluster.Engine(2).Groups)
        {
            Assert.Equal(RefusalCode.None, (await group.SnapshotAsync()).Refusal.Code);
        }

        await cluster.StopAsync([.. cluster.Replicas]);
        Assert.Equal(map.Version, (await cluster.StartAllAsync()).Version);
        await CheckAsync(cluster[2], 1);
    }

    [Fact]
    public async Task One_replica_with_a_document_restores_and_restarts_with_the_old_clusters_ranges()
    {
        await using var cluster = new DiskStore(Spread with { MapReplicas = null, ReplicasPerGroup = 3 }, 1);
        _ = await cluster.RestoreAsync(await BackUpOneAsync(Spread with { MapReplicas = null }));
        await using (Engine engine = await Engine.OpenAsync(cluster.OptionsOf(1)))
        {
            ArgumentException error =
                await Assert.ThrowsAsync<ArgumentException>(() => ShardedStore.OpenAsync(engine, "test", Spread));
            Assert.Equal(nameof(Spread.MapReplicas), error.ParamName);

            // The first open gets as far as the map. Beside a document, a group of one member looks like another.
            uint map = (await engine.ListGroupsAsync())[0].Id;
            _ = await engine.OpenGroupAsync("test@map", new MapMachine(map), new() { Group = map });
            _ = await engine.OpenDocumentAsync("notes", new() { Number = 7 });
        }

        for (int start = 0; start < 2; start++)
        {
            Assert.Equal(3, (await cluster.StartAllAsync()).Ranges.Count);
            await CheckAsync(cluster[1], 0);
            await cluster.StopAsync(1);
        }
    }

    [SimulatedFact]
    public async Task A_backup_that_would_be_incomplete_is_refused_before_its_first_byte()
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync(3);
        var options = new ShardedStoreOptions
        {
            InitialRanges = [new(new(default, "h"), [1]), new(new("h", null), [2])],
            MapReplicas = [1],
            Timeout = TimeSpan.FromMilliseconds(500),
        };
        await using ShardedStore first = await ShardedStore.OpenAsync(engines[1], "test", options);
        await using ShardedStore second = await ShardedStore.OpenAsync(engines[2], "test", options);
        while ((await first.GetMapAsync()).Outcome != MapOutcome.Completed)
        {
            Assert.Null(engines[1].Fault);
        }

        _ = await AssertRefusedAsync(engines[1], "Pass the name 'test'", ["test@map"]);
        _ = await AssertRefusedAsync(engines[3], "'test' is stored on replica 1 but is not open on this one");
        _ = await engines.OpenGroupAsync("audit", static () => new MapMachine(5), new() { InitialMembers = [2, 3] });
        _ = await AssertRefusedAsync(engines[1], "'audit' is stored on replica 2 but is not open on this one");

        await second.DisposeAsync();
        _ = await AssertRefusedAsync(engines[2], "'test' is stored on replica 1 but is not open on this one");
        Assert.Equal(1, (await BackUpAsync(engines[2], "audit"))[VersionOffset]);
        BackupException down = await AssertRefusedAsync(engines[1], "quorum for every range", ["test"], stale: true);
        Assert.True(down.Refusal.IsTransient);
    }

    [SimulatedFact]
    public async Task A_failed_or_cancelled_backup_releases_its_pin()
    {
        await using StoreCluster cluster = await StartAsync(1, new());
        await FillAsync(cluster[1]);
        byte[] whole = await BackUpAsync(cluster.Engines[1], [.. cluster.Engines[1].Groups.Select(it => it.Name)]);
        Assert.Equal(2, whole[VersionOffset]);
        foreach (int room in (int[])[0, whole.Length / 2])
        {
            using var full = new MemoryStream(new byte[room]);
            _ = await Assert.ThrowsAsync<NotSupportedException>(() => cluster.Engines[1].BackupAsync(full).AsTask());
            Assert.Equal(0, await PinsAsync());
        }

        var blocked = new System.IO.Pipelines.Pipe(new(pauseWriterThreshold: 1000, resumeWriterThreshold: 1));
        using var stop = new CancellationTokenSource();
        Task backup = cluster.Engines[1].BackupAsync(blocked.Writer.AsStream(), null, false, stop.Token).AsTask();
        _ = await blocked.Reader.ReadAsync();
        Assert.Equal(1, await PinsAsync());
        await stop.CancelAsync();
        _ = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => backup);
        Assert.Equal(0, await PinsAsync());

        async Task<int> PinsAsync() => (await cluster.Engines[1].Groups[1].QueryAsync(
            static (DataMachine machine, int _) => machine.Store.State.Pins.Count, 0, Read.Linearizable)).Value;
    }

    [SimulatedFact]
    public async Task A_damaged_backup_or_a_wrong_map_group_changes_nothing()
    {
        byte[] backup = await BackUpOneAsync(new() { MapGroup = 100 });
        await using var cluster = new DiskStore(new() { MapGroup = 99 }, 1);
        byte[] flipped = [.. backup];
        flipped[backup.Length / 2] ^= 1;
        byte[] relabelled = [.. backup];
        relabelled[VersionOffset] = 1;
        foreach (byte[] bad in (byte[][])[backup[..(backup.Length / 2)], backup[..^1], flipped, relabelled])
        {
            _ = await Assert.ThrowsAsync<BackupException>(() => cluster.RestoreAsync(bad));
            Assert.False(Directory.Exists(cluster.OptionsOf(1).Directory));
        }

        _ = await cluster.RestoreAsync(backup);
        EngineOpenException error = await Assert.ThrowsAsync<EngineOpenException>(() => cluster.StartAsync(1));
        Assert.Contains("stored with ID 100", error.Message, StringComparison.Ordinal);
        await using (var again = new DiskStore(new() { MapGroup = 100 }, 1))
        {
            _ = await again.RestoreAsync(await BackUpAsync(cluster.Engine(1)));
            _ = await again.StartAllAsync();
            await CheckAsync(again[1], 0);
        }

        await using ShardedStore store = await ShardedStore.OpenAsync(
            cluster.Engine(1), "test", new() { MapGroup = 100, Timeout = StoreCluster.Timeout });
        await CheckAsync(store, 0);
    }

    [SimulatedFact]
    public async Task An_ID_from_before_a_restore_or_format_is_neither_resolved_nor_committed()
    {
        await using StoreCluster source = await StartAsync(1, new());
        TransactionId saved = (await source[1].PutAsync("saved", [1])).Id;
        byte[] backup = await BackUpAsync(source.Engines[1]);
        TransactionId lost = (await source[1].PutAsync("lost", [1])).Id;
        AssertCommitted(await source[1].ResolveAsync(TransactionId.Parse(lost.ToString())));

        await using var restored = new DiskStore(new(), 1);
        _ = await restored.RestoreAsync(backup);
        _ = await restored.StartAllAsync();
        await using StoreCluster formatted = await StartAsync(1, new());
        foreach (ShardedStore store in (ShardedStore[])[restored[1], formatted[1]])
        {
            foreach (TransactionId id in new[] { saved, lost }.Select(static id => TransactionId.Parse(id.ToString())))
            {
                Transaction retry = store.BeginTransaction(new() { Id = id });
                retry.Put(id.Anchor, [2]);
                Assert.All([await retry.CommitAsync(), await store.ResolveAsync(id)], result => Assert.Equal(
                    (Outcome.Unknown, StoreRefusalCode.HistoryChanged, id),
                    (result.Outcome, result.Refusal.Code, result.Id)));
            }

            Assert.Null(await store.GetAsync("lost"));
            AssertRefused(StoreRefusalCode.Aborted, await store.ResolveAsync(await NewIdAsync(store)));
        }

        Assert.Equal([1], await restored[1].GetAsync("saved"));

        static async Task<TransactionId> NewIdAsync(ShardedStore store)
        {
            AssertCommitted(await store.PutAsync("new", [1]));
            return store.NewTransactionId("new");
        }
    }

    [SimulatedFact]
    public async Task A_backup_of_single_groups_as_older_releases_took_it_restores_with_a_warning()
    {
        await using StoreCluster source = await StartAsync(1, new() { MapGroup = 100 });
        await FillAsync(source[1]);
        await source[1].DisposeAsync();
        Engine engine = source.Engines[1];
        _ = await engine.OpenGroupAsync("test@map", new MapMachine(100), new() { Group = 100 });
        _ = await engine.OpenGroupAsync("test@1#101", new DataMachine(new(101, [1])), new() { Group = 101 });
        byte[] backup = await BackUpAsync(engine);
        Assert.Equal(1, backup[VersionOffset]);

        await using var cluster = new DiskStore(new() { MapGroup = 100 }, 1);
        string warning = Assert.Single((await cluster.RestoreAsync(backup)).Warnings);
        Assert.Contains("store 'test'", warning, StringComparison.Ordinal);
        Assert.Contains(warning, cluster.Log);
        _ = await cluster.StartAllAsync();
        await CheckAsync(cluster[1], 0);
    }

    private static async Task<byte[]> BackUpAsync(Engine engine, params string[] names)
    {
        using var file = new MemoryStream();
        _ = await engine.BackupAsync(file, names.Length == 0 ? null : names);
        return file.ToArray();
    }

    /// <summary>Fills a store with these ranges on one replica, and backs it up.</summary>
    private static async Task<byte[]> BackUpOneAsync(ShardedStoreOptions options)
    {
        InitialRange[] ranges = [.. options.InitialRanges.Select(static range => range with { Replicas = null })];
        await using StoreCluster source = await StartAsync(1, options with { InitialRanges = ranges });
        await FillAsync(source[1]);
        return await BackUpAsync(source.Engines[1]);
    }

    private static async Task<BackupException> AssertRefusedAsync(
        Engine engine, string cause, string[]? names = null, bool stale = false)
    {
        using var file = new MemoryStream();
        BackupException error =
            await Assert.ThrowsAsync<BackupException>(() => engine.BackupAsync(file, names, stale).AsTask());
        Assert.Contains(cause, error.Message, StringComparison.Ordinal);
        Assert.Equal(0, file.Length);
        return error;
    }

    private static async Task AssertOnlyHostedDataAsync(DiskStore cluster, RangeMap map, uint[]? mapReplicas = null)
    {
        foreach (uint replica in cluster.Replicas)
        {
            int hosted = map.Ranges.Count(range => range.Replicas.Contains(replica))
                + (mapReplicas?.Contains(replica) == false ? 0 : 1);
            await UntilAsync(() => Directory.GetFiles(cluster.OptionsOf(replica).Directory, "snap-*").Length == hosted);
            Assert.All(await cluster.Engine(replica).ListGroupsAsync(), static group => Assert.True(group.IsOpen));
        }
    }

    /// <summary>The longest values, which do not compress, make several pages and chunks.</summary>
    private static IEnumerable<(string Key, byte[] Value)> Bulk() => Enumerable.Range(0, 12).Select(static index =>
    {
        byte[] value = new byte[index == 0 ? 0 : StoreLimits.ValueBytesMax];
        new Random(index).NextBytes(value);
        return ($"c{index:d2}", value);
    });

    private static async Task FillAsync(ShardedStore store)
    {
        foreach ((string key, byte[] value) in Bulk().Concat(Accounts.Append("gone").Select(key => (key, Bytes(100)))))
        {
            AssertCommitted(await store.PutAsync(key, value));
        }

        AssertCommitted(await store.DeleteAsync("gone"));
    }

    private static async Task CheckAsync(ShardedStore store, int transfers)
    {
        Assert.Equal(BalancesAfter(transfers)[0], Number(await store.GetAsync("a")));
        await using StoreSnapshot snapshot = await store.PinSnapshotAsync(TimeSpan.FromMinutes(5));
        Assert.Equal(BalancesAfter(transfers), await BalancesAsync(snapshot));
        Assert.Equal(
            Bulk().Select(static item => (item.Key, Convert.ToBase64String(item.Value))),
            await snapshot.ScanAsync(new KeyRange("b", "h"))
                .Select(static item => (item.Key.ToString(), Convert.ToBase64String(item.Value))).ToArrayAsync());
    }
}
