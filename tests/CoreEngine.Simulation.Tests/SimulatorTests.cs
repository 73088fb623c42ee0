using System;
using System.Collections.Generic;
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

        // Every single one is asked of a suite: coreengine simulate --seeds 500 fails when one is missing.
        Assert.True(totals.Rare.Missing().Count <= 12, string.Join(", ", totals.Rare.Missing()));
        Assert.True(totals.Acknowledged > (long)Seeds * 100, $"only {totals.Acknowledged} acknowledged");
        Assert.True(totals.Reads > (long)Seeds * 20, $"only {totals.Reads} reads granted");
    }

    /// <summary>Every seed that found a bug stays.</summary>
    [Theory]
    [InlineData(186, 10)]
    [InlineData(589, 10)]
    [InlineData(6, 20)]
    [InlineData(9, 54)]
    [InlineData(11, 20)]
    [InlineData(34, 20)]
    [InlineData(40, 20)]
    [InlineData(46, 54)]
    [InlineData(47, 20)]
    [InlineData(59, 20)]
    [InlineData(106, 54)]
    [InlineData(107, 54)]
    [InlineData(181, 54)]
    [InlineData(784, 54)]
    [InlineData(872, 54)]
    [InlineData(892, 54)]
    [InlineData(1039, 54)]
    [InlineData(3187, 20)]
    [InlineData(29623089511983, 30)]
    [InlineData(37318354407797, 30)]
    [InlineData(285765783634, 20)]
    [InlineData(783117735306, 20)]
    [InlineData(1441437766996, 20)]
    [InlineData(2763925639358, 20)]
    [InlineData(4242623981392, 20)]
    [InlineData(4851997868556, 20)]
    [InlineData(8132216931565, 20)]
    [InlineData(15171033329338, 20)]
    [InlineData(16623348765008, 20)]
    [InlineData(17567761229848, 20)]
    [InlineData(213199004889, 20)]
    [InlineData(2172833737739, 20)]
    [InlineData(4778350513889, 20)]
    [InlineData(89253066136, 20)]
    [InlineData(300297731850, 20)]
    [InlineData(1029756382299, 20)]
    [InlineData(2724284903487, 20)]
    public void SeedsThatFoundABug_PassNow(ulong seed, int seconds)
    {
        SeedResult result = Simulator.Run(new SimulatorOptions { Seed = seed, FaultsNs = seconds * Second });
        Assert.True(result.Failure is null, $"{result.Failure}");
    }

    [Fact]
    public void TheSameSeed_GivesTheSameHash()
    {
        foreach (ulong seed in TwiceSeeds)
        {
            SeedResult first = Simulator.Run(new SimulatorOptions { Seed = seed, FaultsNs = 4 * Second });
            SeedResult second = Simulator.Run(new SimulatorOptions { Seed = seed, FaultsNs = 4 * Second });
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
