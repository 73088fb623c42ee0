using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Loop;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Goal: every kind of history follows the same lifecycle, through each entry point. Method: the same steps on
/// a service that has only that kind, so that no other can hide a fault. Mutants name these tests.</summary>
public abstract class ConformanceTests(Parts? parts)
{
    [SimulatedFact]
    [Trait("Category", "Slow")]
    public Task New_disks_for_one_ready_replica_after_another_lose_nothing() => RunAsync(Act.RollNewDisks);

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public Task A_replaced_directory_acknowledges_nothing_until_it_is_taken_back() => RunAsync(Act.MountLate);

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public Task A_retirement_under_writes_loses_nothing() => RunAsync(Act.Retire);

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public Task Recovery_needs_a_lost_quorum_and_leaves_the_others_outside() =>
        RunAsync(Act.SendCommands, Act.LoseMajority);

    [SimulatedFact]
    [Trait("Category", "Long")]
    public Task Restarts_a_restore_and_a_rollback_end_healthy() =>
        RunAsync(Act.RollRestarts, Act.Restore, Act.RollGrowthBack);

    [SimulatedFact]
    [Trait("Category", "Long")]
    public Task An_interrupted_healing_continues() => RunAsync(Act.KillCoordinator, Act.CutLinks);

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_majority_is_enough_to_heal()
    {
        await using Site site = CreateSite();
        var staff = new Operator(site, new(1));
        await staff.FormAsync(5);
        await staff.RunAsync(Act.HealWithOneDown);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task An_empty_founder_finds_the_cluster_that_cannot_dial_it()
    {
        await using Site site = CreateSite();
        await new Operator(site, new(1)).FormFromOneAsync();
    }

    private Site CreateSite() => new(parts is { } some ? new HostedDeployment(some) : new ServerDeployment());

    private async Task RunAsync(params Act[] acts)
    {
        await using Site site = CreateSite();
        var staff = new Operator(site, new(1));
        await staff.FormAsync();
        foreach (Act act in acts)
        {
            await staff.RunAsync(act);
        }
    }
}

public sealed class RaftConformance() : ConformanceTests(Parts.Group | Parts.Sqlite | Parts.Job);

public sealed class DocumentConformance() : ConformanceTests(Parts.Document | Parts.Named | Parts.Rooms);

public sealed class FarmConformance
{
    [SimulatedTheory]
    [Trait("Category", "Long")]
    [InlineData(Act.RollNewDisks, Act.Restore)]
    [InlineData(Act.Resize, Act.Retire, Act.LoseMajority)]
    public async Task The_web_farms_services_follow_the_members(params Act[] acts)
    {
        await using var site = new Site(new HostedDeployment(Parts.Farm));
        var staff = new Operator(site, new(1));
        await staff.FormAsync();
        foreach (Act act in acts)
        {
            await staff.RunAsync(act);
        }
    }
}

public sealed class TableConformance() : ConformanceTests(Parts.Tables);

public sealed class RangeConformance() : ConformanceTests(Parts.Store);

[RealTime]
public sealed class ServerConformance() : ConformanceTests(null)
{
    /// <summary>With the default, a majority has every acknowledged change before the retirement begins.</summary>
    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_retirement_hands_over_the_changes_with_one_copy()
    {
        await using var site = new Site(new ServerDeployment { Settings = "\"documentCopies\": 1," });
        var staff = new Operator(site, new(1));
        await staff.FormAsync();
        await staff.RunAsync(Act.Retire);
    }
}

/// <summary>The cases that need more than an operator's commands, or that apply to one kind only.</summary>
public sealed class SpecialConformance
{
    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData(Parts.Group, "numbers")]
    [InlineData(Parts.Document, "document")]
    [InlineData(Parts.Named, "coreengine.documents")]
    [InlineData(Parts.Store, "store@1")]
    public async Task A_stopped_history_makes_its_replica_unready(Parts part, string name)
    {
        var hosts = new HostedDeployment(part);
        await using var site = new Site(hosts);
        await new Operator(site, new(1)).FormAsync(1);
        await StopAndRestartAsync(site, hosts, name);
    }

    /// <summary>A lost disk needs a new key and the approval of other members, so nothing heals by itself.</summary>
    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task HotStuff_restarts_stops_and_retires_alike()
    {
        var hosts = new HostedDeployment(Parts.Group, isHotStuff: true);
        await using var site = new Site(hosts);
        await hosts.Hosts.PrepareHotStuffAsync("numbers");
        var staff = new Operator(site, new(1));
        await staff.FormAsync(4);
        await staff.RunAsync(Act.RollRestarts);
        Assert.False(await site.AdminAsync(2, "force-recover", "accept-data-loss"));
        await StopAndRestartAsync(site, hosts, "numbers");

        _ = await Task.WhenAll(site.AdminAsync(1, "remove", "4"), site.AdminAsync(2, "remove", "4"));
        await site.UntilUnreadyAsync(4, "no longer a member");
        await site.WipeAsync([4], mayLose: false);
        await site.AuditWritesAsync();
    }

    /// <summary>Three of five zones commit, and an election needs four.</summary>
    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_grid_that_cannot_elect_heals_under_its_leader()
    {
        var hosts = new HostedDeployment(Parts.Group);
        hosts.Hosts.Settings["ElectionMin"] = "1s";
        hosts.Hosts.Settings["ElectionMax"] = "1500ms";
        hosts.Hosts.Settings["LoneStartWait"] = "1s";
        await using var site = new Site(hosts) { Configure = it => it with { Zone = $"{it.Id}", GridFailures = 1 } };
        await new Operator(site, new(1)).FormAsync(5);
        await UntilAsync(() =>
            site.Running.All(id => hosts.Get<Group>(id).Members is { GridFailures: 1, IsJoint: false }));
        int[] followers = [.. site.Running.Except([(int)await hosts.Get<Group>(1).WaitForLeaderAsync()])];
        await site.WipeAsync(followers[..2]);

        Assert.False(await site.AdminAsync(followers[2], "force-recover", "accept-data-loss"));
        await site.StartAsync(followers[..2]);
        await site.AuditAsync();
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task An_empty_server_forms_no_cluster_beside_its_backup()
    {
        var servers = new ServerDeployment();
        await using var site = new Site(servers);
        await new Operator(site, new(1)).FormAsync(1);
        string backup = $"{servers.DirectoryOf(1)}.backup";
        await servers.BackUpAsync(1, backup);
        await site.WipeAsync([1]);

        Exception refusal = await Assert.ThrowsAsync<Cluster.ClusterException>(() => site.StartAsync(1));
        Assert.Matches("coreengine restore .*replica-1.backup", refusal.Message);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_server_that_is_removed_from_an_idle_cluster_says_so()
    {
        await using var site = new Site(new ServerDeployment());
        await new Operator(site, new(1)).FormAsync();
        await Task.WhenAll(site.Running.Select(site.Clients.StopAsync));
        await Task.Delay(3 * EngineOptions.DefaultQuiesceAfter);
        int follower = await SaysAsync(3, "\"leader\":3") ? 2 : 3;

        Assert.True(await site.AdminAsync(1, "remove", $"{follower}"));
        await UntilAsync(() => SaysAsync(follower, "\"outside\""));

        async Task<bool> SaysAsync(int id, string text) =>
            (await site.Deployment.AdminAsync(id, "status")).Reply.Contains(text, StringComparison.Ordinal);
    }

    /// <summary>Load has exposed faults that no simulation did.</summary>
    [Fact]
    [Trait("Category", "Slow")]
    public async Task Hosts_with_every_kind_of_state_heal_in_real_time()
    {
        await using var site = new Site(new HostedDeployment(Parts.All));
        var staff = new Operator(site, new(1));
        await staff.FormAsync();
        await staff.RunAsync(Act.RollNewDisks);
    }

    private static async Task StopAndRestartAsync(Site site, HostedDeployment hosts, string name)
    {
        Shards.EngineHost host = hosts.Get<Engine>(1).Host;
        GroupRuntime log =
            host.Shards[0].ObservedGroups.First(it => it.Name.StartsWith(name, StringComparison.Ordinal));
        host.Loop.Post(() => log.Context.Control.Fail(new EngineFault("an injected fault", null)));

        await site.UntilUnreadyAsync(1, $"{name}.*an injected fault");
        Assert.Equal(HealthStatus.Degraded, (await hosts.Hosts.CheckAsync(1, "live")).Status);
        await site.KillAsync(1);
        await site.StartAsync(1);
        await site.AuditAsync();
    }
}
