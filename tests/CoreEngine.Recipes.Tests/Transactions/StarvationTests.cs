using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Transactions;
using Xunit;
using static CoreEngine.Recipes.Tests.Transactions.FakeBank;

namespace CoreEngine.Recipes.Tests.Transactions;

/// <summary>Contended keys under the starvation monitor, and the queue's own failures.</summary>
public sealed class StarvationTests(ITestOutputHelper output)
{
    private const int Callers = 24;

    public static TheoryData<string> Workloads { get; } =
        ["counter", "accounts", "widely read key", "blind writers", "slow transaction", "single attempts", "scan"];

    [Theory]
    [Trait("Category", "Slow")]
    [MemberData(nameof(Workloads))]
    public void Nobody_starves(string workload) => AssertFair(workload, 0, 1);

    [Theory]
    [MemberData(nameof(Workloads))]
    [Trait("Category", "Long")]
    public void Nobody_starves_over_many_seeds(string workload) => AssertFair(workload, 1, 10);

    [Theory]
    [InlineData("counter")]
    [InlineData("accounts")]
    [InlineData("widely read key")]
    [InlineData("blind writers")]
    [InlineData("slow transaction")]
    public void The_monitor_reports_starvation_in_groups_without_a_queue(string workload) => RunCostly(async bank =>
    {
        bank.Cluster.Rewrite = static request => request.Operation == StoreOperation.Advance
            ? request with { Owner = default }
            : request;
        StarvationMonitor monitor = await LoadAsync(bank, workload, 3000);
        Assert.True(monitor.HasStarved, $"{monitor}");
    });

    [Fact]
    public void A_waiter_with_many_reads_claims_only_those_that_changed()
    {
        var state = new StoreState(StoreLimits.Default);
        state.Versions.Append("k7", new(20, [1]));
        state.Versions.Append("k8", new(5, [1]));
        RangeCheck[] reads = [.. Enumerable.Range(0, 20).Select(static i => new RangeCheck(KeyRange.Of($"k{i}"), 0))];
        var take = new StoreRequest(StoreOperation.Advance)
        {
            Owner = new(new(default, 10, 1), 0),
            Checks = WaitQueue.ClaimsOf(reads, [new("sum", null)]),
        };
        Assert.Equal(
            [KeyRange.Of("k7"), KeyRange.Of("sum")], WaitQueue.Narrow(take, state).Checks.Select(it => it.Range));
    }

    [Fact]
    public void Queued_transfers_commit_once_through_faults_and_splits() => RunCostly(async bank =>
    {
        FakeUser[] users = [await bank.NewUserAsync(), await bank.NewUserAsync()];
        bank.Cluster.FaultRate = 0.01;
        Task<TransactionResult[]> work = Task.WhenAll(
            Enumerable.Range(0, 30).Select(i => users[i % 2].Store.RunAsync(TransferAsync).AsTask()));
        await bank.Cluster.UntilAsync(() => Claims(bank) > 0);
        await bank.Cluster[1].Map.SplitAsync("k", 2, null, default);

        Assert.All(await work, AssertCommitted);
        bank.Cluster.FaultRate = 0;
        await bank.Cluster.DelayAsync(2000);
        await bank.AssertSettledAsync(30);
    });

    [Theory]
    [InlineData("killed", 2600)]
    [InlineData("killed while the clock stands still", 2600)]
    [InlineData("cancelled", 100)]
    [InlineData("throws", 100)]
    public void A_place_holds_writers_back_until_its_caller_is_gone(string end, int waitMaxMs) =>
        RunUnreplicated(async bank =>
        {
            (FakeUser holder, FakeUser writer) = (await bank.NewUserAsync(), await bank.NewUserAsync());
            bank.GroupOf("k").ClockOffset = TimeSpan.FromDays(end.Contains("clock", StringComparison.Ordinal) ? 9 : 0);
            AssertCommitted(await writer.Store.PutAsync("k", Bytes(0)));
            bank.GroupOf("k").ClockOffset = TimeSpan.Zero;
            using var cancellation = new CancellationTokenSource();
            var resume = new TaskCompletionSource();
            Task run = holder.Store.RunAsync(LoseUntilQueuedAsync, null, cancellation.Token).AsTask();
            await bank.Cluster.DelayAsync(100);

            Task<TransactionResult> put = writer.Store.PutAsync("k", Bytes(2)).AsTask();
            await bank.Cluster.DelayAsync(100);
            Assert.False(put.IsCompleted);
            Action stop = end switch
            {
                "cancelled" => cancellation.Cancel,
                "throws" => () => resume.SetException(new FormatException()),
                _ => () => bank.Cluster.Kill(holder.Process),
            };
            stop();
            _ = holder.Process.IsAlive && resume.TrySetResult();
            TimeSpan start = bank.Now;
            AssertCommitted(await put);
            Assert.InRange((bank.Now - start).TotalMilliseconds, 0, waitMaxMs);
            Assert.Equal((0, false), (Claims(bank), run.IsCompletedSuccessfully));

            async ValueTask LoseUntilQueuedAsync(Transaction transaction)
            {
                await IncrementAsync(transaction);
                await (writer.Store.Contended.IsEmpty ? writer.Store.PutAsync("k", Bytes(1)).AsTask() : resume.Task);
            }
        });

    [Fact]
    public void Plain_writes_do_not_wait_for_each_other_in_the_queue() => Run(async bank =>
    {
        TimeSpan start = bank.Now;
        StoreClient store = (await bank.NewUserAsync()).Store;
        var plain = new StoreRequest(StoreOperation.Advance)
        {
            Owner = new(new(default, 1, 1), 0),
            Checks = WaitQueue.ClaimsOf([], [new("k", null)]),
        };
        await store.NewCall(default).AskAsync("k", plain);
        for (int i = 0; i < 3; i++)
        {
            AssertCommitted(await store.PutAsync("k", Bytes(i)));
        }

        Assert.True(store.Contended.Contains("k"));
        Assert.InRange((bank.Now - start).TotalMilliseconds, 0, 30);
    });

    [Fact]
    public void A_full_queue_keeps_the_oldest_and_is_not_replicated_state() => Run(async bank =>
    {
        GroupStore store = bank.GroupOf("k").Data.Store;
        StoreCall call = (await bank.NewUserAsync()).Store.NewCall(default);
        RangeCheck[] claims = WaitQueue.ClaimsOf([new(KeyRange.Of("k"), 0)], [new("k", null)]);
        ulong digest = store.Digest;
        for (ulong ticket = WaitQueue.ClaimsMax; ticket > 0; ticket--)
        {
            StoreRequest take = new(StoreOperation.Advance) { Owner = Ticket(ticket), Checks = claims };
            Assert.Equal(1UL, store.Queue.Observe(take, new(StoreStatus.Ok), store.State.Clock).Timestamp);
        }

        StoreRequest find = new(StoreOperation.FindTurn) { Owner = Ticket(1000), Checks = claims };
        Assert.Equal(1000UL, (await call.AskAsync("k", find))!.Timestamp);
        Assert.Equal((WaitQueue.ClaimsMax, digest), (store.Queue.Count, store.Digest));

        static LockOwner Ticket(ulong number) => new(new(default, number, number), 0);
    });

    [Fact]
    public void A_waiter_holds_its_keys_back_only_once_it_has_its_turn()
    {
        var queue = new WaitQueue();
        Assert.Equal((1UL, 2UL, 1UL, 2UL), (Take(1, "a", "b"), Take(2, "b", "c"), Take(3, "c", "d"), Take(4, "d")));
        _ = Take(1);
        Assert.Equal((1UL, 2UL, 1UL), (Take(2, "b", "c"), Take(3, "c", "d"), Take(4, "d")));

        ulong Take(ulong ticket, params string[] keys)
        {
            var take = new StoreRequest(StoreOperation.Advance)
            {
                Owner = new(new(default, ticket, ticket), 0),
                Checks = WaitQueue.ClaimsOf([], [.. keys.Select(static key => new KeyWrite(key, null))], true),
            };
            return queue.Observe(take, new(StoreStatus.Ok), 1).Timestamp;
        }
    }

    private static int Claims(FakeBank bank) =>
        bank.Cluster.DataGroups.Sum(static group => group.Data.Store.Queue.Count);

    private static async ValueTask IncrementAsync(Transaction transaction) =>
        transaction.Put("k", Bytes(Number(await transaction.GetAsync("k")) + 1));

    private static async Task<StarvationMonitor> LoadAsync(FakeBank bank, string workload, int calls)
    {
        FakeUser[] users = [await bank.NewUserAsync(), await bank.NewUserAsync(), await bank.NewUserAsync()];

        // A crowd that commits in parallel passes a victim for several rounds before the victim starts a queue.
        int rounds = workload is "counter" or "accounts" or "blind writers" ? 2 : 12;
        var monitor = new StarvationMonitor(rounds * Callers);
        await Task.WhenAll(Enumerable.Range(0, Callers).Select(async caller =>
        {
            await bank.Cluster.DelayAsync(caller == 0 ? 20 : bank.Cluster.Random.NextDouble() * 10);
            while (monitor.Finished < calls && !monitor.HasStarved)
            {
                StoreClient store = users[caller % users.Length].Store;
                await monitor.WatchAsync($"Caller {caller}", () => caller == 0
                    ? RunVictimAsync(bank, store, workload)
                    : RunCrowdAsync(store, workload, caller));
                await bank.Cluster.DelayAsync(workload == "slow transaction" ? bank.Cluster.Random.Next(20) : 0);
            }
        }));
        return monitor;
    }

    private static async Task RunVictimAsync(FakeBank bank, StoreClient store, string workload)
    {
        switch (workload)
        {
            case "widely read key" or "blind writers":
                AssertCommitted(await store.PutAsync("k", Bytes(0)));
                break;
            case "slow transaction":
                AssertCommitted(await store.RunAsync(async transaction =>
                {
                    await IncrementAsync(transaction);
                    await bank.Cluster.DelayAsync(15);
                }));
                break;
            case "single attempts":
                for (Outcome outcome = Outcome.Refused; outcome == Outcome.Refused;)
                {
                    Transaction transaction = store.Begin();
                    await IncrementAsync(transaction);
                    outcome = (await transaction.CommitAsync()).Outcome;
                }

                break;
            case "scan":
                Assert.NotEmpty((await store.ScanAsync(new("h", "p"), 100)).Items);
                break;
            default:
                await RunCrowdAsync(store, workload, 0);
                break;
        }
    }

    private static async Task RunCrowdAsync(StoreClient store, string workload, int caller) => AssertCommitted(
        await (workload switch
        {
            "counter" or "single attempts" => store.RunAsync(IncrementAsync),
            "accounts" => store.RunAsync(TransferAsync),
            "slow transaction" => store.PutAsync("k", Bytes(caller)),
            "widely read key" => store.RunAsync(async it => it.Put($"b{caller}", await it.GetAsync("k"))),
            _ => store.RunAsync(transaction =>
            {
                transaction.Put($"b{caller}", Bytes(0));
                transaction.Put(workload == "scan" ? $"k{caller}" : "k", Bytes(0));
                return default;
            }),
        }));

    private void AssertFair(string workload, int firstSeed, int seeds)
    {
        foreach (int seed in Enumerable.Range(firstSeed, seeds))
        {
            RunCostly(
                async bank =>
                {
                    TimeSpan start = bank.Now;
                    StarvationMonitor monitor = await LoadAsync(bank, workload, 600);
                    string verdict = $"{workload}, seed {seed}, {bank.Now - start}: {monitor}";
                    output.WriteLine(verdict);
                    Assert.False(monitor.HasStarved, verdict);
                    await bank.Cluster.DelayAsync(20);
                    Assert.Equal(0, Claims(bank));
                },
                seed);
        }
    }
}
