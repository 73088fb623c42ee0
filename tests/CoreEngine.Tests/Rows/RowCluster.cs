using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Tests.Rows;

/// <summary>Replicas in memory with one group, whose class can change at a restart.</summary>
internal sealed class RowCluster(InMemoryCluster engines, Dictionary<uint, Group> groups) : IAsyncDisposable
{
    internal InMemoryCluster Engines => engines;

    internal IEnumerable<uint> Replicas => groups.Keys;

    internal Group this[uint replica] => groups[replica];

    internal static async Task<RowCluster> StartAsync(
        Func<IStateMachine> create, int replicas = 3, Func<EngineOptions, EngineOptions>? configure = null)
    {
        InMemoryCluster engines = await InMemoryCluster.StartAsync(replicas, configure);
        return new(engines, new(await engines.OpenGroupAsync("rows", create)));
    }

    internal Task<uint> LeaderAsync() => groups.Values.First().WaitForLeaderAsync();

    internal async Task<Group> RestartAsync(uint replica, IStateMachine machine, GroupOptions? options = null) =>
        groups[replica] = await (await engines.RestartAsync(replica))
            .OpenGroupAsync("rows", machine, options ?? GroupOptions.Raft());

    internal void AssertHealthy() => Assert.All(groups.Values, static group =>
    {
        Assert.Null(group.Fault);
        Assert.Empty(group.Problems);
    });

    public ValueTask DisposeAsync() => engines.DisposeAsync();
}
