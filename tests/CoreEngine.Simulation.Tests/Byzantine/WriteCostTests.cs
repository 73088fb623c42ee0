using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO.Log;
using CoreEngine.Simulation.Byzantine;
using Xunit;

namespace CoreEngine.Simulation.Tests.Byzantine;

/// <summary>What a HotStuff replica writes for a command or a probe, and that commands stored once survive.</summary>
public sealed class WriteCostTests
{
    private const int Large = 30_000;

    private static readonly ByzantineOptions NoCheckpoints = new() { DigestEvery = 1 << 20 };

    [Fact]
    public void Commands_in_a_row_take_two_writes_each_and_the_last_is_written_soon()
    {
        using ByzantineWorld world = Bft.Start(NoCheckpoints);
        Settle(world);
        SegmentedLog log = world[1].Loop.Shard.Log;
        ulong before = log.BatchesDurable;

        Commit(world, 20, 0);
        world.RunFor(20 * Bft.Millisecond);

        Assert.InRange(log.BatchesDurable - before, 40UL, 41UL);
        Assert.All(world.Replicas, it => Assert.Equal(it.Group.Frontiers.Committed, it.Group.Frontiers.Durable));
    }

    [Fact]
    public void A_large_command_is_written_once()
    {
        using ByzantineWorld world = StartWithReferences(NoCheckpoints);
        ulong[] before = [.. world.Replicas.Select(it => it.Loop.Shard.Log.DurableEnd)];

        Commit(world, 5, 100_000);
        world.RunFor(20 * Bft.Millisecond);

        Assert.All(world.Replicas, it =>
            Assert.InRange(it.Loop.Shard.Log.DurableEnd - before[it.Id - 1], 500_000UL, 575_000UL));
    }

    [Fact]
    public void Large_commands_are_replayed_and_served_from_disk_across_segments()
    {
        using ByzantineWorld world = StartWithReferences(NoCheckpoints);
        world[4].Crash();
        Commit(world, 60, Large);
        Settle(world);
        foreach (ByzantineReplica replica in world.Replicas[..3])
        {
            ulong last = replica.Group.Frontiers.Committed;
            replica.Crash(losesPower: true);
            replica.Start();
            Assert.Equal(last, replica.Group.Frontiers.Committed);
            replica.Group.Runtime.Suffix.ReleaseBuffers();
            Assert.True(replica.Group.Runtime.Suffix.FirstCached > last);
        }

        world[4].Start();

        world.RunUntil(() => world.Replicas.All(it => it.Machine.Entries.Count == world.History.Entries.Count));
    }

    [Fact]
    public void A_cursor_reads_each_entry_wherever_it_starts()
    {
        using ByzantineWorld world = StartWithReferences(NoCheckpoints);
        Commit(world, 8, Large);
        Settle(world);

        AssertReadable(world, world[2]);
    }

    [Fact]
    public void A_command_whose_block_is_corrupt_is_fetched_again_after_a_restart()
    {
        using ByzantineWorld world = StartWithReferences(NoCheckpoints);
        ByzantineReplica victim = world[4];
        ulong index = CommitAndCorruptBlock(world, victim);

        victim.Crash();
        victim.Start();
        Assert.InRange(victim.Group.Frontiers.Committed, 1UL, index - 1);
        world.CommitEverywhere();
        Settle(world);
        victim.Crash();
        victim.Start();

        Assert.Equal(world[1].Group.Frontiers.Committed, victim.Group.Frontiers.Committed);
        Assert.True(victim.Status.IsVoting);
        world.CommitEverywhere();
    }

    [Fact]
    public void The_scrubber_rewrites_a_command_whose_block_is_corrupt()
    {
        using ByzantineWorld world = StartWithReferences(NoCheckpoints with { ScrubBytesPerSecond = 4 << 20 });
        ByzantineReplica victim = world[4];
        _ = CommitAndCorruptBlock(world, victim);

        world.RunUntil(() => victim.Loop.Shard.Counters.CorruptionsRepaired > 0);
        Settle(world);

        AssertReadable(world, victim);
        victim.Crash();
        victim.Start();
        Assert.Equal(world[1].Group.Frontiers.Committed, victim.Group.Frontiers.Committed);
    }

    [Fact]
    public void A_readiness_probe_writes_nothing_and_fails_without_a_quorum()
    {
        using ByzantineWorld world = Bft.Start(NoCheckpoints);
        Settle(world);
        ulong[] before = [.. world.Replicas.Select(it => it.Loop.Shard.Log.StagedEnd)];

        Assert.All(world.Replicas, it => Assert.True(IsReady(world, it)));
        world[4].Crash();
        Settle(world);
        Assert.True(IsReady(world, world[2]));
        Assert.Equal(before[1], world[2].Loop.Shard.Log.StagedEnd);

        world.Partition(3);
        Settle(world);
        Assert.All(world.Replicas[..3], it => Assert.False(IsReady(world, it)));
    }

    [Fact]
    public void A_replica_that_cannot_catch_up_is_not_ready()
    {
        using ByzantineWorld world = Bft.Start(NoCheckpoints);
        foreach (ByzantineReplica replica in world.Replicas[..3])
        {
            replica.Outgoing = frame =>
                frame.Header.To != 4 || frame.Type == Protocol.MessageType.HotStuffStatus ? frame : null;
        }

        Commit(world, 1, 0);
        Settle(world);
        Assert.False(IsReady(world, world[4]));

        Array.ForEach(world.Replicas, replica => replica.Outgoing = null);
        world.RunFor(5 * Bft.Second);
        Assert.True(IsReady(world, world[4]));
    }

    private static bool IsReady(ByzantineWorld world, ByzantineReplica replica)
    {
        Task<ReadResult> read = replica.Group.ReadAsync(replica.Group.ReadinessRead).AsTask();
        replica.Wake();
        return world.Await(read).IsGranted;
    }

    /// <summary>The first large command is written twice, while the feature bit becomes durable.</summary>
    private static ByzantineWorld StartWithReferences(ByzantineOptions options)
    {
        ByzantineWorld world = Bft.Start(options);
        Commit(world, 1, BlockReferences.SharedBytesMin);
        Settle(world);
        return world;
    }

    /// <summary>Lets reports expire, and the checkpoint that follows a command finish.</summary>
    private static void Settle(ByzantineWorld world) => world.RunFor(3 * Bft.Second);

    private static void Commit(ByzantineWorld world, int commands, int padding)
    {
        for (int i = 0; i < commands; i++)
        {
            _ = world.Commit(1, padding);
        }
    }

    /// <returns>The index of a command that is stored only in the corrupt block.</returns>
    private static ulong CommitAndCorruptBlock(ByzantineWorld world, ByzantineReplica victim)
    {
        SegmentedLog log = victim.Loop.Shard.Log;
        long offset = LogFormat.FileOffset(log.Segments.Newest.Base, log.DurableEnd) + (Large / 2);
        ulong index = world.Commit(1, Large).Coordinate.Index;
        Commit(world, 3, Large);
        world.RunFor(100 * Bft.Millisecond);
        victim.Disk.Find(LogFormat.SegmentName(LogFormat.FirstSegment))!.FlipBit(offset * 8);
        return index;
    }

    private static void AssertReadable(ByzantineWorld world, ByzantineReplica replica)
    {
        for (ulong index = replica.Group.Frontiers.Durable; index > 0; index--)
        {
            using LogCursor cursor = replica.Loop.Shard.Log.TryOpenCursor()!;
            Assert.True(cursor.Seek(1, index));
            ReadOnlySpan<byte> record;
            while (!cursor.TryNext(out _, out record))
            {
                Assert.Equal(CursorState.Pending, cursor.State);
                replica.Wake();
                world.RunFor(Bft.Millisecond);
            }

            Assert.Equal(replica.Group.Runtime.Suffix.Record(index), record);
        }
    }
}
