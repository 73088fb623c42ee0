using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Simulation.Engines;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Goal: readiness, stops, backups, recovery and replacements know which disks have what. Method: leave a
/// change or a group on too few disks, do what health and the commands allow, and check every acknowledged write.
/// </summary>
[Trait("Category", "Slow")]
public sealed class CopiesTests
{
    [SimulatedFact]
    public async Task Replicas_that_return_are_unready_until_they_have_what_they_missed()
    {
        await using Site site = await FormAsync(Parts.Named);
        await site.KillAsync(1, 2);
        await FillAsync(site, 3);
        Assert.Matches("Degraded.*no other replica has confirmed", $"{await site.Deployment.CheckAsync(3)}");

        await site.StartAsync(1, 2);
        await site.UntilUnreadyAsync(1, "lacks .* changes that replica 3 has");
        Assert.True((await site.Deployment.CheckAsync(3)).IsReady);
        await ReplaceDiskAsync(site, 3);
    }

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(1, 2)]
    public async Task A_full_replica_that_lacks_changes_is_unready_and_the_others_are_not(params int[] full)
    {
        await using Site site = await FormAsync(Parts.Named);
        Volume[] volumes = [.. full.Select(id => VirtualEnvironment.Current.VolumeAt(site.Deployment.DirectoryOf(id)))];
        Array.ForEach(volumes, static it => it.FreeBytes = 0);
        await FillAsync(site, 3);

        await Task.WhenAll(full.Select(id => site.UntilUnreadyAsync(id, "lacks .*disk is full")));
        foreach (int id in site.Running.Except(full))
        {
            await site.UntilAsync(async () => (await site.Deployment.CheckAsync(id)).IsReady ? null : "it is unready");
        }

        Array.ForEach(volumes, static it => it.FreeBytes = null);
        await ReplaceDiskAsync(site, 3);
    }

    [SimulatedFact]
    public async Task A_replica_that_restarts_on_a_full_disk_serves_reads_of_its_documents()
    {
        await using Site site = await FormAsync(Parts.Named, replicas: 1);
        VirtualEnvironment.Current.VolumeAt(site.Deployment.DirectoryOf(1)).FreeBytes = 0;
        await new Troubles(site, (HostedDeployment)site.Deployment, new(1)).BurstAsync(1);
        await UntilAsync(() => EngineOf(site, 1).Host.Loop.Shard.IsLogFull);

        await site.KillAsync(1);
        await site.StartAsync(1);
        await site.AuditWritesAsync();
        Assert.Matches("Degraded.*is full", $"{await site.Deployment.CheckAsync(1)}");
    }

    [SimulatedFact]
    public async Task After_a_partition_one_side_is_unready_until_it_has_the_changes_of_the_other()
    {
        await using Site site = await FormAsync(Parts.Named);
        site.Links.MachineOf(3).Partition = 1;
        await Task.WhenAll(FillAsync(site, 1), FillAsync(site, 3), Ambient.Delay(5000));
        site.Links.MachineOf(3).Partition = 0;

        // One check that begins behind the exchange may wait until its end, so they run from before the links return.
        await UntilAsync(async () =>
        {
            Health[] all = await Task.WhenAll(site.Running.Select(site.Deployment.CheckAsync));
            Assert.Contains(all, static it => it.IsReady);
            Assert.Contains(all, static it => it.Status != HealthStatus.Healthy);
            return Array.Exists(all, static it => !it.IsReady);
        });
        await ReplaceDiskAsync(site, 3);
    }

    [SimulatedFact]
    public async Task A_replica_that_is_cut_off_stays_ready_and_asks_to_keep_its_disk()
    {
        await using Site site = await FormAsync(Parts.Named);
        site.Links.MachineOf(3).Partition = 1;
        await Ambient.Delay(5000);

        Health[] all = await Task.WhenAll(site.Running.Select(site.Deployment.CheckAsync));
        Assert.Matches("Degraded.*1 is unreachable.*2 is unreachable.*Keep its disk", $"{all[2]}");
        Assert.All(all[..2], static it => Assert.Matches("Degraded.*3 is unreachable", $"{it}"));
    }

    [SimulatedFact]
    public async Task Steady_writes_and_a_burst_leave_every_replica_ready()
    {
        await using Site site = await FormAsync(Parts.Named | Parts.Document, writePauseMs: 20);
        VirtualEnvironment.Current.Network.BytesPerSecond = 8_000_000;
        site.Links.Delay(TimeSpan.FromMilliseconds(35));
        Task burst = FillAsync(site, 1);
        for (int probe = 0; probe < 12; probe++)
        {
            Health[] all = await Task.WhenAll(site.Running.Select(site.Deployment.CheckAsync));
            Assert.All(all, static it => Assert.True(it.IsReady, it.Text));
            await Ambient.Delay(500);
        }

        await burst;
    }

    [SimulatedFact]
    public async Task An_orderly_stop_hands_the_last_changes_over()
    {
        await using Site site = await FormAsync(Parts.Named);
        VirtualEnvironment.Current.Network.BytesPerSecond = 12_000_000;
        await FillAsync(site, 3);
        site.ChooseEnding = static () => Ending.Stop;

        await site.WipeAsync([3], mayLose: false);
        await site.AuditWritesAsync();
    }

    [SimulatedFact]
    public async Task A_replica_that_returns_catches_up_before_it_takes_a_backup()
    {
        await using Site site = await FormAsync(Parts.Named);
        await site.KillAsync(3);
        await FillAsync(site, 1);
        int[] saved = site.Clients.Acknowledged;
        await site.StartAsync(3);
        string file = $"{site.Deployment.DirectoryOf(3)}.backup";
        await site.UntilAsync(
            async () => (await Record.ExceptionAsync(() => site.Deployment.BackUpAsync(3, file)))?.Message);

        await site.WipeAsync(site.Running, mayLose: false);
        await new Operator(site, new(1)).RestoreAsync(file, saved);
        await site.AuditAsync();
    }

    [SimulatedFact]
    public async Task A_newcomer_is_unready_without_a_group_that_is_closed_elsewhere_and_backs_it_up()
    {
        await using Site site = await FormAsync(Parts.Group | Parts.Tenant);
        await CloseTenantAsync(site);
        site.Replicas = 4;
        await site.StartAsync(4);
        await site.UntilUnreadyAsync(4, "'tenant' cannot heal");

        BackupSummary backup = await EngineOf(site, 4).BackupAsync(System.IO.Stream.Null);
        Assert.Contains(backup.Items, static it => it.Name == "tenant");

        await ((HostedDeployment)site.Deployment).SetTenantAsync(isOpen: true);
        await UntilAsync(async () => (await site.Deployment.CheckAsync(4)).IsReady);
        await site.WriteAsync(4, Parts.Tenant);
    }

    [SimulatedFact]
    public async Task Nobody_rejoins_without_a_group_that_was_closed_during_a_forced_recovery()
    {
        await using Site site = await FormAsync(Parts.Group | Parts.Tenant);
        await CloseTenantAsync(site);
        await site.WipeAsync([2, 3]);
        (bool isDone, string reply) = await site.Deployment.AdminAsync(1, "force-recover", "accept-data-loss");
        Assert.False(isDone);
        Assert.Contains("has no quorum, and is not open on replica 1", reply, StringComparison.Ordinal);

        await site.StartAsync(2, 3);
        await Ambient.Delay(20_000);
        Health[] all = await Task.WhenAll(site.Running.Select(site.Deployment.CheckAsync));
        Assert.Matches("Degraded.*tenant: it is closed, and has lost its copy on replica 2, 3", $"{all[0]}");
        Assert.All(all[1..], static it => Assert.False(it.IsReady, it.Text));

        site.Troubles = new Troubles(site, (HostedDeployment)site.Deployment, new(1));
        await ReplaceDiskAsync(site, 1);
    }

    [SimulatedFact]
    public async Task A_replacement_by_command_waits_for_a_closed_group()
    {
        await using Site site = await FormAsync(Parts.Group | Parts.Tenant, isListed: true);
        await CloseTenantAsync(site);
        await site.WipeAsync([3]);
        await site.StartAsync(3);

        (bool isDone, string reply) =
            await site.Deployment.AdminAsync(1, "replace", "3", "3", $"{site.Links.AddressOf(3)}");
        Assert.False(isDone);
        Assert.Contains("cannot heal, because it is not open", reply, StringComparison.Ordinal);
        Assert.False((await site.Deployment.CheckAsync(3)).IsReady);

        await ((HostedDeployment)site.Deployment).SetTenantAsync(isOpen: true);
        await site.AuditAsync();
    }

    [SimulatedFact]
    public async Task A_removal_is_refused_while_no_open_group_could_record_it()
    {
        await using Site site = await FormAsync(Parts.Tenant);
        await CloseTenantAsync(site);
        await site.KillAsync(2, 3);
        await site.StartAsync(2);
        (bool isDone, string reply) = await site.Deployment.AdminAsync(2, "remove", "3");

        Assert.False(isDone, reply);
        Assert.Contains("no group is open", reply, StringComparison.Ordinal);
        await ((HostedDeployment)site.Deployment).SetTenantAsync(isOpen: true);
        await UntilAsync(() => site.AdminAsync(2, "remove", "3"));
        Assert.Equal(2, EngineOf(site, 2).Members.Count);
    }

    [SimulatedFact]
    public async Task A_newcomer_names_the_group_to_open_if_all_are_closed()
    {
        await using Site site = await FormAsync(Parts.Tenant);
        await CloseTenantAsync(site);
        await site.WipeAsync([3]);
        await site.StartAsync(3);

        await site.UntilUnreadyAsync(3, "open 'tenant' on every replica");
        await ((HostedDeployment)site.Deployment).SetTenantAsync(isOpen: true);
        await site.AuditAsync();
    }

    [SimulatedFact]
    public async Task A_document_that_closes_hands_its_changes_over_or_is_named_until_it_has()
    {
        await using Site site = await FormAsync(Parts.Named);
        Document[] notes = await Task.WhenAll(site.Running.Select(OpenAsync));
        await site.ReachAsync(HealthStatus.Healthy);

        // The peers have been asked nothing since that probe, which is no silence.
        await Ambient.Delay(5000);
        site.Links.Delay(TimeSpan.FromMilliseconds(100));
        for (int i = 0; i < 40; i++)
        {
            _ = await notes[0].Set("numbers").AddAsync($"{i}");
        }

        await notes[0].CloseAsync();
        Assert.Equal(40, (await notes[1].Set("numbers").ReadAsync()).Value!.Count);

        // Short of memory for 30 seconds, the peers keep no spare copy.
        Array.ForEach([1, 2], id => SpareCopyTests.ExhaustMemory(EngineOf(site, id)));
        await notes[1].CloseAsync();
        _ = await notes[2].Set("numbers").AddAsync("alone");
        await notes[2].CloseAsync();
        await site.KillAsync(3);
        await site.StartAsync(3);
        await site.AuditWritesAsync();
        SpareCopyTests.ExhaustMemory(EngineOf(site, 3));
        Document reopened = await OpenAsync(1);
        BackupException refused = await Assert.ThrowsAsync<BackupException>(
            async () => await EngineOf(site, 1).BackupAsync(System.IO.Stream.Null));
        Assert.Matches("'notes'.*Replica 3 is short of memory", refused.Message);
        BackupSummary stale = await EngineOf(site, 1).BackupAsync(System.IO.Stream.Null, allowStale: true);
        Assert.Contains("part of 'notes', which replica 3", Assert.Single(stale.Warnings), StringComparison.Ordinal);

        Assert.Matches("Degraded.*notes: it was closed with changes", $"{await site.Deployment.CheckAsync(3)}");
        await site.ReachAsync(HealthStatus.Healthy);
        Assert.Contains("alone", (await reopened.Set("numbers").ReadAsync()).Value!);

        Task<Document> OpenAsync(int id) =>
            EngineOf(site, id).OpenDocumentAsync("notes", new() { Number = 9 }).AsTask();
    }

    [SimulatedFact]
    public async Task A_document_that_opens_and_closes_during_a_probe_leaves_its_replica_ready()
    {
        await using Site site = await FormAsync(Parts.Named);
        for (int openMs = 0; openMs < 400; openMs += 50)
        {
            Document own = await EngineOf(site, 1).OpenDocumentAsync("own", new() { Number = 9 });
            Task<Health> probe = site.Deployment.CheckAsync(1);
            await Ambient.Delay(openMs);
            await own.CloseAsync();
            Assert.Equal(HealthStatus.Healthy, (await probe).Status);
        }
    }

    private static async Task<Site> FormAsync(
        Parts parts, bool isListed = false, int writePauseMs = 1000, int replicas = 3)
    {
        VirtualEnvironment.Current.Network.BytesPerSecond = 4_000_000;
        var site = new Site(new HostedDeployment(parts))
        {
            Configure = it => it with { IsListed = isListed },
            WritePause = TimeSpan.FromMilliseconds(writePauseMs),
        };
        await new Operator(site, new(1)).FormAsync(replicas);
        return site;
    }

    private static Engine EngineOf(Site site, int id) => ((HostedDeployment)site.Deployment).Get<Engine>(id);

    /// <summary>Writes more than a link carries in a few seconds, and then a change that is checked.</summary>
    private static async Task FillAsync(Site site, int id)
    {
        await new Troubles(site, (HostedDeployment)site.Deployment, new(id)).BurstAsync(id);
        await site.WriteAsync(id, Parts.Named);
    }

    private static async Task CloseTenantAsync(Site site)
    {
        await Task.WhenAll(site.Running.Select(site.Clients.StopAsync));
        await site.AuditWritesAsync();
        await ((HostedDeployment)site.Deployment).SetTenantAsync(isOpen: false);
    }

    /// <summary>Kills a replica the moment that all are ready. Nothing from before this call may be lost.</summary>
    private static async Task ReplaceDiskAsync(Site site, int id)
    {
        int[] before = site.Clients.Acknowledged;
        await site.ReachAsync(HealthStatus.Degraded);
        site.Clients.MarkReplicated(before);
        await site.WipeAsync([id]);
        await site.StartAsync(id);
        await site.AuditAsync();
    }
}
