using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Hosting.Tests.Machines;

public sealed class GridReplacementTests
{
    [SimulatedFact]
    public async Task The_only_voter_of_a_zone_is_replaced_but_not_retired()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAllAsync();
        Assert.Equal(1, await cluster.CountAsync(1, "a"));
        Group group = cluster.Tally(1, "a").Group;
        var grid = new MembershipChange
        {
            Set = [.. group.Members.Members.Select(static it => it with { Zone = $"eu/{it.Replica}" })],
            GridFailures = 1,
        };
        await Polling.UntilAsync(async () => (await group.ChangeMembersAsync(grid)).Outcome == Outcome.Committed);

        await cluster.StopAsync([3], losesDisks: true);
        ReplicaChangeResult retired = await cluster.TryChangeAsync(1, [], [3]);
        Assert.Contains("a grid of 2 zones cannot lose 1", retired.Message, StringComparison.Ordinal);

        await cluster.StartAsync([3], [1, 2, 3], joins: true);
        _ = await cluster.ChangeAsync(1, [3], [3]);
        Assert.Equal((1, "eu/3"), (group.Members.GridFailures, group.Members.Members[2].Zone));
        await cluster.StopAsync(2);
        Assert.Equal(2, await cluster.CountAsync(3, "a"));
    }
}
