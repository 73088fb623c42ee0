using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Simulation.Byzantine;
using CoreEngine.Simulation.Hosting;
using Xunit;

namespace CoreEngine.Simulation.Tests.Byzantine;

/// <summary>Progress while validators disagree, and while rotation meets a replica that is down.</summary>
public sealed class LivenessTests
{
    private const int NewKind = 77;

    [Theory]
    [InlineData(0, 1u, new uint[] { 2, 3, 4 }, Outcome.Refused)]
    [InlineData(0, 1u, new uint[] { 3, 4 }, Outcome.Refused)]
    [InlineData(0, 3u, new uint[] { 1, 2 }, Outcome.Refused)]
    [InlineData(1, 1u, new uint[] { 3, 4 }, Outcome.Refused)]
    [InlineData(0, 1u, new uint[] { 4 }, Outcome.Committed)]
    [InlineData(0, 2u, new uint[] { 1 }, Outcome.Committed)]
    public void ACommandThatSomeRejectBlocksOnlyItself(int rounds, uint origin, uint[] rejectors, Outcome expected)
    {
        using ByzantineWorld world = Bft.Start(new ByzantineOptions { RoundsPerLeader = rounds });
        Reject(world, rejectors);
        Assert.Equal(expected, WriteAmongOthers(world, origin).Outcome);
        AssertSettles(world);
    }

    [Fact]
    public void ARejectedCommandIsWithdrawnWhileAnEarlierBatchIsOpen()
    {
        using ByzantineWorld world = Bft.Start();
        Reject(world, 3, 4);
        List<string> log = [];
        world.Trace.Writer = log.Add;
        world[3].Outgoing = world[4].Outgoing =
            static frame => frame.Type is MessageType.HotStuffVote or MessageType.HotStuffTimeout ? null : frame;
        world[2].Outgoing = frame =>
        {
            if (frame.Type == MessageType.HotStuffBatch)
            {
                world[2].Endpoint.Send(frame with { Header = frame.Header with { To = 3 } });
                world[2].Endpoint.Send(frame with { Header = frame.Header with { To = 4 } });
            }

            return frame;
        };
        Task<Receipt> earlier = world.Clients.WriteAsync(world[2]);
        world.RunFor(Bft.Millisecond);
        Task<Receipt> disputed = world.Clients.WriteAsync(world[2], NewKind);
        world.RunFor(100 * Bft.Millisecond);

        Assert.False(earlier.IsCompleted);
        Assert.Contains(log, static line => line.Contains("that replicas 3, 4 reject", StringComparison.Ordinal));
        world[2].Outgoing = world[3].Outgoing = world[4].Outgoing = null;
        Assert.Equal(Outcome.Committed, world.Await(earlier).Outcome);
        Assert.Equal(Outcome.Refused, world.Await(disputed).Outcome);
    }

    [Fact]
    public void OneRejectionAndOneReplicaDownLeaveTheOutcomeUnknown()
    {
        using ByzantineWorld world = Bft.Start();
        Reject(world, 3);
        world[4].Crash();
        world.RunFor(Bft.Second);
        Assert.Equal(Outcome.Unknown, WriteAmongOthers(world, 1).Outcome);
        AssertSettles(world);
    }

    [Fact]
    public void ACommandThatIsRejectedInSilenceBlocksUntilItsDeadline()
    {
        using ByzantineWorld world = Bft.Start();
        Reject(world, 3, 4);
        world[3].Outgoing = world[4].Outgoing = frame => frame.Type == MessageType.HotStuffRejection ? null : frame;
        Assert.Equal(Outcome.Unknown, world.Await(world.Clients.WriteAsync(world[1], NewKind)).Outcome);
        world.Commit(1);
        AssertSettles(world);
    }

    [Fact]
    public void AWithdrawnCommandThatCommitsAfterAllIsReportedAndAppliedOnce()
    {
        using ByzantineWorld world = Bft.Start();
        Reject(world, 4);

        // Replica 3 seems to reject the command, but its delayed vote completes the quorum.
        world[3].Ring.IsHeld = true;
        world[4].Outgoing = frame =>
        {
            if (frame.Type == MessageType.HotStuffRejection)
            {
                world[3].Endpoint.Send(frame with { Header = frame.Header with { From = 3 } });
                world.After(10 * Bft.Millisecond, () => world[3].Ring.IsHeld = false);
            }

            return frame;
        };
        List<string> log = [];
        world.Trace.Writer = log.Add;
        Assert.Equal(Outcome.Committed, WriteAmongOthers(world, 2).Outcome);
        Assert.Contains(log, static line => line.Contains("that replicas 3, 4 reject", StringComparison.Ordinal));
    }

    [Fact]
    public void LeadersStopChangingWhenTheOriginOfARejectedCommandIsGone()
    {
        using ByzantineWorld world = Bft.Start(new ByzantineOptions { Members = 7 });
        Reject(world, 5, 6, 7);
        world[2].Incoming = frame =>
        {
            if (frame.Type == MessageType.HotStuffRejection)
            {
                world.Partition(2);
            }
        };
        _ = world.Clients.WriteAsync(world[2], NewKind);
        world.RunFor(30 * Bft.Second);
        world[2].Crash();
        AssertSettles(world);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(10)]
    public void RotationDoesNotWaitForAReplicaThatIsDown(int rounds)
    {
        using ByzantineWorld world = Bft.Start(new ByzantineOptions { RoundsPerLeader = rounds });
        world[4].Crash();
        world.RunFor(Bft.Second);
        for (int i = 0; i < 40; i++)
        {
            long start = world.Now;
            world.Commit(1);
            Assert.InRange(world.Now - start, 0, 90 * Bft.Millisecond);
        }
    }

    [Fact]
    public void AMemberThatCallsTheLeaderDownCannotEndItsTerm()
    {
        using ByzantineWorld world = Bft.Start(new ByzantineOptions { RoundsPerLeader = 1000 });
        world.Network.Cut(1, 4);
        world.RunFor(Bft.Second);
        _ = world.Clients.WriteAsync(world[4]);
        for (int i = 0; i < 20; i++)
        {
            world.Commit(2);
            world.RunFor(50 * Bft.Millisecond);
        }

        Assert.Equal(1UL, world[2].Status.Term);
    }

    private static void Reject(ByzantineWorld world, params uint[] rejectors) => Array.ForEach(
        rejectors, id => world[id].RejectedLength = CommandEnvelope.Seal(0, new byte[NewKind]).Length);

    /// <summary>Proposes the new kind of command in one batch with others, and more behind it.</summary>
    private static Receipt WriteAmongOthers(ByzantineWorld world, uint origin)
    {
        Task<Receipt> before = world.Clients.WriteAsync(world[origin]);
        Task<Receipt> disputed = world.Clients.WriteAsync(world[origin], NewKind);
        Task<Receipt> after = world.Clients.WriteAsync(world[origin]);
        world.RunFor(Bft.Millisecond);
        Task<Receipt> later = world.Clients.WriteAsync(world[origin]);
        Assert.True(world.Await(world.Clients.ReadAsync(world[origin])).Point.IsGranted);
        Receipt[] others = [world.Await(before), world.Await(after), world.Await(later)];
        Assert.All(others, static receipt => Assert.Equal(Outcome.Committed, receipt.Outcome));
        Assert.Equal(others.OrderBy(static receipt => receipt.Coordinate.Index), others);
        return world.Await(disputed);
    }

    /// <summary>An idle group keeps its term, nobody is accused, and every replica can write.</summary>
    private static void AssertSettles(ByzantineWorld world)
    {
        world.RunFor(2 * Bft.Second);
        ulong term = world[1].Status.Term;
        world.RunFor(20 * Bft.Second);
        Assert.Equal(term, world[1].Status.Term);
        foreach (ByzantineReplica replica in world.Honest.Where(static replica => replica.IsHealthy))
        {
            world.Commit(replica.Id);
            Assert.Empty(replica.Group.Evidence);
            Assert.True(replica.Status.IsVoting);
        }
    }
}
