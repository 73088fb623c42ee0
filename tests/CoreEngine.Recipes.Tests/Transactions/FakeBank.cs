using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Tests.Sharding;
using CoreEngine.Recipes.Transactions;
using Xunit;

namespace CoreEngine.Recipes.Tests.Transactions;

internal sealed record FakeUser(TestProcess Process, StoreClient Store);

/// <summary>A cluster with three groups, whose accounts "a", "k" and "t" start with 100 each.</summary>
internal sealed class FakeBank
{
    internal static readonly string[] Accounts = ["a", "k", "t"];

    private static readonly ShardedStoreOptions ThreeRanges = new()
    {
        SliceBytes = 1024,
        InitialRanges =
            [new(new(default, "h"), [1, 2, 3]), new(new("h", "p"), [2, 3, 4]), new(new("p", null), [3, 4, 5])],
    };

    private FakeBank(TestCluster cluster) => Cluster = cluster;

    internal TestCluster Cluster { get; }

    /// <summary>Runs after the test. Another cluster must wait until then, because simulations cannot nest.</summary>
    internal Action? Afterwards { get; set; }

    internal TimeSpan Now => Cluster.Now;

    internal IEnumerable<StoreState> States => Cluster.DataGroups.Select(static group => group.Data.Store.State);

    internal int Locks => States.Sum(static state => state.Locks.All.Count());

    internal int Unfinished => States.Sum(static state => state.Decisions.UnfinishedCount);

    internal long Entries => Cluster.DataGroups.Sum(static group => (long)group.Index);

    /// <summary>Runs a test that takes too long on engines. See <see cref="TestCluster.ReplicatesAll"/>.</summary>
    internal static void RunCostly(Func<FakeBank, Task> test, int seed = 1, StoreLimits? limits = null) =>
        Run(test, seed, limits, TestCluster.ReplicatesAll);

    /// <summary>Runs a test that needs timestamps that an engine would correct, or a start without an election.
    /// </summary>
    internal static void RunUnreplicated(Func<FakeBank, Task> test, int seed = 1, StoreLimits? limits = null) =>
        Run(test, seed, limits, isReplicated: false);

    internal static void Run(
        Func<FakeBank, Task> test, int seed = 1, StoreLimits? limits = null, bool isReplicated = true)
    {
        var bank = new FakeBank(new TestCluster(seed, ThreeRanges, limits) { IsReplicated = isReplicated });
        bank.Cluster.Run(async () =>
        {
            FakeUser user = await bank.NewUserAsync();
            foreach (string account in Accounts)
            {
                AssertCommitted(await user.Store.PutAsync(account, Bytes(100)));
            }

            await bank.Cluster.DelayAsync(5);
            await test(bank);
        });
        bank.Afterwards?.Invoke();
    }

    /// <summary>Runs a test for the steps 0, 1, ... until it reports that its step was never reached.</summary>
    internal static void RunEachStep(int atLeast, Func<FakeBank, int, Task<bool>> test)
    {
        int step = 0;
        for (bool wasReached = true; wasReached; step++)
        {
            RunCostly(async bank => wasReached = await test(bank, step), seed: step);
        }

        Assert.InRange(step - 1, atLeast, 500);
    }

    internal static byte[] Bytes(int number) => BitConverter.GetBytes(number);

    internal static int Number(byte[]? value) => BitConverter.ToInt32(value);

    internal static void AssertCommitted(TransactionResult result) => Assert.True(result.IsCommitted, $"{result}");

    internal static void AssertRefused(StoreRefusalCode code, TransactionResult result) =>
        Assert.Equal((Model.Outcome.Refused, code), (result.Outcome, result.Refusal.Code));

    internal static async Task AssertThrowsAsync(StoreRefusalCode code, Func<Task> read) =>
        Assert.Equal(code, (await Assert.ThrowsAsync<StoreException>(read)).Refusal.Code);

    /// <summary>Moves 20 from "a", the anchor, to "k" and "t".</summary>
    internal static async ValueTask TransferAsync(Transaction transaction)
    {
        foreach (string account in Accounts)
        {
            int balance = Number(await transaction.GetAsync(account));
            transaction.Put(account, Bytes(balance + (account == "a" ? -20 : 10)));
        }
    }

    internal static async Task<Transaction> BeginTransferAsync(FakeUser user)
    {
        Transaction transaction = user.Store.Begin();
        await TransferAsync(transaction);
        return transaction;
    }

    internal static async Task<int[]> BalancesAsync(StoreSnapshot snapshot) =>
        await snapshot.ScanAsync(KeyRange.All).Where(static item => Accounts.Contains(item.Key.ToString()))
            .Select(static item => Number(item.Value)).ToArrayAsync();

    internal static int[] BalancesAfter(int transfers) =>
        [100 - (20 * transfers), 100 + (10 * transfers), 100 + (10 * transfers)];

    /// <summary>Starts a client that knows the current map.</summary>
    internal async Task<FakeUser> NewUserAsync()
    {
        TestProcess process = Cluster.NewClient();
        await process.Router.ReadMapAsync(CancellationToken.None);
        return new FakeUser(process, new StoreClient(process.Router, TimeSpan.FromSeconds(10)));
    }

    internal TestGroup GroupOf(StoreKey key) => Cluster.OwnerOf(key)!;

    /// <summary>Acts at one step of a user. Sending a request is a step, and so is a group's serving it.</summary>
    /// <returns>Tells whether the step was reached.</returns>
    internal Func<bool> AtStep(FakeUser user, int step, Action<TestCall> act, CallFault fault = CallFault.None)
    {
        int steps = 0;
        Cluster.Intercept = call => Reaches(call) ? fault : CallFault.None;
        Cluster.Served = (call, _) => Reaches(call);
        return () => steps > step;

        bool Reaches(TestCall call)
        {
            bool isReached = call.From == user.Process && call.Storage is not null && steps++ == step;
            if (isReached)
            {
                act(call);
            }

            return isReached;
        }
    }

    /// <summary>Applies a fault to each of a user's requests of one kind.</summary>
    internal void Fail(FakeUser user, StoreOperation operation, CallFault fault) => Cluster.Intercept = call =>
        call.From == user.Process && call.Storage?.Operation == operation ? fault : CallFault.None;

    /// <summary>Commits a transaction until it is about to send a kind of request, and kills its process.</summary>
    internal async Task KillBeforeAsync(
        FakeUser user, Transaction transaction, StoreOperation operation, CallFault fault = CallFault.DropRequest)
    {
        Cluster.Intercept = call =>
        {
            bool kills = call.From == user.Process && call.Storage?.Operation == operation;
            user.Process.Clock.IsAlive &= !kills;
            return kills ? fault : CallFault.None;
        };
        _ = transaction.CommitAsync().AsTask();
        await Cluster.UntilAsync(() => !user.Process.IsAlive);
    }

    /// <summary>Checks that a sweep leaves no lock, and that exactly so many transfers took effect.</summary>
    internal async Task AssertSettledAsync(int transfers)
    {
        FakeUser user = await NewUserAsync();
        await Cluster.DelayAsync(2100);
        await user.Store.Resolver.SweepAsync(CancellationToken.None);
        Assert.Equal((0, 0), (Locks, Unfinished));
        Assert.Equal(BalancesAfter(transfers), await BalancesAsync(user.Store.OpenSnapshot()));
    }
}
