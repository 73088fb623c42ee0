using System;
using System.Collections.Generic;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Tests.Sharding;
using CoreEngine.Recipes.Transactions;
using Xunit;
using static CoreEngine.Recipes.Tests.Transactions.FakeBank;

namespace CoreEngine.Recipes.Tests.Transactions;

/// <summary>Which commits a read of many keys includes, without a bound on the clocks.</summary>
public sealed class SnapshotTimeTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_snapshot_has_a_commit_from_a_clock_that_is_a_day_ahead(bool pins) => RunUnreplicated(async bank =>
    {
        (FakeUser writer, FakeUser reader) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        bank.GroupOf("t").ClockOffset = TimeSpan.FromDays(1);
        TransactionResult put = await writer.Store.PutAsync("t", Bytes(7));

        StoreSnapshot snapshot =
            pins ? await reader.Store.PinSnapshotAsync(TimeSpan.FromMinutes(1)) : reader.Store.OpenSnapshot();
        int[] balances = await BalancesAsync(snapshot);
        Assert.Equal([100, 100, 7], balances);
        Assert.True(snapshot.Timestamp >= put.Timestamp);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_snapshot_lacks_what_its_caller_writes_after_opening_it(bool transfers) => RunCostly(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        int lost = 0;
        bank.Cluster.Intercept = call => call.Storage?.Operation == StoreOperation.FindAbandoned && lost++ < 6
            ? CallFault.DropRequest
            : CallFault.None;
        StoreSnapshot before = user.Store.OpenSnapshot();
        AssertCommitted(
            transfers ? await user.Store.RunAsync(TransferAsync) : await user.Store.PutAsync("a", Bytes(1)));

        Assert.Equal(BalancesAfter(0), await BalancesAsync(before));
    });

    [Fact]
    public void A_silent_group_refuses_snapshots_and_delays_only_the_first_write_elsewhere() => RunCostly(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        bank.Fail(user, StoreOperation.FindAbandoned, CallFault.DropRequest);
        foreach (int waitMs in (int[])[600, 50])
        {
            TimeSpan start = bank.Now;
            StoreSnapshot snapshot = user.Store.OpenSnapshot();
            AssertCommitted(await user.Store.PutAsync("a", Bytes(1)));
            Assert.InRange((bank.Now - start).TotalMilliseconds, 0, waitMs);
            await AssertThrowsAsync(StoreRefusalCode.Unavailable, () => snapshot.GetAsync("a").AsTask());
        }
    });

    /// <summary>"a" is overwritten during the read, at a lower timestamp than the earlier write of "t" has.</summary>
    [Fact]
    public void A_read_of_many_keys_does_not_go_back_past_an_earlier_commit() => RunUnreplicated(async bank =>
    {
        (FakeUser writer, FakeUser reader) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        bank.GroupOf("t").ClockOffset = TimeSpan.FromMilliseconds(400);
        AssertCommitted(await writer.Store.PutAsync("t", Bytes(7)));
        bool isOverwritten = false;
        bank.Cluster.Intercept = call =>
        {
            if (call.Storage?.Operation == StoreOperation.Validate && !isOverwritten)
            {
                isOverwritten = true;
                var owner = new LockOwner(new RequestId("a", reader.Store.Clock.Wall, 1), 1);
                var put = new StoreRequest(StoreOperation.Commit) { Owner = owner, Writes = [new("a", Bytes(1))] };
                bank.GroupOf("a").Copies.ForEach(it => StoreCommands.Execute(it.Store.State, put, default, 0, it));
            }

            return CallFault.None;
        };

        IReadOnlyList<byte[]?> values = await reader.Store.GetManyAsync(["a", "t"]);
        Assert.Equal((1, 7), (Number(values[0]), Number(values[1])));
    });

    /// <summary>As above, in a transaction that may run again and in one that may not.</summary>
    [Fact]
    public void A_transaction_does_not_go_back_past_an_earlier_commit() => RunUnreplicated(async bank =>
    {
        (FakeUser writer, FakeUser reader) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        FakeUser slow = await bank.NewUserAsync();
        bank.GroupOf("t").ClockOffset = TimeSpan.FromMilliseconds(400);
        AssertCommitted(await writer.Store.PutAsync("t", Bytes(7)));
        Transaction single = (await bank.NewUserAsync()).Store.Begin();
        Assert.Equal(100, Number(await single.GetAsync("a")));

        List<(int, int)> seen = [];
        AssertCommitted(await reader.Store.RunAsync(async transaction =>
        {
            int before = Number(await transaction.GetAsync("a"));
            AssertCommitted(await slow.Store.PutAsync("a", Bytes(before + 1)));
            seen.Add((before, Number(await transaction.GetAsync("t"))));
        }));
        Assert.Equal([(101, 7)], seen);
        await AssertThrowsAsync(StoreRefusalCode.Conflict, () => single.GetAsync("t").AsTask());
    });

    [Fact]
    public void A_reader_whose_keys_always_change_runs_twice_at_most() => RunCostly(async bank =>
    {
        (FakeUser writer, FakeUser reader) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        (int attempts, int sum) = (0, 0);
        AssertCommitted(await reader.Store.RunAsync(async transaction =>
        {
            (attempts, sum) = (attempts + 1, 0);
            foreach (string account in Accounts)
            {
                sum += Number(await transaction.GetAsync(account));
                await bank.Cluster.DelayAsync(20);
                AssertCommitted(await writer.Store.RunAsync(TransferAsync));
            }
        }));
        Assert.Equal(300, sum);
        Assert.InRange(attempts, 1, 2);
    });
}
