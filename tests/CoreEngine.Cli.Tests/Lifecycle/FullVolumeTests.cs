using System;
using System.Threading.Tasks;
using CoreEngine.Simulation.Engines;
using Xunit;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Goal: a large document or a database on a full volume says what it lacks, and recovers without a restart.
/// </summary>
[Trait("Category", "Slow")]
public sealed class FullVolumeTests
{
    [SimulatedFact]
    public async Task A_replica_that_fills_up_while_it_fetches_a_state_is_unready()
    {
        var hosts = new HostedDeployment(Parts.Named);
        await using Site site = await FormAsync(hosts, 3);
        var troubles = new Troubles(site, hosts, new(1));
        await troubles.BurstAsync(3);
        await site.AuditAsync();
        await site.KillAsync(2);
        await troubles.BurstAsync(3);
        VirtualEnvironment.Current.VolumeAt(hosts.DirectoryOf(2)).FreeBytes = 0;
        await site.StartAsync(2);
        await Ambient.Delay(12_000);

        for (int probe = 0; probe < 3; probe++)
        {
            Assert.Matches("Unhealthy.*lacks .*disk is full", $"{await hosts.CheckAsync(2)}");
        }
    }

    [SimulatedFact]
    public async Task Values_leave_memory_once_their_file_can_be_written()
    {
        var hosts = new HostedDeployment(Parts.Named);
        await using Site site = await FormAsync(hosts, 1);
        Document large = await hosts.Get<Engine>(1).OpenDocumentAsync("large", new() { Number = 9 });
        string value = new('x', 100_000);
        for (int i = 0; i < 160; i++)
        {
            // Scratch files are not on the simulated volume.
            large.Replication.Machine.Files!.WriteFailed("no space");
            _ = await large.Register($"{i}").SetAsync($"{i}{value}");
        }

        Assert.Equal(0, large.State.Store.FileBytes);
        await UntilAsync(() => large.State.Store.BytesReserved < 8 << 20);
        for (int i = 0; i < 160; i++)
        {
            Assert.Equal($"{i}{value}", (await large.Register($"{i}").ReadAsync()).Value);
        }
    }

    [SimulatedFact]
    public async Task Readiness_names_the_full_volume_of_a_database_until_it_has_space()
    {
        var hosts = new HostedDeployment(Parts.Sqlite);
        await using Site site = await FormAsync(hosts, 1);
        var rows = (await hosts.Hosts.Group<HostedDeployment.Rows>(1).QueryAsync(static it => it)).Value!;

        // The database is not on the simulated volume.
        rows.FullVolume.Measure = static _ => 0;
        rows.IsFull = true;
        await site.UntilUnreadyAsync(1, @"volume of \S*rows.db is full. Free space");

        rows.IsFull = false;
        await site.AuditAsync();
    }

    private static async Task<Site> FormAsync(HostedDeployment hosts, int replicas)
    {
        hosts.Hosts.Settings["MemoryBudgetBytes"] = $"{64 << 20}";
        var site = new Site(hosts) { WritePause = TimeSpan.FromSeconds(2) };
        await new Operator(site, new(1)).FormAsync(replicas);
        return site;
    }
}
