using System.Collections.Generic;
using System.Linq;
using Xunit;

namespace CoreEngine.Simulation.Tests.Restores;

/// <summary>Takes clusters through restores, new formats, lost disks and retirements under faults.</summary>
public sealed class RestoreSimulationTests
{
    private static readonly string[] Events =
    [
        "Command", "SessionWrite", "Change", "backup", "stale backup", "restore", "restore of an earlier history",
        "reported loss", "new format", "growth", "wipe", "retirement", "change at a retired replica",
        "lost session refused", "partition", "torn write", "failed write", "old disk", "OrderedChange",
    ];

    [Fact]
    [Trait("Category", "Slow")]
    public void AcknowledgedWrites_SurviveOrAreReportedLost() => AssertPasses(first: 1, seeds: 6);

    [Fact]
    [Trait("Category", "Long")]
    public void AcknowledgedWritesOfManySeeds_SurviveOrAreReportedLost() => AssertPasses(first: 1000, seeds: 300);

    [Fact]
    public void ASeedWithARestore_ReplaysExactly()
    {
        using var memory = new SimulationMemory();
        RestoreResult result = RestoreSimulation.Run(1, memory);
        Assert.Contains("reported loss", result.Reached);
        Assert.Equal(result.Hash, RestoreSimulation.Run(1, memory).Hash);
    }

    private static void AssertPasses(int first, int seeds)
    {
        using var memory = new SimulationMemory();
        HashSet<string> reached = [];

        // Any change to the product changes what a seed reaches, so a few more may be needed.
        for (int seed = first; seed < first + seeds + (reached.IsSupersetOf(Events) ? 0 : 20); seed++)
        {
            RestoreResult result = RestoreSimulation.Run((ulong)seed, memory);
            Assert.True(result.Failure is null, $"seed {seed}: {result.Failure}");
            reached.UnionWith(result.Reached);
        }

        Assert.Empty(Events.Except(reached));
    }
}
