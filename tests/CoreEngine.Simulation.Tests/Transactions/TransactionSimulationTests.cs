using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Simulation.Tests.Restores;
using Xunit;

namespace CoreEngine.Simulation.Tests.Transactions;

/// <summary>Goal: whatever C# a command runs, every replica has exactly the acknowledged rows, and the history is
/// linearizable. Method: seeded faults, transfers and releases. COREENGINE_TRANSACTION_SEEDS="FIRST COUNT" chooses the
/// seeds of the long test.</summary>
public sealed class TransactionSimulationTests
{
    private static readonly string[] Events =
    [
        "Applied Write", "Rejected Write", "Unknown Write", "Refused Write", "Applied Import", "Applied Replace",
        "Rejected Replace", "Rejected Exhaust", "retry", "session", "transfer", "feed", "snapshot between parts",
        "partition", "kill", "power loss",
    ];

    [Fact]
    [Trait("Category", "Slow")]
    public Task Replicas_HaveExactlyTheAcknowledgedRows() => AssertPassesAsync(first: 1, seeds: 4);

    [Fact]
    [Trait("Category", "Long")]
    public Task ReplicasOfManySeeds_HaveExactlyTheAcknowledgedRows() =>
        Environment.GetEnvironmentVariable("COREENGINE_TRANSACTION_SEEDS")?.Split(' ') is [var first, var count]
            ? AssertPassesAsync(int.Parse(first, null), int.Parse(count, null))
            : AssertPassesAsync(first: 1000, seeds: 300);

    [Fact]
    [Trait("Category", "Slow")]
    public async Task ASeed_ReplaysExactly() =>
        Assert.Equal((await TransactionSimulation.RunAsync(1)).Hash, (await TransactionSimulation.RunAsync(1)).Hash);

    private static async Task AssertPassesAsync(int first, int seeds)
    {
        HashSet<string> reached = [];

        // Any change to the product changes what a seed reaches, so a few more may be needed.
        for (int seed = first; seed < first + seeds + (reached.IsSupersetOf(Events) ? 0 : 20); seed++)
        {
            SiteResult result = await TransactionSimulation.RunAsync((ulong)seed);
            Assert.True(result.Failure is null, $"seed {seed}: {result.Failure}");
            reached.UnionWith(result.Reached);
        }

        Assert.Empty(Events.Except(reached));
    }
}
