using System.Linq;
using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Protocol.Raft;
using CoreEngine.Recovery;
using CoreEngine.Scenarios;
using CoreEngine.Shards;
using Xunit;

namespace CoreEngine.Simulation.Tests;

/// <summary>Delays and failures must not set off work that causes further timeouts.</summary>
public sealed class ThousandsOfGroupsTests
{
    private const int Groups = 2_000;
    private const long Millisecond = Script.Millisecond;
    private const int NeverMs = 600_000;

    [Fact]
    public void ALongRoundTrip_DoesNotBringBackEveryHeartbeat()
    {
        using Script script = Script.Started(
            new WorldOptions { Seed = 1, QuiesceAfterMs = NeverMs, CrowdedGroups = 1 });
        for (long delay = 50 * Millisecond; delay <= 200 * Millisecond; delay += 50 * Millisecond)
        {
            foreach ((uint, uint) link in new (uint, uint)[] { (1, 2), (2, 1), (1, 3), (3, 1) })
            {
                script.World.Network.Delays[link] = delay;
            }

            script.World.RunFor(Script.Second);
        }

        script.Throughout(5 * Script.Second, () => SlowHeartbeats.AreOn(script[1].Core), "heartbeats stay slow");
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void ATurn_SendsNoMoreHeartbeatsThanItCanReceiveRepliesTo()
    {
        using Script script = Started(NeverMs);
        LoopCounters counters = script[1].Loop!.Shard.Counters;
        script[1].PausedUntil = script[2].PausedUntil = script[3].PausedUntil = script.World.Now + Script.Second;
        script.World.RunFor(600 * Millisecond);
        long sent = counters.FramesSent;
        script[1].Turn();
        Assert.InRange(counters.FramesSent - sent, 1, 1_024);

        script[1].PausedUntil = script.World.Now;
        script.World.RunFor(10 * Millisecond);
        Assert.True(counters.FramesSent - sent >= 2 * Groups, "some groups sent no heartbeat");
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(1_000)]
    [InlineData(NeverMs)]
    public void AShortPauseOfTheLeader_LeavesMostGroupsAlone(int quiesceAfterMs)
    {
        using Script script = Started(quiesceAfterMs);
        ulong[] terms = [.. Of(script[2]).Select(static group => group.Core.Status.Term)];
        script[1].PausedUntil = script.World.Now + (400 * Millisecond);
        script.World.RunFor(7 * Script.Second);
        int elections = Of(script[2]).Where((group, i) => group.Core.Status.Term != terms[i]).Count();
        Assert.InRange(elections, 0, Groups / 5);
        Assert.Equal(Groups, Led(script[1]) + Led(script[2]) + Led(script[3]));
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(1_000)]
    [InlineData(NeverMs)]
    public void AllGroupsOfADeadLeader_HaveANewOneWithinThreeSeconds(int quiesceAfterMs)
    {
        using Script script = Started(quiesceAfterMs);
        script[1].Kill();
        script.World.RunFor(3 * Script.Second);
        Assert.Equal(Groups, Led(script[2]) + Led(script[3]));
    }

    /// <summary>Replica 1 leads all groups, which are quiescent if they may be.</summary>
    private static Script Started(int quiesceAfterMs)
    {
        Script script = Script.Started(
            new WorldOptions { Seed = 1, QuiesceAfterMs = quiesceAfterMs, SegmentBytes = 16 * 1024 * 1024 });
        for (uint number = 2; number <= Groups; number++)
        {
            foreach (SimulatedReplica replica in script.World.Replicas)
            {
                Open(replica, number);
            }

            // A log batch holds the records of at most 512 groups.
            script.World.RunFor(number % 100 == 0 ? 10 * Millisecond : 0);
        }

        for (int second = 0; second < 30 && Led(script[1]) < Groups; second++)
        {
            script.World.RunFor(Script.Second);
        }

        script.World.RunFor(2 * Script.Second);
        Assert.Equal(Groups, Led(script[1]));
        script.OnlyCandidate(0);
        return script;
    }

    private static void Open(SimulatedReplica replica, uint number)
    {
        EngineLoop loop = replica.Loop!;
        var request = new GroupRequest(
            $"group-{number}", new JournalMachine(), replica.Runtime.Options with { Group = number });
        var membership = new GroupMembership([1, 2, 3], (number * 4) + replica.Id, replica.Incarnation);
        loop.Add(GroupOpening.Create(
            loop, new GroupRecovery(ShardBuilder.Recoveries).Find(number), request, membership));
        replica.Wake();
    }

    private static GroupRuntime[] Of(SimulatedReplica replica) => replica.Loop!.Groups.ToArray();

    private static int Led(SimulatedReplica replica) => Of(replica).Count(static group => group.IsLeader);
}
