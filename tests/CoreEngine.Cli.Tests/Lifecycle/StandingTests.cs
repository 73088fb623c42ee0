using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;
using CoreEngine.Members.Records;
using CoreEngine.Simulation.Engines;
using Xunit;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Goal: what a replica has learned about its membership lasts. Method: cut the power or break the disk at the
/// moment that it learns it.</summary>
[Trait("Category", "Slow")]
public sealed class StandingTests
{
    [SimulatedFact]
    public async Task A_deleted_marker_does_not_return_after_a_power_cut()
    {
        await using Site site = await FormAsync(1);
        string directory = site.Deployment.DirectoryOf(1);

        // A power cut keeps a random part of what was not synced.
        for (int cut = 0; cut < 8; cut++)
        {
            DurableFile.Write(directory, "marker.txt", "");
            DurableFile.Delete(directory, "marker.txt");
            await site.KillAsync(1);
            Assert.False(File.Exists(Path.Combine(directory, "marker.txt")));
            await site.StartAsync(1);
        }
    }

    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_replica_stays_outside_although_it_could_not_write_that_down(bool isFull)
    {
        await using Site site = await FormAsync(3);
        site.Links.Block(Links.All);
        await Ambient.Delay(1000);
        string directory = site.Deployment.DirectoryOf(3);
        VirtualEnvironment.Current.VolumeAt(directory).FreeBytes = isFull ? 0 : null;
        string path = Path.Combine(directory, RecordFile.Name);
        DirectoryInfo? obstacle = isFull ? null : Directory.CreateDirectory($"{path}.new");
        if (!isFull)
        {
            File.Delete(path);
        }

        ((HostedDeployment)site.Deployment).Get<Engine>(3).Host.Standing.Exclude("it is not a member");
        obstacle?.Delete();
        await Ambient.Delay(isFull ? 0 : 1000);

        await site.KillAsync(3);
        await site.StartAsync(3);
        Assert.Matches("Unhealthy.*not a member", $"{await site.Deployment.CheckAsync(3)}");
    }

    [SimulatedFact]
    public async Task A_newcomer_that_falls_silent_after_its_change_is_not_added_again()
    {
        await using Site site = await FormAsync(3);
        await site.WipeAsync([3]);
        await site.StartAsync(3);
        await UntilAsync(IsChangingAsync);
        await UntilAsync(async () => !await IsChangingAsync());

        site.Links.MachineOf(3).Partition = 1;
        for (int look = 0; look < 50; look++)
        {
            await Ambient.Delay(100);
            Assert.False(await IsChangingAsync());
        }

        async Task<bool> IsChangingAsync() =>
            (await Task.WhenAll(site.Running.Select(site.Deployment.CoordinatesAsync))).Contains(true);
    }

    [SimulatedFact]
    public async Task A_replica_whose_retirement_waits_for_another_change_says_why()
    {
        await using Site site = await FormAsync(5, Parts.Group | Parts.Tenant);
        var hosts = (HostedDeployment)site.Deployment;
        await site.WipeAsync([4]);
        await site.StartAsync(4);
        await UntilAsync(async () => (await Task.WhenAll(site.Running.Select(hosts.CoordinatesAsync))).Contains(true));
        await hosts.SetTenantAsync(isOpen: false);

        site.Replicas = 4;
        foreach (int id in new[] { 1, 2, 3, 5 })
        {
            await site.KillAsync(id);
            await site.StartAsync(id);
        }

        await site.UntilAsync(async () => await hosts.CheckAsync(5) is var health
            && Regex.IsMatch(health.Text, "the change of replica 4 waits: .*'tenant'") ? null : $"{health}");
    }

    [SimulatedFact]
    public async Task An_abandoned_change_is_not_reported_as_a_cause()
    {
        await using Site site = await FormAsync(3, Parts.Group | Parts.Tenant);
        var hosts = (HostedDeployment)site.Deployment;
        await hosts.SetTenantAsync(isOpen: false);
        await site.WipeAsync([3]);
        await site.StartAsync(3);
        await site.UntilUnreadyAsync(3, "'tenant' cannot heal");

        int coordinator = site.Running.First(id => hosts.Get<Engine>(id).PendingReplicaChange is not null);
        Assert.True(await site.AdminAsync(coordinator, "abandon"));
        for (int look = 0; look < 50; look++)
        {
            await Ambient.Delay(200);
            Assert.DoesNotMatch("was abandoned", $"{await hosts.CheckAsync(coordinator)} {await hosts.CheckAsync(3)}");
        }

        await site.UntilUnreadyAsync(3, "'tenant' cannot heal");
    }

    private static async Task<Site> FormAsync(int replicas, Parts parts = Parts.Named)
    {
        var site = new Site(new HostedDeployment(parts)) { ChooseEnding = static () => Ending.PowerCut };
        await new Operator(site, new(1)).FormAsync(replicas);
        return site;
    }
}
