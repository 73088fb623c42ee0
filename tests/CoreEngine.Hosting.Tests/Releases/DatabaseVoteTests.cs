// Goal: no command or migration stops a SQLite group, and no replica serves a result that the group does not have.
// Method: an account throws after a write, adds noise on some replicas, or has a migration that fails.
using System;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Hosting.Tests.Releases;

public class DatabaseVoteTests
{
    private const long Lottery = 77;

    /// <summary>Fails while the balance is 10.</summary>
    private const string PickyMigration =
        "CREATE TABLE t (n CHECK (n <> 10)); INSERT INTO t SELECT balance FROM account";

    private static readonly Deposit Poison = new(Release.Poison);
    private static readonly Release Buggy = new() { HasPlainBug = true };
    private static readonly Release Fixed = new() { Unlucky = -1 };

    private long _draws;

    private Release Random => new() { Noise = amount => amount == Lottery ? Interlocked.Increment(ref _draws) : 0 };

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_command_that_throws_after_a_write_fails_alone(bool isByzantine)
    {
        await using Deployment service =
            await StartAsync(Buggy with { Noise = static amount => amount == Release.Poison ? 500 : 0 }, isByzantine);
        var results = await Task.WhenAll(Enumerable.Range(0, 30).Select(n =>
            service.SendAsync((uint)(n % 3) + 1, n % 5 == 0 ? Poison : new Deposit(1))));
        Assert.Equal(6, results.Count(static it => it is { Status: CommandStatus.Rejected, Error: "unlucky" }));
        await service.ExpectAsync(34);
        Assert.True(service.HasLogged(1, "InvalidOperationException: unlucky"));
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_corrected_release_rolls_out_while_callers_send_the_command(bool isByzantine)
    {
        await using Deployment service = await Deployment.StartAsync<OldChange>(StateKind.Sqlite, isByzantine, Buggy);
        Assert.Equal("10", (await service.SendAsync(3, new Deposit(10))).Reply);
        await service.StopAsync(3);
        Assert.Equal(CommandStatus.Rejected, (await service.SendAsync(1, Poison)).Status);
        await service.DeployAsync<Change>(Fixed, 3);
        Assert.Equal(CommandStatus.Rejected, (await service.SendAsync(3, Poison)).Status);
        await service.ExpectAsync(10);
        Assert.False(service.HasLogged(3, "has paused"));

        await service.DeployAsync<Change>(Fixed, service.Replicas);
        Assert.Equal("23", (await service.SendAsync(1, Poison)).Reply);
    }

    [SimulatedTheory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task A_command_with_a_random_result_fails_and_pauses_nobody(bool isByzantine, bool isOneDown)
    {
        await using Deployment service = await StartAsync(Random with { HidesBalance = true }, isByzantine);
        await (isOneDown ? service.StopAsync(3) : Task.CompletedTask);
        var results = await Task.WhenAll(Enumerable.Range(0, 40).Select(n =>
            service.SendAsync((uint)(n % 2) + 1, new Deposit(n % 10 == 5 ? Lottery : 1))));
        Assert.All(results.Where(static (_, n) => n % 10 == 5), static it => Assert.Matches("different res", it.Error));

        await service.DeployAsync<Change>(Random, 3);
        await service.ExpectAsync(10 + results.Count(static it => it.Status != CommandStatus.Rejected));
        Assert.Equal(CommandStatus.Rejected, (await service.SendAsync(3, new Deposit(Lottery))).Status);
        Assert.DoesNotContain(service.Replicas, replica => service.HasLogged(replica, "has paused"));
        Assert.Contains(service.Replicas, replica => service.HasLogged(replica, "the command 'deposit' at index"));
    }

    [SimulatedFact]
    public async Task A_result_that_cannot_be_repeated_survives_a_dispute_in_its_batch()
    {
        // Like a coarse clock: equal on all replicas in the first run, and another value in each later one.
        await using Deployment service = await StartAsync(new());
        foreach (uint replica in service.Replicas)
        {
            (long runs, Release random) = (0, Random);
            await service.DeployAsync<Change>(
                new() { Noise = amount => amount == 5 ? 100 * runs++ : random.Noise(amount) }, replica);
        }

        await service.ExpectAsync(10);
        var results = await Task.WhenAll(
            ((long[])[0, 5, Lottery]).Select(amount => service.SendAsync(1, new Deposit(amount))));
        long balance = 0;
        await UntilAsync(async () => (balance = (await service.ReadAsync(1)).ValueOrDefault()) >= 15);
        await service.ExpectAsync(balance);
        Assert.Equal("15", results[1].Reply ?? "15");
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_replica_with_another_result_serves_nothing_and_heals_even_if_it_leads(bool isByzantine)
    {
        await using Deployment service = await StartAsync(new() { HidesBalance = true }, isByzantine);
        await UntilAsync(async () => isByzantine
            || (await service[1].TransferLeadershipAsync(1, TimeSpan.FromSeconds(5))).Refusal == default);
        service.MachineOf(1).Drift = 7;
        Assert.Equal(CommandStatus.ReplyLost, (await service.SendAsync(2, new Deposit(5))).Status);
        await UntilAsync(() => service.HasLogged(1, "the command 'deposit' at index"));
        await service.ExpectAsync(15);
        Assert.True(service.HasLogged(1, "was rebuilt"));
    }

    [SimulatedFact]
    public async Task A_replica_that_is_the_last_to_vote_goes_on_alone_until_another_returns()
    {
        await using Deployment service = await StartAsync(new(Version: 1));
        await service.DeployAsync<Change>(new(), 2, 3);
        await Task.WhenAll(service.Replicas[1..].Select(service.UntilPausedAsync));
        Assert.Equal("1022", (await service.SendAsync(1, new Deposit(1))).Reply);
        Assert.Equal("1024", (await service.SendAsync(1, new Deposit(1))).Reply);

        await service.DeployAsync<Change>(new(Version: 1), 2, 3);
        await service.ExpectAsync(1024);
        Assert.Equal("1026", (await service.SendAsync(2, new Deposit(1))).Reply);
        await service.ExpectAsync(1026);
        service.MachineOf(1).Drift = 7;
        Assert.Equal("1028", (await service.SendAsync(2, new Deposit(1))).Reply);
    }

    [SimulatedFact]
    public async Task A_replica_that_is_cut_off_before_the_vote_serves_its_old_state()
    {
        await using Deployment service = await StartAsync(new());
        await service.DeployAsync<Change>(new() { Noise = amount => amount == 5 ? CutOff() : 0 }, 3);
        await service.ExpectAsync(10);
        Assert.Equal("15", (await service.SendAsync(1, new Deposit(5))).Reply);
        await UntilAsync(() => Interlocked.Read(ref _draws) > 0);
        var read = await service[3].QueryAsync(static (IAccount it, int _) => it.Balance, 0, Read.Local);
        Assert.Equal(10, read.Value);

        service.Heal();
        await service.ExpectAsync(15);

        long CutOff()
        {
            if (Interlocked.Increment(ref _draws) == 1)
            {
                service.Partition(3);
            }

            return 0;
        }
    }

    [SimulatedFact]
    public async Task The_advice_for_a_result_that_every_replica_has_lost_leaves_one_state()
    {
        await using Deployment service = await StartAsync(new());
        Assert.Equal("87", (await service.SendAsync(1, new Deposit(Lottery))).Reply);
        await service.ExpectAsync(87);
        foreach (uint replica in service.Replicas)
        {
            await service.StopAsync(replica);
            File.Delete(service.DatabaseOf(replica));
        }

        await service.DeployAsync<Change>(Random, service.Replicas);
        await Task.WhenAll(service.Replicas.Select(service.UntilPausedAsync));
        Assert.True(service.HasLogged(1, "start only the replica with the highest applied index once with"));

        await service.DeployAsync<Change>(Random with { SkipsChecks = true }, 1);
        long balance = 0;
        await UntilAsync(async () => (balance = (await service.ReadAsync(1)).ValueOrDefault()) > 87);
        await service.DeployAsync<Change>(Random with { Rebuilds = true }, 2, 3);
        await service.ExpectAsync(balance);
    }

    [SimulatedFact]
    public async Task Concurrent_commands_share_their_votes()
    {
        const int Callers = 64, Rounds = 10;
        await using Deployment service = await StartAsync(new());
        ulong before = service[1].Frontiers.Committed;
        await Task.WhenAll(Enumerable.Range(0, Callers).Select(async caller =>
        {
            for (int round = 0; round < Rounds; round++)
            {
                _ = await service.SendAsync((uint)(caller % 3) + 1, new Deposit(1));
            }
        }));
        await service.ExpectAsync(10 + (Callers * Rounds));
        Assert.InRange((int)(service[1].Frontiers.Committed - before), Callers * Rounds, Callers * Rounds * 3 / 2);
    }

    [SimulatedFact]
    public async Task A_sole_replica_logs_only_its_failures_and_repeats_them_in_a_replay()
    {
        await using Deployment service = await StartAsync(Buggy, isSole: true);
        ulong before = service[1].Frontiers.Committed;
        Assert.Equal("11", (await service.SendAsync(1, new Deposit(1))).Reply);
        Assert.Equal(before + 1, service[1].Frontiers.Committed);
        Assert.Equal(CommandStatus.Rejected, (await service.SendAsync(1, Poison)).Status);
        Assert.Equal("16", (await service.SendAsync(1, new Deposit(5))).Reply);

        await LoseDatabaseAsync(service, Fixed);
        await service.ExpectAsync(16);

        // An acknowledged command must not turn into a failure.
        await LoseDatabaseAsync(service, Buggy with { Unlucky = 5 });
        await service.UntilPausedAsync(1);
        await service.DeployAsync<Change>(Buggy, 1);
        await service.ExpectAsync(16);
    }

    [SimulatedTheory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task A_failed_migration_keeps_the_version_until_a_release_corrects_it(bool isByzantine, bool isSole)
    {
        await using Deployment service = await StartAsync(new(), isByzantine, isSole);
        await service.DeployAsync<Change>(new(Version: 1) { Migration = "SELECT * FROM missing" }, service.Replicas);
        await UntilAsync(() => service[1].Problems.Any(static it => it.Contains("missing", StringComparison.Ordinal)));
        Assert.Equal("11", (await service.SendAsync(1, new Deposit(1))).Reply);

        // A rollback is still possible, and its replay passes the failed entry.
        await service.DeployAsync<Change>(new(), 1);
        await service.ExpectAsync(11);
        await service.DeployAsync<Change>(new(Version: 1), service.Replicas);
        await UntilRaisedAsync(service, 1011);
    }

    [SimulatedFact]
    public async Task A_failed_migration_runs_again_after_a_command_has_corrected_the_data()
    {
        await using Deployment service = await StartAsync(new());
        await service.DeployAsync<Change>(new(Version: 1) { Migration = PickyMigration }, service.Replicas);
        await UntilAsync(() => service.Replicas.All(replica => service.HasLogged(replica, "Migration 1 failed")));
        await service.ExpectAsync(10);
        Assert.Equal("11", (await service.SendAsync(1, new Deposit(1))).Reply);
        await UntilRaisedAsync(service, 1011);
    }

    private static async Task<Deployment> StartAsync(Release release, bool isByzantine = false, bool isSole = false)
    {
        Deployment service = await Deployment.StartAsync<Change>(StateKind.Sqlite, isByzantine, release, isSole);
        foreach (uint replica in service.Replicas)
        {
            _ = await service.SendAsync(replica, new Deposit(replica == 1 ? 10 : 0));
        }

        return service;
    }

    private static async Task UntilRaisedAsync(Deployment service, long balance)
    {
        await UntilAsync(async () => (await service.ReadAsync(1)).ValueOrDefault() == balance);
        await service.ExpectAsync(balance);
        await UntilAsync(() => service.Replicas.All(replica => service[replica].Problems.Count == 0));
    }

    private static async Task LoseDatabaseAsync(Deployment service, Release next)
    {
        await service.StopAsync(1);
        File.Delete(service.DatabaseOf(1));
        await service.DeployAsync<Change>(next, 1);
    }
}
