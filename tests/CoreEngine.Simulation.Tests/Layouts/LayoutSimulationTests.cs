using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Simulation.Tests.Restores;
using Xunit;

namespace CoreEngine.Simulation.Tests.Layouts;

/// <summary>Takes clusters that have Replicas and Address through lost disks, growth and shrinking.</summary>
public sealed class LayoutSimulationTests
{
    private static readonly string[] Events =
    [
        "Command", "Change", "addition", "replacement", "retirement", "removal", "absence", "resumed change",
        "wiped leader", "wiped follower", "two wipes", "lost majority", "founder reached late", "partition",
        "wiped outside the in-sync set",
    ];

    /// <summary>Few seeds from this one on reach all events.</summary>
    [Fact]
    [Trait("Category", "Slow")]
    public Task ACluster_FollowsItsLayoutSafely() => AssertPassesAsync(first: 8, seeds: 2);

    [Fact]
    [Trait("Category", "Long")]
    public Task ClustersOfManySeeds_FollowTheirLayoutsSafely() => AssertPassesAsync(first: 1000, seeds: 80);

    [Fact]
    public async Task ASeed_ReplaysExactly()
    {
        SiteResult result = await LayoutSimulation.RunAsync(1);
        Assert.True(result.Failure is null, result.Failure);
        Assert.Equal(result.Hash, (await LayoutSimulation.RunAsync(1)).Hash);
    }

    [Fact]
    public async Task AWipedReplicaThatIsAddedWhileItStarts_Joins()
    {
        SiteResult result =
            await Site.RunAsync(1, static site => new LayoutSimulation(site, hasInSyncSet: false).StartSlowlyAsync());
        Assert.True(result.Failure is null, result.Failure);
    }

    [Fact]
    public async Task FoundersThatLeaveTogether_ReachEachOtherAndRetire()
    {
        SiteResult result =
            await Site.RunAsync(1, static site => new LayoutSimulation(site, hasInSyncSet: false).ShrinkAtOnceAsync());
        Assert.True(result.Failure is null, result.Failure);
    }

    [Fact]
    public async Task ARemovedFounderThatDialsNobody_IsAddedAgain()
    {
        SiteResult result = await Site.RunAsync(
            1, static site => new LayoutSimulation(site, hasInSyncSet: false).ReturnForgottenAsync());
        Assert.True(result.Failure is null, result.Failure);
    }

    private static async Task AssertPassesAsync(int first, int seeds)
    {
        HashSet<string> reached = [];

        // Any change to the product changes what a seed reaches, so more may be needed.
        for (int seed = first; seed < first + seeds + (reached.IsSupersetOf(Events) ? 0 : 60); seed++)
        {
            SiteResult result = await LayoutSimulation.RunAsync((ulong)seed);
            Assert.True(result.Failure is null, $"seed {seed}: {result.Failure}");
            reached.UnionWith(result.Reached);
        }

        Assert.Empty(Events.Except(reached));
    }
}
