using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO.Pipelines;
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

/// <summary>Backups and restores of a store in the seeded cluster.</summary>
public sealed class BackupScenarioTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    [Fact]
    [Trait("Category", "Slow")]
    public void A_backup_during_transfers_and_moves_is_one_consistent_cut() => AssertConsistent(0, 12);

    [Fact]
    [Trait("Category", "Long")]
    public void A_backup_is_one_consistent_cut_over_many_seeds() => AssertConsistent(12, 200);

    [Fact]
    public void The_pin_outlasts_a_slow_destination_but_not_a_dead_process() => RunCostly(async bank =>
    {
        FakeUser user = await bank.NewUserAsync();
        FakeUser writer = await bank.NewUserAsync();
        Dictionary<uint, byte[]> backup = await BackUpAsync(user, async () =>
        {
            await TransferLaterAsync(StoreBackup.PinMs * 2);
            await TransferLaterAsync(StoreBackup.PinMs * 2);
        });
        Assert.Equal(0, Pins());
        Restore(bank, backup, 1, bank.Now, static store => AssertBalancesAsync(0, store));

        _ = BackUpAsync(user, () => Task.FromResult(user.Process.Clock.IsAlive = false));
        await bank.Cluster.UntilAsync(() => !user.Process.IsAlive);
        Assert.Equal(3, Pins());
        await TransferLaterAsync(StoreBackup.PinMs + 1000);
        Assert.Equal(0, Pins());

        int Pins() => bank.States.Sum(static state => state.Pins.Count);

        async Task TransferLaterAsync(int milliseconds)
        {
            await bank.Cluster.DelayAsync(milliseconds);
            AssertCommitted(await writer.Store.RunAsync(TransferAsync));
        }
    });

    [Fact]
    public void A_backup_whose_versions_are_collected_fails() => Run(
        async bank =>
        {
            FakeUser user = await bank.NewUserAsync();
            BackupException error = await Assert.ThrowsAsync<BackupException>(() => BackUpAsync(user, async () =>
            {
                for (int i = 0; i < 10; i++)
                {
                    AssertCommitted(await user.Store.RunAsync(TransferAsync));
                }
            }));
            Assert.Contains("dropped versions", error.Message, StringComparison.Ordinal);
            Assert.All(bank.States, static state => Assert.Empty(state.Pins));
        },
        limits: new StoreLimits { OldBytesMax = 100, PinnedBytesMax = 300 });

    [Fact]
    public void IDs_and_timestamps_from_before_a_restore_are_refused() => RunUnreplicated(async bank =>
    {
        // The IDs of this cluster have no history, like those of 0.2.0. The first is from a clock that is ahead.
        FakeUser user = await bank.NewUserAsync();
        user.Process.Clock.Offset = TimeSpan.FromMilliseconds(400);
        TransactionResult saved = await user.Store.RunAsync(TransferAsync);
        Dictionary<uint, byte[]> backup = await BackUpAsync(await bank.NewUserAsync());
        Restore(bank, backup, 1, bank.Now, store => AssertExpiredAsync(store, saved));

        await bank.Cluster.DelayAsync(5000);
        TransactionResult lost = await user.Store.RunAsync(TransferAsync);
        Restore(bank, backup, 3, bank.Now + TimeSpan.FromSeconds(1), async store =>
        {
            await AssertThrowsAsync(
                StoreRefusalCode.SnapshotTooOld, () => store.OpenSnapshot(lost.Timestamp).GetAsync("a").AsTask());
            await AssertExpiredAsync(store, lost);
        });

        static async Task AssertExpiredAsync(StoreClient store, TransactionResult old)
        {
            Transaction retry = store.Begin(new() { Id = old.Id });
            await TransferAsync(retry);
            Assert.All([await retry.CommitAsync(), await store.ResolveAsync(old.Id)], static result =>
                Assert.Equal((Outcome.Unknown, StoreRefusalCode.Expired), (result.Outcome, result.Refusal.Code)));
            await AssertBalancesAsync(1, store);
        }
    });

    [Fact]
    public void Writes_are_visible_after_a_restore_onto_clocks_that_are_behind_the_backup() =>
        RunUnreplicated(async bank =>
        {
            FakeUser user = await bank.NewUserAsync();
            bank.GroupOf("a").ClockOffset = TimeSpan.FromDays(400);
            AssertCommitted(await user.Store.RunAsync(TransferAsync));
            Dictionary<uint, byte[]> backup = await BackUpAsync(await bank.NewUserAsync());
            Restore(bank, backup, 3, TimeSpan.Zero, static async store =>
            {
                AssertCommitted(await store.RunAsync(TransferAsync));
                await AssertBalancesAsync(2, store);
            });
        });

    [Fact]
    public void A_range_whose_replicas_were_not_restored_is_never_served_as_empty() => Run(async bank =>
    {
        Dictionary<uint, byte[]> backup = await BackUpAsync(await bank.NewUserAsync());
        Assert.True(backup.Remove(backup.Keys.Max()));
        bank.Afterwards = () =>
        {
            var restored =
                new TestCluster(1, replicas: 1) { Backup = backup, IsReplicated = TestCluster.ReplicatesAll };
            Exception error = Assert.ThrowsAny<Exception>(() => restored.Run(static () => Task.CompletedTask));
            Assert.Contains("did not hold within two minutes", error.Message, StringComparison.Ordinal);
            Assert.False(restored.Map.IsCreated);
        };
    });

    private static void AssertConsistent(int first, int count)
    {
        for (int seed = first; seed < first + count; seed++)
        {
            int replicas = 1 + (2 * (seed % 3));
            RunCostly(bank => BackUpUnderLoadAsync(bank, replicas), seed);
        }
    }

    private static async Task BackUpUnderLoadAsync(FakeBank bank, int replicas)
    {
        TestCluster cluster = bank.Cluster;
        FakeUser[] users = await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => bank.NewUserAsync()));
        (int committed, bool stops) = (0, false);
        cluster.FaultRate = 0.02;
        Task load = Task.WhenAll(TransferOftenAsync(users[0]), TransferOftenAsync(users[1]), MoveOftenAsync(users[2]));
        for (int round = 0; round < 3; round++)
        {
            await cluster.DelayAsync(cluster.Random.Next(1000));
            int before = committed;
            Dictionary<uint, byte[]> backup =
                await BackUpAsync(users[3], () => cluster.DelayAsync(cluster.Random.Next(500)));
            Restore(bank, backup, replicas, bank.Now, async store =>
            {
                int[] balances = await BalancesAsync(store.OpenSnapshot());
                int transfers = (balances[1] - 100) / 10;
                Assert.Equal(BalancesAfter(transfers), balances);
                Assert.InRange(transfers, before, int.MaxValue);
            });
        }

        stops = true;
        await load;
        Assert.True(committed > 0 && cluster.Map.Version > 2, "Nothing was committed, or nothing moved.");

        async Task TransferOftenAsync(FakeUser user)
        {
            while (!stops)
            {
                bool isCommitted = (await user.Store.RunAsync(TransferAsync)).IsCommitted;
                committed += isCommitted ? 1 : 0;
            }
        }

        async Task MoveOftenAsync(FakeUser user)
        {
            while (!stops)
            {
                MapState map = cluster.Map;
                KeyRange range = map.Owners.RangeOf(map.Owners.IndexOf(Accounts[cluster.Random.Next(3)]));
                _ = await user.Process.Map.MoveAsync(range, 0, null, map.Version, CancellationToken.None);
            }
        }
    }

    /// <param name="pause">Runs after each group.</param>
    private static async Task<Dictionary<uint, byte[]>> BackUpAsync(FakeUser user, Func<Task>? pause = null)
    {
        Dictionary<uint, byte[]> groups = [];
        await foreach (SavedGroup group in new StoreBackup(user.Process.Router, user.Store, "test").RunAsync(default))
        {
            var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 0));
            await group.State.WriteAsync(pipe.Writer, CancellationToken.None);
            Assert.True(pipe.Reader.TryRead(out System.IO.Pipelines.ReadResult read));
            groups.Add(group.Id, read.Buffer.ToArray());
            await (pause?.Invoke() ?? Task.CompletedTask);
        }

        return groups;
    }

    /// <summary>Uses a restored cluster once the bank's test has ended.</summary>
    private static void Restore(
        FakeBank bank, Dictionary<uint, byte[]> backup, int replicas, TimeSpan now, Func<StoreClient, Task> use)
    {
        var cluster = new TestCluster(replicas, replicas: replicas)
        {
            Backup = backup,
            Start = now,
            IsReplicated = bank.Cluster.IsReplicated,
        };
        bank.Afterwards += () => cluster.Run(() =>
        {
            Assert.Equal(backup.Keys, cluster.Groups.Keys);
            return use(new StoreClient(cluster.NewClient().Router, Timeout));
        });
    }

    private static async Task AssertBalancesAsync(int transfers, StoreClient store) =>
        Assert.Equal(BalancesAfter(transfers), await BalancesAsync(store.OpenSnapshot()));
}
