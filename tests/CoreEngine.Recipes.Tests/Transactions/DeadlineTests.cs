using System;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Tests.Sharding;
using CoreEngine.Recipes.Transactions;
using Xunit;
using static CoreEngine.Recipes.Tests.Transactions.FakeBank;

namespace CoreEngine.Recipes.Tests.Transactions;

/// <summary>Stalls each step of a call in virtual time. The call must end at most 5% after its timeout.</summary>
public sealed class DeadlineTests
{
    [Theory]
    [InlineData(10_000)]
    [InlineData(1000)]
    public void The_first_attempt_of_a_single_key_call(int timeoutMs) => RunCostly(async bank =>
    {
        // The earlier call leaves its timer running, which is due too early for one timeout and too late for the other.
        StoreClient earlier = (await bank.NewUserAsync()).Store;
        var store = new StoreClient(earlier.Router, TimeSpan.FromMilliseconds(timeoutMs));
        AssertCommitted(await earlier.PutAsync("k", Bytes(1)));
        await bank.Cluster.DelayAsync(3000);
        bank.Cluster.CallTimeout = TimeSpan.FromSeconds(30);
        bank.Cluster.Intercept = static _ => CallFault.DropRequest;

        await AssertTakesAsync(bank, timeoutMs, store.PutAsync("k", Bytes(2)).AsTask());
        await AssertTakesAsync(
            bank, timeoutMs, AssertThrowsAsync(StoreRefusalCode.Unavailable, () => store.GetAsync("k").AsTask()));
    });

    [Fact]
    public void A_second_round_of_prepares() => RunCostly(async bank =>
    {
        Transaction transaction = (await ClientAsync(bank, 300)).Begin();
        await TransferAsync(transaction);
        bank.Cluster.Intercept = static _ => CallFault.DropRequest;
        await AssertTakesAsync(bank, 300, transaction.CommitAsync().AsTask());
    });

    [Fact]
    public void A_backoff() => RunCostly(async bank =>
    {
        StoreClient store = await ClientAsync(bank, 180);
        bank.GroupOf("k").Refuses = RefusalCode.NoLeader;
        await AssertTakesAsync(bank, 180, store.PutAsync("k", Bytes(1)).AsTask());
    });

    [Fact]
    public void A_poll_of_the_clocks() => RunCostly(async bank =>
    {
        StoreClient store = await ClientAsync(bank, 40);
        ((TestClock)store.Router.Time).Offset = TimeSpan.FromHours(1);
        bank.Cluster.Intercept = static it => it.Call.Kind == CallKind.Clock ? CallFault.DropRequest : CallFault.None;
        await AssertTakesAsync(bank, 40, store.PutAsync("k", Bytes(1)).AsTask());
    });

    [Fact]
    public void A_check_of_the_history() => RunCostly(async bank =>
    {
        StoreClient store = await ClientAsync(bank, 100);
        bank.Cluster.Intercept = static _ => CallFault.DropRequest;
        var id = new TransactionId(store.NewId("k").Value, store.Router.History + 1);
        await AssertTakesAsync(bank, 100, store.ResolveAsync(id).AsTask());
    });

    [Fact]
    public void The_wait_for_a_late_commit_on_a_clock_that_is_ahead() => RunCostly(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        var store = new StoreClient(user.Store.Router, TimeSpan.FromMilliseconds(300), TimeSpan.FromMilliseconds(1));
        bank.GroupOf("k").ClockOffset = TimeSpan.FromMilliseconds(250);
        TimeSpan start = bank.Now;
        bank.Cluster.Intercept = _ => bank.Now == start ? CallFault.DropRequest : CallFault.None;

        Assert.Equal(StoreGuarantees.Validated, (await store.PutAsync("k", Bytes(1))).Guarantee);
        Assert.InRange((bank.Now - start).TotalMilliseconds, 200, 315);
    });

    private static async Task<StoreClient> ClientAsync(FakeBank bank, int timeoutMs) =>
        new((await bank.NewUserAsync()).Store.Router, TimeSpan.FromMilliseconds(timeoutMs));

    private static async Task AssertTakesAsync(FakeBank bank, int timeoutMs, Task call)
    {
        TimeSpan start = bank.Now;
        await call;
        Assert.InRange((bank.Now - start).TotalMilliseconds, timeoutMs, timeoutMs + (timeoutMs / 20));
    }
}
