using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Hosting.Admin;
using CoreEngine.Members.Changes;
using CoreEngine.Model;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

// Goal: a rebuild, a change of replicas, a higher version and a restore each check what they rely on.
// Method: each starts while another replica is edited, outdated, paused, down or forgotten.

namespace CoreEngine.Hosting.Tests.Releases;

public class RepairTests
{
    [SimulatedFact]
    public async Task A_running_replica_is_compared_before_it_gives_up_its_state()
    {
        await using Deployment service = await StartAsync(StateKind.Sqlite, new());
        Assert.Null(await GroupRebuild.CheckAsync(service.EngineOf(2), service[2], default));
        await LeadAsync(service, 1);
        await service.EditAsync(1, 99);
        string? refusal = await GroupRebuild.CheckAsync(service.EngineOf(2), service[2], default);
        Assert.Matches(@"\[1\] and \[2, 3\]", refusal);
        Assert.Matches("diverged", await service.FaultAsync(1));
        await service.RebuildAsync(1);
        await service.ExpectAsync(10);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task No_newcomer_is_added_to_replicas_that_differ() =>
        Assert.Matches("Nothing was changed.*differ", await AddToDifferingAsync(secondReports: true));

    [Fact]
    [Trait("Category", "Long")]
    public async Task No_newcomer_is_added_after_an_unfinished_comparison() =>
        Assert.Matches("Nothing was changed: replica 2 did not", await AddToDifferingAsync(secondReports: false));

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_lagging_replicas_copy_outvotes_nobody_until_it_is_confirmed()
    {
        await using Deployment service =
            await StartAsync(StateKind.Sqlite, new() { Snapshots = new() { KeptLogBytes = 0 } });
        await LeadAsync(service, 1);
        await service.StopAsync(3);
        Assert.Equal("15", (await service.SendAsync(1, new Deposit(5))).Reply);
        await service.EditAsync(1, 99);
        Assert.True((await service[1].SnapshotAsync()).IsTaken);
        await service.StopAsync(2);
        await service.DeployAsync<Change>(new(), 3);
        await service.ExpectAsync(99, 3);

        // The copy is still one after a restart.
        Assert.Null(await CompareAsync(service, 3));
        await service.DeployAsync<Change>(new(), 3, 2);
        await service.KeepBusyAsync(
            1, new Withdrawal(0), () => service[2].Fault is not null || service.HasLogged(2, "no replica stops"));
        await LeadAsync(service, 2);
        await service.ExpectAsync(15, 2);

        await service.RebuildAsync(1);
        await service.RebuildAsync(3);
        await service.ExpectAsync(15);
        await service.KeepBusyAsync(2, new Withdrawal(0), () => service[1].Problems.Count == 0);

        // A replica that is still hashing misses a comparison, and the copies need one with all three reports.
        await UntilAsync(async () => await StateCheck.BeforeAdditionAsync(service[1], [1, 2, 3], default) is null);
        await service.EditAsync(3, 99);
        await service.KeepBusyAsync(2, new Withdrawal(0), () => service[3].Fault is not null);
        Assert.Matches("diverged", await service.FaultAsync(3));
    }

    [SimulatedFact]
    public async Task A_replica_does_not_skip_what_it_has_applied_and_the_difference_is_noticed()
    {
        await using Deployment service = await StartAsync(StateKind.Memory, new());
        await service.DeployAsync<Change>(new() { Unlucky = 5 }, 2, 3);
        await LeadAsync(service, 1);
        Assert.Equal("15", (await service.SendAsync(1, new Deposit(5))).Reply);
        string token = (await service.FaultAsync(2)).Split('"')[1];
        Assert.Matches(token, await service.FaultAsync(3));

        await service.DeployAsync<Change>(new() { Skips = token }, service.Replicas);
        Assert.Matches("diverged", await service.FaultAsync(1));
        Assert.True(service.HasLogged(1, "has already run"));
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_group_does_not_remove_its_last_replica_that_serves(bool isByzantine)
    {
        await using Deployment service = await StartAsync(StateKind.Memory, new(Version: 1), isByzantine);
        await service.DeployAsync<Change>(new(), service.Replicas[1..]);
        await Task.WhenAll(service.Replicas[1..].Select(service.UntilPausedAsync));
        Assert.All(await RemoveAsync(), static it => Assert.Equal("LastServingMember", $"{it.Refusal.Code}"));

        await service.DeployAsync<Change>(new(Version: 1), service.Replicas[1..]);
        await UntilAsync(async () => (await RemoveAsync()).Any(static it => it.Outcome == Outcome.Committed)
            || service[2].Members.Members.All(static it => it.Replica != 1));

        Task<MembershipOutcome[]> RemoveAsync() => Task.WhenAll(service.Replicas[..2].Select(id => isByzantine
            ? service[id].ReconfigureAsync(new MembershipChange { Remove = [1] })
            : service[id].RemoveAsync(1)));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_rebuild_waits_while_the_leaders_state_is_unconfirmed()
    {
        await using Deployment service = await StartAsync(StateKind.Sqlite, new());
        await service.DeployAsync<Change>(new() { Unlucky = 5 }, 3);
        Assert.Equal("15", (await service.SendAsync(1, new Deposit(5))).Reply);
        Assert.Matches("unlucky", await service.FaultAsync(3));
        await LeadAsync(service, 1);
        await service.EditAsync(1, 99);

        await service.DeployAsync<Change>(new() { Unlucky = 5, Rebuilds = true }, 3);
        await UntilAsync(() => service.HasLogged(3, "was rebuilt")
            || (service.HasLogged(1, "sends no snapshot") && service.HasLogged(2, "must report to decide")));
        Assert.False(service.HasLogged(3, "was rebuilt"));

        await LeadAsync(service, 2);
        await service.DeployAsync<Change>(new() { Rebuilds = true }, 1);
        await UntilAsync(() => service.HasLogged(1, "was rebuilt"));
        await service.ExpectAsync(15);
    }

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_canary_that_is_down_holds_the_version_back_and_can_be_rolled_back(bool isByzantine)
    {
        await using Deployment service = await StartAsync(StateKind.Memory, new(), isByzantine);
        await service.DeployAsync<Change>(new(Version: 1), 1);
        Assert.Equal("11", (await service.SendAsync(1, new Deposit(1))).Reply);
        await service.StopAsync(1);
        await service.DeployAsync<Change>(new(Version: 1), service.Replicas[1..]);
        Assert.Equal("12", (await service.SendAsync(service.Replicas[^1], new Deposit(1))).Reply);

        await service.DeployAsync<Change>(new(), 1);
        Assert.Equal("13", (await service.SendAsync(1, new Deposit(1))).Reply);
        await service.DeployAsync<Change>(new(Version: 1), 1);
        await UntilAsync(() => service.MachineOf(1).ActiveApplicationVersion == 1);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task The_last_replica_that_serves_is_not_retired()
    {
        await using Deployment service = await StartAsync(StateKind.Memory, new(Version: 1));
        await service.DeployAsync<Change>(new(), 2, 3);
        await Task.WhenAll(service.UntilPausedAsync(2), service.UntilPausedAsync(3));
        ReplicaChangeResult result = await service.EngineOf(1).ChangeReplicasAsync([], [1]);
        Assert.Equal(Outcome.Refused, result.Outcome);
        Assert.Matches("no voter that stays serves group 'account'", result.Message);
    }

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData(1, "Nothing was changed.*declares application version 0")]
    [InlineData(0, "replica 2 has paused")]
    public async Task A_newcomer_that_cannot_apply_the_log_replaces_nobody(int version, string expected)
    {
        Action<CoreEngineBuilder> add = engine => Add(engine, new MemoryAccount(new(version)));
        await using var cluster = new HostCluster(2, engine => add(engine)) { Peers = [1] };
        await cluster.StartAsync(1);
        _ = await HostCluster.CommitAsync(key => cluster.Group<MemoryAccount>().PayOutAsync(1, key));
        add = static engine => Add(engine, new OldMemoryAccount(new()));
        (cluster.Peers, cluster.Settings["Join"]) = (null, "true");
        await cluster.StartAsync(2);

        Engine first = cluster[1].GetRequiredService<Engine>();
        Task<ReplicaChangeResult> change = first.ChangeReplicasAsync([cluster.PeerOf(2)], [1]);
        string status = "";
        await UntilAsync(() => change.IsCompleted
            || (status = $"{first.PendingReplicaChange?.Status}").Contains("paused", StringComparison.Ordinal));
        Assert.Matches(expected, change.IsCompleted ? (await change).Message : status);
        Assert.Contains(first.Members, static member => member.Replica == 1);

        static void Add<T>(CoreEngineBuilder engine, T machine)
            where T : class, IAccount
        {
            engine.Services.AddKeyedSingleton("account", machine);
            engine.AddGroup<T>("account");
        }
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_replica_that_ran_on_during_a_restore_can_be_restored_later()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("tally"));
        await cluster.StartAllAsync();
        _ = await HostCluster.CommitAsync(cluster.Group<Tally>(), new Add("a"));
        await using (FileStream file = File.Create(cluster.Settings["RestoreFrom"] = Path.Combine(cluster.Root, "b")))
        {
            _ = await cluster[1].GetRequiredService<Engine>().BackupAsync(file);
        }

        _ = await HostCluster.CommitAsync(cluster.Group<Tally>(), new Add("a"));
        await RestoreAsync(1, 2);
        await UntilAsync(async () => (await cluster.Group<Tally>(3).Group.GetPeersAsync()).All(it => it.IsConnected));
        await RestoreAsync(3);
        Assert.Equal(2, (await HostCluster.CommitAsync(cluster.Group<Tally>(3), new Add("a"))).Reply.Value);

        async Task RestoreAsync(params int[] replicas)
        {
            await Task.WhenAll(replicas.Select(cluster.StopAsync));
            Array.ForEach(replicas, replica => Directory.Delete(cluster.DirectoryOf(replica), recursive: true));
            await Task.WhenAll(replicas.Select(cluster.StartAsync));
        }
    }

    private static async Task<Deployment> StartAsync(StateKind kind, Release release, bool isByzantine = false)
    {
        Deployment service = await Deployment.StartAsync<Change>(kind, isByzantine, release);
        Assert.Equal(CommandStatus.Applied, (await service.SendAsync(1, new Deposit(10))).Status);
        return service;
    }

    private static async Task<string> AddToDifferingAsync(bool secondReports)
    {
        await using var cluster = new HostCluster(3, static engine =>
        {
            engine.Services.AddKeyedSingleton("account", new MemoryAccount(new()));
            engine.AddGroup<MemoryAccount>("account");
        });
        cluster.Peers = [1, 2];
        await cluster.StartAsync(1);
        cluster.Settings["Groups:account:DigestEvery"] = secondReports ? "4096" : "0";
        await cluster.StartAsync(2);
        cluster.Group<MemoryAccount>(1).Machine.Drift = 7;
        _ = await HostCluster.CommitAsync(key => cluster.Group<MemoryAccount>(2).PayInAsync(1, 0, key));
        (cluster.Peers, cluster.Settings["Join"]) = (null, "true");
        await cluster.StartAsync(3);
        return (await cluster[1].GetRequiredService<Engine>().ChangeReplicasAsync([cluster.PeerOf(3)], [])).Message;
    }

    internal static Task<string?> CompareAsync(Deployment service, uint replica) =>
        GroupRebuild.CheckAsync(service.EngineOf(replica), service[replica], default);

    internal static Task LeadAsync(Deployment service, uint replica) => UntilAsync(async () =>
        (await service[replica].TransferLeadershipAsync(replica, TimeSpan.FromSeconds(5))).Refusal == default);
}
