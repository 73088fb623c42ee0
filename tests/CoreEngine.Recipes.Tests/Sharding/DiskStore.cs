using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>A store on engines with data directories and loopback connections, as a restore needs them.</summary>
internal sealed class DiskStore(ShardedStoreOptions store, params uint[] replicas) : DiskCluster(replicas)
{
    private readonly ConcurrentDictionary<uint, ShardedStore> _stores = [];

    internal ConcurrentQueue<string> Log { get; } = [];

    internal ShardedStore this[uint replica] => _stores[replica];

    internal async Task<RangeMap> StartAllAsync()
    {
        await Task.WhenAll(Replicas.Except(Running).Select(StartAsync));
        return StoreCluster.Completed(await this[Replicas[0]].GetMapAsync());
    }

    internal async Task StartAsync(uint replica) => _stores[replica] = await ShardedStore.OpenAsync(
        await OpenEngineAsync(replica), "test", store with { Timeout = StoreCluster.Timeout });

    /// <summary>The engine goes first, so that the store finishes nothing.</summary>
    public override Task StopAsync(params uint[] stopping) => Task.WhenAll(stopping.Select(async replica =>
    {
        await base.StopAsync(replica);
        if (_stores.TryRemove(replica, out ShardedStore? stopped))
        {
            await stopped.DisposeAsync();
        }
    }));

    protected override EngineOptions Configure(EngineOptions options) =>
        options with { CloseTimeout = TimeSpan.Zero, Log = Log.Enqueue };
}
