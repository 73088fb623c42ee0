using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Tests.Transactions;
using CoreEngine.Recipes.Transactions;
using Xunit;
using static CoreEngine.Recipes.Tests.Sharding.MoveScenarioTests;
using static CoreEngine.Recipes.Tests.Sharding.RegisterLoad;
using static CoreEngine.Recipes.Tests.Transactions.FakeBank;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>Moves end, whatever the writers and the source do.</summary>
public sealed class MoveProgressTests
{
    [Theory]
    [InlineData(2, "event/")]
    [InlineData(16, "event/")]
    [InlineData(16, "a")]
    public void A_split_ends_although_keys_are_appended_faster_than_slices_move(int writers, string at)
    {
        var cluster = TestCluster.Costly(writers);
        cluster.Run(async () =>
        {
            var store = new StoreClient(cluster.NewClient().Router, TimeSpan.FromSeconds(10));
            AssertCommitted(await store.PutAsync("last", []));
            int appended = 0;
            await AppendAsync(() => appended < 50);
            var targetServes = new TaskCompletionSource();
            cluster.Served = (call, reply) => _ = call.Call.Group == 12 && targetServes.TrySetResult();
            Task<MapResult> split = cluster[2].Map.SplitAsync(at, 2, [3, 4, 5], default);

            // No slice moves until the target has elected a leader.
            await targetServes.Task;
            await Task.WhenAll(Enumerable.Range(0, writers)
                .Select(_ => AppendAsync(() => cluster.Map.Finished.IsEmpty && appended < 20_000)));

            Assert.InRange(appended, 100, 19_999);
            Assert.Equal(MapOutcome.Completed, (await split).Outcome);
            await SettleAsync(cluster);
            Assert.Equal([0, appended + 1], cluster.DataGroups.Select(static group => group.Data.Status.Keys));

            async Task AppendAsync(Func<bool> continues)
            {
                while (continues())
                {
                    AssertCommitted(await store.PutAsync($"event/{++appended:D6}", new byte[100]));
                }
            }
        });
    }

    [Fact]
    public void Slices_keep_their_size_while_a_remainder_of_several_pages_shrinks()
    {
        var cluster = new TestCluster(1);
        cluster.Run(async () =>
        {
            var move = new PendingMove(1, KeyRange.All, 11, 12, StoreRefusalCode.None);
            await cluster[1].Router.ReadMapAsync(default);
            var sizer = new SliceSizer(cluster[1].Router, move, 1024);
            Add(0, 40_000);
            Assert.Equal(1024, await sizer.NextAsync(10, KeyRange.All, default));
            Assert.Equal(1024, await sizer.NextAsync(20, new("000001", null), default));
            Add(40_000, 2);
            Assert.Equal(4096, await sizer.NextAsync(30, new("000002", null), default));
        });

        void Add(int first, int count)
        {
            foreach (int key in Enumerable.Range(first, count))
            {
                cluster.Groups[11].Copies.ForEach(copy => copy.Store.State.Versions.Append($"{key:D6}", new(1, [])));
            }
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(0.05)]
    public void The_chunks_of_a_busy_key_overlap_and_all_arrive(double faultRate)
    {
        var cluster = TestCluster.Costly(1, TwoRanges);
        var load = new RegisterLoad(cluster);
        cluster.Run(async () =>
        {
            await load.FillAsync();
            TestProcess writer = cluster.NewClient();
            for (int i = 0; i < 400; i++)
            {
                await load.WriteAsync(writer, 23);
            }

            List<DataOperation> steps = [];
            cluster.Served = (call, _) => steps.Add(call.Call.Group > 10 ? call.Operation : 0);
            cluster.FaultRate = faultRate;
            _ = await cluster[1].Map.SplitAsync(Key(23), 2, [3, 4, 5], default);
            await SettleAsync(cluster);
            await load.StopAndCheckAsync();

            StoreState moved = cluster.OwnerOf(Key(23))!.Data.Store.State;
            Assert.Equal(
                (401, 401), (moved.Versions.Chains.Find(Key(23))!.Value.Versions.Count, moved.Decisions.Count));
            _ = steps.RemoveAll(static step => step is not (DataOperation.Export or DataOperation.Import));
            Assert.Contains(
                (DataOperation.Export, DataOperation.Export, DataOperation.Import),
                steps.Zip(steps.Skip(1), steps.Skip(2)));
        });
    }

    [Fact]
    public void A_move_from_a_group_without_a_quorum_is_refused()
    {
        var cluster = new TestCluster(1, TwoRanges);
        cluster.Run(async () =>
        {
            cluster.Groups[12].IsDown = true;
            MapResult refused = await cluster[1].Map.MergeAsync(Key(12), 2, default);

            Assert.Equal((MapOutcome.Refused, StoreRefusalCode.Unavailable), (refused.Outcome, refused.Refusal.Code));
            Assert.Contains("replicas [2, 3, 4]", refused.Refusal.Message, StringComparison.Ordinal);
            Assert.Equal(MapOutcome.Completed, (await cluster[1].Map.SplitAsync("b", 2, null, default)).Outcome);
        });
    }

    [Theory]
    [InlineData(3ul)]
    [InlineData(4ul)]
    public void A_move_whose_source_fails_between_slices_is_cancelled_without_it(ulong version) => WithLoad(
        async cluster =>
        {
            cluster.Served = (_, _) => cluster.Groups[12].IsDown |= cluster.Map.Version == version;
            Assert.Equal(MapOutcome.InProgress, (await cluster[1].Map.MergeAsync(Key(12), 2, default)).Outcome);
            Assert.Equal(MapOutcome.Stopped, (await cluster[2].Map.CancelAsync(default)).Outcome);
            MapResult split = await cluster[2].Map.SplitAsync(Key(6), cluster.Map.Version, null, default);
            Assert.Equal(MapOutcome.Completed, split.Outcome);
        });

    [Fact]
    public void A_move_whose_source_may_have_frozen_a_slice_waits_for_it() => WithLoad(async cluster =>
    {
        cluster.Served = (call, _) =>
            cluster.Groups[12].IsDown |= call is { Call.Group: 12, Operation: DataOperation.Freeze };
        Assert.Equal(MapOutcome.InProgress, (await cluster[1].Map.MergeAsync(Key(12), 2, default)).Outcome);
        Assert.Equal(MapOutcome.InProgress, (await cluster[2].Map.CancelAsync(default)).Outcome);
    });

    [Fact]
    public void A_mover_that_missed_the_cancellation_freezes_nothing() => WithLoad(async cluster =>
    {
        // The first mover has seen the source answer, and its Prepare is still on the way when the second cancels.
        TestProcess first = cluster[1];
        cluster.Intercept = call =>
        {
            bool holds = call.From == first && call is { Call.Group: 11, Operation: DataOperation.Prepare };
            cluster.Groups[12].IsDown |= holds;
            return holds ? CallFault.Hold : CallFault.None;
        };
        Task<MapResult> merge = cluster[3].Map.MergeAsync(Key(12), 2, default);
        await cluster.UntilAsync(() => cluster.Groups[12].IsDown);
        cluster[2].ClaimsMap = true;
        _ = await cluster[2].Map.CancelAsync(default);
        await cluster.DeliverHeldAsync();

        Assert.Equal(MapOutcome.Stopped, (await merge).Outcome);
        Assert.Equal(TransferPhase.None, cluster.Groups[11].Data.State.Transfer.Phase);
    });

    [Fact]
    public void A_frozen_key_is_read_at_its_source_but_only_until_its_target_can_write_it() => Run(async bank =>
    {
        (FakeUser reader, FakeUser writer) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        TestCluster cluster = bank.Cluster;
        DataOperation blocked = DataOperation.Import;
        cluster.Intercept = call => call.Call.Group > 10 && call.Operation == blocked ? CallFault.DropRequest : 0;
        Task<MapResult> merge = cluster[1].Map.MergeAsync("h", 2, default);
        await cluster.UntilAsync(() => cluster.OwnerOf("k") is null);
        Assert.Equal(100, Number(await reader.Store.GetAsync("k")));
        Assert.Null(await reader.Store.GetAsync("l"));

        // The source still has its copy, and the reader's route still leads there.
        blocked = DataOperation.Drop;
        AssertCommitted(await writer.Store.PutAsync("k", Bytes(7)));
        Assert.Equal(12u, reader.Process.Router.Locate("k").Group);
        Assert.Equal(TransferPhase.Frozen, cluster.Groups[12].Data.State.Transfer.Phase);
        Assert.Equal(7, Number(await reader.Store.GetAsync("k")));
        cluster.Intercept = null;
        Assert.Equal(MapOutcome.Completed, (await merge).Outcome);
    });

    [Fact]
    public void A_frozen_key_with_a_committed_intent_is_not_read_at_its_source() => Run(async bank =>
    {
        (FakeUser reader, FakeUser victim) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        await bank.KillBeforeAsync(victim, await BeginTransferAsync(victim), StoreOperation.Resolve);
        TimeSpan until = bank.Now + TimeSpan.FromSeconds(1);
        bank.Cluster.Intercept = call =>
            call.Operation == DataOperation.Export && bank.Now < until ? CallFault.DropRequest : 0;
        _ = bank.Cluster[1].Map.MergeAsync("h", 2, default);
        await bank.Cluster.UntilAsync(() => bank.Cluster.OwnerOf("k") is null);

        Assert.Equal(110, Number(await reader.Store.GetAsync("k")));
    });

    /// <summary>Afterwards the source returns, and every key must be at its owner.</summary>
    private static void WithLoad(Func<TestCluster, Task> test)
    {
        var cluster = new TestCluster(1, TwoRanges);
        var load = new RegisterLoad(cluster);
        cluster.Run(async () =>
        {
            await load.FillAsync();
            await test(cluster);
            (cluster.Served, cluster.Intercept, cluster.Groups[12].IsDown) = (null, null, false);
            await SettleAsync(cluster);
            await load.StopAndCheckAsync();
        });
    }
}
