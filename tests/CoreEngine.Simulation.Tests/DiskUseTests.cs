using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Scenarios;
using CoreEngine.Simulation.Monitoring;
using Xunit;

namespace CoreEngine.Simulation.Tests;

/// <summary>
/// Goal: quiet, closed and snapshot-less groups do not pin the log, and releasing them loses nothing. Method: small
/// writes fill segments while replicas lose power during relocation; the monitors compare every applied entry.
/// </summary>
public sealed class DiskUseTests
{
    public static TheoryData<ulong> Seeds => [.. Enumerable.Range(1, 2).Select(static seed => (ulong)seed)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void PowerLossDuringRelocation_LosesNothing(ulong seed)
    {
        using var script = Start(seed, snapshots: seed % 2 == 0);
        World world = script.World;
        var random = new Prng(seed);
        for (int round = 0; round < 8; round++)
        {
            SimulatedReplica victim = world[(uint)random.Between(1, 4)];
            WriteUntil(script, () => victim.Loop!.Shard.Log.Relocation.IsRunning);
            long end = world.Now + random.Between(0, 1L << (int)random.Between(18, 28));
            WriteUntil(script, () => world.Now >= end);
            if (random.Chance(1, 3))
            {
                world.PowerCutAll();
                world.StartAll();
            }
            else
            {
                victim.PowerCut();
                victim.Start();
            }
        }

        ExpectEverythingAfterRestart(script);
        Assert.All(
            world.Replicas.ToArray(), replica => Assert.True(replica.Loop!.Shard.Log.Segments.Oldest.Sequence > 1));
    }

    [Fact]
    public void CorruptCopy_IsRepairedFromOtherReplicas()
    {
        using var script = Start(seed: 1, snapshots: false);
        SimulatedReplica victim = script[2];
        SegmentedLog log = victim.Loop!.Shard.Log;
        WriteUntil(script, () => log.SegmentsDropped > 0);
        Assert.True(log.Index.TryFind(1, 5, out LogExtent piece) && piece.CopiesFrom > 0);
        Assert.True(log.Segments.TryFind(piece.BatchLsn, out SegmentEntry segment));
        victim.PowerCut();
        long offset = LogFormat.FileOffset(segment.Base, piece.BatchLsn) + 1000;
        victim.Disk.Find(LogFormat.SegmentName(segment.Sequence))!.FlipBit(offset * 8);
        victim.Disk.Faults.Harm |= DiskHarm.Rotten;

        victim.Start();
        Assert.True(victim.Runtime.Suffix.Holes.Touches(5, 5));
        script.Until(() => !victim.IsCorrupt, "the entries are fetched");
        ExpectEverythingAfterRestart(script);
        WriteUntil(script, () => victim.Loop!.Shard.Log.Segments.Oldest.Sequence > segment.Sequence);
        ExpectEverythingAfterRestart(script);
    }

    [Fact]
    public void RelocatedEntries_StayTruncatedAfterARestart()
    {
        using var script = Script.Started(new WorldOptions { Seed = 1, HasLocalGroups = true });
        SimulatedReplica old = script[1];
        _ = script.Commit(1);
        script.EntriesOnlyTo();
        script.Append(1, 20);
        script.Cut(1, 2);
        script.Cut(1, 3);
        script.EntriesToAll();
        ulong uncommitted = old.Core.LastIndex;
        for (ulong value = 1; old.Loop!.Shard.Log.SegmentsDropped == 0; value++)
        {
            Assert.InRange(value, 1UL, 5000UL);
            Task<Receipt> write = old.ProposeTo(OtherGroups.Local, value);
            script.Until(() => write.IsCompleted, "the local group writes");
        }

        script.Restart(1);
        Assert.Equal((0UL, uncommitted), (old.Core.Log.BaseIndex, old.Core.LastIndex));
        script.Elect(2);
        _ = script.Commit(2);
        script.Free();
        script.UntilEqual();
        script.Restart(1);
        Assert.InRange(old.Core.LastIndex, 1UL, uncommitted - 1);
        script.UntilEqual();
    }

    [Fact]
    public void FullFollower_KeepsEnoughLogToFreeItself()
    {
        using var script = Script.Started(new WorldOptions { Seed = 1, Snapshots = new SnapshotOptions() });
        SimulatedReplica full = script[2];
        full.Disk.BytesFree = 0;
        WriteUntil(script, () => script[1].Loop!.Shard.Log.Segments.Newest.Sequence > 4);
        Assert.False(full.Loop!.Shard.Log.IsExhausted);
        Assert.True(full.Loop.Shard.Log.IsOnReserve);

        // Space for one segment is enough to go on indefinitely.
        (full.Disk.BytesFree, full.Disk.RecyclesWhenFull) = (script.World.Options.SegmentBytes, true);
        WriteUntil(script, () => full.Loop.Shard.Log.Segments.Newest.Sequence > 6);
        script.UntilEqual();
    }

    [Fact]
    public void Monitor_ReportsADiskThatKeepsGrowing()
    {
        using var script = Start(seed: 1, snapshots: true);
        script[2].Disk.Create("leak").Zero(0, 32 * 1024 * 1024);
        _ = Assert.ThrowsAny<Exception>(() => WriteUntil(script, static () => false));
        Assert.Equal(Monitor.BoundedDisk, script.World.Violation?.Monitor);
    }

    private static Script Start(ulong seed, bool snapshots)
    {
        Script script = Script.Started(new WorldOptions
        {
            Seed = seed,
            Groups = (int)OtherGroups.Neglected,
            NeglectsGroup = true,
            OtherPeriodMs = 50,
            Snapshots = snapshots ? new SnapshotOptions() : WorldOptions.NoSnapshots,
        });
        script.Free();
        script.World.RunFor(3 * Script.Second);
        return script;
    }

    private static void WriteUntil(Script script, Func<bool> condition)
    {
        World world = script.World;
        long deadline = world.Now + (60 * Script.Second);
        for (long next = world.Now; !condition(); world.ThrowIfBroken())
        {
            Assert.True(world.Now < deadline, "the condition was never met");
            if (world.Now >= next)
            {
                _ = world.Leader?.ProposeAsync(world.NextValue());
                next = world.Now + (2 * Script.Millisecond);
            }

            world.Step(next);
        }
    }

    private static void ExpectEverythingAfterRestart(Script script)
    {
        World world = script.World;
        world.CalmOthers();
        foreach (SimulatedReplica replica in world.Replicas)
        {
            do
            {
                ulong[] durable = [.. replica.Others.Select(static other => other.Group.Frontiers.Durable)];
                replica.PowerCut();
                replica.Start();
                Assert.All(
                    replica.Others.Zip(durable), one => Assert.True(one.First.Group.Suffix.LastIndex >= one.Second));
                Assert.All(
                    replica.Others, static other => Assert.Equal(default, other.Group.Core.Status.Repair.PossibleLoss));
            }
            while (replica.Loop!.Find(OtherGroups.Neglected) is null);
        }

        world.RunFor(5 * Script.Second);
        script.UntilEqual();
        Task<Receipt> last = world[1].ProposeTo(OtherGroups.Neglected, (ulong)world.Now);
        script.Until(() => last.IsCompleted, "the neglected group decides");
        Assert.Equal(Outcome.Committed, last.Result.Outcome);
        script.Until(
            () => world.Replicas.ToArray().All(replica =>
                replica.Loop!.Find(OtherGroups.Neglected)!.Frontiers.Applied >= last.Result.Coordinate.Index),
            "every replica applies the whole log");
    }
}
