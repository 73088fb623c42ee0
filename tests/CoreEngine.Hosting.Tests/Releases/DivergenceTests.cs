// Goal: replicas compare their real state, a verdict outlasts restarts, and a rebuild from a peer clears it.
// Method: one or more replicas compute another balance without rejecting anything, so only the state shows it.
using System.Linq;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Hosting.Tests.Releases;

public class DivergenceTests
{
    private static readonly Withdrawal Nothing = new(0);

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [MemberData(nameof(ReleaseTests.Kinds), MemberType = typeof(ReleaseTests))]
    public async Task A_diverged_replica_stays_stopped_until_it_is_rebuilt(StateKind kind, bool isByzantine)
    {
        await using Deployment service = await StartAsync(kind, isByzantine);
        await DriftAsync(service, (3, 7));
        await service.KeepBusyAsync(1, Nothing, () => service[3].Fault is not null);
        Assert.Matches("diverged.*Rebuild", service[3].Fault!.Reason);

        // A replay has no drift, so it differs from the record, and the replica asks for the rebuild itself.
        await service.DeployAsync<Change>(new(), 3);
        if (kind == StateKind.Sqlite)
        {
            Assert.Matches("diverged", await service.FaultAsync(3));
            await service.DeployAsync<Change>(new() { Rebuilds = true }, 3);
        }

        await service.ExpectAsync(10);
        Assert.True(service.HasLogged(3, "was rebuilt"));
        await service.DeployAsync<Change>(new(), 3);
        Assert.Equal("11", (await service.SendAsync(3, new Deposit(1))).Reply);
        await service.ExpectAsync(11);
    }

    [Theory]
    [MemberData(nameof(ReleaseTests.Kinds), MemberType = typeof(ReleaseTests))]
    [Trait("Category", "Long")]
    public async Task A_stopped_or_running_replica_is_rebuilt_behind_its_handle(StateKind kind, bool isByzantine)
    {
        await using Deployment service = await StartAsync(kind, isByzantine);

        // The first round has no snapshot of its own, and the second has the one that it was sent.
        for (int round = 0; round < 2; round++)
        {
            await DriftAsync(service, (3, 7));
            await service.KeepBusyAsync(1, Nothing, () => service[3].Fault is not null);
            await service.RebuildAsync(3);
            await service.ExpectAsync(10);
        }

        await service.RebuildAsync(1);
        await service.DeployAsync<Change>(new(), 3);
        Assert.Equal("11", (await service.SendAsync(1, new Deposit(1))).Reply);
        await service.ExpectAsync(11);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Without_a_majority_nobody_stops_and_a_rebuild_takes_the_leaders_state()
    {
        await using Deployment service = await StartAsync(StateKind.Sqlite, isByzantine: false);
        await DriftAsync(service, (2, 7), (3, 8));
        await service.KeepBusyAsync(1, Nothing, () => service.HasLogged(1, "no replica stops"));

        // Only the leader's state is served, so the operator can look at each.
        foreach ((uint leader, long balance) in ((uint, long)[])[(2, 17), (3, 18)])
        {
            await RepairTests.LeadAsync(service, leader);
            await service.ExpectAsync(balance, leader);
            await Task.WhenAll(service.Replicas.Except([leader]).Select(service.UntilPausedAsync));
        }

        QueryResult<long> local = await service[1].QueryAsync(static (IAccount it, int _) => it.Balance, 0, Read.Local);
        Assert.Contains("states differ", local.Point.Refusal.Statement, System.StringComparison.Ordinal);
        using var backup = new System.IO.MemoryStream();
        _ = await service.EngineOf(1).BackupAsync(backup);
        Assert.NotEqual(0, backup.Length);
        foreach (uint replica in (uint[])[2, 3])
        {
            await UntilAsync(async () =>
                (await service[1].TransferLeadershipAsync(1, System.TimeSpan.FromSeconds(5))).Refusal == default);
            await service.DeployAsync<Change>(new() { Rebuilds = true }, replica);
            await service.KeepBusyAsync(1, Nothing, () => service.HasLogged(replica, "was rebuilt"));
        }

        await service.ExpectAsync(10);
    }

    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Neither_a_restart_nor_a_change_of_members_lets_a_disputed_state_be_read(bool restarts)
    {
        await using Deployment service = await StartAsync(StateKind.Sqlite, isByzantine: false);
        await DriftAsync(service, (2, 7), (3, 8));
        await service.KeepBusyAsync(1, Nothing, () => service.HasLogged(1, "no replica stops"));
        await RepairTests.LeadAsync(service, 1);
        await service.UntilPausedAsync(2);
        if (restarts)
        {
            Assert.True((await service[2].SnapshotAsync()).IsTaken);
            await service.DeployAsync<Change>(new(), 2);
        }
        else
        {
            _ = (await service[1].RemoveAsync(3)).EnsureSuccess();
        }

        for (int read = 0; read < 100; read++)
        {
            Assert.False((await service.ReadAsync(2)).IsGranted, $"read {read} was granted");
            await Ambient.Delay(20);
        }

        await service.ExpectAsync(10, 1);
    }

    [SimulatedFact]
    public async Task Two_replicas_that_differ_say_so_while_the_third_is_down()
    {
        await using Deployment service = await StartAsync(StateKind.Memory, isByzantine: false);
        await service.StopAsync(3);
        await DriftAsync(service, (2, 7));
        await service.KeepBusyAsync(1, Nothing, () => service[1].Problems.Count > 0 && service[2].Problems.Count > 0);
        Assert.Matches("differs from that of replica 2", Assert.Single(service[1].Problems));

        await service.DeployAsync<Change>(new(), 3);
        Assert.Matches("diverged", await service.FaultAsync(2));
        await UntilAsync(() => service[1].Problems.Count + service[2].Problems.Count == 0);
    }

    [SimulatedFact]
    public async Task A_setting_that_replays_the_log_differently_changes_no_result()
    {
        await using Deployment service = await StartAsync(StateKind.Memory, isByzantine: false);
        Assert.Equal("15", (await service.SendAsync(2, new Deposit(5))).Reply);
        await service.DeployAsync<Change>(new() { Fee = 1 }, 2);
        await service.ExpectAsync(15);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_majority_on_a_newer_release_does_not_stop_the_replica_that_kept_its_own()
    {
        await using Deployment service = await StartAsync(StateKind.Sqlite, isByzantine: false);
        await service.DeployAsync<OldChange>(new(), 2, 3);
        await service.ExpectAsync(10);
        await DriftAsync(service, (2, 7), (3, 7));
        _ = await RepairTests.CompareAsync(service, 1);
        await UntilAsync(() => service.HasLogged(1, "no replica stops"));
        await RepairTests.LeadAsync(service, 1);
        await service.ExpectAsync(10, 1);
    }

    [SimulatedTheory]
    [InlineData(StateKind.Memory)]
    [InlineData(StateKind.Sqlite)]
    public async Task A_rebuild_leads_past_a_command_that_throws_on_one_replica_only(StateKind kind)
    {
        await using Deployment service = await StartAsync(kind, isByzantine: false);
        await service.DeployAsync<Change>(new() { Unlucky = 5 }, 3);
        Assert.Equal("15", (await service.SendAsync(1, new Deposit(5))).Reply);
        Assert.Matches("unlucky.*Rebuild", await service.FaultAsync(3));
        await service.DeployAsync<Change>(new() { Unlucky = 5, Rebuilds = true }, 3);
        await service.ExpectAsync(15);
    }

    [SimulatedFact]
    public async Task A_rebuild_replaces_a_snapshot_that_the_release_cannot_read()
    {
        await using Deployment service = await StartAsync(StateKind.Memory, isByzantine: false);
        await service.DeployAsync<Change>(new() { SpoilsSnapshots = true }, 3);
        await service.ExpectAsync(10, 3);
        Assert.True((await service[3].SnapshotAsync()).IsTaken);
        await service.DeployAsync<Change>(new(), 3);
        Assert.Matches("cannot be restored.*Rebuild", await service.FaultAsync(3));
        await service.DeployAsync<Change>(new() { Rebuilds = true }, 3);
        await service.ExpectAsync(10);
    }

    private static async Task<Deployment> StartAsync(StateKind kind, bool isByzantine)
    {
        Deployment service = await Deployment.StartAsync<Change>(kind, isByzantine, new());
        Assert.Equal("10", (await service.SendAsync(1, new Deposit(10))).Reply);
        await service.ExpectAsync(10);
        return service;
    }

    private static async Task DriftAsync(Deployment service, params (uint Replica, long By)[] drifts)
    {
        if (service.MachineOf(1) is SqlBalance)
        {
            // A database would not commit a command's drift.
            await Task.WhenAll(drifts.Select(it => service.EditAsync(it.Replica, 10 + it.By)));
            return;
        }

        foreach ((uint replica, long by) in drifts)
        {
            service.MachineOf(replica).Drift = by;
        }

        Assert.Equal("10", (await service.SendAsync(1, Nothing)).Reply);
        foreach ((uint replica, long by) in drifts)
        {
            await UntilAsync(async () =>
                service[replica].Fault is not null || (await service.ReadAsync(replica)).ValueOrDefault() == 10 + by);
            service.MachineOf(replica).Drift = 0;
        }
    }
}
