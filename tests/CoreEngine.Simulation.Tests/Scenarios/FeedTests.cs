using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;
using CoreEngine.Scenarios;
using Xunit;

namespace CoreEngine.Simulation.Tests.Scenarios;

/// <summary>Goal: a change feed shows what the state machine saw, from any position and whatever happens to the log.
/// Method: scripted worlds in which consumers rebuild the journal, which must equal the replicas'.</summary>
public sealed class FeedTests
{
    private static readonly SnapshotOptions Manual = WorldOptions.NoSnapshots with { KeptLogBytes = 0 };

    [Fact]
    public Task Compose_CF01_A_consumer_resumes_at_every_position_on_any_replica() =>
        RunAsync(Manual with { RetainBytes = 1 << 20 }, static script =>
        {
            // The snapshots cover the first duplicates, so a restart does not replay the sessions that suppressed them.
            WriteWithDuplicates(script, 1, 4);
            script.Elect(2);
            WriteWithDuplicates(script, 2, 3);
            SnapshotAll(script);
            WriteWithDuplicates(script, 2, 3);
            FeedConsumer whole = new FeedConsumer(script).ReadToEnd(2);
            Assert.Equal(script[2].Machine.Entries, whole.Entries);
            ResumeEverywhere(script, whole);

            script.World.PowerCutAll();
            script.World.StartAll();
            script.Elect(3);
            script.UntilEqual();
            ResumeEverywhere(script, whole);
        });

    [Fact]
    public Task Compose_CF02_Trimming_passes_a_slow_consumer_which_gets_a_snapshot() =>
        RunAsync(Manual, static script =>
        {
            WriteWithDuplicates(script, 1, 2);
            FeedConsumer slow = new FeedConsumer(script).Open(1);
            FeedConsumer live = new FeedConsumer(script).Open(1);
            slow.Take(1);
            for (int round = 0; round < 3; round++)
            {
                live.CatchUp();
                WriteWithDuplicates(script, 1, 2);
                ulong index = SnapshotScenarios.Snapshot(script, 1).Index;
                Assert.Equal(index, script[1].Group.Frontiers.Trimmed);
            }

            live.CatchUp();
            script.World.RunFor(3 * Script.Second);
            WriteWithDuplicates(script, 1, 2);
            slow.CatchUp();
            Assert.Equal((1, 0), (slow.Snapshots, live.Snapshots));
        });

    [Fact]
    public Task Compose_CF03_A_feed_continues_through_a_leader_change_and_a_snapshot_install() =>
        RunAsync(Manual, static script =>
        {
            FeedConsumer[] consumers = [.. new uint[] { 1, 2, 3 }.Select(id => new FeedConsumer(script).Open(id))];
            WriteWithDuplicates(script, 1, 3);
            Array.ForEach(consumers, static consumer => consumer.CatchUp());
            script.World.Network.Isolate(1);
            script.Elect(2);
            script.CommitMany(2, count: 5);
            _ = SnapshotScenarios.Snapshot(script, 2);
            _ = script.Commit(2);
            script.World.Network.Heal();
            script.UntilEqual();
            Assert.Equal(1, script[1].Runtime.Snapshots.Installed);
            WriteWithDuplicates(script, 2, 3);
            Array.ForEach(consumers, static consumer => consumer.CatchUp());
            Assert.Equal(1, consumers[0].Snapshots);
        });

    [Fact]
    public Task Compose_CF04_A_consumer_slower_than_the_log_delays_nothing_and_misses_nothing() =>
        RunAsync(Manual with { LogBytes = 64 * 1024, RetainBytes = 64 * 1024 }, static script =>
        {
            FeedConsumer slow = new FeedConsumer(script).Open(2);
            FeedConsumer dropped = new FeedConsumer(script).Open(2);
            _ = script.Commit(1);
            dropped.Take(1);
            for (int round = 0; round < 24; round++)
            {
                Task<Receipt>[] receipts =
                    [.. Enumerable.Range(0, 400).Select(_ => script[1].ProposeAsync(script.World.NextValue()))];
                script.Until(() => receipts[^1].IsCompleted, "a burst commits", Script.Second);
                slow.Take(20);

                // The feed forgets its recent batches, so that the consumer has to read the disk.
                script.World.RunFor(round % 8 == 7 ? 3 * Script.Second : 0);
            }

            script.UntilEqual();
            FrontierValues frontiers = script[2].Group.Frontiers;
            Assert.InRange(frontiers.Applied - frontiers.Trimmed, 1000UL, 4000UL);
            Assert.True(frontiers.Trimmed > slow.Position.Index, $"{frontiers} waits for {slow.Position}");
            slow.CatchUp();
            Assert.True(slow.Snapshots > 0);
        });

    [Fact]
    [Trait("Category", "Slow")]
    public Task Compose_CF06_An_entry_that_is_not_committed_is_never_shown() =>
        RunAsync(Manual, static script =>
        {
            FeedConsumer consumer = new FeedConsumer(script).Open(1);
            _ = script.Commit(1);
            consumer.CatchUp();
            script.EntriesOnlyTo();
            script.Append(1, 3);
            var lost = new FeedPosition(1, script[1].Core.Term, script[1].Core.LastIndex);
            script.Throughout(
                100 * Script.Millisecond, () => !consumer.Poll() && consumer.Entries.Count == 1, "nothing is shown");
            Assert.Single(new FeedConsumer(script).ReadToEnd(1).Entries);

            script.World.Network.Isolate(1);
            script.EntriesToAll();
            script.Elect(2);
            script.World.Network.Heal();
            WriteWithDuplicates(script, 2, 3);
            consumer.CatchUp();

            // The overwritten entries are still in the segment, before those that replaced them.
            script.World.RunFor(3 * Script.Second);
            Assert.Equal(consumer.Entries, new FeedConsumer(script).ReadToEnd(1).Entries);
            Assert.Equal(RefusalCode.ForeignFeedPosition, RefusalOf(script, lost, 1).Code);
        });

    [Fact]
    public Task A_replica_that_is_behind_catches_up_and_a_future_position_is_refused() =>
        RunAsync(Manual, static script =>
        {
            script.World.Network.Isolate(3);
            FeedPosition position = script.Commit(1).Coordinate;
            Assert.Equal(RefusalCode.NotReached, RefusalOf(script, position, 3).Code);

            Receipt next = script.Commit(1);
            script.World.Network.Heal();
            FeedConsumer consumer = new FeedConsumer(script, position).Open(3);
            consumer.Take(1);
            Assert.Equal(next.Coordinate.Index, consumer.Position.Index);
            Assert.Equal(
                new Refusal(RefusalCode.FutureFeedPosition, 99, next.Coordinate.Index),
                RefusalOf(script, position with { Index = 99 }, 3));
        });

    [Fact]
    public Task An_entry_whose_verdict_is_unknown_is_replaced_by_the_snapshot() =>
        RunAsync(WorldOptions.NoSnapshots, static script =>
        {
            // The log is kept for a member that is down. Without retention the verdicts are not stored.
            script[3].Kill();
            Receipt first = script.Commit(1);
            _ = script.Commit(1);
            WriteWithDuplicates(script, 1, 2);
            _ = SnapshotScenarios.Snapshot(script, 1);
            script.Restart(1);
            script.Elect(1);
            WriteWithDuplicates(script, 1, 2);
            FeedConsumer consumer = new FeedConsumer(script, first.Coordinate).ReadToEnd(1);
            Assert.Equal(first.Coordinate.Index + 1, consumer.Positions[0].Index);
            Assert.Equal(1, consumer.Snapshots);
            Assert.Equal(script[1].Machine.Entries, consumer.Entries);
        });

    [Fact]
    public Task Entries_expire_by_age_in_an_idle_group_and_a_restart_does_not_extend_it() =>
        RunAsync(Manual with { RetainFor = TimeSpan.FromSeconds(20) }, static script =>
        {
            ulong old = script.Commit(1).Coordinate.Index;
            script.World.RunFor(10 * Script.Second);
            ulong young = script.Commit(1).Coordinate.Index;
            _ = SnapshotScenarios.Snapshot(script, 1);
            script.Restart(1);
            script.Elect(1);
            script.Throughout(6 * Script.Second, () => script[1].Group.Frontiers.Trimmed < old, "both are retained");
            script.Until(() => script[1].Group.Frontiers.Trimmed == old, "the old entry expires", 5 * Script.Second);
            script.Throughout(9 * Script.Second, () => script[1].Group.Frontiers.Trimmed == old, "one is retained");
            script.Until(() => script[1].Group.Frontiers.Trimmed == young, "the other expires", 2 * Script.Second);
        });

    [Fact]
    public Task Entries_expire_by_age_after_a_leaders_clock_was_years_ahead() =>
        RunAsync(Manual with { RetainFor = TimeSpan.FromSeconds(5) }, static script =>
        {
            script[1].WallOffsetNs = 10L * 365 * 86_400 * Script.Second;
            _ = script.Commit(1);
            script[1].WallOffsetNs = 0;
            ulong last = script.Commit(1).Coordinate.Index;
            script.UntilEqual();
            SnapshotAll(script);
            IEnumerable<ulong> trimmed = new uint[] { 1, 2, 3 }.Select(id => script[id].Group.Frontiers.Trimmed);
            script.Throughout(3 * Script.Second, () => trimmed.Max() < last, "the entry is retained");
            script.Until(() => trimmed.Min() == last, "it expires everywhere", 4 * Script.Second);
        });

    [Fact]
    [Trait("Category", "Slow")]
    public Task Consumers_that_move_between_replicas_miss_nothing_under_random_faults() =>
        RunAsync(Manual with { LogBytes = 4096, RetainBytes = 8192 }, static script =>
        {
            var random = new Prng(script.World.Options.Seed);
            FeedConsumer[] consumers = [.. Enumerable.Range(0, 4).Select(_ => new FeedConsumer(script))];
            uint leader = 1;
            for (int round = 0; round < 30; round++)
            {
                FeedConsumer consumer = consumers[int.Min((int)random.Between(0, 8), 3)];
                consumer.Open((uint)random.Between(1, 4));
                WriteWithDuplicates(script, leader, (ulong)random.Between(1, 12));
                consumer.Take(1);
                if (random.Chance(1, 2))
                {
                    consumer.CatchUp();
                }

                consumer.Abandon();
                script[leader = (uint)random.Between(1, 4)].PowerCut();
                script[leader].Start();
                script.Elect(leader);
                script.UntilEqual();
            }

            Assert.All(consumers, consumer => Assert.Equal(script[1].Machine.Entries, consumer.ReadToEnd(1).Entries));
        });

    /// <summary>Under the test runner's scheduler, the consumers would continue on other threads.</summary>
    private static Task RunAsync(SnapshotOptions snapshots, Action<Script> scenario) => Task.Run(() =>
        Play.Seeds(2, seed =>
        {
            using Script script = Script.Started(new WorldOptions { Seed = seed, Snapshots = snapshots });
            scenario(script);
        }));

    /// <summary>Commits plain commands and session commands, each of the latter twice.</summary>
    private static void WriteWithDuplicates(Script script, uint leader, ulong count)
    {
        Task<Receipt> opened = SimulatedSessions.ControlAsync(script[leader], SessionControl.Open, 0, 5000);
        script.Until(() => opened.IsCompleted, "the session opens");
        for (ulong sequence = 1; sequence <= count; sequence++)
        {
            ulong value = script.World.NextValue();
            for (int copy = 0; copy < 2; copy++)
            {
                Task<Receipt> receipt =
                    script.World.Sessions.ProposeAsync(script[leader], opened.Result.Coordinate.Index, sequence, value);
                script.Until(() => receipt.IsCompleted, "the command commits");
                Assert.Equal((Outcome.Committed, copy == 1), (receipt.Result.Outcome, receipt.Result.IsRepeat));
            }

            _ = script.Commit(leader);
        }

        script.UntilEqual();
    }

    private static void SnapshotAll(Script script)
    {
        for (uint replica = 1; replica <= 3; replica++)
        {
            Assert.True(SnapshotScenarios.Snapshot(script, replica).IsTaken);
        }
    }

    /// <summary>From each item's position, and from each index, including those of hidden entries.</summary>
    private static void ResumeEverywhere(Script script, FeedConsumer whole)
    {
        IEnumerable<FeedPosition> indexes =
            Enumerable.Range(0, (int)whole.Position.Index + 1).Select(static i => new FeedPosition(1, 0, (ulong)i));
        uint turn = 0;
        foreach (FeedPosition position in whole.Positions.Concat(indexes))
        {
            FeedConsumer rest = new FeedConsumer(script, position).ReadToEnd(1 + (turn++ % 3));
            Assert.Equal(whole.Entries.Where(entry => entry.Index > position.Index), rest.Entries);
            Assert.Equal(whole.Positions.Where(item => item.Index > position.Index), rest.Positions);
        }
    }

    private static Refusal RefusalOf(Script script, FeedPosition position, uint replica) =>
        Assert.Throws<FeedException>(() => new FeedConsumer(script, position).ReadToEnd(replica)).Refusal;
}
