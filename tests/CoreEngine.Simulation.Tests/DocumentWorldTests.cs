using System;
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

    /// <summary>Each found a bug.</summary>
    [Theory]
    [InlineData(2, 10)]
    [InlineData(6, 10)]
    [InlineData(7, 10)]
    [InlineData(18, 10)]
    [InlineData(35, 10)]
    [InlineData(106, 10)]
    [InlineData(174, 10)]
    [InlineData(227, 10)]
    [InlineData(364, 10)]
    [InlineData(464, 10)]
    [InlineData(579, 10)]
    [InlineData(1274, 10)]
    [InlineData(1390, 10)]
    [InlineData(1705, 10)]
    [InlineData(492651660252, 20)]
    [InlineData(2552035837558, 20)]
    [InlineData(3054025903787, 20)]
    [InlineData(3593003591717, 20)]
    [InlineData(4242470699929, 20)]
    [InlineData(5579391171273, 20)]
    [InlineData(6456943255682, 20)]
    [InlineData(13411550749603, 20)]
    [InlineData(13539058312799, 20)]
    [InlineData(13828303351759, 20)]
    [InlineData(14177501983896, 20)]
    public void SeedsThatFoundABug_PassNow(ulong seed, int seconds)
    {
        SeedResult result = Simulator.Run(
            new SimulatorOptions { Seed = seed, FaultsNs = seconds * SimulatorOptions.Second, HasDocument = true });
        Assert.True(result.Failure is null, $"{result.Failure}");
    }
}
