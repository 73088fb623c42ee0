using System.Collections.Generic;
using System.Linq;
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

    [Fact]
    [Trait("Category", "Slow")]
    public void ACluster_FollowsItsLayoutSafely() => AssertPasses(first: 1, seeds: 4);

    [Fact]
    [Trait("Category", "Long")]
    public void ClustersOfManySeeds_FollowTheirLayoutsSafely() => AssertPasses(first: 1000, seeds: 80);

    [Fact]
    public void ASeed_ReplaysExactly()
    {
        using var memory = new SimulationMemory();
        RestoreResult result = LayoutSimulation.Run(1, memory);
        Assert.True(result.Failure is null, result.Failure);
        Assert.Equal(result.Hash, LayoutSimulation.Run(1, memory).Hash);
    }

    [Fact]
    public void AWipedReplicaThatIsAddedWhileItStarts_Joins()
    {
        using var memory = new SimulationMemory();
        RestoreResult result = LayoutSimulation.Run(1, memory, script: it => it.StartSlowly());
        Assert.True(result.Failure is null, result.Failure);
    }

    private static void AssertPasses(int first, int seeds)
    {
        using var memory = new SimulationMemory();
        HashSet<string> reached = [];

        // Any change to the product changes what a seed reaches, so more may be needed.
        for (int seed = first; seed < first + seeds + (reached.IsSupersetOf(Events) ? 0 : 60); seed++)
        {
            RestoreResult result = LayoutSimulation.Run((ulong)seed, memory);
            Assert.True(result.Failure is null, $"seed {seed}: {result.Failure}");
            reached.UnionWith(result.Reached);
        }

        Assert.Empty(Events.Except(reached));
    }
}
