using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Transactions;
using Xunit;
using static CoreEngine.Recipes.Tests.Transactions.FakeBank;

namespace CoreEngine.Recipes.Tests.Transactions;

/// <summary>What reads see, and which transactions are refused.</summary>
public sealed class IsolationScenarioTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Compose_TX06_A_reader_resolves_an_intent_through_the_decision(bool isDecided) => Run(async bank =>
    {
        (FakeUser victim, FakeUser reader) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        StoreSnapshot earlier = reader.Store.OpenSnapshot();
        Transaction transaction = await BeginTransferAsync(victim);
        await bank.KillBeforeAsync(victim, transaction, isDecided ? StoreOperation.Resolve : StoreOperation.Commit);

        Assert.Equal(BalancesAfter(0), await BalancesAsync(earlier));
        Assert.Equal(2, bank.Locks);
        TimeSpan start = bank.Now;
        Assert.Equal(isDecided ? 110 : 100, Number(await reader.Store.GetAsync("k")));
        Assert.InRange((bank.Now - start).TotalMilliseconds, isDecided ? 0 : 1900, isDecided ? 20 : 2100);
        Assert.Equal(1, bank.Locks);
        await bank.AssertSettledAsync(isDecided ? 1 : 0);
    });

    [Fact]
    public void A_key_that_always_has_an_intent_can_still_be_read() => Run(async bank =>
    {
        (FakeUser writer, FakeUser reader) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        TimeSpan start = bank.Now;
        int written = 0;
        Task<byte[]?>? read = null;
        bank.Cluster.Served = (call, _) =>
        {
            // The next writer gets in as soon as the key is free.
            if (call.Storage?.Operation == StoreOperation.Resolve && read is { IsCompleted: false })
            {
                WriteIntent();
            }
        };
        WriteIntent();
        read = reader.Store.GetAsync("k").AsTask();

        Assert.Equal(2, Number(await read));
        Assert.InRange((bank.Now - start).TotalMilliseconds, 0, 100);

        void WriteIntent()
        {
            var owner = new LockOwner(writer.Store.NewId("a").Value, 1);
            KeyWrite[] writes = [new("k", Bytes(++written))];
            StoreReply prepared = Apply("k", new(StoreOperation.Prepare) { Owner = owner, Writes = writes });
            Apply("a", new(StoreOperation.Commit) { Owner = owner, Timestamp = prepared.Timestamp });
        }

        StoreReply Apply(StoreKey key, StoreRequest request) => bank.GroupOf(key).Copies
            .ConvertAll(copy => StoreCommands.Execute(copy.Store.State, request, default, 0, copy))[0];
    });

    [Fact]
    public void Compose_TX07_Skew_within_the_bound_refuses_nothing_and_changes_no_snapshot() => Run(async bank =>
    {
        (FakeUser fast, FakeUser slow) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        fast.Process.Clock.Offset = bank.GroupOf("t").ClockOffset = TimeSpan.FromMilliseconds(250);
        slow.Process.Clock.Offset = bank.GroupOf("k").ClockOffset = TimeSpan.FromMilliseconds(-249);
        await bank.Cluster.DelayAsync(1000);
        StoreSnapshot snapshot = fast.Store.OpenSnapshot();
        Assert.Equal(BalancesAfter(0), await BalancesAsync(snapshot));
        AssertCommitted(await slow.Store.PutAsync("l", Bytes(1)));
        AssertCommitted(await slow.Store.RunAsync(TransferAsync));

        Assert.Null(await snapshot.GetAsync("l"));
        Assert.Equal(BalancesAfter(0), await BalancesAsync(snapshot));
        Assert.Equal(BalancesAfter(1), await BalancesAsync(slow.Store.OpenSnapshot()));

        AssertCommitted(await fast.Store.RunAsync(TransferAsync));
        Assert.Equal(BalancesAfter(2), await BalancesAsync(slow.Store.OpenSnapshot()));
        FakeUser third = await bank.NewUserAsync();
        third.Process.Clock.Offset = slow.Process.Clock.Offset;
        Assert.Equal(120, Number(await third.Store.Begin().GetAsync("k")));
    });

    [Fact]
    public void Compose_TX07_A_client_beyond_the_bound_is_refused_and_harms_nobody() => Run(async bank =>
    {
        (FakeUser fast, FakeUser user) = (await bank.NewUserAsync(), await bank.NewUserAsync());
        fast.Process.Clock.Offset = TimeSpan.FromMilliseconds(510);

        await AssertThrowsAsync(StoreRefusalCode.ClockSkew, () => BalancesAsync(fast.Store.OpenSnapshot()));
        AssertRefused(StoreRefusalCode.ClockSkew, await fast.Store.PutAsync("a", Bytes(0)));

        // The excess must outlast the transaction's round trips, or its timestamp has become valid when it arrives.
        fast.Process.Clock.Offset = TimeSpan.FromMilliseconds(550);
        AssertRefused(StoreRefusalCode.ClockSkew, await fast.Store.RunAsync(TransferAsync));
        Assert.Equal(100, Number(await fast.Store.GetAsync("a")));
        AssertCommitted(await user.Store.RunAsync(TransferAsync));
        await bank.AssertSettledAsync(1);
    });

    [Theory]
    [InlineData("put")]
    [InlineData("prepare")]
    [InlineData("snapshot")]
    [InlineData("pin")]
    public void A_leader_that_paused_between_reading_its_clock_and_stamping_refuses_nothing(string work) => Run(
        async bank =>
        {
            FakeUser user = await bank.NewUserAsync();
            var paused = bank.GroupOf(work == "pin" ? "a" : "k");
            await bank.Cluster.DelayAsync(2000);
            ulong before = paused.Index;
            paused.ClockOffset = TimeSpan.FromSeconds(-1);
            bank.Cluster.Served = (_, _) => paused.ClockOffset = paused.Index == before ? paused.ClockOffset : default;

            switch (work)
            {
                case "put":
                    AssertCommitted(await user.Store.PutAsync("k", Bytes(1)));
                    break;
                case "prepare":
                    Transaction transaction = user.Store.Begin();
                    transaction.Put("a", Bytes(1));
                    transaction.Put("k", Bytes(1));
                    AssertCommitted(await transaction.CommitAsync());
                    break;
                case "snapshot":
                    Assert.Equal(100, Number(await user.Store.OpenSnapshot().GetAsync("k")));
                    break;
                default:
                    StoreSnapshot pinned = await user.Store.PinSnapshotAsync(TimeSpan.FromMinutes(1));
                    Assert.Equal(100, Number(await pinned.GetAsync("k")));
                    break;
            }
        });

    [Fact]
    public void Compose_TX07_A_leader_whose_clock_jumps_years_ahead_and_back_leaves_nothing_stuck() => RunUnreplicated(
        async bank =>
        {
            FakeUser leader = await bank.NewUserAsync();
            leader.Process.Clock.Offset = bank.GroupOf("k").ClockOffset = TimeSpan.FromDays(3650);
            for (int i = 0; i < 20; i++)
            {
                AssertCommitted(await leader.Store.PutAsync("k", Bytes(100)));
            }

            leader.Process.Clock.Offset = bank.GroupOf("k").ClockOffset = TimeSpan.Zero;
            AssertCommitted(await (await bank.NewUserAsync()).Store.PutAsync("l", Bytes(1)));
            AssertCommitted(await (await bank.NewUserAsync()).Store.RunAsync(TransferAsync));
            (FakeUser victim, FakeUser sweeper) = (await bank.NewUserAsync(), await bank.NewUserAsync());
            await bank.KillBeforeAsync(victim, await BeginTransferAsync(victim), StoreOperation.Commit);
            Assert.Equal(2, bank.Locks);
            _ = sweeper.Store.SweepPeriodicallyAsync(CancellationToken.None);
            await bank.Cluster.UntilAsync(() => bank.Locks == 0);

            // The sweep is also how an idle client learns the time.
            AssertCommitted(await leader.Store.RunAsync(TransferAsync));
            await bank.Cluster.DelayAsync(StoreClient.SweepInterval.TotalMilliseconds + 100);
            Assert.Equal(BalancesAfter(2), await BalancesAsync(sweeper.Store.OpenSnapshot()));
            await bank.AssertSettledAsync(2);
        },
        limits: new StoreLimits { DecisionsMax = 8 });

    [Theory]
    [InlineData(Isolation.Serializable, "b")]
    [InlineData(Isolation.Serializable, "k")]
    [InlineData(Isolation.Snapshot, "b")]
    [InlineData(Isolation.Snapshot, "k")]
    public void Compose_TX09_Write_skew_commits_only_under_snapshot_isolation(Isolation isolation, string other) =>
        Run(async bank =>
        {
            StoreClient store = (await bank.NewUserAsync()).Store;
            Transaction[] both = BeginTwo(store, isolation);
            foreach ((Transaction transaction, string key) in both.Zip(["a", other]))
            {
                await transaction.GetAsync("a");
                await transaction.GetAsync(other);
                transaction.Put(key, Bytes(0));
            }

            await AssertSecondAsync(both, commits: isolation == Isolation.Snapshot);
        });

    [Theory]
    [InlineData(Isolation.Serializable)]
    [InlineData(Isolation.Snapshot)]
    public void Compose_TX09_A_phantom_commits_only_under_snapshot_isolation(Isolation isolation) => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        Transaction[] both = BeginTwo(store, isolation);
        foreach ((Transaction transaction, string key) in both.Zip(["c", "i"]))
        {
            Assert.Equal(0, await transaction.ScanAsync(new("b", "j")).CountAsync());
            transaction.Put(key, Bytes(0));
        }

        await AssertSecondAsync(both, commits: isolation == Isolation.Snapshot);
    });

    [Theory]
    [InlineData("a")]
    [InlineData("k")]
    public void Snapshot_isolation_refuses_concurrent_writes_to_a_key_and_only_those(string key) => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        await bank.Cluster.DelayAsync(5000);
        AssertCommitted(await store.PutAsync(key, Bytes(1)));
        Transaction[] both = BeginTwo(store, Isolation.Snapshot);
        foreach (Transaction transaction in both)
        {
            await transaction.GetAsync("a");
            transaction.Put(key, Bytes(2));
        }

        await bank.Cluster.DelayAsync(5);
        await AssertSecondAsync(both, commits: false);
    });

    [Fact]
    public void A_transaction_keeps_reading_one_snapshot_while_others_commit() => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        Transaction reader = store.Begin();
        Assert.Equal(100, Number(await reader.GetAsync("k")));
        await bank.Cluster.DelayAsync(5);
        AssertCommitted(await store.PutAsync("u", Bytes(7)));
        await bank.Cluster.DelayAsync(5);
        AssertCommitted(await store.RunAsync(TransferAsync));

        int[] seen = await reader.ScanAsync(KeyRange.All).Select(static item => Number(item.Value)).ToArrayAsync();
        Assert.Equal([100, 100, 100, 7], seen);
        AssertCommitted(await reader.CommitAsync());
    });

    [Fact]
    public void Compose_TX10_Snapshots_stay_whole_and_unchanged_through_kills_faults_and_splits() => Run(async bank =>
    {
        FakeUser reader = await bank.NewUserAsync();
        bank.Cluster.FaultRate = 0.05;
        var seen = new List<(StoreSnapshot Snapshot, int[] Balances)>();
        Task work = WorkAsync();
        while (!work.IsCompleted)
        {
            StoreSnapshot snapshot = reader.Store.OpenSnapshot();
            seen.Add((snapshot, await BalancesAsync(snapshot)));
            await bank.Cluster.DelayAsync(20);
        }

        await work;
        bank.Cluster.FaultRate = 0;
        Assert.InRange(seen.DistinctBy(static one => one.Balances[0]).Count(), 5, 100);
        foreach ((StoreSnapshot snapshot, int[] balances) in seen)
        {
            Assert.Equal(BalancesAfter((100 - balances[0]) / 20), balances);
            Assert.Equal(balances, await BalancesAsync(snapshot));
        }

        async Task WorkAsync()
        {
            for (int step = 0; step < 20; step++)
            {
                FakeUser victim = await bank.NewUserAsync();
                Transaction transaction = await BeginTransferAsync(victim);
                _ = bank.AtStep(victim, step, _ => bank.Cluster.Kill(victim.Process));
                Task commit = transaction.CommitAsync().AsTask();
                await bank.Cluster.UntilAsync(() => commit.IsCompleted || !victim.Process.IsAlive);

                // However many victims abort, the reader gets new states to see.
                AssertCommitted(await (await bank.NewUserAsync()).Store.RunAsync(TransferAsync));
                await bank.Cluster.DelayAsync(250);
                if (step is 3 or 4 or 5)
                {
                    await bank.Cluster[1].Map.SplitAsync(Accounts[step - 3], bank.Cluster.Map.Version, null, default);
                }
            }
        }
    },
    limits: new StoreLimits { VersionRetention = TimeSpan.FromMinutes(10) });

    [Fact]
    public void Compose_TX14_A_pin_keeps_versions_across_a_split_until_it_is_released() => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        StoreSnapshot pinned = await store.PinSnapshotAsync(TimeSpan.FromMinutes(5));
        AssertCommitted(await store.RunAsync(TransferAsync));
        await bank.Cluster[1].Map.SplitAsync("k", 2, null, default);
        await bank.Cluster.DelayAsync(60_000);
        AssertCommitted(await store.RunAsync(TransferAsync));
        Assert.Equal(BalancesAfter(0), await BalancesAsync(pinned));

        await pinned.DisposeAsync();
        await AssertThrowsAsync(StoreRefusalCode.SnapshotTooOld, async () => await pinned.GetAsync("k"));
        await AssertThrowsAsync(
            StoreRefusalCode.SnapshotTooOld,
            async () => await store.PinSnapshotAsync(TimeSpan.FromMinutes(1), pinned.Timestamp));
        Assert.Equal(2, bank.GroupOf("k").Data.Store.State.Versions.Chains.Find("k")!.Value.Versions.Count);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Compose_TX14_A_pin_yields_to_its_expiry_and_to_the_memory_bound(bool expires) => Run(
        async bank =>
        {
            StoreClient store = (await bank.NewUserAsync()).Store;
            StoreSnapshot pinned = await store.PinSnapshotAsync(TimeSpan.FromSeconds(5));
            await OverwriteAsync(5);
            Assert.Equal(100, Number(await pinned.GetAsync("a")));
            await bank.Cluster.DelayAsync(expires ? 5100 : 0);
            await OverwriteAsync(expires ? 1 : 20);

            await AssertThrowsAsync(StoreRefusalCode.SnapshotTooOld, async () => await pinned.GetAsync("a"));
            Assert.InRange(bank.GroupOf("a").Data.Store.State.Versions.OldBytes, 0, expires ? 2000 : 10_000);

            async Task OverwriteAsync(int times)
            {
                for (int i = 0; i < times; i++)
                {
                    AssertCommitted(await store.PutAsync("a", new byte[1000]));
                }
            }
        },
        limits: new StoreLimits { OldBytesMax = 2000, PinnedBytesMax = 10_000 });

    [Fact]
    public void A_collected_deletion_still_refuses_a_transaction_that_read_the_key() => Run(async bank =>
    {
        StoreClient store = (await bank.NewUserAsync()).Store;
        Transaction transaction = store.Begin();
        await transaction.GetAsync("a");
        AssertCommitted(await store.DeleteAsync("a"));
        await bank.Cluster.DelayAsync(31_000);
        AssertCommitted(await store.PutAsync("b", Bytes(1)));
        transaction.Put("c", Bytes(1));

        Assert.Null(bank.GroupOf("a").Data.Store.State.Versions.Chains.Find("a"));
        AssertRefused(StoreRefusalCode.SnapshotTooOld, await transaction.CommitAsync());
        Assert.Null(await store.GetAsync("c"));
    });

    private static Transaction[] BeginTwo(StoreClient store, Isolation isolation) =>
        [store.Begin(new() { Isolation = isolation }), store.Begin(new() { Isolation = isolation })];

    private static async Task AssertSecondAsync(Transaction[] both, bool commits)
    {
        AssertCommitted(await both[0].CommitAsync());
        TransactionResult second = await both[1].CommitAsync();
        Assert.Equal(
            (commits, commits ? StoreRefusalCode.None : StoreRefusalCode.Conflict),
            (second.IsCommitted, second.Refusal.Code));
    }
}
