using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Transactions;
using Xunit;
using static CoreEngine.Recipes.Tests.Transactions.FakeBank;

namespace CoreEngine.Recipes.Tests.Transactions;

/// <summary>Transactions through the public API on real engines.</summary>
public sealed class EngineTransactionTests
{
    private static readonly ShardedStoreOptions Options = new()
    {
        InitialRanges = [new(new(default, "h")), new(new("h", null))],
        Timeout = TimeSpan.FromMinutes(2),
    };

    [Fact]
    public async Task Transfers_from_all_replicas_survive_a_split_and_a_restart_of_every_replica()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(3);
        ShardedStore[] stores = await OpenAsync(cluster);
        AssertCommitted(await stores[0].RunTransactionAsync(static transaction =>
        {
            Array.ForEach(Accounts, account => transaction.Put(account, Bytes(100)));
            return default;
        }));
        StoreSnapshot before = await stores[0].PinSnapshotAsync(TimeSpan.FromMinutes(10));
        Task<MapResult> split = stores[1].SplitAsync("p", (await stores[1].GetMapAsync()).Map.Version);
        TransactionResult[] results = await Task.WhenAll(
            Enumerable.Range(0, 6).Select(i => stores[i % 3].RunTransactionAsync(TransferAsync).AsTask()));

        Assert.All(results, AssertCommitted);
        Assert.Equal(MapOutcome.Completed, (await split).Outcome);
        Assert.Equal(BalancesAfter(0), await BalancesAsync(before));
        await CloseAsync(stores);
        for (uint replica = 1; replica <= 3; replica++)
        {
            await cluster.RestartAsync(replica);
        }

        stores = await OpenAsync(cluster);
        TransactionResult last = results.MaxBy(static result => result.Timestamp)!;
        TransactionResult resolved = await stores[2].ResolveAsync(TransactionId.Parse(last.Id.ToString()));
        Assert.Equal((Outcome.Committed, last.Timestamp), (resolved.Outcome, resolved.Timestamp));
        Assert.Equal(last.Certificate!.Participants, resolved.Certificate!.Participants);
        Assert.Equal(BalancesAfter(6), await BalancesAsync(stores[2].OpenSnapshot(last.Timestamp)));
        Assert.Equal(BalancesAfter(0), await BalancesAsync(stores[2].OpenSnapshot(before.Timestamp)));
        await CloseAsync(stores);
    }

    [Fact]
    public async Task Concurrent_scans_that_reuse_buffers_return_their_own_pages()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(3);
        ShardedStore[] stores = await OpenAsync(cluster);
        AssertCommitted(await stores[0].RunTransactionAsync(static transaction =>
        {
            Array.ForEach([.. Enumerable.Range(0, 900)], at => transaction.Put($"{at:D3}", Bytes(at)));
            return default;
        }));

        await Task.WhenAll(Enumerable.Range(0, 8).Select(caller => Task.Run(async () =>
        {
            for (int first = caller; first < 600; first += 8)
            {
                int count = 2 + (first % 290);
                ScanPage page = await stores[caller % 3].ScanAsync(new($"{first:D3}", $"{first + count:D3}"), 1000);
                Assert.Equal(Enumerable.Range(first, count).Select(Value), page.Items.Select(static it => it.Value));
            }
        })));
        await CloseAsync(stores);

        static byte[] Value(int at) => Bytes(at);
    }

    private static Task<ShardedStore[]> OpenAsync(InMemoryCluster cluster) => Task.WhenAll(
        Enumerable.Range(1, 3).Select(replica => ShardedStore.OpenAsync(cluster[(uint)replica], "bank", Options)));

    private static Task CloseAsync(ShardedStore[] stores) =>
        Task.WhenAll(stores.Select(static store => store.DisposeAsync().AsTask()));
}
