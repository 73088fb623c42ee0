using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Tests.Sharding;
using CoreEngine.Recipes.Transactions;
using Microsoft.Extensions.Logging;
using Xunit;
using static CoreEngine.Recipes.Tests.Transactions.FakeBank;

namespace CoreEngine.Recipes.Tests.Transactions;

/// <summary>Whose clock counts, and what an operator is told about clocks and contention.</summary>
public sealed class SkewAndCounterTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(86_400)]
    public void A_leader_with_a_slow_clock_refuses_nothing_and_is_logged_once(int seconds) => Run(async bank =>
    {
        (StoreClient store, List<string> log) = Open(bank, bank.Cluster[1]);
        bank.Cluster[3].Clock.Offset = bank.GroupOf("k").ClockOffset = TimeSpan.FromSeconds(-seconds);
        bank.Cluster.Intercept = static call =>
            call is { To: 5, Call.Kind: CallKind.Clock } ? CallFault.DropRequest : CallFault.None;

        // An engine's time continues at 7/8 of its rate when the clock goes back, so it takes a while to fall behind.
        await bank.Cluster.DelayAsync(6000);
        Func<Task>[] calls =
        [
            async () => AssertCommitted(await store.PutAsync("l", Bytes(1))),
            async () => AssertCommitted(await store.RunAsync(TransferAsync)),
            async () => Assert.Equal(BalancesAfter(1), await BalancesAsync(store.OpenSnapshot())),
            async () => await store.PinSnapshotAsync(TimeSpan.FromSeconds(1)),
        ];
        foreach (Func<Task> call in calls)
        {
            await bank.Cluster.DelayAsync(2000);
            TimeSpan start = bank.Now;
            await call();
            Assert.InRange((bank.Now - start).TotalMilliseconds, 0, 100);
        }

        Assert.Matches("ms ahead of the clock of data group 12.* the leader is slow", Assert.Single(log));
    });

    [Theory]
    [InlineData(300, 300)]
    [InlineData(60_000, 0)]
    public void An_engine_stamps_with_its_clock_unless_that_is_far_ahead(int offsetMs, int aheadMs) => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        bank.GroupOf("k").ClockOffset = TimeSpan.FromMilliseconds(offsetMs);
        DateTimeOffset expected = bank.Cluster.Time.GetUtcNow().AddMilliseconds(aheadMs);
        TransactionResult put = await store.PutAsync("k", Bytes(1));

        // Peers report their clocks in whole seconds.
        TimeSpan early = TimeSpan.FromSeconds(aheadMs == 0 ? 1 : 0);
        Assert.InRange(put.Timestamp, HybridTime.Of(expected - early), HybridTime.Of(expected.AddMilliseconds(20)));
    });

    [Fact]
    public void A_minority_with_fast_clocks_is_refused_and_moves_no_group() => Run(async bank =>
    {
        (StoreClient store, List<string> log) = Open(bank, bank.Cluster[1]);
        bank.Cluster[1].Clock.Offset = bank.Cluster[2].Clock.Offset = TimeSpan.FromDays(1);

        AssertRefused(StoreRefusalCode.ClockSkew, await store.PutAsync("k", Bytes(1)));
        Assert.Contains("No majority confirms", Assert.Single(log), StringComparison.Ordinal);
        ulong soon = HybridTime.Of(bank.Cluster.Time.GetUtcNow() + TimeSpan.FromMilliseconds(1));
        Assert.All(bank.States, state => Assert.True(state.Clock < soon));
    });

    [Fact]
    public void Conflicts_and_lock_waits_are_counted_in_the_range_where_they_happen() => Run(async bank =>
    {
        (FakeUser user, FakeUser victim) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        Transaction loser = user.Store.Begin();
        loser.Put("a", (await loser.GetAsync("a"))!);
        AssertCommitted(await user.Store.PutAsync("a", Bytes(100)));
        AssertRefused(StoreRefusalCode.Conflict, await loser.CommitAsync());
        await bank.KillBeforeAsync(victim, await BeginTransferAsync(victim), StoreOperation.Resolve);
        _ = await user.Store.GetAsync("k");
        AssertCommitted(await user.Store.PutAsync("t", Bytes(1)));

        Assert.Equal(
            [(1, 0), (0, 1), (0, 1)],
            bank.Cluster.DataGroups.Select(static it => (it.Data.Status.Conflicts, it.Data.Status.LockWaits)));
    });

    [Fact]
    public void Single_key_calls_are_counted_once() => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        RangeStatus before = bank.GroupOf("k").Data.Status;
        AssertCommitted(await store.PutAsync("k", Bytes(1)));
        AssertCommitted(await store.DeleteAsync("k"));
        Assert.Null(await store.GetAsync("k"));

        RangeStatus after = bank.GroupOf("k").Data.Status;
        Assert.Equal((2, 1), (after.Writes - before.Writes, after.Reads - before.Reads));
    });

    private static (StoreClient Store, List<string> Log) Open(FakeBank bank, TestProcess process)
    {
        var log = new ListLogger();
        StoreSettings settings = bank.Cluster.Settings;
        var router = new StoreRouter(process, settings.MapGroup, settings.MapReplicas, log);
        return (new StoreClient(router, TimeSpan.FromSeconds(10)), log.Lines);
    }

    private sealed class ListLogger : ILogger
    {
        internal List<string> Lines { get; } = [];

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter) => Lines.Add(formatter(state, exception));
    }
}
