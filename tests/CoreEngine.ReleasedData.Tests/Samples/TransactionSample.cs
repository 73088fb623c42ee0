using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Transactions;
using static CoreEngine.ReleasedData.Tests.Samples.SampleCluster;
using static CoreEngine.ReleasedData.Tests.Samples.SampleDirectory;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>The IDs of transactions across two groups, saved as an application saves them. One commits and one is
/// aborted before the snapshots, and again after them.</summary>
internal sealed class TransactionSample : ISample
{
    public async Task OpenAsync(IReadOnlyList<Replica> replicas) =>
        _ = await (await OpenAsync(replicas[0])).OpenSnapshot().ScanAsync(KeyRange.All).CountAsync();

    public async Task WriteAsync(IReadOnlyList<Replica> replicas)
    {
        ShardedStore store = await OpenAsync(replicas[0]);
        Expect(MapOutcome.Completed, (await store.SplitAsync("m", (await store.GetMapAsync()).Map.Version)).Outcome);
        for (int number = 0; number < 4; number++)
        {
            Transaction transaction = store.BeginTransaction();
            transaction.Put($"a/{number}", "debit"u8);
            transaction.Put($"z/{number}", "credit"u8);
            await File.AppendAllLinesAsync(replicas[0].PathOf("ids"), [transaction.Id.ToString()]);
            TransactionResult result =
                await (number % 2 == 0 ? transaction.CommitAsync() : store.ResolveAsync(transaction.Id));
            Expect(number % 2 == 0, result.IsCommitted);
            if (number == 1)
            {
                await Task.WhenAll(replicas[0].Engine.Groups.Select(SnapshotAsync));
            }
        }
    }

    public async Task CheckAsync(IReadOnlyList<Replica> replicas, int restarts)
    {
        await using ShardedStore store = await OpenAsync(replicas[0]);
        await foreach ((StoreKey key, byte[] value) in store.OpenSnapshot().ScanAsync(KeyRange.All))
        {
            Console.WriteLine($"{key} = {Encoding.UTF8.GetString(value)}");
        }

        foreach ((int number, string text) in (await File.ReadAllLinesAsync(replicas[0].PathOf("ids"))).Index())
        {
            var id = TransactionId.Parse(text);
            Console.WriteLine($"{id}, anchor {id.Anchor}");
            TransactionResult result = await store.ResolveAsync(id);
            Expect(
                replicas[0].IsRestored ? (Outcome.Unknown, StoreRefusalCode.HistoryChanged)
                    : number % 2 == 0 ? (Outcome.Committed, default) : (Outcome.Refused, StoreRefusalCode.Aborted),
                (result.Outcome, result.Refusal.Code));
        }

        Expect(true, (await store.PutAsync($"new/{restarts}", "value"u8.ToArray())).IsCommitted);
        if (restarts == 1)
        {
            await Task.WhenAll(replicas[0].Engine.Groups.Select(SnapshotAsync));
        }
    }

    private static async Task<ShardedStore> OpenAsync(Replica replica) =>
        await ShardedStore.OpenAsync(replica.Engine, "store", new() { Timeout = TimeSpan.FromMinutes(1) });
}
