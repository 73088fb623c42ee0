using System;
using System.Collections.Generic;
using System.Linq;
using Xunit;

namespace CoreEngine.Simulation.Tests;

/// <summary>
/// Goal: no seed breaks a rule or stalls, the rare states are reached, and a seed is one run for ever. Method: a range
/// of drawn worlds; a failure names its seed, which <c>simulate --seed</c> replays.
/// </summary>
public sealed class SimulatorTests
{
    private const long Second = SimulatorOptions.Second;

    private static readonly ulong[] TwiceSeeds = [3, 6, 10];

    [Fact]
    [Trait("Category", "Slow")]
    public void ARangeOfSeeds_BreaksNoRule_AndReachesRareStates()
    {
        const ulong Seeds = 40;
        var totals = new SimulationTotals();
        for (ulong seed = 1; seed <= Seeds; seed++)
        {
            SeedResult result = Simulator.Run(new SimulatorOptions { Seed = seed, FaultsNs = 10 * Second });
            Assert.True(result.Failure is null, $"{result.Failure}");
            totals.Add(result);
        }

        // Every single one is asked of a suite: coreengine-lab simulate --seeds 500 fails when one is missing.
        Assert.True(totals.Rare.Missing().Count <= 12, string.Join(", ", totals.Rare.Missing()));
        Assert.True(totals.Acknowledged > (long)Seeds * 100, $"only {totals.Acknowledged} acknowledged");
        Assert.True(totals.Reads > (long)Seeds * 20, $"only {totals.Reads} reads granted");
    }

    public static TheoryData<int> LongerRuns => [.. Enumerable.Range(101, 37)];

    [Theory]
    [Trait("Category", "Slow")]
    [MemberData(nameof(LongerRuns))]
    public void LongerFaults_BreakNoRule(int seed)
    {
        int seconds = seed % 4 == 0 ? 54 : 20;
        SeedResult result = Simulator.Run(new SimulatorOptions { Seed = (ulong)seed, FaultsNs = seconds * Second });
        Assert.True(result.Failure is null, $"{result.Failure}");
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void GridsAndZoneOutages_BreakNoRule()
    {
        List<World> worlds = [];
        for (ulong seed = 1; seed <= 12; seed++)
        {
            SeedResult result = Simulator.Run(
                new SimulatorOptions { Seed = seed, FaultsNs = 10 * Second, HasZones = true, Plant = worlds.Add });
            Assert.True(result.Failure is null, $"{result.Failure}");
        }

        Assert.Contains(worlds, static it => it.Monitors.Configurations.Newest.GridFailures == 1);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void TheSameSeed_GivesTheSameHash()
    {
        foreach (ulong seed in TwiceSeeds)
        {
            SeedResult first = Simulator.Run(new SimulatorOptions { Seed = seed, FaultsNs = 4 * Second });
            SeedResult second = Simulator.Run(new SimulatorOptions { Seed = seed, FaultsNs = 4 * Second });
            Assert.True(first.Failure is null, $"{first.Failure}");
            Assert.Equal(first.Hash, second.Hash);
            Assert.Equal(first.Events, second.Events);
            Assert.True(first.Events > 500, $"seed {seed} had {first.Events} events only");
        }
    }

    [Fact]
    public void Looking_DoesNotChangeWhatHappens()
    {
        var lines = new List<string>();
        SeedResult silent = Simulator.Run(new SimulatorOptions { Seed = 5, FaultsNs = 2 * Second });
        SeedResult traced = Simulator.Run(
            new SimulatorOptions { Seed = 5, FaultsNs = 2 * Second, Writer = lines.Add });
        Assert.Equal(silent.Hash, traced.Hash);
        Assert.Equal(traced.Events, lines.FindAll(line => !line.Contains("  Said  ", StringComparison.Ordinal)).Count);
    }

    [Fact]
    public void OtherSeeds_GiveOtherHashes()
    {
        SeedResult first = Simulator.Run(new SimulatorOptions { Seed = 1, FaultsNs = Second });
        SeedResult second = Simulator.Run(new SimulatorOptions { Seed = 2, FaultsNs = Second });
        Assert.NotEqual(first.Hash, second.Hash);
    }
}
