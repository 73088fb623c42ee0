using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Scenarios;
using CoreEngine.Snapshots;
using Xunit;

namespace CoreEngine.Simulation.Tests;

/// <summary>Goal: replicas whose captures hold up commands take automatic snapshots one at a time, and the wait is
/// bounded. Method: record the virtual time of each replica's first snapshot.</summary>
public sealed class SnapshotScheduleTests
{
    private const long Slot = SnapshotSchedule.SlotNs;
    private const long Tolerance = 200 * Script.Millisecond;

    [Theory]
    [InlineData(3, 0)]
    [InlineData(5, 0)]
    [InlineData(3, 200)]
    public void SnapshotsByAge_AreASlotApart(int replicas, int quiesceAfterMs)
    {
        using Script script = Start(new WorldOptions
        {
            Seed = 1,
            Replicas = replicas,
            QuiesceAfterMs = quiesceAfterMs,
            Snapshots = WorldOptions.NoSnapshots with { Age = TimeSpan.FromSeconds(40) },
        });

        long[] times = FirstSnapshots(script, () => script.World.Step());

        AssertApart(times, Slot - Tolerance);
        Assert.All(times, time => Assert.InRange(time, 39 * Script.Second, (41 * Script.Second) + (replicas * Slot)));
    }

    [Fact]
    public void SnapshotsBySize_AreASlotApart()
    {
        using Script script = Start(
            new() { Seed = 1, Snapshots = WorldOptions.NoSnapshots with { LogBytes = 16_384 } });

        AssertApart(FirstSnapshots(script, () => CommitAndRest(script, 100)), Slot - Tolerance);
    }

    [Fact]
    public void SnapshotsThatFreeTheSharedLog_AreASlotApart()
    {
        using Script script = Start(new WorldOptions
        {
            Seed = 1,
            Groups = 2,
            Snapshots = WorldOptions.NoSnapshots with { LogBytes = 1 << 30 },
        });
        ulong value = 0;

        long[] times = FirstSnapshots(script, () =>
        {
            _ = script[1].ProposeTo(2, ++value);
            bool isEarly = script[1].Loop!.Shard.Log.Segments.Newest.Sequence < 4;
            script.World.RunFor((isEarly ? 5 : 100) * Script.Millisecond);
        });

        AssertApart(times, Slot - Tolerance);
    }

    [Fact]
    public void AFastLog_EndsTheWaitBeforeItHasDoubled()
    {
        SnapshotOptions options = WorldOptions.NoSnapshots with { LogBytes = 8192 };
        using Script quick = Script.Started(new() { Seed = 1, Snapshots = options });
        using Script slow = Start(new() { Seed = 1, Snapshots = options });

        _ = FirstSnapshots(quick, () => quick.Commit(1));
        _ = FirstSnapshots(slow, () => slow.Commit(1));

        ulong trigger = Indexes(quick).Max();
        Assert.All(Indexes(slow), index => Assert.InRange(index, trigger - 2, (2 * trigger) + 4));
        Assert.Equal(3, Indexes(slow).Distinct().Count());
    }

    [Fact]
    public void AShortAge_EndsTheWaitBeforeItHasDoubled()
    {
        using Script script = Start(
            new() { Seed = 1, Snapshots = WorldOptions.NoSnapshots with { Age = TimeSpan.FromSeconds(1) } });

        long[] times = FirstSnapshots(script, () => script.World.Step());

        Assert.InRange(times.Max(), Script.Second, (2 * Script.Second) + Tolerance);
        AssertApart(times, 100 * Script.Millisecond);
    }

    [Fact]
    public void ARequest_DoesNotWaitForASlot()
    {
        using Script script = Start(
            new() { Seed = 1, Snapshots = WorldOptions.NoSnapshots with { Age = TimeSpan.FromSeconds(20) } });
        script.World.RunFor(20 * Script.Second);

        foreach (SimulatedReplica replica in script.World.Replicas)
        {
            Task<SnapshotResult> snapshot = replica.Group.SnapshotAsync().AsTask();
            replica.Nudge();
            script.Until(() => replica.Runtime.Snapshots.Taken == 1, "the snapshot is taken", Tolerance);
            Assert.True(snapshot.Result.IsTaken);
        }
    }

    private static Script Start(WorldOptions options)
    {
        Script script = Script.Started(options);
        foreach (SimulatedReplica replica in script.World.Replicas)
        {
            replica.Runtime.Snapshots.IsCaptureSlow = true;
        }

        return script;
    }

    private static void CommitAndRest(Script script, int milliseconds)
    {
        Assert.Equal(Outcome.Committed, script.Propose(1).Outcome);
        script.World.RunFor(milliseconds * Script.Millisecond);
    }

    /// <returns>Nanoseconds from now, by replica.</returns>
    private static long[] FirstSnapshots(Script script, Action step)
    {
        long start = script.World.Now;
        long[] times = new long[script.World.Replicas.Length];
        while (times.Contains(0))
        {
            Assert.InRange(script.World.Now - start, 0, 120 * Script.Second);
            step();
            for (int i = 0; i < times.Length; i++)
            {
                bool isNew = times[i] == 0 && script.World.Replicas[i].Runtime.Snapshots.Taken > 0;
                times[i] = isNew ? script.World.Now - start : times[i];
            }
        }

        return times;
    }

    private static ulong[] Indexes(Script script) =>
        [.. script.World.Replicas.ToArray().Select(replica => replica.Runtime.Snapshots.LastTaken!.Manifest.Index)];

    private static void AssertApart(long[] times, long gapMin) => Assert.All(
        times.Order().Zip(times.Order().Skip(1)),
        pair => Assert.InRange(pair.Second - pair.First, gapMin, long.MaxValue));
}
