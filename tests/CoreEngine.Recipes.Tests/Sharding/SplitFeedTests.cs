using System.Buffers;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using Xunit;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>Copies of a store's data groups, built from their change feeds, follow a split.</summary>
public sealed class SplitFeedTests
{
    [SimulatedFact]
    public async Task Compose_CF03_A_split_appears_in_the_feeds_of_both_groups()
    {
        await using StoreCluster cluster = await StoreCluster.StartAsync(3, new ShardedStoreOptions());
        using var timeout = CancelledAfter(StoreCluster.Timeout);
        StoreKey[] keys = ["a", "z"];
        await PutAsync(cluster[1], keys, timeout.Token);
        RangeMap map = StoreCluster.Completed(await cluster[1].GetMapAsync());
        Copy source = await Copy.OpenAsync(cluster.Engines[2], map.Ranges[0].Group);
        await source.CatchUpAsync(timeout.Token);
        Assert.Equal([true, true], keys.Select(key => source.Machine.Owns(key)));

        map = StoreCluster.Completed(await cluster[1].SplitAsync("m", map.Version));
        await PutAsync(cluster[1], keys, timeout.Token);
        Copy target = await Copy.OpenAsync(cluster.Engines[2], map.Ranges[1].Group);
        await source.CatchUpAsync(timeout.Token);
        await target.CatchUpAsync(timeout.Token);
        Assert.Equal([true, false], keys.Select(key => source.Machine.Owns(key)));
        Assert.Equal([false, true], keys.Select(key => target.Machine.Owns(key)));
    }

    private static async Task PutAsync(ShardedStore store, StoreKey[] keys, CancellationToken timeout)
    {
        foreach (StoreKey key in keys)
        {
            await UntilAsync(async () =>
                (await store.PutAsync(key, new byte[] { 1 }, cancellationToken: timeout)).IsCommitted);
        }
    }

    private sealed class Copy(Group group, DataMachine machine)
    {
        private FeedPosition _position;

        internal DataMachine Machine => machine;

        internal static async Task<Copy> OpenAsync(Engine engine, uint id)
        {
            await UntilAsync(() => Task.FromResult(engine.Groups.Any(open => open.Number == id)));
            StoredGroup stored = (await engine.ListGroupsAsync()).Single(one => one.Id == id);
            return new Copy(
                engine.Groups.Single(open => open.Number == id), new DataMachine(Placement.FromName("test", stored)!));
        }

        /// <summary>Applies the feed up to a linearizable read, and expects the digest that the read saw.</summary>
        internal async Task CatchUpAsync(CancellationToken timeout)
        {
            QueryResult<ulong> live = default;
            await UntilAsync(async () =>
                (live = await group.QueryAsync(static (DataMachine own, int _) => own.StateDigest, 0, default, timeout))
                .Point.IsGranted);
            await foreach (FeedItem item in group.ReadFeedAsync(_position, follow: false, timeout))
            {
                if (item.Index <= live.Point.Index)
                {
                    _position = item.Position;
                    var entry = new EntryPosition(_position.Term, item.Index, item.Stamp);
                    _ = machine.Execute(item.Command.Span, entry, new ArrayBufferWriter<byte>());
                }
            }

            Assert.Equal(live.Value, machine.StateDigest);
        }
    }
}
