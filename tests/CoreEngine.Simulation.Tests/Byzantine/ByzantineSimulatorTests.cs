using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;
using CoreEngine.Simulation.Byzantine;
using CoreEngine.Simulation.Scripting;
using Xunit;

namespace CoreEngine.Simulation.Tests.Byzantine;

/// <summary>Runs a few seeds, and shows that the monitors detect what they are meant to.</summary>
public sealed class ByzantineSimulatorTests
{
    [Fact]
    [Trait("Category", "Slow")]
    public void RandomClusters_PassEveryCheck()
    {
        using var memory = new SimulationMemory();
        RunResult[] results = [.. Enumerable.Range(1, 12).Select(seed => Run((ulong)seed, memory))];
        Assert.All(results, result => Assert.True(result.Failure is null, $"seed {result.Seed}: {result.Failure}"));
        Assert.All(
            ["writes Committed", "writes repeated", "reads", "dishonest frames received", "runs with progress"],
            name => Assert.InRange(results.Sum(result => result.Counts.GetValueOrDefault(name)), 8, long.MaxValue));
        Assert.Contains(results, result => result.Counts.ContainsKey("false read answers"));
        Assert.Equal(results[1].Hash, Run(2, null).Hash);
    }

    [Theory]
    [InlineData(13UL)]
    [InlineData(14UL)]
    public void ARandomCluster_PassesEveryCheck(ulong seed) => Assert.Null(Run(seed, null).Failure);

    [Fact]
    public void TwinsOfTwoOutOfFourMembers_Fork()
    {
        using var world = new ByzantineWorld(new() { Faulty = [1, 2], HasTwins = true });
        world.Partition(1, 2, 3);
        world.StartAll();
        world.Commit(3);
        AssertViolation("agreement", () => world.Commit(4));
    }

    [Fact]
    public void TwinsOfTwoOutOfFourMembers_ServeAStaleRead()
    {
        using var world = new ByzantineWorld(new() { Faulty = [1, 2], HasTwins = true });
        world.Partition(1, 2, 3);
        world.StartAll();
        world.Commit(3);
        AssertViolation("linearizability", () => world.Await(world.Clients.ReadAsync(world[4])));
    }

    [Fact]
    public void ARetryWithoutASession_IsAppliedTwice()
    {
        using ByzantineWorld world = Bft.Start();
        AssertViolation(
            "exactly once", () => world.Await(world.Clients.WriteAsync(world[2], 1, default(EntryIdentity))));
    }

    [Theory]
    [InlineData("false receipt", 1UL, 0UL)]
    [InlineData("honest replica stopped", 0UL, 1UL)]
    public void ABrokenStateMachine_IsReported(string monitor, ulong forgets, ulong throws)
    {
        using var world = new ByzantineWorld(new());
        Array.ForEach(
            world.Replicas, each => each.CreateMachine = () => new() { Forgets = forgets, ThrowsAt = throws });
        world.StartAll();
        AssertViolation(monitor, () => world.Commit(1));
    }

    [Fact]
    public void ADiskThatIgnoresSyncs_MakesAnHonestReplicaEquivocate()
    {
        using var world = new ByzantineWorld(new());
        world.StartAll();
        world.RunFor(100 * Bft.Millisecond);
        world[1].Disk.IsLying = true;
        world[1].Outgoing = frame => frame.Type == MessageType.HotStuffProposal ? null : frame;
        _ = world.Clients.WriteAsync(world[2]);
        world.RunFor(10 * Bft.Millisecond);
        world[1].Crash(losesPower: true);
        world[1].Start();
        AssertViolation("honest equivocation", () => world.Commit(3));
    }

    [Fact]
    public void OperatorsWhoRestoreARotatedKey_AreReported()
    {
        using ByzantineWorld world = Bft.Start();
        Member[] Members() => [.. world.Replicas.Select(static replica => replica.Member)];
        void Change(Member[] members)
        {
            world.History.Requested.Add([.. members.Select(static member => member.Key!)]);
            Array.ForEach(world.Replicas, replica => replica.Group.ReconfigureAsync(members));
            Array.ForEach(world.Replicas, static replica => replica.Wake());
            world.RunFor(Bft.Second);
        }

        Member[] initial = Members();
        world[2].AddKey();
        Change(Members());
        AssertViolation("rotated key returned", () => Change(initial));
    }

    [Fact]
    public void ASmallVolume_HasSpaceAgainOnlyAfterAFileIsDeleted()
    {
        using var memory = new SimulationMemory();
        var disk = new SimulatedDisk(memory.Pages) { CapacityBytes = 8192 };
        disk.Create("old").Zero(0, 8192);
        SimulatedFile next = disk.Create("next");
        Assert.False(disk.TryGrow(next, 1));
        Assert.True(disk.Delete("old"));
        Assert.True(disk.TryGrow(next, 8192));
    }

    private static RunResult Run(ulong seed, SimulationMemory? memory) =>
        ByzantineSimulator.Run(new SimulatorOptions { Seed = seed, FaultsNs = 5 * Bft.Second, Memory = memory });

    private static void AssertViolation(string monitor, Action run) =>
        Assert.StartsWith(monitor, Assert.Throws<ScenarioException>(run).Message, StringComparison.Ordinal);
}
