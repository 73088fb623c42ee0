using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Simulation.Byzantine;
using Xunit;

namespace CoreEngine.Simulation.Tests.Byzantine;

/// <summary>HotStuff replicas on volumes that hold three log segments of 1 MiB.</summary>
public sealed class FullDiskTests
{
    private const int Padding = 30_000;

    [Theory]
    [InlineData(1u, 2u, 3u, 4u)]
    [InlineData(3u, 4u)]
    [InlineData(1u)]
    [InlineData(4u)]
    public void SmallVolumes_AreReclaimedWithoutHelp(params uint[] small)
    {
        using ByzantineWorld world = Start(takesSnapshots: true, small);
        for (int i = 0; i < 30; i++)
        {
            Task<Receipt>[] writes = [.. new int[4].Select(_ => world.Clients.WriteAsync(world[2], Padding))];
            Assert.All(writes, write => Assert.NotEqual(Outcome.Refused, world.Await(write).Outcome));
        }

        AssertAllWrite(world);
        Assert.All(small, id => Assert.NotEqual(0UL, world[id].Loop.Shard.Log.SegmentsDropped));
    }

    [Fact]
    public void AMemberThatFillsUpBeforeItsSnapshot_DownloadsOneOfTheOthers()
    {
        using ByzantineWorld world = Start(takesSnapshots: true, 4);
        world[4].Outgoing = static frame => frame.Type == Protocol.MessageType.HotStuffBatch ? null : frame;
        while (!world[4].Loop.Shard.IsLogFull)
        {
            world.Commit(2, Padding);
        }

        world.RunUntil(() => world[4].Group.Runtime.Snapshots.Installed == 1);
        world[4].Outgoing = null;
        AssertAllWrite(world);
    }

    [Theory]
    [InlineData(3u, 4u)]
    [InlineData(1u, 2u, 3u, 4u)]
    public void WithoutAQuorumThatHasSpace_OnlyASnapshotUsesTheReserve_AlsoAfterARestart(params uint[] small)
    {
        using ByzantineWorld world = Start(takesSnapshots: false, small);
        Receipt receipt;
        do
        {
            receipt = world.Await(world.Clients.WriteAsync(world[1], Padding));
        }
        while (receipt.Outcome == Outcome.Committed);

        Assert.Equal(RefusalCode.LogFull, receipt.Refusal.Code);
        Assert.Contains((uint)receipt.Refusal.First, small);
        Assert.Matches($"^the disk of replica {receipt.Refusal.First} ", receipt.Refusal.Statement);
        Assert.All(world.Replicas, static replica => Assert.True(replica.Loop.Shard.Log.BytesLeft > 1 << 20));

        Array.ForEach(world.Replicas, static replica => replica.Crash());
        world.StartAll();
        world.RunFor(Bft.Second);
        Assert.All(world.Replicas, static replica => Assert.NotEqual(0u, replica.Driver.Reserve.FullReplica));
        Task<SnapshotResult> snapshot = world[3].Group.SnapshotAsync().AsTask();
        world[3].Wake();
        Assert.True(world.Await(snapshot).IsTaken);
        AssertAllWrite(world);
    }

    [Theory]
    [InlineData(false, 3)]
    [InlineData(true, 1)]
    public void AFullLog_LimitsTheOpenBatchesToAMembersShareOfTheReserve(bool isFull, int expected)
    {
        using ByzantineWorld world = Start(takesSnapshots: false, 1, 2, 3, 4);
        while (isFull && !world[2].Loop.Shard.Log.IsFull)
        {
            world.Commit(2, Padding);
        }

        // No batch leaves, so all stay open. Each exceeds the share, a twelfth of a segment.
        world[2].Outgoing = static frame => frame.Type == Protocol.MessageType.HotStuffBatch ? null : frame;
        ulong before = world[2].Driver.Batches.LastCreated;
        var writes = new Task<Receipt>[3];
        for (int i = 0; i < writes.Length; i++)
        {
            writes[i] = world.Clients.WriteAsync(world[2], 3 * Padding);
            world.RunFor(5 * Bft.Millisecond);
        }

        Assert.Equal(expected, (int)(world[2].Driver.Batches.LastCreated - before));
        world[2].Outgoing = null;
        Assert.All(writes, write => Assert.Equal(Outcome.Committed, world.Await(write).Outcome));
    }

    [Fact]
    public void Rotation_DoesNotWaitForAMemberThatTakesNoBlocks()
    {
        using ByzantineWorld world = Start(new ByzantineOptions { RoundsPerLeader = 1 }, takesSnapshots: false, 4);
        while (!world[4].Driver.Writes.IsSuspended)
        {
            world.Commit(1, Padding);
        }

        world.RunFor(Bft.Second);
        for (int i = 0; i < 20; i++)
        {
            long start = world.Now;
            world.Commit(1);
            Assert.InRange(world.Now - start, 0, 90 * Bft.Millisecond);
        }

        Assert.True(world[4].Driver.Writes.IsSuspended);
    }

    [Fact]
    public void AVolumeThatStaysFull_IsProbedEveryTwoSeconds()
    {
        using ByzantineWorld world = Start(takesSnapshots: false);
        world[4].Disk.CapacityBytes = 0;
        while (!world[4].Loop.Shard.Log.IsOutOfSpace)
        {
            world.Commit(1, Padding);
        }

        world.RunFor(5 * Bft.Second);
        long before = world[4].Disk.Overflows;
        world.RunFor(10 * Bft.Second);
        Assert.InRange(world[4].Disk.Overflows - before, 4, 6);

        world[4].Disk.CapacityBytes = null;
        world.RunFor(3 * Bft.Second);
        Assert.False(world[4].Loop.Shard.Log.IsOutOfSpace);
    }

    private static ByzantineWorld Start(bool takesSnapshots, params uint[] small) =>
        Start(new ByzantineOptions(), takesSnapshots, small);

    private static ByzantineWorld Start(ByzantineOptions options, bool takesSnapshots, params uint[] small)
    {
        ByzantineWorld world = Bft.Start(options with
        {
            Snapshots = WorldOptions.NoSnapshots with { LogBytes = takesSnapshots ? 1 << 30 : 0 },
        });
        world.RunUntil(() => world.Replicas.All(static replica => replica.Loop.Shard.Log.SpareSegmentCount == 2));
        foreach (uint id in small)
        {
            (world[id].Disk.BytesFree, world[id].Disk.RecyclesWhenFull) = (0, true);
        }

        return world;
    }

    private static void AssertAllWrite(ByzantineWorld world)
    {
        world.RunUntil(() => world.Replicas.All(static replica => replica.Driver.Reserve.FullReplica == 0));

        // A write ends as Unknown if its replica skips blocks by installing a snapshot.
        world.RunUntil(() => world.Replicas.All(each => each.Machine.Entries.Count == world.History.Entries.Count));
        world.CommitEverywhere();
        Array.ForEach(world.Ids, id => world.Commit(id));
    }
}
