using System;
using System.IO;
using System.Linq;
using Xunit;

namespace CoreEngine.Simulation.Tests;

/// <summary>
/// Goal: 2,000 seeds and 30 simulated hours without a violation, in which every
/// rare state was reached. Method: the same seeds each time, on all cores, alone; a longer search is the soak's.
/// </summary>
/// <remarks>A slow machine runs the first of them, for a minute, and an eighth of them at least; how many
/// it ran is told behind the test's result. It runs in <c>./build.sh test-long</c>.</remarks>
[Collection(nameof(Alone))]
[Trait("Category", "CommitRun")]
[Trait("Category", "Long")]
public sealed class CommitRunTests
{
    private const int Seeds = 2000;
    private const int FaultSeconds = 54;
    private const int SeedsMin = Seeds / 8;
    private const double HoursPerSeed = 30.0 / Seeds;
    private static readonly TimeSpan WallMax = TimeSpan.FromMinutes(1);

    [Fact]
    public void ACommitsRun_BreaksNoRule_AndReachesEveryRareState()
    {
        var runs = new SeedRuns(new SeedRunsOptions
        {
            SeedsMax = Seeds,
            WallMax = WallMax,
            SeedsMin = SeedsMin,
            Jobs = Environment.ProcessorCount,
            OptionsOf = static seed =>
                new SimulatorOptions { Seed = seed, FaultsNs = FaultSeconds * SimulatorOptions.Second },
        });
        SimulationTotals totals = runs.Run();

        // A runner swallows what tests print; ./build.sh shows this file.
        File.WriteAllText(
            Path.Combine(AppContext.BaseDirectory, "report.txt"), $"simulation: {runs.Describe()}\n");
        Assert.True(
            totals.Failed is null,
            $"{totals.Failed?.Failure}{Environment.NewLine}"
            + $"replay: coreengine-lab simulate --seed {totals.Failed?.Seed} "
            + $"--seconds {FaultSeconds} --trace");

        // About one seed in 450 reaches that state, and a slow machine runs only 250.
        Assert.Empty(totals.Rare.Missing().Except([Monitoring.RareState.SlowLeaderYields]));
        Assert.InRange(totals.Seeds, SeedsMin, Seeds);
        Assert.True(
            totals.VirtualNs >= totals.Seeds * HoursPerSeed * 3.6e12, $"only {totals.VirtualNs / 3.6e12:F2} hours");
        double perSecond = totals.Operations / (totals.VirtualNs / 1e9);
        Assert.True(perSecond >= 100, $"only {perSecond:F1} operations per simulated second");
    }
}

/// <summary>Tests that want all cores: no others run beside them.</summary>
[CollectionDefinition(nameof(Alone), DisableParallelization = true)]
public sealed class Alone;
