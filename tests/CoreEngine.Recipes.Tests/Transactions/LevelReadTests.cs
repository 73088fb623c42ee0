using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Tests.Sharding;
using CoreEngine.Recipes.Transactions;
using Xunit;
using static CoreEngine.Recipes.Tests.Transactions.FakeBank;

namespace CoreEngine.Recipes.Tests.Transactions;

/// <summary>Single-key reads at a level and from a context.</summary>
public sealed class LevelReadTests
{
    private static readonly Read Recent = Read.Stale(TimeSpan.FromMilliseconds(100));
    private static readonly TimeSpan Deadline = TimeSpan.FromMilliseconds(50);

    [Fact]
    public async Task A_replica_that_is_cut_off_answers_from_its_copy_and_says_so()
    {
        await using StoreCluster cluster = await StoreCluster.StartAsync(
            3, new() { InitialRanges = [new(new(default, "h"), [1, 2, 3]), new(new("h", null), [1, 2])] });
        var context = new ConsistencyContext(cluster.Engines[1].Cluster);
        AssertCommitted(await cluster[1].PutAsync("t", Bytes(5)));
        AssertCommitted(cluster[1].Observe(context, await cluster[1].PutAsync("a", Bytes(1))));
        Assert.Equal(1, Number(await cluster[1].GetAsync("a", default)));
        Assert.Equal(Guarantee.KeyRead, (await cluster[3].GetAsync("t", Read.Local)).Point.Guarantee);
        Assert.Equal(1, Number((await cluster[3].GetAsync("a", Read.Lease)).Value));
        using var deadline = new CancellationTokenSource(StoreCluster.Timeout);
        while ((await cluster[3].GetAsync("a", Read.Stale(TimeSpan.FromHours(1)), deadline.Token))
            is not { Point.Guarantee.Recency.Kind: RecencyKind.Bounded, Value: not null })
        {
            await Task.Delay(10, deadline.Token);
        }

        cluster.Engines.Partition(3);
        Read strong = Read.Linearizable.Within(Deadline);
        (ReadResult point, byte[]? value) = await cluster[3].GetAsync("a", strong.OrStale(TimeSpan.FromHours(1)));
        Assert.Equal((true, 1, Scope.Object), (point.IsDegraded, Number(value), point.Guarantee.Scope));
        Assert.Equal((RecencyKind.Bounded, false), (point.Guarantee.Recency.Kind, point.Token.IsValid));
        Assert.True(point.Age > TimeSpan.Zero);
        Assert.Equal(1, Number((await cluster[3].GetAsync("a", context)).Value));
        Read lax = Read.StaleEntries(9).Within(Deadline).OrLocal();
        Assert.Equal(1, Number((await cluster[3].GetAsync("a", lax)).Value));
        Assert.False((await cluster[3].GetAsync("a", strong.OrStale(TimeSpan.FromTicks(1)))).Point.IsGranted);
        point = (await cluster[3].GetAsync("t", strong.OrLocal())).Point;
        Assert.Equal((RefusalCode.KeyUnavailable, Guarantee.Bottom), (point.Refusal.Code, point.Guarantee));
        await Assert.ThrowsAsync<ArgumentException>(() => cluster[3].GetAsync("a", Read.AsOf(1)).AsTask());
    }

    [Fact]
    public void The_value_beneath_an_intent_has_no_age() => Run(async bank =>
    {
        FakeUser writer = await bank.NewUserAsync();
        FakeUser reader = await bank.NewUserAsync();
        bank.Fail(writer, StoreOperation.Resolve, CallFault.DropRequest);
        var context = new ConsistencyContext(default);
        TransactionResult result = await writer.Store.RunAsync(TransferAsync);
        Levels(writer).Observe(context, result.Timestamp, result.Guarantee);
        AssertCommitted(await writer.Store.PutAsync("l", Bytes(0)));
        reader.Process.CopyGroups();

        bank.GroupOf("a").IsDown = true;
        (ReadResult point, byte[]? value) = await Levels(reader).GetAsync("k", Read.Local);
        Assert.Equal((100, null), (Number(value), point.Age));
        TimeSpan start = bank.Now;
        Assert.False((await Levels(reader).GetAsync("k", Recent.Within(Deadline))).Point.IsGranted);
        Assert.InRange(bank.Now - start, Deadline, Deadline + TimeSpan.FromMilliseconds(1));
        (point, value) = await Levels(reader).GetAsync("k", Recent.Within(Deadline).OrLocal());
        Assert.Equal((100, null, true), (Number(value), point.Age, point.IsDegraded));
        Assert.Equal(Recency.Eventual, point.Guarantee.Recency);

        bank.GroupOf("a").IsDown = false;
        Assert.Equal(110, Number((await Levels(reader).GetAsync("k", context)).Value));
    });

    [Fact]
    public void A_read_that_is_only_observed_leaves_the_context_no_order() => Run(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        ConsistencyContext passed = new(default), observing = new(default);
        _ = await Levels(user).GetAsync("a", passed, Read.Linearizable);
        Assert.True(observing.Observe(await Levels(user).GetAsync("a", Read.Linearizable)).Point.IsGranted);
        Assert.Equal((Guarantee.KeyRead.Order, Order.None), (passed.Guarantee.Order, observing.Guarantee.Order));
    });

    [Fact]
    public void A_read_with_a_context_and_a_level_records_its_position_and_keeps_its_deadline() => Run(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        user.Process.CopyGroups();
        AssertCommitted(await user.Store.PutAsync("a", Bytes(7)));
        var context = new ConsistencyContext(default);
        Assert.Equal(7, Number((await Levels(user).GetAsync("a", context, Read.Linearizable)).Value));
        Assert.Equal(7, Number((await Levels(user).GetAsync("a", context, Recent)).Value));

        bank.GroupOf("a").IsDown = true;
        Read hasty = Read.Local.Within(Deadline);
        TimeSpan start = bank.Now;
        Assert.False((await Levels(user).GetAsync("a", context, hasty)).Point.IsGranted);
        Assert.InRange(bank.Now - start, Deadline, Deadline + TimeSpan.FromMilliseconds(1));
        Assert.False((await Levels(user).GetAsync("a", context, hasty.OrStale(Deadline))).Point.IsGranted);
        (ReadResult point, byte[]? value) =
            await Levels(user).GetAsync("a", context, hasty.OrStale(TimeSpan.FromHours(1)));
        Assert.Equal((100, true), (Number(value), point.IsDegraded));
        Assert.False(point.Guarantee.Order.HasFlag(Order.MonotonicReads));

        bank.GroupOf("a").IsDown = false;
        Assert.Equal(7, Number((await Levels(user).GetAsync("a", context)).Value));
    });

    [Fact]
    public void A_dropped_store_is_read_linearizably() => Run(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        user.Process.CopyGroups();
        ConsistencyContext first = new(default), next = new(default);
        TransactionResult written = await user.Store.PutAsync("a", Bytes(7));
        Levels(user).Observe(first, written.Timestamp, written.Guarantee);
        for (uint other = 1000; other < 1016; other++)
        {
            first.ObserveStore(new SessionToken(other, 0, 1, 1), Guarantee.KeyRead);
        }

        Assert.True(next.TryJoin($"{first}"));
        Assert.Equal(7, Number((await Levels(user).GetAsync("a", next)).Value));
        Assert.Equal(Guarantee.KeyRead.Order, next.Guarantee.Order);
    });

    [Fact]
    public void A_local_read_without_a_copy_or_a_route_is_refused_after_a_second() => Run(async bank =>
    {
        bank.Cluster.MapGroup.IsDown = true;
        bank.GroupOf("a").IsDown = true;
        TestProcess cold = bank.Cluster.NewClient();
        LevelReads reads = Levels(new(cold, new StoreClient(cold.Router, TimeSpan.FromSeconds(10))));
        TimeSpan start = bank.Now;
        Assert.False((await reads.GetAsync("a", Read.Local)).Point.IsGranted);
        Assert.InRange((bank.Now - start).TotalSeconds, 1, 1.01);
    });

    [Theory]
    [InlineData(ulong.MaxValue)]
    [InlineData(HybridTime.CommandMax)]
    public void A_future_position_is_read_linearizably_and_moves_no_clock(ulong timestamp) => Run(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        user.Process.CopyGroups();
        var context = new ConsistencyContext(default);
        Levels(user).Observe(context, timestamp, Guarantee.Top);
        long entries = bank.Entries;
        Assert.Equal(Guarantee.KeyRead, (await Levels(user).GetAsync("a", context)).Point.Guarantee);
        Assert.Equal((entries, user.Store.Clock.Wall), (bank.Entries, user.Store.Clock.Now));
    });

    [Fact]
    public void A_position_from_before_a_restore_is_refused_once() => Run(async bank =>
    {
        var context = new ConsistencyContext(default);
        Levels(await bank.NewUserAsync()).Observe(context, 1, Guarantee.Top);
        bank.Cluster.MapGroup.Term = 1UL << 62;
        TestProcess cold = bank.Cluster.NewClient();
        LevelReads reads = Levels(new(cold, new StoreClient(cold.Router, TimeSpan.FromSeconds(10))));
        Refusal refusal = (await reads.GetAsync("a", context)).Point.Refusal;
        Assert.Equal(RefusalCode.NoHistory, refusal.Code);
        Assert.StartsWith("the token is from before a restore", refusal.Statement, StringComparison.Ordinal);
        Assert.Equal(100, Number((await reads.GetAsync("a", context)).Value));
    });

    [Fact]
    public void A_replica_that_has_not_read_the_map_loses_no_position() => Run(async bank =>
    {
        FakeUser warm = await bank.NewUserAsync();
        LevelReads cold = Levels(warm with { Process = bank.Cluster.NewClient() });
        foreach (LevelReads[] order in new LevelReads[][] { [cold, Levels(warm)], [Levels(warm), cold] })
        {
            var context = new ConsistencyContext(default);
            Array.ForEach(order, reads => reads.Observe(context, reads == cold ? 9UL : 5, Guarantee.Top));
            Assert.True(context.TryGetStorePosition(10, warm.Process.Router.History, out SessionToken position));
            Assert.Equal((9UL, warm.Process.Router.History), (position.Index, position.History));
        }
    });

    /// <summary>One writer counts up in two groups while ranges move, so a value tells when it was overwritten.
    /// The copies are the readers' own, or those of remote replicas.</summary>
    [Theory]
    [InlineData(1, false)]
    [InlineData(2, false)]
    [InlineData(3, false)]
    [InlineData(1, true)]
    [InlineData(2, true)]
    [InlineData(3, true)]
    public void Ages_and_sessions_hold_on_lagging_copies_while_ranges_move(int seed, bool isRemote) => RunCostly(
        async bank =>
        {
            TestCluster cluster = bank.Cluster;
            FakeUser[] users = [await bank.NewUserAsync(), await bank.NewUserAsync(), await bank.NewUserAsync()];
            FakeUser Any() => users[cluster.Random.Next(users.Length)];
            List<TimeSpan> overwrittenAt = [];
            ConsistencyContext own = new(default), other = new(default);
            (int seen, int fromCopies) = (0, 0);
            cluster.FaultRate = 0.02;
            Task moves = MoveAsync(cluster, () => overwrittenAt.Count < 120);
            for (int next = 101; next <= 220; next++)
            {
                FakeUser writer = Any();
                TransactionResult result = await writer.Store.RunAsync(transaction =>
                {
                    Array.ForEach(Accounts, key => transaction.Put(key, Bytes(next)));
                    return default;
                });
                AssertCommitted(result);
                overwrittenAt.Add(bank.Now);
                Levels(writer).Observe(own, result.Timestamp, result.Guarantee);
                await cluster.DelayAsync(cluster.Random.Next(3));
                (isRemote ? cluster[(uint)cluster.Random.Next(1, 6)] : Any().Process).CopyGroups();

                string key = Accounts[cluster.Random.Next(Accounts.Length)];
                TimeSpan asked = bank.Now;
                (ReadResult point, byte[]? value) = await Levels(Any()).GetAsync(key, Recent);
                Assert.True(Number(value) == next || asked - overwrittenAt[Number(value) - 100] <= point.Age);
                fromCopies += point.Guarantee.Recency.Kind == RecencyKind.Bounded ? 1 : 0;
                int read = Number((await Levels(Any()).GetAsync(key, other)).Value);
                Assert.InRange(read, seen, next);
                seen = read;
                Assert.Equal(next, Number((await Levels(Any()).GetAsync(key, own)).Value));
            }

            await moves;
            Assert.InRange(fromCopies, 20, 119);
        },
        seed);

    private static async Task MoveAsync(TestCluster cluster, Func<bool> continues)
    {
        while (continues())
        {
            await cluster[1].Map.SplitAsync("k", cluster.Map.Version, null, default);
            await cluster[2].Map.MergeAsync("k", cluster.Map.Version, default);
            await cluster.DelayAsync(10);
        }
    }

    internal static LevelReads Levels(FakeUser user) =>
        new(user.Process, user.Process.Router, user.Store, TimeSpan.FromSeconds(10));
}
