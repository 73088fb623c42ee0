using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Goal: a recovery goes on without other replicas only when it should, and then does. Method: recover with
/// settings that differ from the usual ones.</summary>
[Trait("Category", "Slow")]
public sealed class RecoveryLimitTests
{
    [SimulatedFact]
    public async Task A_forced_recovery_outlasts_a_long_wait_for_the_other_replicas()
    {
        var hosts = new HostedDeployment(Parts.Group);
        await using var site = new Site(hosts) { IsIdle = true };
        await new Operator(site, new(1)).FormAsync();
        await site.KillAsync(site.Running);
        (hosts.Hosts.Settings["ElectionMin"], hosts.Hosts.Settings["ElectionMax"]) = ("10s", "15s");
        await site.StartAsync(1);

        site.Require(await site.AdminAsync(1, "force-recover", "accept-data-loss"), "the recovery fails");
    }

    [SimulatedFact]
    public async Task A_restored_group_does_not_form_without_the_founders_that_were_not_restored()
    {
        var hosts = new HostedDeployment(Parts.Group);
        await using var site = new Site(hosts) { IsIdle = true };
        await new Operator(site, new(1)).FormAsync();
        string file = $"{hosts.DirectoryOf(1)}.backup";
        await hosts.BackUpAsync(1, file);
        await site.WipeAsync(site.Running);

        // The backup has no documents. Their control group would make all three voters if it formed.
        hosts.Extend = static it => it.AddDocument("new");
        site.Configure = it => it with { RestoreFrom = it.Id == 1 ? file : null };
        await site.StartAsync(site.Wanted);
        await Ambient.Delay(10_000);

        bool isTaken = await site.Clients.TryWriteAsync(1, site.Disks[1], Parts.Group);
        site.Require(!isTaken, $"one disk has the group: {await hosts.CheckAsync(1)}, {await hosts.CheckAsync(2)}");
        Assert.Matches("Unhealthy.*numbers: .*another feature level or backup", $"{await hosts.CheckAsync(1)}");
        await site.UntilUnreadyAsync(2, "restore the same backup");
    }
}
