using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using Xunit;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>A store on every replica of an <see cref="InMemoryCluster"/>.</summary>
internal sealed class StoreCluster(InMemoryCluster engines, ShardedStoreOptions options) : IAsyncDisposable
{
    /// <summary>Long enough for elections on a starved machine.</summary>
    internal static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    private readonly Dictionary<uint, ShardedStore> _stores = [];

    internal InMemoryCluster Engines => engines;

    internal ShardedStore this[uint replica] => _stores[replica];

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_stores.Values.Select(static store => store.DisposeAsync().AsTask()));
        await engines.DisposeAsync();
    }

    internal static async Task<StoreCluster> StartAsync(
        int replicas, ShardedStoreOptions options, Func<EngineOptions, EngineOptions>? configure = null)
    {
        options = options with { Timeout = Timeout };
        var cluster = new StoreCluster(await InMemoryCluster.StartAsync(replicas, configure), options);
        for (uint replica = 1; replica <= replicas; replica++)
        {
            cluster._stores[replica] = await ShardedStore.OpenAsync(cluster.Engines[replica], "test", options);
        }

        _ = Completed(await cluster[1].GetMapAsync());
        return cluster;
    }

    internal static RangeMap Completed(MapResult result)
    {
        Assert.True(result.Outcome == MapOutcome.Completed, result.ToString());
        return result.Map;
    }

    /// <summary>The engine goes first, so that the store hands nothing over.</summary>
    internal async Task StopAsync(uint replica)
    {
        await engines[replica].DisposeAsync();
        await _stores[replica].DisposeAsync();
    }

    internal async Task RestartAsync(uint replica)
    {
        await StopAsync(replica);
        _stores[replica] = await ShardedStore.OpenAsync(await engines.RestartAsync(replica), "test", options);
    }
}
