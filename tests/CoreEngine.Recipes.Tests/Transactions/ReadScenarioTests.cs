using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Tests.Sharding;
using CoreEngine.Recipes.Transactions;
using Xunit;
using static CoreEngine.Recipes.Tests.Transactions.FakeBank;

namespace CoreEngine.Recipes.Tests.Transactions;

/// <summary>Answers do not depend on pages, ranges or pending intents. Reads of many keys.</summary>
public sealed class ReadScenarioTests
{
    [Fact]
    public void Snapshot_isolation_does_not_conflict_with_an_acknowledged_commit() => Run(async bank =>
    {
        (FakeUser first, FakeUser second) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        bank.Fail(first, StoreOperation.Resolve, CallFault.DropRequest);
        for (int round = 0; round < 30; round++)
        {
            Transaction earlier = first.Store.Begin();
            earlier.Put("a", Bytes(round));
            earlier.Put("k", Bytes(round));
            AssertCommitted(await earlier.CommitAsync());
            Transaction next = second.Store.Begin(new() { Isolation = Isolation.Snapshot });
            await next.GetAsync("l");
            next.Put("k", Bytes(round));
            AssertCommitted(await next.CommitAsync());
        }
    });

    [Fact]
    public void Snapshot_isolation_within_an_idle_group_is_one_log_entry() => Run(async bank =>
    {
        Transaction transaction = (await bank.NewUserAsync()).Store.Begin(new() { Isolation = Isolation.Snapshot });
        long before = bank.Entries;
        transaction.Put("l", await transaction.GetAsync("k"));
        AssertCommitted(await transaction.CommitAsync());
        Assert.Equal(before + 1, bank.Entries);
    });

    [Fact]
    public void An_intent_that_never_commits_does_not_hold_a_transaction_on_an_old_snapshot() => Run(async bank =>
    {
        (FakeUser victim, FakeUser user) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        Transaction reader = user.Store.Begin();
        await reader.GetAsync("k");
        await bank.KillBeforeAsync(victim, await BeginTransferAsync(victim), StoreOperation.Commit);
        AssertCommitted(await user.Store.PutAsync("b", Bytes(7)));
        Assert.Equal(Bytes(7), await reader.GetAsync("b"));
    });

    [Fact]
    public void A_scan_sees_no_write_that_is_made_during_it_on_any_page() => Run(async bank =>
    {
        Transaction transaction = (await bank.NewUserAsync()).Store.Begin();
        transaction.Put("b", Bytes(1));
        var seen = new List<int>();
        await foreach ((StoreKey key, byte[] value) in transaction.ScanAsync(KeyRange.All))
        {
            seen.Add(Number(value));
            transaction.Put("k", Bytes(2));
            transaction.Put($"z{key}", Bytes(3));
            transaction.Delete("t");
        }

        Assert.Equal([100, 1, 100, 100], seen);
    });

    [Theory]
    [InlineData(null, "l", true)]
    [InlineData(null, "j", false)]
    [InlineData("i", "j", true)]
    [InlineData("j", "i", false)]
    public void A_scan_that_reached_its_limit_conflicts_only_up_to_its_last_key(
        string? own, string added, bool commits) => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        Transaction transaction = store.Begin();
        transaction.Put(own ?? "b", Bytes(1));
        Assert.Equal(own ?? "k", $"{(await transaction.ScanAsync(new("h", null), 1).SingleAsync()).Key}");
        AssertCommitted(await store.PutAsync(added, Bytes(1)));
        Assert.Equal(commits, (await transaction.CommitAsync()).IsCommitted);
    });

    [Fact]
    public void A_full_page_ends_before_an_intent_instead_of_waiting_for_it() => Run(async bank =>
    {
        (FakeUser victim, FakeUser user) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        Transaction transaction = victim.Store.Begin();
        transaction.Put("b", Bytes(1));
        transaction.Put("l", Bytes(1));
        await bank.KillBeforeAsync(victim, transaction, StoreOperation.Resolve);
        ScanPage page = await user.Store.ScanAsync(new("h", "p"), 1);

        Assert.Equal(1, bank.Locks);
        Assert.Equal("l", $"{Assert.Single((await user.Store.ScanAsync(page.Rest!.Value, 1)).Items).Key}");
    });

    [Fact]
    public void A_scan_sees_an_acknowledged_commit_that_is_above_the_clock_of_its_group() => Run(async bank =>
    {
        (FakeUser writer, FakeUser reader) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        bank.Fail(writer, StoreOperation.Resolve, CallFault.DropRequest);
        TransactionResult result = await writer.Store.RunAsync(TransferAsync);

        Assert.True(result.Timestamp > bank.GroupOf("k").Data.Store.State.Clock);
        Assert.Equal(110, Number(Assert.Single((await reader.Store.ScanAsync(new("h", "p"), 9)).Items).Value));
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Many_keys_are_read_in_their_order_over_pages_and_stale_routes(bool ignoresKeys) => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        StoreKey longest = new string('u', StoreLimits.KeyBytesMax);
        Dictionary<StoreKey, byte[]> stored = Accounts.ToDictionary(static it => (StoreKey)it, static _ => Bytes(100));
        foreach (StoreKey key in new[] { "", "i", "j", "l", "m", longest })
        {
            AssertCommitted(await store.PutAsync(key, stored[key] = [.. key.Span, .. new byte[20_000]]));
        }

        await bank.Cluster[1].Map.SplitAsync("l", 2, null, default);
        bank.Cluster.Rewrite = request =>
            ignoresKeys && request.Operation == StoreOperation.Read ? request with { Checks = [] } : request;
        StoreKey[] keys = [.. Enumerable.Range(0, 300).Select(static i => $"k{i}"), .. stored.Keys.Reverse(), "a"];
        byte[]?[] expected = [.. keys.Select(key => stored.GetValueOrDefault(key))];

        Assert.Equal(expected, await store.GetManyAsync(keys));
        Assert.Equal(expected, await store.OpenSnapshot().GetManyAsync(keys));
        Assert.Empty(await store.GetManyAsync([]));
        await AssertThrowsAsync(StoreRefusalCode.TooLarge, () => store.GetManyAsync(new StoreKey[4097]).AsTask());
        await AssertThrowsAsync(
            StoreRefusalCode.TooLarge, () => store.GetManyAsync(["a", longest.Successor(), "z"]).AsTask());
        await Assert.ThrowsAsync<ArgumentNullException>(() => store.GetManyAsync(null!).AsTask());
    });

    [Theory]
    [InlineData("l", false)]
    [InlineData("k", false)]
    [InlineData("kk", true)]
    public void A_transaction_reads_many_keys_in_one_query_and_validates_each(string changed, bool commits) => Run(
        async bank =>
        {
            StoreClient store = (await bank.NewUserAsync()).Store;
            Transaction transaction = store.Begin();
            transaction.Put("j", Bytes(5));
            transaction.Delete("a");
            int queries = 0;
            bank.Cluster.Served = (call, _) => queries += call.Storage is null ? 0 : 1;

            Assert.Equal([null, Bytes(100), Bytes(5), null], await transaction.GetManyAsync(["l", "k", "j", "a"]));
            Assert.Equal(1, queries);
            AssertCommitted(await store.PutAsync(changed, Bytes(1)));
            Assert.Equal(commits, (await transaction.CommitAsync()).IsCommitted);
        });

    [Fact]
    public void Many_keys_come_from_one_snapshot_during_transfers() => RunCostly(async bank =>
    {
        (FakeUser writer, FakeUser reader) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        bank.Cluster.FaultRate = 0.01;
        Task work = WorkAsync();
        var seen = new HashSet<int>();
        while (!work.IsCompleted)
        {
            int[] balances = [.. (await reader.Store.GetManyAsync(["a", "k", "t"])).Select(Number)];
            Assert.Equal(BalancesAfter((100 - balances[0]) / 20), balances);
            seen.Add(balances[0]);
        }

        await work;
        Assert.InRange(seen.Count, 30, 301);

        async Task WorkAsync()
        {
            for (int i = 0; i < 300; i++)
            {
                AssertCommitted(await writer.Store.RunAsync(TransferAsync));
            }
        }
    });
}
