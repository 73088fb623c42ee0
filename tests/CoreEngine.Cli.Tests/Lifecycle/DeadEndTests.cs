using System;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.Hosting;
using CoreEngine.Members.Changes;
using CoreEngine.Simulation.Engines;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Goal: a change of machines that has to wait says why, and ends once that is remedied. Method: put the
/// obstacle in its way, and do what health says.</summary>
[Trait("Category", "Slow")]
public sealed class DeadEndTests
{
    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_restored_group_that_opens_only_after_a_change_of_machines_keeps_its_data(bool grows)
    {
        var hosts = new HostedDeployment(Parts.Group | Parts.Tenant);
        await using var site = new Site(hosts);
        await RestoreWithTenantClosedAsync(site, hosts, replicas: 3);
        await site.ReachAsync(HealthStatus.Degraded);

        int newcomer = site.Replicas = grows ? 4 : 3;
        await site.WipeAsync(grows ? [] : [newcomer]);
        await site.StartAsync(newcomer);
        await site.UntilUnreadyAsync(newcomer, "'tenant' cannot heal");
        await hosts.SetTenantAsync(isOpen: true);

        await site.ReachAsync(HealthStatus.Degraded);
        await site.WriteAsync(newcomer, Parts.Tenant);
        await site.AuditWritesAsync();
    }

    [SimulatedFact]
    public async Task A_restored_directory_is_taken_back_into_a_group_that_formed_while_it_was_away()
    {
        var hosts = new HostedDeployment(Parts.Group | Parts.Tenant);
        await using var site = new Site(hosts);
        await RestoreWithTenantClosedAsync(site, hosts, replicas: 3);
        await site.ReachAsync(HealthStatus.Degraded);
        (string directory, int volume) = (hosts.DirectoryOf(3), site.Disks[3]);
        await site.KillAsync(3);
        Directory.Move(directory, $"{directory}.volume");
        site.MountNewDisk(3);
        await site.StartAsync(3);
        await hosts.SetTenantAsync(isOpen: true);
        await site.AuditAsync();

        await site.WipeAsync([3]);
        Directory.Move($"{directory}.volume", directory);
        site.Disks[3] = volume;
        await site.StartAsync(3);
        await site.UntilUnreadyAsync(3, "admin replace 3 3");
        (bool isDone, string reply) = await hosts.AdminAsync(1, "replace", "3", "3", $"{site.Links.AddressOf(3)}");

        Assert.True(isDone, reply);
        await site.WriteAsync(3, Parts.Tenant);
        await site.AuditAsync();
    }

    [SimulatedTheory]
    [InlineData(3, 5)]
    [InlineData(5, 3)]
    public async Task Replicas_can_change_while_a_restored_group_waits_to_form(int before, int after)
    {
        var hosts = new HostedDeployment(Parts.Tenant);
        await using var site = new Site(hosts);
        await RestoreWithTenantClosedAsync(site, hosts, replicas: 5);
        site.Links.Block(Links.All);
        await RestartWithAsync(before);
        await hosts.SetTenantAsync(isOpen: true);

        await RestartWithAsync(after);
        site.Links.Unblock();

        await site.AuditAsync();

        async Task RestartWithAsync(int replicas)
        {
            await site.KillAsync(site.Running);
            site.Replicas = replicas;
            await site.StartAsync([.. Enumerable.Range(1, replicas)]);
        }
    }

    [SimulatedTheory]
    [InlineData(Act.Resize)]
    [InlineData(Act.RollGrowthBack)]
    [InlineData(Act.HealWithOneDown)]
    [InlineData(Act.RollNewDisks)]
    [InlineData(Act.SendCommands)]
    [InlineData(Act.KillCoordinator)]
    [InlineData(Act.CutLinks)]
    public async Task A_backup_that_no_group_has_formed_on_survives_a_change_of_machines(Act act)
    {
        var hosts = new HostedDeployment(Parts.Tenant);
        await using var site = new Site(hosts);
        await RestoreWithTenantClosedAsync(site, hosts, replicas: 3);
        site.Troubles = new Troubles(site, hosts, new(1));
        await new Operator(site, new(1)).RunAsync(act);
        await hosts.SetTenantAsync(isOpen: true);
        await site.AuditAsync();
    }

    [SimulatedFact]
    public async Task A_new_group_does_not_make_a_founder_of_a_replica_that_lacks_the_backup()
    {
        var hosts = new HostedDeployment(Parts.Tenant);
        await using var site = new Site(hosts);
        await RestoreWithTenantClosedAsync(site, hosts, replicas: 3);
        await site.KillAsync(1, 2);
        await site.WipeAsync([3]);
        hosts.Extend = static it => it.AddLocks("locks");

        await site.StartAsync(1, 2, 3);
        await Ambient.Delay(10_000);

        await site.UntilUnreadyAsync(3, "restore the same backup");
        await site.WipeAsync([3], mayLose: false);
        await site.RestoreAsync(3);
        await hosts.SetTenantAsync(isOpen: true);
        await site.AuditAsync();
    }

    [SimulatedFact]
    public async Task A_replacement_names_the_closed_group_if_the_members_restarted_with_none_open()
    {
        var hosts = new HostedDeployment(Parts.Tenant);
        await using var site = new Site(hosts) { Configure = static it => it with { IsListed = true } };
        await new Operator(site, new(1)).FormAsync();
        await hosts.SetTenantAsync(isOpen: false);
        await site.KillAsync(1, 2);
        await site.StartAsync(1, 2);
        await site.WipeAsync([3]);
        await site.StartAsync(3);

        (bool isDone, string reply) = await hosts.AdminAsync(1, "replace", "3", "3", $"{site.Links.AddressOf(3)}");
        Assert.False(isDone);
        Assert.Contains("tenant", reply, StringComparison.Ordinal);
        await hosts.SetTenantAsync(isOpen: true);
        await site.AuditAsync();
    }

    [SimulatedFact]
    public async Task An_empty_replica_learns_of_members_that_restarted_with_no_group_open()
    {
        var hosts = new HostedDeployment(Parts.Tenant);
        await using var site = new Site(hosts);
        await new Operator(site, new(1)).FormAsync();
        string backups = Directory.CreateDirectory(Path.Combine(hosts.Hosts.Root, "backups")).FullName;
        await hosts.BackUpAsync(1, Path.Combine(backups, "old.backup"));
        await hosts.SetTenantAsync(isOpen: false);
        await site.KillAsync(1, 2);
        await site.StartAsync(1, 2);
        await site.WipeAsync([3]);
        hosts.Hosts.Settings["Backups:Directory"] = backups;

        // It must not take the cluster for lost, and advise a restore.
        await site.StartOnceAsync(3);

        await site.UntilUnreadyAsync(3, "'tenant'");
        await hosts.SetTenantAsync(isOpen: true);
        await site.ReachAsync(HealthStatus.Degraded);
        await site.AuditWritesAsync();
    }

    [SimulatedFact]
    public async Task A_newcomer_with_listed_peers_says_what_its_change_waits_for()
    {
        var hosts = new HostedDeployment(Parts.Group | Parts.Tenant);
        await using var site = new Site(hosts) { Configure = static it => it with { IsListed = true } };
        await new Operator(site, new(1)).FormAsync();
        await hosts.SetTenantAsync(isOpen: false);
        await site.WipeAsync([3]);
        await site.StartAsync(3);

        Task<bool> replaced = site.AdminAsync(1, "replace", "3", "3", $"{site.Links.AddressOf(3)}");
        await site.UntilUnreadyAsync(3, "on replica 1 waits: 'tenant' cannot heal");
        await hosts.SetTenantAsync(isOpen: true);

        Assert.True(await replaced);
        await site.AuditAsync();
    }

    [SimulatedFact]
    public async Task Newcomers_say_what_they_wait_for_now_and_not_why_an_earlier_attempt_failed()
    {
        var hosts = new HostedDeployment(Parts.Group | Parts.Tenant);
        await using var site = new Site(hosts) { IsIdle = true };
        await new Operator(site, new(1)).FormAsync();
        await hosts.SetTenantAsync(isOpen: false);
        Volume[] disks = [.. site.Running.Select(id => VirtualEnvironment.Current.VolumeAt(hosts.DirectoryOf(id)))];
        Array.ForEach(disks, static it => it.FreeBytes = 0);
        site.Replicas = 5;
        await site.StartAsync(4, 5);
        await site.UntilUnreadyAsync(4, "Nothing was changed: .*(No space left|is full)");
        await site.UntilUnreadyAsync(5, "Nothing was changed: .*(No space left|is full)");

        Array.ForEach(disks, static it => it.FreeBytes = null);
        await site.UntilUnreadyAsync(4, "'tenant' cannot heal");
        await site.UntilUnreadyAsync(5, "'tenant' cannot heal");
    }

    [SimulatedFact]
    public async Task A_replica_that_is_to_retire_says_that_no_group_is_open()
    {
        var hosts = new HostedDeployment(Parts.Tenant);
        await using var site = new Site(hosts) { IsIdle = true };
        await new Operator(site, new(1)).FormAsync(4);
        await hosts.SetTenantAsync(isOpen: false);
        await site.KillAsync(site.Running);
        site.Replicas = 3;
        await site.StartAsync(1, 2, 3, 4);

        await site.UntilAsync(async () => await hosts.CheckAsync(4) is var health
            && Regex.IsMatch(health.Text, "cannot be retired while no group is open.*'tenant'") ? null : $"{health}");
        await hosts.SetTenantAsync(isOpen: true);
        await site.UntilUnreadyAsync(4, "no longer a member");
    }

    [SimulatedFact]
    public async Task Restored_replicas_say_that_the_cluster_forms_without_them()
    {
        var hosts = new HostedDeployment(Parts.Tenant);
        await using var site = new Site(hosts);
        await RestoreWithTenantClosedAsync(site, hosts, replicas: 5);

        site.Replicas = 3;
        await site.KillAsync(1, 2, 3, 4);
        await site.StartAsync(1, 2, 3, 4);
        await site.UntilUnreadyAsync(4, "not a member: Replicas is 3");
        await hosts.SetTenantAsync(isOpen: true);
        await site.UntilUnreadyAsync(5, "not a member: the restored cluster has formed without it");
        await site.KillAsync(4);
        await site.StartAsync(4);
        await site.UntilUnreadyAsync(4, "not a member: Replicas is 3");

        await site.WipeAsync([4, 5], mayLose: false);
        await site.AuditAsync();
    }

    [SimulatedTheory]
    [InlineData(Act.Resize)]
    [InlineData(Act.RollGrowthBack)]
    [InlineData(Act.HealWithOneDown)]
    [InlineData(Act.RollNewDisks)]
    [InlineData(Act.SendCommands)]
    [InlineData(Act.KillCoordinator)]
    [InlineData(Act.CutLinks)]
    [InlineData(Act.Restore)]
    public async Task A_service_that_has_never_opened_a_group_follows_a_change_of_machines(Act act)
    {
        var hosts = new HostedDeployment(Parts.Tenant);
        await using var site = new Site(hosts);
        var staff = new Operator(site, new(1));
        site.Troubles = new Troubles(site, hosts, new(1));
        await hosts.SetTenantAsync(isOpen: false);
        await staff.FormAsync();

        await staff.RunAsync(act);

        await hosts.SetTenantAsync(isOpen: true);
        await site.AuditAsync();
    }

    [SimulatedTheory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task A_newcomer_is_added_again_if_the_group_loses_its_uncommitted_addition(
        bool leaderReturns, bool isLeaderWiped)
    {
        var hosts = new HostedDeployment(Parts.Group);
        await using var site = new Site(hosts) { IsIdle = true };
        await new Operator(site, new(1)).FormAsync();
        int leader = (int)GroupAt(1).Status.Leader;
        int[] followers = [.. site.Running.Except([leader])];
        site.Links.Delay(TimeSpan.FromMilliseconds(50));
        site.Replicas = 4;
        Task started = site.StartAsync(4);
        while (!Lists(leader, 4))
        {
            await Ambient.Delay(1);
        }

        // The addition is in flight, and reaches only the newcomer.
        await site.KillAsync(followers);
        await started;
        await UntilAsync(() => Lists(4, 4));
        await site.KillAsync(leader);
        site.Links.Delay(default);
        site.SetPartition(4, 1);
        await site.StartAsync(followers);
        await UntilAsync(() => GroupAt(followers[0]).Status.Leader != 0);
        await site.WipeAsync(isLeaderWiped ? [leader] : []);
        await site.StartAsync(leaderReturns ? [leader] : []);
        await Ambient.Delay(isLeaderWiped ? 15_000 : 5000);
        Assert.Equal([4], site.Running.Where(id => Lists(id, 4)));
        site.SetPartition(4, 0);

        await site.ReachAsync(HealthStatus.Degraded);
        await site.WriteAsync(4, Parts.Group);

        bool Lists(int at, uint replica) => GroupAt(at).Runtime.Configuration.Find(replica) is not null;

        Group GroupAt(int id) => GroupSteps.GroupsOf(hosts.Get<Engine>(id).Host).Single();
    }

    [SimulatedFact]
    public async Task A_forced_recovery_notices_the_replicas_that_have_just_returned()
    {
        await using var site = new Site(new HostedDeployment(Parts.Group));
        await new Operator(site, new(1)).FormAsync();
        await site.KillAsync(2, 3);
        await Ambient.Delay(10_000);

        Task<bool> forced = site.AdminAsync(1, "force-recover", "accept-data-loss");
        await Ambient.Delay(500);
        await site.StartAsync(2, 3);

        Assert.False(await forced);
        await site.AuditAsync();
    }

    [SimulatedFact]
    public async Task Two_changes_that_began_out_of_each_others_reach_run_one_after_the_other()
    {
        var hosts = new HostedDeployment(Parts.Group | Parts.Tenant);
        await using var site = new Site(hosts) { Configure = static it => it with { IsListed = true } };
        await new Operator(site, new(1)).FormAsync(5);
        await hosts.SetTenantAsync(isOpen: false);
        await site.WipeAsync([5]);
        await site.StartAsync(5);
        string address = $"{site.Links.AddressOf(5)}";

        // The closed group keeps both pending.
        Task<bool> first = site.AdminAsync(1, "replace", "5", "5", address);
        await site.UntilUnreadyAsync(5, "'tenant' cannot heal");
        site.SetPartition(1, 1);
        await Ambient.Delay(3000);
        Task<bool> second = site.AdminAsync(2, "add", "5", address);
        await UntilAsync(() => hosts.Get<Engine>(2).PendingReplicaChange is { HasBegun: true });
        site.SetPartition(1, 0);
        await UntilAsync(() => Regex.IsMatch(
            $"{hosts.Get<Engine>(2).PendingReplicaChange?.Status}", "another change.*'tenant' cannot heal"));
        await hosts.SetTenantAsync(isOpen: true);

        await site.UntilAsync(() => Task.FromResult(
            site.Running.Select(id => hosts.Get<Engine>(id).PendingReplicaChange?.Status).OfType<string>()
                .FirstOrDefault()));
        _ = await Task.WhenAll(first, second);
        await site.AuditAsync();
    }

    private static async Task RestoreWithTenantClosedAsync(Site site, HostedDeployment hosts, int replicas)
    {
        var staff = new Operator(site, new(1));
        await staff.FormAsync(replicas);
        (string file, int[] saved) = ($"{hosts.DirectoryOf(1)}.backup", site.Clients.Acknowledged);
        await hosts.BackUpAsync(1, file);
        await site.WipeAsync(site.Running);
        await hosts.SetTenantAsync(isOpen: false);
        await staff.RestoreAsync(file, saved);
    }
}
