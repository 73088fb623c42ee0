using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Tests.Sharding;
using CoreEngine.Recipes.Transactions;
using Xunit;
using static CoreEngine.Recipes.Tests.Transactions.FakeBank;

namespace CoreEngine.Recipes.Tests.Transactions;

/// <summary>Refusals name their cause, and reads go as far as they can on a full disk and at the limits.</summary>
public sealed class RefusalScenarioTests
{
    [Theory]
    [InlineData(RefusalCode.LogFull)]
    [InlineData(RefusalCode.QueueFull)]
    [InlineData((RefusalCode)255)]
    public void A_write_carries_the_refusal_of_the_engine(RefusalCode code) => RunCostly(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        bank.GroupOf("k").Refuses = bank.Cluster.MapGroup.Refuses = code;

        AssertCause(code, (await store.PutAsync("k", Bytes(1))).Refusal);
        AssertCause(code, (await store.DeleteAsync("k")).Refusal);
        AssertCause(code, (await store.RunAsync(TransferAsync)).Refusal);
        AssertCause(code, (await store.RunAsync(WriteBlindly)).Refusal);
        AssertCause(code, (await store.ResolveAsync(store.NewId("k"))).Refusal);
        AssertCause(code, (await bank.Cluster[1].Map.SplitAsync("l", 2, null, default)).Refusal);
        bank.GroupOf("k").Refuses = RefusalCode.None;
        await bank.AssertSettledAsync(0);

        static ValueTask WriteBlindly(Transaction transaction)
        {
            Array.ForEach(Accounts, account => transaction.Delete(account));
            return default;
        }
    });

    [Fact]
    public void An_overloaded_group_is_not_retried_until_an_attempt_could_no_longer_end() => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        bank.GroupOf("k").Refuses = RefusalCode.UncommittedFull;
        TimeSpan start = bank.Now;

        AssertCause(RefusalCode.UncommittedFull, (await store.PutAsync("k", Bytes(1))).Refusal);
        Assert.InRange((bank.Now - start).TotalSeconds, 2, 3);
    });

    [Fact]
    public void A_call_ends_in_time_although_its_last_attempt_does_not() => Run(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        var store = new StoreClient(user.Store.Router, TimeSpan.FromMilliseconds(20));
        bank.Cluster.Intercept = static _ => CallFault.DropRequest;
        TimeSpan start = bank.Now;

        Assert.Equal(Outcome.Unknown, (await store.PutAsync("k", Bytes(1))).Outcome);
        Assert.InRange((bank.Now - start).TotalMilliseconds, 20, 21);
    });

    [Fact]
    public void An_election_does_not_hide_a_full_disk() => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        bank.GroupOf("k").Refuses = RefusalCode.LogFull;
        Task<TransactionResult> put = store.PutAsync("k", Bytes(1)).AsTask();
        await bank.Cluster.DelayAsync(5000);
        bank.GroupOf("k").IsDown = true;

        AssertCause(RefusalCode.LogFull, (await put).Refusal);
        AssertCause(RefusalCode.NoLeader, (await store.PutAsync("k", Bytes(1))).Refusal);
    });

    [Fact]
    public void Full_disks_serve_the_reads_that_need_no_entry_and_are_named_by_the_others() => Run(async bank =>
    {
        (FakeUser victim, FakeUser user) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        StoreClient store = user.Store;
        await bank.KillBeforeAsync(victim, await BeginTransferAsync(victim), StoreOperation.Commit);
        await bank.Cluster.DelayAsync(5);
        TransactionResult last = await store.PutAsync("b", Bytes(7));
        bank.Cluster.DataGroups.ToList().ForEach(static group => group.Refuses = RefusalCode.LogFull);
        await bank.Cluster.DelayAsync(5);

        Assert.Equal(Bytes(7), await store.GetAsync("b"));
        Assert.Equal(2, (await store.ScanAsync(KeyRange.All, 9)).Items.Count);
        Assert.Equal([Bytes(100), Bytes(7), null], await store.GetManyAsync(["a", "b", "c"]));
        Assert.Equal(Bytes(7), await store.OpenSnapshot(last.Timestamp).GetAsync("b"));
        AssertCommitted(await store.RunAsync(static async it => await it.GetManyAsync(["a", "b"])));
        Func<Task>[] refused =
        [
            () => store.OpenSnapshot().GetAsync("a").AsTask(),
            () => store.PinSnapshotAsync(TimeSpan.FromMinutes(1)).AsTask(),
            () => store.GetAsync("k").AsTask(),
            () => store.ScanAsync(new("h", null), 9).AsTask(),
            () => store.GetManyAsync(["l", "b"]).AsTask(),
        ];
        foreach (Func<Task> read in refused)
        {
            AssertCause(RefusalCode.LogFull, (await Assert.ThrowsAsync<StoreException>(read)).Refusal);
        }
    });

    [Theory]
    [InlineData(41)]
    [InlineData(StoreLimits.KeyBytesMax)]
    public void The_store_reads_the_most_keys_at_any_length(int length) => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        StoreKey[] keys = [.. Enumerable.Range(0, 4095).Select(i => $"a{i}".PadRight(length, 'x')), "t"];
        AssertCommitted(await store.PutAsync(keys[7], Bytes(7)));
        await bank.Cluster.DelayAsync(5);

        // This version is newer than the first group's clock, so all keys there must be validated.
        AssertCommitted(await store.PutAsync("t", Bytes(8)));
        Assert.Equal(
            keys.Select(static (_, i) => i == 7 ? Bytes(7) : i == 4095 ? Bytes(8) : null),
            await store.GetManyAsync(keys));
    });

    [Fact]
    public void One_query_skips_many_deleted_keys_and_returns_at_most_a_page() => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        foreach (int[] numbers in Enumerable.Range(0, 22_000).Chunk(2000))
        {
            Transaction transaction = store.Begin();
            Array.ForEach(numbers, i => transaction.Put($"b{i:D5}", []));
            Array.ForEach([.. numbers.Where(static i => i < 20_000)], i => transaction.Delete($"b{i:D5}"));
            AssertCommitted(await transaction.CommitAsync());
        }

        int queries = 0;
        bank.Cluster.Served = (call, _) => queries += call.Storage?.Operation == StoreOperation.Read ? 1 : 0;
        Assert.Equal("b20000", $"{Assert.Single((await store.ScanAsync(new("b", "c"), 1)).Items).Key}");
        Assert.Equal(2, queries);
        Assert.Equal(1024, (await store.ScanAsync(new("b", "c"), 5000)).Items.Count);
    });

    [Fact]
    public void The_limit_of_pins_is_named_and_a_disposed_snapshot_reads_as_an_unpinned_one() => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        StoreSnapshot first = await PinAsync();
        for (int i = 1; i < 256; i++)
        {
            await PinAsync();
        }

        StoreException error = await Assert.ThrowsAsync<StoreException>(PinAsync);
        Assert.StartsWith("Busy: A group has reached its limit of 256 pinned", error.Message, StringComparison.Ordinal);
        await first.DisposeAsync();
        Assert.Equal(Bytes(100), await first.GetAsync("a"));

        Task<StoreSnapshot> PinAsync() => store.PinSnapshotAsync(TimeSpan.FromHours(1)).AsTask();
    });

    [Fact]
    public void A_range_status_prints_its_figures() => Run(bank =>
    {
        Assert.Matches(
            @"^Group \d+ \['h', 'p'\): 1 keys, \d+ bytes, \d+ reads, 1 writes, 0 conflicts, 0 lock waits$",
            bank.GroupOf("k").Data.Status.ToString());
        return Task.CompletedTask;
    });

    private static void AssertCause(RefusalCode code, StoreRefusal refusal)
    {
        Assert.Equal((StoreRefusalCode.Unavailable, code), (refusal.Code, refusal.Cause));
        Assert.EndsWith(new Refusal(code).ToString(), refusal.Message, StringComparison.Ordinal);
    }
}
