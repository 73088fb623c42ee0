using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Simulation.Byzantine;
using Xunit;
using LogFormat = CoreEngine.IO.Log.LogFormat;

namespace CoreEngine.Simulation.Tests.Byzantine;

/// <summary>What an honest replica stores, logs and requests because of a faulty member.</summary>
public sealed class FaultyPeerTests
{
    [Fact]
    public void Bft_A02_EvidenceSurvivesRestartsAndTheDeletionOfItsSegment()
    {
        using ByzantineWorld world = Bft.Start(new ByzantineOptions
        {
            Members = 7,
            Faulty = [6, 7],
            Snapshots = WorldOptions.NoSnapshots with { LogBytes = 256 * 1024, KeptLogBytes = 0 },
        });
        SignTwoBatches(world, 7);
        SignTwoBatches(world, 6);
        byte[][] exported = [.. world[2].Group.Evidence.Select(evidence => evidence.ToBytes())];
        Assert.Equal(2, exported.Length);
        for (int i = 0; world[2].Disk.Find(LogFormat.SegmentName(LogFormat.FirstSegment)) is not null; i++)
        {
            Assert.InRange(i, 0, 100);
            world.Commit(2, padding: 100_000);
            world.RunFor(100 * Bft.Millisecond);
        }

        world[2].Crash(losesPower: true);
        world[2].Start();
        Assert.Equal(exported, world[2].Group.Evidence.Select(evidence => evidence.ToBytes()));
        world.CommitEverywhere();
        SignTwoBatches(world, 7);
        Assert.Equal([7u, 6u], world[2].Group.Evidence.Select(evidence => evidence.Replica));
    }

    [Fact]
    public void Bft_T21_IdentityNoticesCannotFloodTheLog()
    {
        using ByzantineWorld world = Bft.Start(4);
        List<string> lines = [];
        world.Trace.Writer = lines.Add;
        for (int i = 0; i < 100; i++)
        {
            byte[] identity = new GroupIdentity($"other {i}", 1, isDocument: false).ToBytes();
            world.Deliver(new Forger(world[4]).Create(MessageType.GroupMismatch, 2, identity));
            world.RunFor(20 * Bft.Millisecond);
        }

        Assert.Equal(4, lines.Count(line => line.Contains("identity mismatch", StringComparison.Ordinal)));
    }

    [Fact]
    public void Bft_T15_OneMemberCannotMakeAReplicaAskForSnapshots()
    {
        using ByzantineWorld world = Bft.Start(4);
        int queries = 0;
        world[2].Outgoing = frame =>
        {
            queries += frame.Type == MessageType.SnapshotQuery ? 1 : 0;
            return frame;
        };
        world[4].Outgoing = frame => frame.Type == MessageType.HotStuffStatus
            ? new Frame(frame.Header with { Sequence = ulong.MaxValue }, Forger.Words(ulong.MaxValue))
            : frame;

        world.RunFor(3 * Bft.Second);

        Assert.NotEqual(0, world[2].Lies(MessageType.HotStuffStatus));
        Assert.Equal(0, queries);
    }

    [Fact]
    public void Bft_R03_ARemovedReplicaThatWasDownLearnsOfItFromRestartedMembers()
    {
        using ByzantineWorld world = Bft.Start();
        world[4].Crash();
        Member[] members = [.. world.Replicas[..3].Select(each => each.Member)];
        world.History.Requested.Add([.. members.Select(member => member.Key!)]);
        _ = world[1].Group.ReconfigureAsync(members);
        _ = world.Await(world[2].Group.ReconfigureAsync(members));
        world.CommitEverywhere();
        Array.ForEach(world.Replicas[..3], replica => replica.Crash());

        world.StartAll();
        world.RunUntil(() => world[4].Group.Members.IsRemoved);

        Assert.Equal(2UL, world[4].Status.Epoch);
    }

    private static void SignTwoBatches(ByzantineWorld world, uint liar)
    {
        var forger = new Forger(world[liar]);
        for (ulong i = 0; i < 2; i++)
        {
            byte[] body = Forger.BatchBody(default, Forger.Words(ulong.MaxValue - i));
            byte[] batch = forger.SignBatch(liar, (9UL << BatchHeader.CounterBits) + 2, body);
            world.Deliver(forger.Create(MessageType.HotStuffBatch, 2, batch));
        }
    }
}
