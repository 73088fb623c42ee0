using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Persistence;

/// <summary>A state machine with its own database sees each command once, however it was stopped.</summary>
public class ResumeTests
{
    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData(3)]
    [InlineData(4)]
    public async Task Replica_resumes_from_its_database_and_catches_up_by_snapshot(int replicas)
    {
        await using var cluster = new SqliteCluster(replicas);
        await cluster.StartAllAsync();
        await cluster.PayAsync(1, 3);
        _ = await cluster.SnapshotAsync();
        await cluster.PayAsync(4, 12);
        await cluster.StopAsync(1);
        await cluster.StartAsync();
        await cluster.PayAsync(1, 14);
        _ = await cluster.SnapshotAsync();
        Assert.Equal((2, 0), (cluster.Machine().Commands, cluster.Machine().Restores));

        // The peers must lose what the replica missed: from their logs, and from the 16 blocks that HotStuff caches.
        await cluster.StopAsync(1);
        await cluster.PayAsync(15, 34, replica: 2);
        await cluster.AssertRowsAsync(34);
        await Task.WhenAll(cluster.Replicas.Skip(1).Select(cluster.TrimAsync));
        await cluster.StartAsync();
        await cluster.AssertRowsAsync(34);
        await cluster.PayAsync(14, 36);
        await cluster.AssertRowsAsync(36);
        Assert.NotEqual(0, cluster.Machine().Restores);

        // The transfer holds back its sender's trim, which must follow when the transfer has ended.
        await Task.WhenAll(cluster.Replicas.Select(cluster.TrimAsync));
    }

    [SimulatedTheory]
    [InlineData(0, 1, 3)]
    [InlineData(2, 1, 3)]
    [InlineData(3, 0, 3)]
    [InlineData(5, 0, 1)]
    public async Task Deleted_or_older_database_receives_only_what_it_lacks(int rows, int restores, int commands)
    {
        await using var cluster = new SqliteCluster(1);
        string copy = cluster.Database() + ".copy";
        await cluster.StartAsync();
        for (int amount = 1; amount <= 6; amount++)
        {
            await cluster.PayAsync(amount, amount);
            _ = amount == 3 ? await cluster.SnapshotAsync() : default;
            if (amount == rows)
            {
                File.Copy(cluster.Database(), copy);
            }
        }

        await cluster.StopAsync(1);
        File.Delete(cluster.Database());
        await cluster.StartAsync(1, _ => new(copy));
        await cluster.PayAsync(1, 6);
        await cluster.AssertRowsAsync(6);
        Assert.Equal((restores, commands), (cluster.Machine().Restores, cluster.Machine().Commands));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Database_ahead_of_the_log_serves_nothing_until_the_log_catches_up()
    {
        await using var cluster = new SqliteCluster(3);
        await cluster.StartAllAsync();
        await cluster.PayAsync(1, 2);
        await cluster.AssertRowsAsync(2);
        await cluster.StopAsync(1);
        await cluster.PayAsync(3, 70, replica: 2);
        await cluster.StopAsync(2);
        await cluster.StopAsync(3);
        File.Copy(cluster.Database(2), cluster.Database(), overwrite: true);

        await cluster.StartAsync();
        Assert.Equal(RefusalCode.NotReached, (await cluster[1].ReadAsync(Read.Local)).Refusal.Code);
        Assert.False((await cluster[1].SnapshotAsync()).IsTaken);
        await cluster.StartAsync(2);
        await cluster.StartAsync(3);
        await cluster.PayAsync(60, 71);
        await cluster.AssertRowsAsync(71);
        Assert.Equal(1, cluster.Machine().Commands);
    }

    [SimulatedTheory]
    [InlineData("uncommitted")]
    [InlineData("committed")]
    public async Task Session_command_interrupted_in_its_transaction_takes_effect_once(string point)
    {
        await using var cluster = new SqliteCluster(1);
        await cluster.StartAsync(1, path => new(path) { Step = (step, _) => FailIf(step == point) });
        await using Session first = await cluster.RetryAsync(() => cluster[1].OpenSessionAsync(), s => s.IsOpen);
        Assert.Equal(Outcome.Unknown, (await first.ProposeAsync(SqliteCluster.Command(1))).Outcome);
        await cluster.StopAsync(1);

        await cluster.StartAsync();
        await cluster.AssertRowsAsync(1);
        await using Session second = await cluster[1].ResumeSessionAsync(first.Number, 2);
        byte[] reply = new byte[8];
        Assert.True((await second.RepeatAsync(1, SqliteCluster.Command(1), reply)).IsRepeat);
        Assert.Equal(1, BitConverter.ToInt64(reply));
        await cluster.AssertRowsAsync(1);
    }

    [SimulatedFact]
    public async Task Rebuild_can_be_interrupted_at_every_step()
    {
        await using var cluster = new SqliteCluster(1);
        await cluster.StartAsync();
        await cluster.PayAsync(1, 2);
        _ = await cluster.SnapshotAsync();
        await cluster.PayAsync(3, 5);
        List<string> steps = [];
        for (int failAt = 1; !steps.Contains("committed"); failAt++)
        {
            await cluster.StopAsync(1);
            File.Delete(cluster.Database());
            steps.Clear();
            await cluster.StartAsync(1, path => new(path)
            {
                Step = (step, _) =>
                {
                    steps.Add(step);
                    return FailIf(steps.Count == failAt);
                },
            });
            await cluster.AssertFaultAsync("injected");
            await cluster.StopAsync(1);
            await cluster.StartAsync();
            await cluster.PayAsync(1, 5);
            await cluster.AssertRowsAsync(5);
        }

        Assert.Contains("restoring", steps);
    }

    [SimulatedFact]
    public async Task Oversized_reply_is_still_reported_as_evicted_after_a_restart()
    {
        await using var cluster = new SqliteCluster(1);
        byte[] command = SqliteCluster.Command(SqliteAccount.OversizedReply);
        await cluster.StartAsync();
        await cluster.AssertRowsAsync(0);
        Assert.True((await cluster[1].ProposeAsync(command, SqliteCluster.Key(1))).IsReplyTooLarge);
        await cluster.StopAsync(1);
        await cluster.StartAsync();
        Receipt again = await cluster.RetryAsync(
            () => cluster[1].ProposeAsync(command, SqliteCluster.Key(1)), r => r.Outcome == Outcome.Committed);
        Assert.True(again is { IsRepeat: true, IsReplyEvicted: true });
    }

    [SimulatedFact]
    public async Task Records_are_pruned_after_a_snapshot()
    {
        await using var cluster = new SqliteCluster(1);
        await cluster.StartAsync();
        await cluster.PayAsync(1, 10);
        _ = await cluster.SnapshotAsync();
        await cluster.PayAsync(11, 11);
        Assert.Equal(2, cluster.Machine().Sql<long>("SELECT count(*) FROM progress")[0]);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_records_of_a_long_log_are_pruned_in_steps(bool restarts)
    {
        const int Entries = 40_000, InFlight = 200;
        await using var cluster = new SqliteCluster(1) { DigestEvery = 0 };
        await cluster.StartAsync();
        await cluster.PayAsync(1, 1);
        for (int sent = 0; sent < Entries; sent += InFlight)
        {
            Receipt[] receipts = await Task.WhenAll(Enumerable.Range(0, InFlight)
                .Select(_ => cluster[1].ProposeAsync(SqliteCluster.Command(1)).AsTask()));
            Assert.All(receipts, static receipt => Assert.Equal(Outcome.Committed, receipt.Outcome));
        }

        await cluster.TrimAsync(1);
        await cluster.PayAsync(Entries + 2, Entries + 2);
        if (restarts)
        {
            await cluster.StopAsync(1);
            await cluster.StartAsync();
        }

        await cluster.PayAsync(Entries + 2, Entries + 3);
        Assert.InRange(await OldestAsync(), InFlight, Entries * 3 / 4);
        await cluster.PayAsync(Entries + 4, Entries + 14);
        Assert.InRange(await OldestAsync(), Entries, long.MaxValue);

        async Task<long> OldestAsync() => (await cluster[1].QueryAsync(
            static (SqliteAccount account, int _) => account.Sql<long>("SELECT min(idx) FROM progress")[0], 0)).Value;
    }

    [SimulatedFact]
    public async Task Disposal_cancels_a_pending_apply()
    {
        await using var cluster = new SqliteCluster(1);
        var entered = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await cluster.StartAsync(1, path => new(path)
        {
            Step = (step, token) =>
                Task.Delay(step == "uncommitted" && entered.TrySetResult() ? Timeout.Infinite : 0, token),
        });
        await cluster.AssertRowsAsync(0);
        Task<Receipt> pending = cluster[1].ProposeAsync(SqliteCluster.Command(1)).AsTask();
        await entered.Task.Within(Cluster.Patience);
        await cluster.StopAsync(1);
        Assert.Equal(Outcome.Unknown, (await pending).Outcome);
        await cluster.StartAsync();
        await cluster.AssertRowsAsync(1);
    }

    private static Task FailIf(bool fails) => fails ? throw new IOException("injected") : Task.CompletedTask;
}
