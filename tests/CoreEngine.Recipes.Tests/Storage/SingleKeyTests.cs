using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Tests.Sharding;
using CoreEngine.Recipes.Tests.Transactions;
using CoreEngine.Recipes.Transactions;
using Xunit;
using static CoreEngine.Recipes.Tests.Transactions.FakeBank;

namespace CoreEngine.Recipes.Tests.Storage;

/// <summary>The tables, the path of single keys and idle collection behave as the commands of 0.2.0 do.</summary>
public sealed class SingleKeyTests
{
    [SimulatedTheory]
    [InlineData(1, 4000, false, "D51169D273DB407B 43854AA92F89A032")]
    [InlineData(2, 4000, true, "090D2FCC3CF7588D 07B33CBC416D55C4")]
    [InlineData(3, 30, false, "017C61A2D783CC9E 587217841F972912")]
    public async Task A_recorded_log_gives_the_digests_and_replies_of_0_2_0(
        int seed, int keys, bool isTight, string expected)
    {
        StoreLimits limits = isTight
            ? new() { OldBytesMax = 9000, PinnedBytesMax = 30_000, DecisionsMax = 500, LiveBytesMax = 120_000 }
            : StoreLimits.Default;
        Assert.Equal(expected, await new RecordedLog(seed, keys, limits).ReplayAsync());
    }

    [Theory]
    [InlineData(0, -1)]
    [InlineData(1, 0)]
    [InlineData(StoreLimits.KeyBytesMax, StoreLimits.ValueBytesMax)]
    public void Single_key_requests_have_the_bytes_of_general_ones(int keyBytes, int valueBytes)
    {
        var id = new RequestId(new StoreKey(new byte[keyBytes]), 5, 6);
        byte[]? value = valueBytes < 0 ? null : new byte[valueBytes];
        (ArrayBufferWriter<byte> write, ArrayBufferWriter<byte> read) = (new(), new());
        PlainWrite.Encode(write, 300, id, value is not null, value);
        PlainRead.Encode(read, id.Anchor);

        var owner = new LockOwner(id, default(StableHash).Add(id.Anchor.Span).AddValue(value).Value | 1);
        StoreRequest commit = new(StoreOperation.Commit) { Owner = owner, Writes = [new(id.Anchor, value)] };
        StoreRequest get =
            new(StoreOperation.Read) { Range = KeyRange.Of(id.Anchor), Timestamp = HybridTime.Latest, Limit = 1 };
        Assert.Equal(commit.Encode(300), write.WrittenMemory);
        Assert.Equal(get.Encode(), read.WrittenMemory);
        Assert.True(new PlainWrite(write.WrittenSpan).IsValid);
        Assert.False(new PlainWrite(write.WrittenSpan[..^1]).IsValid);
    }

    [Theory]
    [InlineData((int)CallFault.DropReply)]
    [InlineData((int)CallFault.DropRequest)]
    [InlineData((int)CallFault.Delay)]
    [InlineData((int)CallFault.Duplicate)]
    public void A_put_whose_first_attempt_fails_takes_effect_once(int fault) => Run(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        Func<bool> wasReached = bank.AtStep(user, 0, static _ => { }, (CallFault)fault);
        byte[] value = Bytes(7);
        ValueTask<TransactionResult> put = user.Store.PutAsync("b", value);
        value[0] = 8;
        TransactionResult result = await put;
        await bank.Cluster.DelayAsync(2100);

        Assert.True(wasReached());
        KeyVersion only = Assert.Single(bank.GroupOf("b").Data.Store.State.Versions.Chains.Find("b")!.Value.Versions);
        Assert.Equal((result.Timestamp, 7), (only.Timestamp, Number(only.Value)));
        Assert.Equal(result.Certificate!.Decision, (await user.Store.ResolveAsync(result.Id)).Certificate!.Decision);
        Assert.Equal($"[{result.Certificate.Decision}] }}", $"{result.Certificate}".Split("Participants = ")[1]);
    });

    [Theory]
    [InlineData("j", 0, true)]
    [InlineData("k", 0, false)]
    [InlineData("j", 2001, false)]
    public void A_waiter_diverts_only_puts_of_its_keys_until_it_expires(string key, int ms, bool isInPlace) => Run(
        async bank =>
        {
            DataMachine data = bank.GroupOf("k").Data;
            var take = new StoreRequest(StoreOperation.Advance)
            {
                Owner = new(new(default, 1, 1), 0),
                Checks = WaitQueue.ClaimsOf([], [new("k", null)]),
            };
            await (await bank.NewUserAsync()).Store.NewCall(default).AskAsync("k", take);
            ulong stamp = data.Store.State.Clock + HybridTime.Of(TimeSpan.FromMilliseconds(ms));
            var put = new ArrayBufferWriter<byte>();
            PlainWrite.Encode(put, 0, new RequestId(key, stamp, 1), hasValue: true, [1]);

            ulong? timestamp =
                new PlainWrite(put.WrittenSpan).TryCommit(data.Store.State, data.Store.Queue, default, stamp, data);
            Assert.Equal(isInPlace, timestamp.HasValue);
        });

    [Fact]
    public void The_index_finds_and_orders_keys_with_shared_prefixes_through_splits_and_merges()
    {
        (Random random, ChainIndex index, SortedSet<StoreKey> model) = (new(1), new(), []);
        StoreKey[] keys =
        [
            .. Enumerable.Range(0, 5000)
                .Select(_ => new StoreKey(random.GetItems<byte>([0, 0, 0, 1, 255], random.Next(20)))),
        ];
        for (int step = 0; step < 40_000; step++)
        {
            StoreKey key = keys[random.Next(keys.Length)];
            Assert.Equal(model.Contains(key), index.Find(key).HasValue);
            if (step % 20_000 < 8000)
            {
                _ = model.Add(key);
                index.Set(new VersionChain(key, new(1, [])));
            }
            else
            {
                _ = model.Remove(key);
                index.Remove(key);
            }

            Assert.True(step % 2000 != 0 || model.SequenceEqual(index.Values.Select(static chain => chain.Key)));
        }
    }

    [Fact]
    public void An_idle_group_collects_each_kind_of_garbage_in_time_and_otherwise_writes_nothing() =>
        RunCostly(async bank =>
        {
            StoreClient store = await StartCollectorsAsync(bank);
            StoreState state = bank.GroupOf("a").Data.Store.State;
            foreach (bool deletes in new[] { false, true })
            {
                Transaction transaction = store.Begin();
                Action<StoreKey> write = deletes ? transaction.Delete : key => transaction.Put(key, [1]);
                Enumerable.Range(0, 4000).ToList().ForEach(i => write($"b{i}"));
                AssertCommitted(await transaction.CommitAsync());
            }

            Assert.Equal((0, 4001), (await EntriesWithinAsync(bank, 29), state.Versions.Chains.Count));
            Assert.InRange(await EntriesWithinAsync(bank, 4), 1, 6);
            Assert.Equal((1, 0, 3), (state.Versions.Chains.Count, state.Versions.OldBytes, state.Decisions.Count));
            Assert.Equal(0, await EntriesWithinAsync(bank, 560));
            Assert.InRange(await EntriesWithinAsync(bank, 15), 3, 6);
            Assert.All(bank.States, static drained => Assert.Equal(0, drained.Decisions.Count));
            Assert.Equal(0, await EntriesWithinAsync(bank, 700));
            Assert.Equal(100, Number(await store.GetAsync("a")));
        });

    [Fact]
    public void An_idle_group_waits_for_a_pin_without_writing() => RunCostly(async bank =>
    {
        StoreClient store = await StartCollectorsAsync(bank);
        StoreSnapshot pinned = await store.PinSnapshotAsync(TimeSpan.FromSeconds(100));
        AssertCommitted(await store.PutAsync("k", Bytes(1)));

        Assert.Equal(0, await EntriesWithinAsync(bank, 99));
        Assert.Equal(100, Number(await pinned.GetAsync("k")));
        Assert.Equal(1, await EntriesWithinAsync(bank, 4));
        Assert.Equal(0, bank.GroupOf("k").Data.Store.State.Versions.OldBytes);
    });

    private static async Task<StoreClient> StartCollectorsAsync(FakeBank bank)
    {
        foreach (uint replica in bank.Cluster.Replicas)
        {
            _ = new IdleCollector(bank.Cluster[replica]).RunAsync(CancellationToken.None);
        }

        return (await bank.NewUserAsync()).Store;
    }

    private static async Task<long> EntriesWithinAsync(FakeBank bank, int seconds)
    {
        long before = bank.Entries;
        await bank.Cluster.DelayAsync(seconds * 1000);
        return bank.Entries - before;
    }
}
