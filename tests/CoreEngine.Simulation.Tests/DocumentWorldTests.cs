using System;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Scenarios;
using CoreEngine.Simulation.Documents;
using Xunit;

namespace CoreEngine.Simulation.Tests;

/// <summary>
/// Goal: a document on every replica becomes equal everywhere, loses nothing and falls silent, whatever crashes.
/// Method: worlds with the real loop, log and control group, under kills and power cuts.
/// </summary>
public sealed class DocumentWorldTests
{
    private static WorldOptions Options(ulong seed) => new()
    {
        Seed = seed,
        Document = new DocumentOptions { Number = DocumentPart.Number, ReportEvery = TimeSpan.FromMilliseconds(200) },
        DocumentPeriodMs = 5,
    };

    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    [InlineData(5)]
    public void DocumentsConverge_UnderKillsAndPowerCuts(ulong seed)
    {
        using var script = new Script(Options(seed));
        World world = script.World;
        var chance = new Prng(seed);
        world.StartAll();
        for (int crash = 0; crash < 30; crash++)
        {
            world.RunFor(chance.Between(Script.Millisecond, 800 * Script.Millisecond));
            SimulatedReplica replica = world[(uint)chance.Between(1, 4)];
            if (chance.Chance(1, 5))
            {
                world.PowerCutAll();
                world.RunFor(chance.Between(0, 200 * Script.Millisecond));
                world.StartAll();
                continue;
            }

            if (chance.Chance(1, 2))
            {
                replica.PowerCut();
            }
            else
            {
                replica.Kill();
            }

            world.RunFor(chance.Between(0, 1000 * Script.Millisecond));
            replica.Start();
        }

        world.CalmOthers();
        script.Until(
            () => DocumentConvergence.AreEqual(world, DocumentConvergence.All(world)), "the documents are equal");
        DocumentConvergence.CheckEqual(world, DocumentConvergence.All(world));
        script.Until(
            () => DocumentConvergence.IsSilent(world, DocumentConvergence.All(world)), "equal documents fall silent",
            120 * Script.Second);
        Assert.InRange(world.Documents.Acknowledged, 500, long.MaxValue);
        Assert.InRange(world.Monitors.Documents.Promises.Copied, 50, long.MaxValue);
        Assert.InRange(world.Monitors.Documents.Promises.Reached, 50, long.MaxValue);
        Assert.InRange(world.Monitors.Documents.Receipts.Unchanged, 50, long.MaxValue);
        Assert.InRange(world.Monitors.Documents.Removals.Gone, 50, long.MaxValue);
        Assert.InRange(world.Monitors.Documents.Cuts.Cuts, 3, long.MaxValue);
        Assert.InRange(world.Monitors.Documents.Sequences.Acknowledged, 100, long.MaxValue);
        Assert.InRange(world.Monitors.Documents.Sequences.CheckedWithHistory, 10, long.MaxValue);
    }

    public static TheoryData<int> Seeds => [.. Enumerable.Range(3, 23)];

    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(1)]
    [InlineData(2)]
    public void TheFirstDrawnWorlds_BreakNoRule(int seed) => DrawnWorlds_BreakNoRule(seed);

    [Theory]
    [Trait("Category", "Slow")]
    [MemberData(nameof(Seeds))]
    public void DrawnWorlds_BreakNoRule(int seed)
    {
        long faultsNs = (seed % 2 == 0 ? 20 : 10) * SimulatorOptions.Second;
        SeedResult result = Simulator.Run(new() { Seed = (ulong)seed, FaultsNs = faultsNs, HasDocument = true });
        Assert.True(result.Failure is null, $"{result.Failure}");
    }

    /// <summary>Replica 4 discards a corrupt log, restarts, and then cannot reach the control group.</summary>
    [Fact]
    [Trait("Category", "Slow")]
    public void ADiscardedDocument_ReusesNoDotAfterARestart()
    {
        SeedResult result = Simulator.Run(
            new() { Seed = 31771345396571, FaultsNs = 20 * SimulatorOptions.Second, HasDocument = true });
        Assert.True(result.Failure is null, $"{result.Failure}");
    }
}
