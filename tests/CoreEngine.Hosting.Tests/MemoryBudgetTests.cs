using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Hosting.Tests;

/// <summary>A budget of one byte is always full, whatever other tests do to the heap.</summary>
public sealed class MemoryBudgetTests
{
    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_full_replica_is_degraded_and_its_peer_stops_adding_to_their_store()
    {
        var options = new ShardedStoreOptions { Timeout = TimeSpan.FromMinutes(1) };
        await using var cluster = new HostCluster(2, builder => builder.AddShardedStore(options: options));
        await cluster.StartAllAsync();
        ShardedStore store = cluster[1].GetRequiredService<ShardedStore>();
        Assert.True((await store.PutAsync("a", "1"u8)).IsCommitted);

        await RestartAsync(cluster, 2, budget: "1");
        await UntilAsync(async () => (await store.PutAsync("b", "1"u8)).Refusal.Code == StoreRefusalCode.StoreFull);
        await UntilAsync(async () => await cluster.CheckAsync(2, "ready") is { Status: HealthStatus.Degraded } health
            && health.Description!.Contains("MemoryBudgetBytes", StringComparison.Ordinal));
        MapResult move = await store.MoveAsync(KeyRange.All, (await store.GetMapAsync()).Map.Version, [2]);
        Assert.Equal(StoreRefusalCode.StoreFull, move.Refusal.Code);
        Assert.Equal("1"u8.ToArray(), await store.GetAsync("a"));
        Assert.True((await store.DeleteAsync("a")).IsCommitted);

        await RestartAsync(cluster, 2, budget: null);
        await UntilAsync(async () => (await store.PutAsync("b", "1"u8)).IsCommitted);
    }

    [Fact]
    public async Task A_full_replica_accepts_only_deletions_from_documents()
    {
        await using var cluster = new HostCluster(1, static _ => { });
        await cluster.StartAllAsync();
        Document document = await Catalog().OpenAsync("notes");
        var client = new LocalDocument("notes");
        TextEditor editor = (await document.Text("text").OpenAsync()).Value!;
        editor.Text.Insert(0, "abc");
        _ = await editor.FlushAsync();
        _ = await document.Set("set").AddAsync("old");
        Assert.True(client.Import((await document.ExportAsync(client.Version())).Value).IsApplied);

        await RestartAsync(cluster, 1, budget: "1");
        document = await Catalog().OpenAsync("notes");
        DocumentChange addition = new DocumentChange().Add(document.Set("set"), "new");
        Assert.Equal(RefusalCode.MemoryFull, (await document.CommitAsync(addition)).Refusal.Code);
        Assert.Equal(RefusalCode.MemoryFull, (await document.CommitInOrderAsync(addition)).Refusal.Code);
        _ = client.Commit(new DocumentChange().Remove(client.Set("set"), "old"));
        Assert.Equal(1, (await document.ImportAsync(client.ExportPending())).Result);
        _ = client.Commit(new DocumentChange().Add(client.Set("set"), "new"));
        Assert.Equal(RefusalCode.MemoryFull, (await document.ImportAsync(client.ExportPending())).Refusal.Code);
        editor = (await document.Text("text").OpenAsync()).Value!;
        editor.Text.Delete(0, 1);
        Assert.Equal(Outcome.Acknowledged, (await editor.FlushAsync()).Outcome);
        editor.Text.Insert(0, "x");
        Assert.Equal(RefusalCode.MemoryFull, (await editor.FlushAsync()).Refusal.Code);
        _ = await Assert.ThrowsAsync<EngineOpenException>(() => Catalog().OpenAsync("other").AsTask());
        Assert.Equal(Outcome.Acknowledged, (await Catalog().DeleteAsync("notes")).Outcome);

        DocumentCatalog Catalog() => cluster[1].GetRequiredService<Engine>().Documents;
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_full_replica_accepts_a_removal_unless_it_only_adds_a_tombstone(bool isFromClient)
    {
        await using var cluster = new HostCluster(1, static _ => { });
        await cluster.StartAllAsync();
        Document document = await cluster[1].GetRequiredService<Engine>().Documents.OpenAsync("notes");
        var node = ItemId.New();
        _ = await document.CommitAsync(new DocumentChange()
            .Add(document.Set("set", DocumentSetKind.RemovalWins), "present")
            .Insert(document.Tree("tree"), node, ItemPosition.Last(), "node"));
        await RestartAsync(cluster, 1, budget: "1");
        document = await cluster[1].GetRequiredService<Engine>().Documents.OpenAsync("notes");
        var client = new LocalDocument("notes");
        DocumentSet set = isFromClient
            ? client.Set("set", DocumentSetKind.RemovalWins)
            : document.Set("set", DocumentSetKind.RemovalWins);
        DocumentTree tree = isFromClient ? client.Tree("tree") : document.Tree("tree");

        Assert.Equal(Outcome.Acknowledged, (await CommitAsync(new DocumentChange().Remove(tree, node))).Outcome);
        Assert.Equal(Outcome.Acknowledged, (await CommitAsync(new DocumentChange().Remove(set, "present"))).Outcome);
        Assert.Equal(RefusalCode.MemoryFull, (await CommitAsync(new DocumentChange().Remove(set, "x"))).Refusal.Code);

        async Task<DocumentReceipt> CommitAsync(DocumentChange change)
        {
            if (!isFromClient)
            {
                return await document.CommitAsync(change);
            }

            Assert.True(client.Import((await document.ExportAsync(client.Version())).Value).IsApplied);
            _ = client.Commit(change);
            return await document.ImportAsync(client.ExportPending());
        }
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Far_beyond_the_budget_deletions_wait_until_tombstones_are_collected()
    {
        await using InMemoryCluster cluster =
            await InMemoryCluster.StartAsync(1, static options => options with { MemoryBudgetBytes = 1 });
        await using ShardedStore store =
            await ShardedStore.OpenAsync(cluster[1], "store", new() { Timeout = TimeSpan.FromSeconds(2) });
        int keys = 0;
        await UntilAsync(async () => (await store.RunTransactionAsync(transaction =>
        {
            Enumerable.Range(keys, 4096).ToList().ForEach(key => transaction.Delete($"{key}"));
            keys += 4096;
            return default;
        })).Refusal.Code == StoreRefusalCode.Busy);
        Assert.True(keys > 16_384);
    }

    [Fact]
    public async Task A_cache_evicts_instead_of_growing_and_reports_it()
    {
        var options = new CacheOptions { Timeout = TimeSpan.FromMinutes(1) };
        await using var cluster = new HostCluster(1, builder => builder.AddDistributedCache(options: options));
        cluster.Settings["MemoryBudgetBytes"] = "1";
        await cluster.StartAsync(1);
        IDistributedCache cache = cluster[1].GetRequiredService<IDistributedCache>();
        for (int i = 0; i < 10; i++)
        {
            await cache.SetAsync($"{i}", new byte[1 << 20]);
        }

        Assert.Null(await cache.GetAsync("0"));
        Assert.NotNull(await cache.GetAsync("9"));
        Assert.Contains("evicts", (await cluster.CheckAsync(1, "ready")).Description, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_large_key_table_refuses_keys_but_still_gets_to_expire_them()
    {
        await using InMemoryCluster cluster =
            await InMemoryCluster.StartAsync(1, static options => options with { MemoryBudgetBytes = 1 });
        Group group = (await cluster.OpenGroupAsync("keys", static () => new StatelessMachine()))[1];
        int keys = 0;
        while ((await Task.WhenAll(Enumerable.Range(0, 256).Select(_ => ProposeAsync())))
            .All(static receipt => receipt.Refusal.Code != RefusalCode.MemoryFull))
        {
            Assert.InRange(keys += 256, 0, 40_000);
        }

        Assert.InRange(keys, 16_000, 40_000);
        Assert.Equal(Outcome.Committed, (await group.ProposeAsync("x"u8)).Outcome);
        await UntilAsync(async () => (await ProposeAsync()).Outcome == Outcome.Committed);

        Task<Receipt> ProposeAsync() =>
            group.ProposeAsync("x"u8, IdempotencyKey.Of(Guid.NewGuid(), TimeSpan.FromHours(1))).AsTask();
    }

    private static async Task RestartAsync(HostCluster cluster, int replica, string? budget)
    {
        await cluster.StopAsync(replica);
        cluster.Settings["MemoryBudgetBytes"] = budget;
        await cluster.StartAsync(replica);
    }
}
