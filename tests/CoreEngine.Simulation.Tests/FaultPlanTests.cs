using CoreEngine.Model;
using CoreEngine.Simulation.Faults;
using Xunit;

namespace CoreEngine.Simulation.Tests;

/// <summary>
/// Goal: a plan is the whole of what was done to a world, and a failing run becomes small and stays the same failure.
/// Method: seeds replayed from their own record and from its text, by hash; lies planted in machines and disks,
/// shrunk.
/// </summary>
public sealed class FaultPlanTests
{
    private const long Second = SimulatorOptions.Second;

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(5)]
    [InlineData(8)]
    [InlineData(11)]
    [InlineData(19)]
    public void ARecordedPlan_ReplaysTheSameRun(ulong seed)
    {
        var options = new SimulatorOptions { Seed = seed, FaultsNs = 5 * Second, IsRecorded = true };
        SeedResult first = Simulator.Run(options);
        FaultPlan plan = Read(PlanText.Write(first.Plan!));
        SeedResult second = Simulator.Run(options with { Plan = plan });
        Assert.True(first.Plan!.Operations.Count > 10);
        Assert.Equal(first.Events, second.Events);
        Assert.Equal(first.Hash, second.Hash);
        Assert.Equal(PlanText.Write(first.Plan), PlanText.Write(second.Plan!));
    }

    [Theory]
    [InlineData("", "line 1")]
    [InlineData("coreengine plan 1\nseed 4", "missing")]
    [InlineData("coreengine plan 1\nseed x", "line 2: 'x' is not a number")]
    [InlineData("coreengine plan 1\n# a remark\nfault 1.0 Melt 2 for 1", "line 3: 'Melt' is not a fault")]
    [InlineData("coreengine plan 1\nfault 1.0 Kill 2", "line 2: the line is not complete")]
    [InlineData("coreengine plan 1\nfault 1.0 Kill 2 for 1 site Nowhere", "'site Nowhere' is not a fault parameter")]
    [InlineData("coreengine plan 1\noperation 1.0+x Read 2", "'1.0+x' is not a time")]
    [InlineData("coreengine plan 1\noperation 1.0 Write 2", "'Write' is not an operation")]
    [InlineData("coreengine plan 1\nswitch on", "'switch' is not a plan keyword")]
    public void BadText_IsRefusedWithItsLine(string text, string words)
    {
        Assert.False(PlanTextReader.TryRead(text, out FaultPlan? plan, out string reason));
        Assert.Null(plan);
        Assert.Contains(words, reason, System.StringComparison.Ordinal);
    }

    [Fact]
    public void AReplicaThatIsNotThere_IsRefused()
    {
        SeedResult run = Simulator.Run(new SimulatorOptions { Seed = 1, FaultsNs = Second, IsRecorded = true });
        string text = PlanText.Write(run.Plan!) + "operation 0.5 Read 9\n";
        Assert.False(PlanTextReader.TryRead(text, out _, out string reason));
        Assert.Contains("not one of", reason, System.StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void AMachineThatForgets_ShrinksToAFewOperations()
    {
        SimulatorOptions options = AForgettingMachine();
        ShrinkResult shrunk = AssertShrinks(options);
        Assert.InRange(shrunk.Plan.Faults.Count, 0, 1);
        Assert.InRange(shrunk.Plan.Operations.Count, 1, 3);
        Assert.True(shrunk.Plan.FaultsNs < 5 * Second);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void DisksThatLie_ShrinkToOnePowerCut()
    {
        var options = new SimulatorOptions
        {
            Seed = 3,
            FaultsNs = 10 * Second,
            Plant = static world => LieEverywhere(world),
        };
        ShrinkResult shrunk = AssertShrinks(options);
        Assert.InRange(shrunk.Plan.Faults.Count, 0, 3);
        Assert.InRange(shrunk.Plan.Operations.Count, 0, 3);
    }

    [Fact]
    public void ASoundSeed_HasNothingToShrink() => Assert.Null(
        Shrinker.Run(new SimulatorOptions { Seed = 1, FaultsNs = Second }, ShrinkBudget.Usual));

    [Fact]
    public void TheBudgetEndsIt()
    {
        SimulatorOptions options = AForgettingMachine();
        ShrinkResult shrunk = Shrinker.Run(options, new ShrinkBudget(3, System.TimeSpan.MaxValue))!;
        Assert.True(shrunk.IsExhausted);
        Assert.Equal(3, shrunk.Runs);
        Assert.NotNull(shrunk.Result.Failure);
    }

    /// <summary>
    /// Regression: replica 2 is down from the first instant and has met nobody when replica 1 comes
    /// back wiped. Nothing is acknowledged before all founders have named their lives to each other.
    /// </summary>
    [Fact]
    public void AWipeThatAPeerCouldNotNotice_ForgetsNothing()
    {
        FaultPlan plan = Read("""
            coreengine plan 1
            seed 8016932184212
            replicas 3
            faults-for 5.97607568
            network loss 0 duplicate 5 delay-min 0.00002 delay-max 0.02 slow 0 slow-max 0.154
            disk write-min 0.00007 write-max 0.00025 read 0.00004
            fault 0 PowerCut 2 for 4.949 site NewSegment
            fault 3.81 PowerCutAll 2 for 1.491 amount 3199789548
            fault 4.165 Isolate 2 for 1.643
            fault 4.272 WipeDisk 1 for 1.56
            operation 1.498 Propose 3 value 479
            operation 4.957 Read 2
            """);
        SeedResult result = Simulator.Run(new SimulatorOptions
        {
            Seed = plan.Seed,
            FaultsNs = plan.FaultsNs,
            Plan = plan,
        });
        Assert.Null(result.Failure);
        Assert.Equal(1, result.Faults[(int)FaultKind.WipeDisk]);
    }

    /// <summary>Regression: a write of replica 3's snapshot fails while a log write is in flight.</summary>
    [Fact]
    public void AFailedSnapshotWrite_StopsTheShardInTheSameTurn()
    {
        FaultPlan plan = Read("""
            coreengine plan 1
            seed 6895474767782
            replicas 3
            faults-for 10.631930922
            network loss 0 duplicate 0 delay-min 0.00002 delay-max 0.002 slow 6 slow-max 0.268
            disk write-min 0.00007 write-max 0.00025 read 0.00004
            core 1 3
            fault 7.375 TakeSnapshot 3 for 1.491
            fault 7.418 FailSync 1 for 2.556 amount 7
            fault 9.154 PowerCutAll 1 for 1.564 amount 961451254
            fault 10.119 MisbehavingApplication 3 for 0.147
            fault 10.604 FailSync 3 for 2.556
            fault 10.63 TakeSnapshot 3 for 2.134
            operation 0.466 Session 3 value 59
            operation 0.573 Session 1 value 60
            operation 0.573 Read 1 value 3
            operation 0.704 Session 1 value 65
            operation 0.704 Read 1 value 3
            operation 0.704 Read 1 value 5
            operation 0.704 Session 1 value 66
            operation 0.704 Session 1 value 67
            """);
        SeedResult result = Simulator.Run(new SimulatorOptions
        {
            Seed = plan.Seed,
            FaultsNs = plan.FaultsNs,
            Plan = plan,
        });
        Assert.Null(result.Failure);
        Assert.Equal(2, result.Faults[(int)FaultKind.FailSync]);
    }

    /// <summary>The first seed in which the value that is forgotten gets as far as a machine.</summary>
    private static SimulatorOptions AForgettingMachine()
    {
        for (ulong seed = 1; seed < 20; seed++)
        {
            var options = new SimulatorOptions
            {
                Seed = seed,
                FaultsNs = 5 * Second,
                Plant = static world => world[2].MachineMaker = static () => new JournalMachine { Forgets = 30 },
            };
            if (Simulator.Run(options).Failure is not null)
            {
                return options;
            }
        }

        throw new InvariantException("nobody takes the value in");
    }

    private static FaultPlan Read(string text)
    {
        Assert.True(PlanTextReader.TryRead(text, out FaultPlan? plan, out string reason), reason);
        return plan!;
    }

    private static void LieEverywhere(World world)
    {
        foreach (SimulatedReplica replica in world.Replicas)
        {
            replica.Disk.IsLying = true;
        }
    }

    /// <summary>The script fails as the whole run did, from its text alone.</summary>
    private static ShrinkResult AssertShrinks(SimulatorOptions options)
    {
        // This project runs at the lowest priority, so only the number of runs is a meaningful limit.
        ShrinkResult? shrunk = Shrinker.Run(options, ShrinkBudget.Usual with { WallMax = System.TimeSpan.MaxValue });
        Assert.NotNull(shrunk);
        Assert.False(shrunk.IsExhausted);
        FaultPlan plan = Read(PlanText.Write(shrunk.Plan));
        SeedResult whole = Simulator.Run(options);
        SeedResult again = Simulator.Run(options with { Plan = plan, FaultsNs = plan.FaultsNs });
        Assert.Equal(whole.Failure!.Monitor.Name, again.Failure?.Monitor.Name);
        Assert.Equal(shrunk.Result.Hash, again.Hash);
        return shrunk;
    }
}
