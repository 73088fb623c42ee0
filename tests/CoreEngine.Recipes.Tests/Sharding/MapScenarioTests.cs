using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using Xunit;
using static CoreEngine.Recipes.Tests.Sharding.MoveScenarioTests;
using static CoreEngine.Recipes.Tests.Sharding.RegisterLoad;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>Stale clients, operators, and a map that is down or rolled back.</summary>
public sealed class MapScenarioTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Compose_SH04_A_client_that_missed_ten_changes_recovers(bool isMapDown)
    {
        var cluster = new TestCluster(4, TwoRanges);
        var load = new RegisterLoad(cluster);
        cluster.Run(async () =>
        {
            await load.FillAsync();
            TestProcess stale = cluster.NewClient();
            await load.CheckAsync(stale);
            for (int change = 0; change < 10; change++)
            {
                KeyRange range = cluster.Map.Owners.RangeOf(change % cluster.Map.Owners.Count);
                MapResult changed = await (change % 2 == 0
                    ? cluster[2].Map.SplitAsync(Key(change + 1), cluster.Map.Version, null, default)
                    : cluster[2].Map.MoveAsync(range, 0, null, cluster.Map.Version, default));
                Assert.Equal(MapOutcome.Completed, changed.Outcome);
            }

            await SettleAsync(cluster);
            Assert.Equal(11u, stale.Router.Locate(Key(5)).Group);
            cluster.MapGroup.IsDown = isMapDown;
            await load.WriteAsync(stale, 5);
            await load.CheckAsync(stale);
            Assert.Equal(cluster.OwnerOf(Key(5))!.Placement.Group, stale.Router.Locate(Key(5)).Group);
        });
    }

    [Fact]
    public void Compose_SH05_Keys_are_served_while_the_map_is_down_for_a_minute()
    {
        var cluster = new TestCluster(5, TwoRanges);
        var load = new RegisterLoad(cluster);
        cluster.Run(async () =>
        {
            await load.FillAsync();
            cluster.MapGroup.IsDown = true;
            load.Start(pauseMs: 100);
            MapResult refused = await cluster[1].Map.MergeAsync(Key(12), 2, default);

            // No key is served while all replicas restart and elect leaders, so the load pauses.
            await load.StopAndCheckAsync();
            await cluster.RestartAllAsync();
            load.Start(pauseMs: 100);
            await cluster.DelayAsync(60_000);
            await load.CheckAsync(cluster[5]);
            await load.StopAndCheckAsync();
            cluster.MapGroup.IsDown = false;

            Assert.Equal((MapOutcome.Refused, StoreRefusalCode.Unavailable), (refused.Outcome, refused.Refusal.Code));
            Assert.InRange(load.Slowest.TotalMilliseconds, 0, 200);
            Assert.Equal(MapOutcome.Completed, (await cluster[1].Map.MergeAsync(Key(12), 2, default)).Outcome);
        });
    }

    [Fact]
    public void Compose_SH05_A_frozen_slice_is_delivered_without_the_map_or_its_mover()
    {
        var cluster = new TestCluster(5, TwoRanges);
        var load = new RegisterLoad(cluster);
        cluster.Run(async () =>
        {
            await load.FillAsync();
            cluster.Served = (call, _) =>
            {
                if (call.Call.Group == 12 && call.Operation == DataOperation.Freeze && call.From == cluster[1])
                {
                    cluster.MapGroup.IsDown = true;
                    cluster.Kill(call.From);
                }
            };
            _ = cluster[2].Map.MergeAsync(Key(12), 2, default);
            await cluster.UntilAsync(() => cluster.MapGroup.IsDown);
            Assert.Null(cluster.OwnerOf(Key(12)));

            await load.WriteAsync(cluster.NewClient(), 12);
            Assert.Equal(":123 k012:234", Describe(cluster.Map));
            cluster.MapGroup.IsDown = false;
            cluster.Restart(1);
            await SettleAsync(cluster);
            await load.StopAndCheckAsync();
            Assert.Equal(":123", Describe(cluster.Map));
        });
    }

    [Fact]
    public void Compose_SH06_Of_two_operators_with_one_version_exactly_one_changes_the_map()
    {
        for (int seed = 0; seed < 30; seed++)
        {
            var cluster = TestCluster.Costly(seed, TwoRanges);
            cluster.FaultRate = seed % 2 * 0.15;
            MapResult[] results = [];
            cluster.Run(async () =>
            {
                results = await Task.WhenAll(
                    cluster[2].Map.SplitAsync(Key(18), 2, [1, 4, 5], default),
                    cluster[3].Map.MergeAsync(Key(12), 2, default));
                await SettleAsync(cluster);
            });

            _ = Assert.Single(results, static result => result.Outcome == MapOutcome.Completed);
            _ = Assert.Single(results, static result => result.Refusal.Code == StoreRefusalCode.VersionChanged);
            Assert.Equal(
                results[0].Outcome == MapOutcome.Completed ? ":123 k012:234 k018:145" : ":123", Describe(cluster.Map));
        }
    }

    [Theory]
    [InlineData("idle")]
    [InlineData("moving")]
    [InlineData("empty")]
    public void Compose_SH07_A_map_restored_from_an_old_backup_is_refused(string when)
    {
        var cluster = new TestCluster(7, TwoRanges);
        var load = new RegisterLoad(cluster);
        cluster.Run(async () =>
        {
            await load.FillAsync();
            byte[] backup = TestGroup.Save(when == "empty" ? new MapMachine(10) : cluster.MapGroup.Machine);
            cluster.Served = (_, _) => backup =
                when == "moving" && cluster.Map.Version == 3 ? TestGroup.Save(cluster.MapGroup.Machine) : backup;
            _ = await cluster[1].Map.MoveAsync(new(Key(12), null), 0, [3, 4, 5], 2, default);
            _ = await cluster[1].Map.SplitAsync(Key(6), cluster.Map.Version, [1, 2, 5], default);
            await SettleAsync(cluster);
            cluster.Served = null;
            byte[] before = EncodeGroups();

            await cluster.MapGroup.RestoreAsync(backup);
            ulong restored = cluster.Map.Version;
            await cluster.RestartAllAsync();
            MapResult split = await cluster.NewClient().Map.SplitAsync(Key(3), restored, null, default);
            await cluster.DelayAsync(5000);
            MapResult read = await cluster.NewClient().Map.GetAsync(default);

            Assert.Equal((MapOutcome.Refused, StoreRefusalCode.MapOutdated), (split.Outcome, split.Refusal.Code));
            Assert.Equal((MapOutcome.Refused, StoreRefusalCode.MapOutdated), (read.Outcome, read.Refusal.Code));
            Assert.Equal(restored, cluster.Map.Version);
            Assert.Equal(before, EncodeGroups());
            await load.WriteAsync(cluster.NewClient(), 20);
            await load.CheckAsync(cluster[1]);
        });

        byte[] EncodeGroups() =>
            GroupState.EncodeAll([.. cluster.DataGroups.Select(static group => group.Data.State)]).ToArray();
    }

    [Fact]
    public void A_group_that_is_newer_than_the_map_exposes_it_before_its_log_is_replayed()
    {
        var cluster = new TestCluster(1, TwoRanges);
        cluster.Run(async () =>
        {
            StoreRouter router = cluster.NewClient().Router;
            router.Routes.Learn(new DataMachine(new Placement(12, [2, 3, 4])).State);
            Assert.Equal(0ul, (await router.ReadMapAsync(default))!.OutdatedBy);

            router.Routes.Learn(new DataMachine(new Placement(13, [3, 4, 5])).State);
            Assert.Equal(3ul, (await router.ReadMapAsync(default))!.OutdatedBy);
            Assert.Equal(3ul, cluster.Map.OutdatedBy);
        });
    }

    [Fact]
    public void Invalid_changes_are_refused_and_leave_the_map_as_it_was()
    {
        var cluster = new TestCluster(1, TwoRanges);
        MapClient map = cluster[1].Map;
        cluster.Run(async () =>
        {
            cluster.Kill(cluster[5]);
            await Refused(StoreRefusalCode.VersionChanged, map.SplitAsync("b", 1, null, default));
            await Refused(StoreRefusalCode.VersionChanged, map.SplitAsync("b", 3, null, default));
            await Refused(StoreRefusalCode.InvalidRange, map.SplitAsync(Key(12), 2, null, default));
            await Refused(StoreRefusalCode.InvalidRange, map.SplitAsync("", 2, null, default));
            await Refused(StoreRefusalCode.InvalidRange, map.SplitAsync(new string('x', 1025), 2, null, default));
            await Refused(StoreRefusalCode.InvalidRange, map.MergeAsync(Key(13), 2, default));
            await Refused(StoreRefusalCode.InvalidRange, map.MergeAsync("", 2, default));
            await Refused(StoreRefusalCode.InvalidRange, map.MoveAsync(new("b", "b"), 0, null, 2, default));
            await Refused(StoreRefusalCode.InvalidRange, map.MoveAsync(new("b", "a"), 0, null, 2, default));
            await Refused(StoreRefusalCode.RangesOverlap, map.MoveAsync(new("a", Key(13)), 0, null, 2, default));
            await Refused(StoreRefusalCode.RangesOverlap, map.MoveAsync(KeyRange.All, 12, null, 2, default));
            await Refused(StoreRefusalCode.InvalidTarget, map.MoveAsync(new("a", "b"), 11, null, 2, default));
            await Refused(StoreRefusalCode.InvalidTarget, map.MoveAsync(new("a", "b"), 10, null, 2, default));
            await Refused(StoreRefusalCode.InvalidTarget, map.SplitAsync("b", 2, [], default));
            await Refused(StoreRefusalCode.InvalidTarget, map.SplitAsync("b", 2, [1, 1, 2], default));
            await Refused(StoreRefusalCode.InvalidTarget, map.SplitAsync("b", 2, [1, 2, 9], default));
            await Refused(StoreRefusalCode.Unavailable, map.SplitAsync("b", 2, [1, 2, 5], default));
        });

        async Task Refused(StoreRefusalCode code, Task<MapResult> change)
        {
            MapResult result = await change;
            Assert.Equal((MapOutcome.Refused, code, 2ul), (result.Outcome, result.Refusal.Code, result.Map.Version));
            Assert.Equal((2ul, 13u), (cluster.Map.Version, cluster.Map.NextGroup));
        }
    }

    [Fact]
    public void A_change_is_refused_while_another_is_in_progress()
    {
        var cluster = new TestCluster(1, TwoRanges);
        cluster.Run(async () =>
        {
            cluster.Groups[11].IsDown = true;
            MapResult stuck = await cluster[1].Map.MergeAsync(Key(12), 2, default);
            MapResult second = await cluster[2].Map.SplitAsync("b", stuck.Map.Version, null, default);
            Assert.Equal(StoreRefusalCode.MoveInProgress, second.Refusal.Code);

            cluster.Groups[11].IsDown = false;
            await SettleAsync(cluster);
            Assert.Equal(":123", Describe(cluster.Map));
        });
    }

    [Fact]
    public void New_groups_go_to_the_running_replicas_with_the_fewest_groups()
    {
        var cluster = new TestCluster(1, replicas: 7);
        cluster.Run(async () =>
        {
            cluster.Kill(cluster[5]);
            MapResult first = await cluster[1].Map.SplitAsync("b", 2, null, default);
            _ = await cluster[1].Map.SplitAsync("c", first.Map.Version, null, default);
        });
        Assert.Equal(":123 b:467 c:123", Describe(cluster.Map));
    }

    [Fact]
    public void A_replica_that_was_down_deletes_the_groups_that_were_emptied_meanwhile()
    {
        var cluster = new TestCluster(1, TwoRanges);
        cluster.Run(async () =>
        {
            cluster.Kill(cluster[4]);
            _ = await cluster[1].Map.MergeAsync(Key(12), 2, default);
            await cluster.UntilAsync(() => cluster.Groups[12].Deleted.SetEquals([2u, 3u]));
            cluster.Restart(4);
            await SettleAsync(cluster);
        });
        Assert.Empty(cluster[4].Hosted);
    }
}
