using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Tests.Sharding;
using CoreEngine.Recipes.Transactions;
using Xunit;
using static CoreEngine.Recipes.Tests.Transactions.FakeBank;

namespace CoreEngine.Recipes.Tests.Transactions;

/// <summary>Plain operations, scans, retries, limits and misuse.</summary>
public sealed class ClientTests
{
    [Fact]
    public void A_plain_write_that_arrives_twice_takes_effect_once() => Run(async bank =>
    {
        (FakeUser user, FakeUser other) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        _ = bank.AtStep(user, 0, static _ => { }, CallFault.Hold);
        AssertCommitted(await user.Store.PutAsync("a", Bytes(1)));
        AssertCommitted(await other.Store.DeleteAsync("a"));
        await bank.Cluster.DeliverHeldAsync();
        Assert.Null(await user.Store.GetAsync("a"));
    });

    [Fact]
    public void Scans_page_over_groups_large_values_and_deleted_keys() => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        Transaction fill = store.Begin();
        string[] kept = ["a", "b2000", "i1", "i2", "i3", "k", "t"];
        Array.ForEach([.. Enumerable.Range(0, 1500)], i => fill.Delete($"b{i:D4}"));
        Array.ForEach(kept, key => fill.Put(key, new byte[30_000]));
        AssertCommitted(await fill.CommitAsync());

        var paged = new List<string>();
        for (KeyRange? rest = KeyRange.All; rest is { } range;)
        {
            (IReadOnlyList<KeyValuePair<StoreKey, byte[]>> items, rest) = await store.ScanAsync(range, 2);
            paged.AddRange(items.Select(static item => item.Key.ToString()));
        }

        Assert.Equal(kept, paged);
        Assert.Equal(kept[..4], await KeysAsync(store.OpenSnapshot().ScanAsync(KeyRange.All, 4)));
        Assert.Empty((await store.ScanAsync(new("z", "a"), 1)).Items);
    });

    [Fact]
    public void A_transaction_reads_its_own_writes_and_nobody_else_does() => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        Transaction transaction = store.Begin();
        transaction.Delete("a");
        transaction.Put("j", []);
        transaction.Put("z", Bytes(1));
        (await transaction.GetAsync("z"))![0] = 9;

        Assert.Null(await transaction.GetAsync("a"));
        Assert.Equal(["j", "k", "t", "z"], await KeysAsync(transaction.ScanAsync(KeyRange.All)));
        Assert.Equal(["j"], await KeysAsync(transaction.ScanAsync(KeyRange.All, 1)));
        Assert.Null(await store.GetAsync("j"));
        AssertCommitted(await transaction.CommitAsync());
        Assert.Empty((await store.GetAsync("j"))!);
        Assert.Equal(1, Number(await store.GetAsync("z")));
    });

    [Fact]
    public void The_retry_helper_commits_every_contending_transaction_once() => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        int attempts = 0;
        TransactionResult[] results = await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => store.RunAsync(attempt =>
        {
            attempts++;
            return TransferAsync(attempt);
        }).AsTask()));

        Assert.All(results, AssertCommitted);
        Assert.True(attempts > 20);
        await bank.AssertSettledAsync(20);
    });

    [Fact]
    public void The_retry_helper_stops_at_its_limit_and_at_an_unknown_outcome() => Run(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        int attempts = 0;
        AssertRefused(StoreRefusalCode.Conflict, await user.Store.RunAsync(ConflictAsync, new() { MaxAttempts = 3 }));
        Assert.Equal(3, attempts);

        bank.Cluster.Intercept = static call =>
            call.Storage?.Operation is StoreOperation.Commit or StoreOperation.Abort ? CallFault.DropReply : default;
        Assert.Equal(Outcome.Unknown, (await user.Store.RunAsync(ConflictAsync)).Outcome);
        Assert.Equal(4, attempts);

        async ValueTask ConflictAsync(Transaction transaction)
        {
            transaction.Put("c", await transaction.GetAsync("b"));
            await user.Store.PutAsync("b", Bytes(++attempts));
        }
    });

    [Theory]
    [InlineData(1, 1025, 0)]
    [InlineData(1, 8, 32_769)]
    [InlineData(9, 8, 32_768)]
    [InlineData(4097, 8, 0)]
    public void An_oversized_transaction_sends_nothing(int keys, int keyBytes, int valueBytes) => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        long entries = bank.Entries;
        Transaction transaction = store.Begin();
        transaction.Put("k", Bytes(0));

        await AssertThrowsAsync(StoreRefusalCode.TooLarge, () => Fill(transaction).AsTask());
        AssertRefused(StoreRefusalCode.TooLarge, await transaction.CommitAsync());
        AssertRefused(StoreRefusalCode.TooLarge, await store.RunAsync(Fill));
        AssertRefused(StoreRefusalCode.TooLarge, await store.PutAsync("a", new byte[32_769]));
        await AssertThrowsAsync(StoreRefusalCode.TooLarge, async () => await store.GetAsync(new string('a', 1025)));
        Assert.Equal(entries, bank.Entries);

        ValueTask Fill(Transaction target)
        {
            for (int i = 0; i < keys; i++)
            {
                target.Put($"{i}".PadLeft(keyBytes), new byte[valueBytes]);
            }

            return default;
        }
    });

    [Fact]
    public void The_largest_keys_and_transactions_commit() => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        Transaction transaction = store.Begin(new() { Isolation = Isolation.Snapshot });
        string longest = new('k', StoreLimits.KeyBytesMax);
        Assert.Null(await transaction.GetAsync(longest));
        transaction.Put(longest, new byte[StoreLimits.ValueBytesMax]);
        Array.ForEach([.. Enumerable.Range(1, 4095)], i => transaction.Put($"t{i}", new byte[28]));

        AssertCommitted(await transaction.CommitAsync());
        Assert.Equal(4099, await store.OpenSnapshot().ScanAsync(KeyRange.All).CountAsync());
    });

    [Fact]
    public void An_ID_that_is_reused_for_other_writes_is_refused() => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        var options = new TransactionOptions { Id = store.NewId("b") };
        (Transaction first, Transaction second) = (store.Begin(options), store.Begin(options));
        await TransferAsync(first);
        AssertCommitted(await first.CommitAsync());
        await TransferAsync(second);

        AssertRefused(StoreRefusalCode.IdReused, await second.CommitAsync());
        await bank.AssertSettledAsync(1);
    });

    [Fact]
    public void A_supplied_ID_is_decided_even_without_writes() => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        TransactionId id = store.NewId("b");
        AssertCommitted(await store.Begin(new() { Id = id }).CommitAsync());
        AssertCommitted(await store.ResolveAsync(id));
    });

    [Fact]
    public void A_full_group_refuses_puts_but_not_deletes() => Run(
        async bank =>
        {
            StoreClient store = (await bank.NewUserAsync()).Store;
            AssertCommitted(await store.PutAsync("b", new byte[1000]));
            AssertRefused(StoreRefusalCode.StoreFull, await store.RunAsync(TransferAsync));
            AssertCommitted(await store.DeleteAsync("b"));
            AssertCommitted(await store.RunAsync(TransferAsync));
            await bank.AssertSettledAsync(1);
        },
        limits: new StoreLimits { LiveBytesMax = 1000 });

    [Fact]
    public void A_pin_that_one_group_refuses_is_removed_from_the_others() => Run(
        async bank =>
        {
            StoreClient store = (await bank.NewUserAsync()).Store;
            bank.GroupOf("t").Copies.ForEach(static copy => copy.Store.State.Pins.Add(new(1, 1, HybridTime.Max)));
            await AssertThrowsAsync(
                StoreRefusalCode.Busy, () => store.PinSnapshotAsync(TimeSpan.FromHours(1)).AsTask());
            Assert.Equal(1, bank.States.Sum(static state => state.Pins.Count));
        },
        limits: new StoreLimits { PinsMax = 1 });

    [Fact]
    public void Misuse_throws() => Run(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        StoreClient store = user.Store;
        Transaction transaction = store.Begin();
        ValueTask<byte[]?> read = transaction.GetAsync("a");
        Assert.Throws<InvalidOperationException>(() => transaction.Put("a", []));
        await read;
        await transaction.CommitAsync();

        await Assert.ThrowsAsync<InvalidOperationException>(async () => await transaction.CommitAsync());
        Assert.Throws<ArgumentException>(() => store.Begin(new() { Isolation = (Isolation)2 }));
        Assert.Throws<ArgumentException>(() => store.Begin(new() { Id = default(TransactionId) }));
        Assert.Throws<ArgumentOutOfRangeException>(() => store.OpenSnapshot(ulong.MaxValue));
        await Assert.ThrowsAsync<ArgumentException>(async () => await store.ResolveAsync(default));
        await Assert.ThrowsAsync<ArgumentException>(async () =>
            await store.RunAsync(TransferAsync, new() { Id = store.NewId("a") }));
        await Assert.ThrowsAsync<OperationCanceledException>(async () =>
            await store.PutAsync("a", [], new CancellationToken(canceled: true)));
        user.Process.Router.Close();
        AssertRefused(StoreRefusalCode.Closed, await store.PutAsync("a", []));
    });

    [Fact]
    public void An_ID_without_a_history_has_the_released_text()
    {
        var id = new TransactionId(new RequestId("account/1", 1UL << 56, 42));

        Assert.Equal("AQlhY2NvdW50LzGAgICAgICAgAEqAAAAAAAAAOn65vopX-z0", id.ToString());
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1UL << 34)]
    public void A_mistyped_ID_does_not_parse(ulong history)
    {
        var id = new TransactionId(new RequestId("account/1", 1UL << 56, 42), history);
        string text = id.ToString();

        Assert.Equal(id, TransactionId.Parse(text));
        Assert.All(Enumerable.Range(0, text.Length), i =>
        {
            Assert.False(TransactionId.TryParse(text[..i], out _));
            Assert.False(TransactionId.TryParse($"{text[..i]}{(text[i] == 'A' ? 'w' : 'A')}{text[(i + 1)..]}", out _));
            Assert.False(TransactionId.TryParse($"{text[..i]}B", out TransactionId other) && other != id);
        });
        Assert.False(TransactionId.TryParse(null, out _));
        Assert.Throws<FormatException>(static () => TransactionId.Parse("no!"));
    }

    private static async Task<string[]> KeysAsync(IAsyncEnumerable<KeyValuePair<StoreKey, byte[]>> scan) =>
        await scan.Select(static item => item.Key.ToString()).ToArrayAsync();
}
