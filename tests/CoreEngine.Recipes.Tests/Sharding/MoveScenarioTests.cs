using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using Xunit;
using static CoreEngine.Recipes.Tests.Sharding.RegisterLoad;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>Split, merge and move under load and faults.</summary>
public sealed class MoveScenarioTests
{
    internal static readonly ShardedStoreOptions TwoRanges = new()
    {
        SliceBytes = 1024,
        InitialRanges = [new(new(default, Key(12)), [1, 2, 3]), new(new(Key(12), null), [2, 3, 4])],
    };

    internal static string Describe(MapState map) => string.Join(
        ' ', map.Owners.Ranges.Select(range => $"{range.Start}:{string.Concat(map.Groups[range.Value].Replicas)}"));

    /// <summary>Waits until the move has ended, the groups own what the map says, and the others are deleted.</summary>
    internal static async Task SettleAsync(TestCluster cluster)
    {
        await cluster.UntilAsync(() => cluster.Map.Move is null && cluster.DataGroups.All(
            group => cluster.Map.Groups.ContainsKey(group.Placement.Group) || group.Deleted.SetEquals(group.Opened)));
        Assert.Equal(0ul, cluster.Map.OutdatedBy);
        Assert.Equal(
            cluster.Map.Owners.Ranges,
            cluster.DataGroups.Aggregate(
                RangeTable<uint>.Empty,
                static (all, group) => all.Combine(group.Data.State.Owned, static (x, y) => x | y)).Ranges);
    }

    [Fact]
    public void Compose_SH01_A_split_under_load_survives_a_leader_killed_at_each_step() =>
        KillAtEachStep(static map => map.SplitAsync(Key(14), 2, [3, 4, 5], default), ":123 k012:234 k014:345");

    [Fact]
    public void Compose_SH02_A_merge_under_load_survives_a_leader_killed_at_each_step() =>
        KillAtEachStep(static map => map.MergeAsync(Key(12), 2, default), ":123");

    [Fact]
    public void Compose_SH03_A_move_under_load_survives_a_leader_killed_at_each_step() =>
        KillAtEachStep(static map => map.MoveAsync(new(default, Key(12)), 0, [1, 4, 5], 2, default), ":145 k012:234");

    [Fact]
    public void A_key_pauses_for_one_slice_and_not_for_the_whole_move()
    {
        var cluster = TestCluster.Costly(1, TwoRanges);
        var load = new RegisterLoad(cluster, keys: 600);
        cluster.Run(async () =>
        {
            await load.FillAsync();
            load.Start(pauseMs: 1);
            TimeSpan start = cluster.Now;
            MapResult moved = await cluster[5].Map.MoveAsync(new(Key(12), null), 0, null, 2, default);
            TimeSpan took = cluster.Now - start;
            await load.StopAndCheckAsync();

            Assert.Equal(MapOutcome.Completed, moved.Outcome);
            Assert.True(load.Slowest < took / 20, $"A request took {load.Slowest}, and the move {took}.");
        });
    }

    [Fact]
    public void Random_moves_with_two_movers_and_a_faulty_network_lose_nothing() => RunRandom(0, 12);

    [Fact]
    [Trait("Category", "Long")]
    public void Random_moves_lose_nothing_over_many_seeds() => RunRandom(12, 500);

    [Fact]
    public void A_run_repeats_exactly() => Assert.Equal(RandomRun(3), RandomRun(3));

    [Fact]
    public void A_write_that_is_retried_after_its_key_moved_takes_effect_once()
    {
        var cluster = new TestCluster(1, TwoRanges);
        var load = new RegisterLoad(cluster);
        cluster.Run(async () =>
        {
            await load.FillAsync();
            TestProcess writer = cluster.NewClient();
            await load.CheckAsync(writer);
            int sent = 0;
            cluster.Intercept = call => call.From != writer || call.Storage is null ? CallFault.None
                : sent++ == 0 ? CallFault.DropReply
                : cluster.Map.Finished.IsEmpty ? CallFault.DropRequest : CallFault.None;
            Task write = load.WriteAsync(writer, 20);
            await cluster.DelayAsync(50);
            _ = await cluster[1].Map.MergeAsync(Key(12), 2, default);
            await write;

            TestGroup owner = cluster.OwnerOf(Key(20))!;
            Assert.Equal(cluster.OwnerOf(Key(0)), owner);
            Assert.True(sent > 1);
            Assert.Equal(2, owner.Data.Store.State.Versions.Chains.Find(Key(20))!.Value.Versions.Count);
        });
    }

    [Fact]
    public void A_move_to_a_group_that_is_down_pauses_nothing_and_can_be_cancelled()
    {
        var cluster = new TestCluster(1, TwoRanges);
        var load = new RegisterLoad(cluster);
        cluster.Run(async () =>
        {
            await load.FillAsync();
            cluster.Create(new Placement(13, [3, 4, 5])).IsDown = true;
            load.Start(pauseMs: 100);
            MapResult stuck = await cluster[1].Map.SplitAsync(Key(14), 2, [3, 4, 5], default);
            MapResult cancelled = await cluster[2].Map.CancelAsync(default);
            await load.StopAndCheckAsync();
            await SettleAsync(cluster);

            Assert.Equal((MapOutcome.InProgress, new(Key(14), null)), (stuck.Outcome, stuck.Map.Moving!.Range));
            Assert.Equal((MapOutcome.Stopped, StoreRefusalCode.Cancelled), (cancelled.Outcome, cancelled.Refusal.Code));
            Assert.Equal(":123 k012:234", Describe(cluster.Map));
            Assert.InRange(load.Slowest.TotalMilliseconds, 0, 20);
        });
    }

    [Fact]
    public void A_freeze_that_arrives_after_the_move_was_cancelled_is_ignored()
    {
        var cluster = new TestCluster(1, TwoRanges);
        var load = new RegisterLoad(cluster);
        cluster.Run(async () =>
        {
            await load.FillAsync();
            int held = 0;
            cluster.Intercept = call =>
                call.Call.Group == 12 && call.Operation == DataOperation.Freeze && ++held > 0 ? CallFault.Hold : 0;
            Task<MapResult> merge = cluster[1].Map.MergeAsync(Key(12), 2, default);
            await cluster.UntilAsync(() => held > 0);
            _ = await cluster[2].Map.CancelAsync(default);
            await cluster.DeliverHeldAsync();

            Assert.Equal(MapOutcome.Stopped, (await merge).Outcome);
            await load.StopAndCheckAsync();
            await SettleAsync(cluster);
        });
    }

    [Fact]
    public void A_move_stops_when_its_target_is_full()
    {
        long thirteenKeys = 13 * VersionTable.SizeOf(Key(0), new byte[100]);
        var cluster = new TestCluster(1, TwoRanges, new StoreLimits { LiveBytesMax = thirteenKeys });
        var load = new RegisterLoad(cluster);
        cluster.Run(async () =>
        {
            await load.FillAsync();
            MapResult merged = await cluster[1].Map.MergeAsync(Key(12), 2, default);

            Assert.Equal((MapOutcome.Stopped, StoreRefusalCode.StoreFull), (merged.Outcome, merged.Refusal.Code));
            Assert.True(merged.Map.Ranges[1].Range.Start > Key(12));
            await load.StopAndCheckAsync();
            await SettleAsync(cluster);
        });
    }

    /// <summary>The operator dies as soon as the move is recorded. Then the mover dies with its nth request in flight,
    /// and the group that it called changes its leader.</summary>
    private static void KillAtEachStep(Func<MapClient, Task<MapResult>> change, string expected)
    {
        int step = 0;
        while (KillAt(step, CallFault.None) && KillAt(step, CallFault.Hold))
        {
            step++;
        }

        Assert.InRange(step, 12, 100);

        bool KillAt(int fatal, CallFault fault)
        {
            var cluster = TestCluster.Costly(fatal, TwoRanges);
            var load = new RegisterLoad(cluster);
            TestProcess mover = cluster[1];
            TestProcess admin = cluster.NewClient();
            int calls = 0;
            cluster.Intercept = call =>
            {
                admin.Clock.IsAlive &= cluster.Map.Move is null;

                // While a new group elects its leader, the mover only repeats earlier steps.
                bool isStep = call.From == mover && cluster.Map.Move is not null
                    && !cluster.DataGroups.Any(static group => group.IsStarting);
                if (!isStep || calls++ != fatal)
                {
                    return CallFault.None;
                }

                cluster.Kill(mover);
                cluster.Groups.GetValueOrDefault(call.Call.Group)?.ChangeLeader();
                cluster.Watch(RestartLaterAsync());
                return fault;
            };
            cluster.Run(async () =>
            {
                await load.FillAsync();
                load.Start(pauseMs: 30);
                _ = change(admin.Map);
                await cluster.UntilAsync(() => !cluster.Map.Finished.IsEmpty);
                await cluster.DeliverHeldAsync();
                await load.StopAndCheckAsync();
                await SettleAsync(cluster);
            });
            Assert.Equal(expected, Describe(cluster.Map));
            return calls > fatal;

            async Task RestartLaterAsync()
            {
                await cluster.DelayAsync(400);
                cluster.Restart(1);
            }
        }
    }

    private static void RunRandom(int first, int count)
    {
        for (int seed = first; seed < first + count; seed++)
        {
            Exception? error = Record.Exception(() => RandomRun(seed));
            Assert.True(error is null, $"Seed {seed}: {error}");
        }
    }

    private static (TimeSpan, ulong) RandomRun(int seed)
    {
        var cluster = TestCluster.Costly(seed, TwoRanges);
        cluster.FaultRate = 0.1;
        var load = new RegisterLoad(cluster);
        Random random = cluster.Random;
        cluster.Run(async () =>
        {
            await load.FillAsync();
            load.Start(pauseMs: 50);
            TestProcess admin = cluster.NewClient();

            // A change can be invalid by chance, and a run must move something.
            for (int round = 0; round < 6 || (round < 12 && cluster.Map.Finished.IsEmpty); round++)
            {
                cluster[(uint)random.Next(1, 6)].ClaimsMap = true;
                Task<MapResult> change = RandomChangeAsync(cluster, admin.Map);
                await cluster.DelayAsync(random.Next(600));
                cluster.Restart((uint)random.Next(1, 6));
                if (random.Next(4) == 0)
                {
                    _ = await cluster.NewClient().Map.CancelAsync(CancellationToken.None);
                }

                _ = await change;
                await cluster.UntilAsync(() => cluster.Map.Move is null);
            }

            await load.StopAndCheckAsync();
            await SettleAsync(cluster);
        });
        Assert.NotEmpty(cluster.Map.Finished);
        return (cluster.Now, cluster.DataGroups.Aggregate(0ul, (sum, it) => sum ^ it.Machine.StateDigest));
    }

    private static Task<MapResult> RandomChangeAsync(TestCluster cluster, MapClient client)
    {
        (MapState map, Random random) = (cluster.Map, cluster.Random);
        KeyRange range = map.Owners.RangeOf(random.Next(map.Owners.Count));
        return random.Next(4) switch
        {
            0 => client.SplitAsync(Key(random.Next(24)), map.Version, null, default),
            1 => client.MergeAsync(range.Start, map.Version, default),
            2 => client.MoveAsync(range, 0, null, map.Version, default),
            _ => client.MoveAsync(range, map.Owners[random.Next(map.Owners.Count)], null, map.Version, default),
        };
    }
}
