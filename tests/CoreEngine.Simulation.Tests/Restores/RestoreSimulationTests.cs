using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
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
    public Task AcknowledgedWrites_SurviveOrAreReportedLost() => AssertPassesAsync(first: 1, seeds: 2);

    // In batches, because the runner takes a test that runs for 40 minutes to be hung.
    [Theory]
    [InlineData(1000)]
    [InlineData(1100)]
    [InlineData(1200)]
    [Trait("Category", "Long")]
    public Task AcknowledgedWritesOfManySeeds_SurviveOrAreReportedLost(int first) =>
        AssertPassesAsync(first, seeds: 100);

    [Fact]
    public async Task ASeedWithARestore_ReplaysExactly()
    {
        // Any change to the product changes what a seed reaches.
        ulong seed = 1;
        SiteResult result = await RestoreSimulation.RunAsync(seed);
        while (!result.Reached.Contains("reported loss") && seed < 20)
        {
            result = await RestoreSimulation.RunAsync(++seed);
        }

        Assert.Contains("reported loss", result.Reached);
        Assert.Equal(result.Hash, (await RestoreSimulation.RunAsync(seed)).Hash);
    }

    private static async Task AssertPassesAsync(int first, int seeds)
    {
        HashSet<string> reached = [];

        // Any change to the product changes what a seed reaches, so a few more may be needed.
        for (int seed = first; seed < first + seeds + (reached.IsSupersetOf(Events) ? 0 : 20); seed++)
        {
            SiteResult result = await RestoreSimulation.RunAsync((ulong)seed);
            Assert.True(result.Failure is null, $"seed {seed}: {result.Failure}");
            reached.UnionWith(result.Reached);
        }

        Assert.Empty(Events.Except(reached));
    }
}
