using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Diagnostics;
using CoreEngine.Model;
using CoreEngine.Model.Modes;
using CoreEngine.Protocol;
using CoreEngine.Simulation.Byzantine;
using Xunit;

namespace CoreEngine.Simulation.Tests.Byzantine;

/// <summary>What the status says about wrong clocks, members that do not vote and dead leaders.</summary>
public sealed class MemberHealthTests
{
    private const ulong NotVoting = 1;
    private const ulong HourAhead = 3_600_000UL << 8;

    [Theory]
    [InlineData(30, "the clock of replica 4 is 30 s fast")]
    [InlineData(-90, "the clock of replica 4 is 90 s slow")]
    public void AWrongClockIsNamedEverywhereUntilItIsCorrected(int seconds, string expected)
    {
        using ByzantineWorld world = Bft.Start();
        world.RunUntil(() => world.Replicas.All(replica => replica.Status.RemainingFaults == 1));
        world[4].WallOffsetNs = seconds * Bft.Second;
        world.RunFor(2 * Bft.Second);
        Assert.All(world.Replicas, replica =>
        {
            Assert.StartsWith(expected, Assert.Single(replica.Group.Problems), StringComparison.Ordinal);
            Assert.Equal(0, replica.Status.RemainingFaults);
            Assert.Equal(ProgressCondition.None, Explain(world, replica.Id).Failing);
        });

        world[3].Crash();
        world.RunFor(2 * Bft.Second);
        Assert.Equal((ProgressCondition.Quorum, -1), (Explain(world, 2).Failing, world[2].Status.RemainingFaults));
        Assert.Contains($"{expected}, replica 3 is unreachable", Explain(world, 2).Statement, StringComparison.Ordinal);

        world[4].WallOffsetNs = 0;
        world.RunUntil(() => world[2].Group.Problems.Count == 0);
        world.CommitEverywhere();
    }

    [Theory]
    [InlineData(NotVoting, "replica 1 does not vote.")]
    [InlineData(HourAhead, "the clock of replica 1 is 3600 s fast.")]
    [InlineData(ulong.MaxValue - 1, "the clock of replica 1 is ")]
    public void ALyingLeaderDiscreditsOnlyItself(ulong lie, string expected)
    {
        using ByzantineWorld world = Bft.Start(1);
        world[1].Outgoing = frame => frame.Type != MessageType.HotStuffStatus ? frame : frame with
        {
            Header = frame.Header with { Term = lie > HourAhead ? lie : frame.Header.Term + lie },
        };
        world.RunFor(3 * Bft.Second);

        Assert.All(world.Honest, replica =>
        {
            Assert.StartsWith(expected, Assert.Single(replica.Group.Problems), StringComparison.Ordinal);
            Assert.Equal(ProgressCondition.None, Explain(world, replica.Id).Failing);
            Assert.Equal((1u, 0), (replica.Group.Status.Leader, replica.Status.RemainingFaults));
        });
        ulong height = world[2].Status.Height;
        world.RunFor(3 * Bft.Second);
        Assert.Equal(height, world[2].Status.Height);
    }

    [Fact]
    public void AGroupIsDegradedUntilItsNewLeaderHasACertifiedBlock()
    {
        using ByzantineWorld world = Bft.Start();
        world.RunUntil(() => world[3].Group.Status.Mode == Mode.Target);
        world[1].Crash();
        world.RunUntil(() => world[3].Group.Status.Mode == Mode.Degraded);
        Assert.Equal(2u, world[3].Group.Status.Leader);
        world.RunUntil(() => world[3].Group.Status.Mode == Mode.Target);

        Receipt receipt = world.Commit(3);
        Assert.Equal(Contract.HotStuff, world[3].Group.Contract);
        Assert.Equal(world[3].Group.Contract.Fingerprint(), receipt.Certificate.Contract);
    }

    [Fact]
    public void AFullDiskUsesUpAToleratedFault()
    {
        using ByzantineWorld world = Bft.Start();
        world[4].Disk.BytesFree = 0;
        for (int i = 0; i < 100 && !world[4].Loop.Shard.IsLogFull; i++)
        {
            world.Commit(2, padding: 100_000);
        }

        world.RunUntil(() => world.Replicas.All(replica => replica.Status.RemainingFaults == 0));
        world[4].Disk.BytesFree = long.MaxValue;
        world.RunUntil(() => world.Replicas.All(replica => replica.Status.RemainingFaults == 1));
    }

    [Fact]
    public void MembersThatDoNotVoteAreNoQuorum()
    {
        using ByzantineWorld world = Bft.Start();
        world[3].Driver.Consensus.Core.StopVoting();
        world[4].Driver.Consensus.Core.StopVoting();
        world.RunFor(2 * Bft.Second);

        Assert.False(world[1].Driver.Links.HasQuorum);
        Assert.Equal(ProgressCondition.Quorum, Explain(world, 1).Failing);
        Assert.StartsWith(
            "replica 3 does not vote, replica 4 does not vote", Explain(world, 1).Statement, StringComparison.Ordinal);
        IReadOnlyList<PeerStatus> peers = world.Await(world[1].Group.GetPeersAsync());
        Assert.Equal([true, false, false], peers.Select(peer => peer.IsVoting));
    }

    [Fact]
    public void TheStatusNeverDeniesAQuorumThatAdmitsProposals()
    {
        using var world = new ByzantineWorld(new ByzantineOptions());
        world[1].Start();
        world[2].Start();
        for (int round = 0; round < 3; round++)
        {
            world.RunUntil(() => Explain(world, 1).Failing == ProgressCondition.Quorum);
            Assert.Equal(RefusalCode.TooFewReachable, world.Await(world.Clients.WriteAsync(world[1])).Refusal.Code);
            world[3].Start();
            world.RunUntil(() => world[1].Driver.Links.HasQuorum);
            Assert.Equal((ProgressCondition.None, 0), (Explain(world, 1).Failing, world[1].Status.RemainingFaults));
            world.CommitEverywhere();
            world[3].Crash();
        }
    }

    [Fact]
    public void AProposalIsRefusedOnceAClosedLinkHasCostTheQuorum()
    {
        using ByzantineWorld world = Bft.Start();
        world[3].Crash();
        world[4].Crash();
        world.RunUntil(() => world[1].Driver.Links.Peers.Count == 1);

        Assert.Equal(RefusalCode.TooFewReachable, world.Await(world.Clients.WriteAsync(world[1])).Refusal.Code);
    }

    [Fact]
    public void AnIdleGroupReplacesADeadLeaderAndStopsNamingIt()
    {
        using ByzantineWorld world = Bft.Start();
        world.RunFor(2 * Bft.Second);
        world[1].Crash();
        world.RunUntil(() => world[3].Group.Status.Leader != 1, Bft.Second);
        world.RunUntil(() => world.Replicas[1..].All(replica => replica.Group.Status.Leader == 2), 2 * Bft.Second);
        Assert.Equal(0, world[3].Status.RemainingFaults);
    }

    private static ProgressReport Explain(ByzantineWorld world, uint replica) =>
        StallExplainer.Explain(world[replica].Group.Runtime.Context, world.Now);
}
