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
}
