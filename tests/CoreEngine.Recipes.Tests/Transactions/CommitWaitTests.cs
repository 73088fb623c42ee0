using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model.Guarantees;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Tests.Sharding;
using CoreEngine.Recipes.Transactions;
using Xunit;
using static CoreEngine.Recipes.Tests.Transactions.FakeBank;

namespace CoreEngine.Recipes.Tests.Transactions;

/// <summary>External consistency, and the labels with and without it.</summary>
public sealed class CommitWaitTests
{
    private static readonly TimeSpan Bound = TimeSpan.FromMilliseconds(40);

    [Fact]
    public void A_snapshot_misses_no_acknowledged_commit_with_or_without_the_wait()
    {
        Assert.Equal(0, Enumerable.Range(0, 4).Sum(static seed => CountMisses(seed, null)));
        Assert.Equal(0, Enumerable.Range(0, 4).Sum(static seed => CountMisses(seed, Bound)));
    }

    [Fact]
    public void The_wait_covers_the_counter_of_a_timestamp() => Run(async bank =>
    {
        bank.GroupOf("a").ClockOffset = Bound;
        FakeUser writer = await UserAsync(bank, Bound, Bound);
        for (int i = 0; i < 20; i++)
        {
            FakeUser reader = await UserAsync(bank, Bound, -Bound);
            TransactionResult[] results =
                await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => writer.Store.PutAsync("a", Bytes(i)).AsTask()));
            Assert.True(reader.Store.OpenSnapshot().Timestamp >= results.Max(static it => it.Timestamp));
        }
    });

    [Fact]
    public void A_cancelled_wait_throws_and_resolving_waits_instead() => Run(async bank =>
    {
        FakeUser writer = await UserAsync(bank, Bound, Bound);
        FakeUser resolver = await UserAsync(bank, Bound, Bound);
        FakeUser reader = await UserAsync(bank, Bound, -Bound);
        Transaction transaction = await BeginTransferAsync(writer);
        using var cancellation = new CancellationTokenSource(TimeSpan.FromMilliseconds(10), writer.Process.Time);

        Task commit = transaction.CommitAsync(cancellation.Token).AsTask();
        await bank.Cluster.DelayAsync(11);
        Assert.True(commit.IsCanceled);
        Assert.Equal(0, bank.Locks);

        TransactionResult result = await resolver.Store.ResolveAsync(transaction.Id);
        Assert.Equal((Scope.Global, Visibility.Snapshot), (result.Guarantee.Scope, result.Guarantee.Visibility));
        Assert.Equal(BalancesAfter(1), await BalancesAsync(reader.Store.OpenSnapshot()));
    });

    [Theory]
    [InlineData("snapshot")]
    [InlineData("timestamp")]
    [InlineData("get")]
    [InlineData("many")]
    [InlineData("scan")]
    [InlineData("transaction")]
    public void What_any_read_has_returned_is_in_every_later_snapshot(string read) => Run(async bank =>
    {
        FakeUser writer = await UserAsync(bank, Bound, Bound);
        FakeUser early = await UserAsync(bank, Bound, Bound);
        FakeUser late = await UserAsync(bank, Bound, -Bound);
        Task put = writer.Store.PutAsync("a", Bytes(7)).AsTask();
        await bank.Cluster.DelayAsync(5);
        byte[]? value = read switch
        {
            "snapshot" => await early.Store.OpenSnapshot().GetAsync("a"),
            "timestamp" => await early.Store.OpenSnapshot(early.Store.Clock.Now).GetAsync("a"),
            "get" => await early.Store.GetAsync("a"),
            "many" => (await early.Store.GetManyAsync(["a", "t"]))[0],
            "scan" => (await early.Store.ScanAsync(KeyRange.Of("a"), 1)).Items[0].Value,
            _ => await early.Store.Begin().GetAsync("a"),
        };
        Assert.Equal(7, Number(value));
        StoreSnapshot snapshot = late.Store.OpenSnapshot();
        Assert.Equal(7, Number(await snapshot.GetAsync("a")));
        Assert.True(IsRealTime(snapshot.Guarantee));
        await put;
    });

    [Fact]
    public void A_leader_with_an_old_reading_of_its_clock_does_not_reverse_two_commits() => Run(async bank =>
    {
        FakeUser first = await UserAsync(bank, Bound, default);
        FakeUser second = await UserAsync(bank, Bound, default);
        await bank.Cluster.DelayAsync(300);
        bank.GroupOf("t").ClockOffset = TimeSpan.FromMilliseconds(-200);
        TransactionResult earlier = await first.Store.PutAsync("a", Bytes(1));
        Assert.True((await second.Store.PutAsync("t", Bytes(1))).Timestamp > earlier.Timestamp);
    });

    [Fact]
    public void A_clock_that_is_years_ahead_costs_the_label_and_not_the_commit() => RunUnreplicated(async bank =>
    {
        FakeUser writer = await UserAsync(bank, Bound, default);
        FakeUser reader = await UserAsync(bank, Bound, default);
        bank.GroupOf("a").ClockOffset = TimeSpan.FromDays(3000);
        TimeSpan start = bank.Now;
        TransactionResult result = await writer.Store.PutAsync("a", Bytes(7));
        Assert.InRange(bank.Now - start, 2 * Bound, 3 * Bound);
        Assert.Equal(StoreGuarantees.Validated, result.Guarantee);
        Assert.False(IsRealTime(writer.Store.OpenSnapshot().Guarantee));

        StoreSnapshot snapshot = reader.Store.OpenSnapshot();
        Assert.Equal(100, Number((await snapshot.GetManyAsync(["a"]))[0]));
        Assert.False(IsRealTime(snapshot.Guarantee));
    });

    [Fact]
    public void Labels_follow_the_outcome_and_the_isolation() => Run(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        Transaction loser = await BeginTransferAsync(user);
        TransactionResult weak = await user.Store.RunAsync(TransferAsync, new() { Isolation = Isolation.Snapshot });
        Assert.Equal("⟨Transaction, None, SI, EO, None, Unauth⟩", $"{weak.Guarantee}");
        Assert.Equal(weak.Guarantee, (await user.Store.ResolveAsync(weak.Id)).Guarantee);
        Assert.Equal(Guarantee.Bottom, (await loser.CommitAsync()).Guarantee);
        Assert.Equal(
            "⟨Transaction, Total, SER, Fresh(quorum), None, Unauth⟩",
            $"{(await user.Store.PutAsync("a", Bytes(1))).Guarantee}");
        Assert.Equal(
            "⟨Transaction, None, SER, EO, None, Unauth⟩",
            $"{(await user.Store.RunAsync(static async it => await it.GetAsync("a"))).Guarantee}");
        Assert.Equal("⟨Global, None, SER, EO, None, Unauth⟩", $"{user.Store.OpenSnapshot().Guarantee}");
        Assert.False(IsRealTime((await UserAsync(bank, Bound, default)).Store.OpenSnapshot(weak.Timestamp).Guarantee));

        bank.Cluster.Intercept = call => call.From == user.Process ? CallFault.DropReply : CallFault.None;
        TransactionResult unknown = await user.Store.PutAsync("a", Bytes(2));
        Assert.Equal((Model.Outcome.Unknown, Guarantee.Bottom), (unknown.Outcome, unknown.Guarantee));
    });

    [Theory]
    [InlineData(null, "ExternalConsistency requires MaxClockError")]
    [InlineData(0, "MaxClockError must be positive and at most 250 ms")]
    [InlineData(251, "MaxClockError must be positive and at most 250 ms")]
    public void It_is_refused_without_a_usable_bound(int? milliseconds, string expected)
    {
        var options = new ShardedStoreOptions
        {
            ExternalConsistency = true,
            MaxClockError = milliseconds * TimeSpan.FromMilliseconds(1),
        };
        ArgumentException error = Assert.Throws<ArgumentException>(() => new StoreSettings("s", options, [1]));
        Assert.Contains(expected, error.Message, StringComparison.Ordinal);
    }

    private static bool IsRealTime(Guarantee label) => label.Order.HasFlag(Order.RealTime);

    private static async Task<FakeUser> UserAsync(FakeBank bank, TimeSpan? bound, TimeSpan offset)
    {
        TestProcess process = (await bank.NewUserAsync()).Process;
        process.Clock.Offset = offset;
        return new(process, new StoreClient(process.Router, TimeSpan.FromSeconds(10), bound));
    }

    /// <summary>Three writers count up, each on its keys, under lost messages. All clocks are within the bound.
    /// </summary>
    private static int CountMisses(int seed, TimeSpan? bound)
    {
        int misses = 0;
        RunCostly(bank => Task.WhenAll(Accounts.Select(account => CountUpAsync(bank, account))), seed);
        return misses;

        async Task CountUpAsync(FakeBank bank, string key)
        {
            TimeSpan Error() => Bound * bank.Cluster.Random.Next(-1, 2);
            for (int value = 0; value < 15; value++)
            {
                FakeUser writer = await UserAsync(bank, bound, Error());
                FakeUser reader = await UserAsync(bank, bound, Error());
                (bank.GroupOf(key).ClockOffset, bank.Cluster.FaultRate) = (Error(), 0.02);
                List<StoreKey> keys = value % 2 == 0 ? [key] : [key, "b" + key, "u" + key];
                TransactionResult result = keys.Count == 1
                    ? await writer.Store.PutAsync(key, Bytes(value))
                    : await writer.Store.RunAsync(transaction =>
                    {
                        keys.ForEach(it => transaction.Put(it, Bytes(value)));
                        return default;
                    });
                AssertCommitted(result);

                StoreSnapshot snapshot = reader.Store.OpenSnapshot();
                IReadOnlyList<byte[]?> found = await snapshot.GetManyAsync(keys);
                misses += found.All(it => it is not null && Number(it) == value) ? 0 : 1;
                Assert.Equal(bound.HasValue, IsRealTime(result.Guarantee));
                Assert.Equal(bound.HasValue, IsRealTime(snapshot.Guarantee));
            }
        }
    }
}
