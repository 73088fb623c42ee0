using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Hosting;
using CoreEngine.Model;
using CoreEngine.Simulation.Engines;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Goal: readiness covers the numbered documents that the application opens on one replica only. Method: write
/// to one, and replace that replica's disk the moment that all are ready.</summary>
[Trait("Category", "Slow")]
public sealed class SpareCopyTests
{
    [SimulatedTheory]
    [InlineData("open", 1)]
    [InlineData("closed", 1)]
    [InlineData("crashed", 1)]
    [InlineData("open", 40)]
    [InlineData("crashed", 40)]
    public async Task A_document_of_one_replica_outlasts_its_disk(string state, int values)
    {
        await using Site site = await FormAsync();
        VirtualEnvironment.Current.Network.BytesPerSecond = 1_000_000;
        Document notes = await OpenAsync(site, 3);
        await FillAsync(notes, values);
        await (state == "closed" ? notes.CloseAsync() : Task.CompletedTask);
        if (state == "crashed")
        {
            await site.KillAsync(3);
            await site.StartAsync(3);
        }

        await site.ReachAsync(HealthStatus.Degraded);
        await site.WipeAsync([3]);
        await site.StartAsync(3);
        await site.ReachAsync(HealthStatus.Healthy);
        Assert.Equal(["last"], (await (await OpenAsync(site, 3)).Set("words").ReadAsync()).Value!);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_orderly_stop_hands_over_the_changes_since_the_last_probe(bool closes)
    {
        await using Site site = await FormAsync();
        Document notes = await OpenAsync(site, 3);
        await site.ReachAsync(HealthStatus.Healthy);
        _ = await notes.Set("words").AddAsync("last");
        await (closes ? notes.CloseAsync() : Task.CompletedTask);

        site.ChooseEnding = static () => Ending.Stop;
        await site.WipeAsync([3]);
        await site.StartAsync(3);
        await site.ReachAsync(HealthStatus.Healthy);
        Assert.Equal(["last"], (await (await OpenAsync(site, 3)).Set("words").ReadAsync()).Value!);
    }

    [SimulatedTheory]
    [InlineData(4, 1, false)]
    [InlineData(4, 1, true)]
    [InlineData(1, 4, false)]
    public async Task A_closed_document_is_copied_again_when_its_other_holder_is_removed(
        int removed, int survivor, bool crashes)
    {
        await using var site = new Site(new HostedDeployment(Parts.Document)) { Replicas = 4, IsIdle = true };
        await site.StartAsync(site.Wanted);
        await site.ReachAsync(HealthStatus.Healthy);
        Document notes = await OpenAsync(site, 4);
        _ = await notes.Set("words").AddAsync("last");
        await site.ReachAsync(HealthStatus.Healthy);
        await notes.CloseAsync();
        await (crashes ? site.KillAsync(survivor) : Ambient.Delay(35_000));
        await site.StartAsync([.. site.Wanted.Except(site.Running)]);
        await site.KillAsync(removed);
        await site.ReachAsync(HealthStatus.Degraded);

        Assert.True(await site.AdminAsync(2, "remove", $"{removed}"));
        await site.ReachAsync(HealthStatus.Degraded);
        await site.KillAsync(survivor);
        Assert.True(EngineOf(site, 2).Host.Documents.IsStored(9));
        Assert.Equal(["last"], (await (await OpenAsync(site, 2)).Set("words").ReadAsync()).Value!);
    }

    [SimulatedFact]
    public async Task A_spare_copy_closes_again_and_prevents_no_backup()
    {
        await using Site site = await FormAsync();
        Document notes = await OpenAsync(site, 3);
        _ = await notes.Set("words").AddAsync("last");
        await site.ReachAsync(HealthStatus.Healthy);
        await notes.CloseAsync();
        await Ambient.Delay(35_000);
        Assert.DoesNotContain(EngineOf(site, 1).Host.Documents.All, static it => it.IsBorrowed);
        Assert.Equal(HealthStatus.Healthy, (await site.Deployment.CheckAsync(3)).Status);

        await site.KillAsync(1);
        await site.StartAsync(1);
        await site.ReachAsync(HealthStatus.Healthy);
        BackupSummary backup = await EngineOf(site, 1).BackupAsync(Stream.Null);
        Assert.Contains(backup.Items, static it => it.Name == "notes");

        _ = await OpenAsync(site, 1);
        Assert.Empty((await EngineOf(site, 1).BackupAsync(Stream.Null)).Warnings);
    }

    [SimulatedFact]
    public async Task A_replica_with_a_spare_copy_is_retired_and_another_takes_one()
    {
        await using Site site = await FormAsync();
        _ = await (await OpenAsync(site, 3)).Set("words").AddAsync("last");
        await site.ReachAsync(HealthStatus.Healthy);
        Assert.False(EngineOf(site, 2).Host.Documents.IsStored(9));

        Assert.True(await site.AdminAsync(2, "remove", "1"));
        await UntilAsync(async () =>
            (await site.Deployment.CheckAsync(3)).IsReady && EngineOf(site, 2).Host.Documents.IsStored(9));
    }

    [SimulatedFact]
    public async Task A_holder_without_peers_stays_ready_and_names_the_document_after_a_crash()
    {
        await using Site site = await FormAsync();
        _ = await (await OpenAsync(site, 3)).Set("words").AddAsync("last");
        await site.KillAsync(site.Running);
        await site.StartAsync(3);
        await site.ReachAsync(HealthStatus.Degraded);
        Assert.Matches("Degraded.*notes: it was closed with changes", $"{await site.Deployment.CheckAsync(3)}");

        await site.StartAsync([.. site.Wanted.Except([3])]);
        await site.ReachAsync(HealthStatus.Healthy);
    }

    [SimulatedTheory]
    [InlineData(1, true)]
    [InlineData(20, false)]
    public async Task Changes_reach_a_peer_without_a_probe(int count, bool kills)
    {
        await using Site site = await FormAsync();
        Document[] all = await Task.WhenAll(Enumerable.Range(0, count).Select(i => OpenAsync(site, 3, i)));
        await Ambient.Delay(kills ? 40_000 : 0);
        site.Links.Delay(TimeSpan.FromMilliseconds(kills ? 0 : 100));
        await Task.WhenAll(all.Select(static async it => await it.Set("words").AddAsync("last")));
        await Ambient.Delay(kills ? 200 : 0);

        site.ChooseEnding = () => kills ? Ending.Kill : Ending.Stop;
        await site.KillAsync(3);
        site.Links.Delay(TimeSpan.Zero);
        await ReplaceHolderAsync(site, count);
    }

    [SimulatedFact]
    public async Task Some_replica_is_unready_while_a_backlog_is_copied()
    {
        await using Site site = await FormAsync();
        Document notes = await OpenAsync(site, 3);
        _ = await notes.Set("other").AddAsync("first");
        await site.ReachAsync(HealthStatus.Healthy);
        await Ambient.Delay(35_000);
        VirtualEnvironment.Current.Network.BytesPerSecond = 500_000;
        await FillAsync(notes, 60);

        await site.ReachAsync(HealthStatus.Degraded);
        await ReplaceHolderAsync(site, 1);
    }

    [SimulatedFact]
    public async Task A_healed_replica_takes_backups_after_a_restart()
    {
        await using Site site = await FormAsync();
        _ = await (await OpenAsync(site, 3)).Set("words").AddAsync("last");
        await site.WipeAsync([2]);
        await site.StartAsync(2);
        await site.ReachAsync(HealthStatus.Healthy);
        await site.KillAsync(2);
        await site.StartAsync(2);
        await site.ReachAsync(HealthStatus.Healthy);
        Assert.Contains((await EngineOf(site, 2).BackupAsync(Stream.Null)).Items, static it => it.Name == "notes");
    }

    [SimulatedFact]
    public async Task A_third_replica_gets_the_spare_copy_while_the_holder_is_down()
    {
        await using Site site = await FormAsync();
        _ = await (await OpenAsync(site, 2)).Set("words").AddAsync("last");
        await site.ReachAsync(HealthStatus.Healthy);
        await site.KillAsync(2);
        await Ambient.Delay(35_000);

        Document notes = await OpenAsync(site, 3);
        await Ambient.Delay(500);
        Assert.Equal(["last"], (await notes.Set("words").ReadAsync()).Value!);
    }

    [SimulatedFact]
    public async Task Peers_that_lack_memory_close_their_spare_copies_and_the_holder_says_so()
    {
        await using Site site = await FormAsync();
        Document notes = await OpenAsync(site, 3);
        Array.ForEach([1, 2], id => ExhaustMemory(EngineOf(site, id)));
        await Ambient.Delay(5000);
        _ = await notes.Set("words").AddAsync("last");
        await Ambient.Delay(5000);
        Assert.All([1, 2], id => Assert.Null(EngineOf(site, id).Host.Documents.Find(9)));
        Assert.Matches("Degraded.*keeps no spare copy", $"{await site.Deployment.CheckAsync(3)}");

        await Ambient.Delay(45_000);
        await ReplaceHolderAsync(site, 1);
    }

    [SimulatedFact]
    public async Task Another_peer_takes_over_from_a_keeper_that_is_down()
    {
        await using Site site = await FormAsync();
        Document notes = await OpenAsync(site, 3);
        await site.KillAsync(1);
        _ = await notes.Set("words").AddAsync("last");
        await Ambient.Delay(5000);
        await site.KillAsync(3);
        await site.StartAsync(1);
        await ReplaceHolderAsync(site, 1);
    }

    [SimulatedTheory]
    [InlineData(5, 1, 1)]
    [InlineData(1, 5, 40)]
    public async Task A_closed_document_is_copied_again_when_its_other_holder_was_replaced_during_an_outage(
        int replaced, int down, int values)
    {
        await using var site = new Site(new HostedDeployment(Parts.Document)) { Replicas = 5, IsIdle = true };
        await site.StartAsync(site.Wanted);
        await site.ReachAsync(HealthStatus.Healthy);
        Document notes = await OpenAsync(site, 5);
        await FillAsync(notes, values);
        await site.ReachAsync(HealthStatus.Healthy);
        await notes.CloseAsync();
        await Ambient.Delay(3000);
        await site.KillAsync(down);
        await site.WipeAsync([replaced]);
        await site.StartAsync(replaced);
        await site.ReachAsync(HealthStatus.Degraded);

        VirtualEnvironment.Current.Network.BytesPerSecond = 1_000_000;
        await site.StartAsync(down);
        await site.ReachAsync(HealthStatus.Degraded);
        await site.WipeAsync([down]);
        await site.StartAsync(down);
        await site.ReachAsync(HealthStatus.Healthy);
        Assert.Equal(["last"], (await (await OpenAsync(site, down)).Set("words").ReadAsync()).Value!);
    }

    [SimulatedFact]
    public async Task Another_peer_takes_over_from_a_keeper_whose_disk_is_full()
    {
        await using var site = new Site(new HostedDeployment(Parts.Document)) { IsIdle = true };
        await site.StartAsync(site.Wanted);
        await site.ReachAsync(HealthStatus.Healthy);
        Document notes = await OpenAsync(site, 3);
        await ExhaustDiskAsync(1);
        Assert.Equal(Outcome.Acknowledged, (await notes.Set("words").AddAsync("last", copies: 2)).Outcome);

        // Without a peer that has space, one unready replica still protects the holder's disk.
        await ExhaustDiskAsync(2);
        _ = await notes.Set("words").AddAsync("more");
        await Ambient.Delay(5000);
        await site.UntilUnreadyAsync(2, "notes: this replica lacks");

        async Task ExhaustDiskAsync(int id)
        {
            VirtualEnvironment.Current.VolumeAt(site.Deployment.DirectoryOf(id)).FreeBytes = 0;
            await UntilAsync(async () =>
            {
                await FillAsync(notes, 1);
                return EngineOf(site, id).Host.Loop.Shard.IsLogFull;
            });
            await Ambient.Delay(5000);
        }
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_holder_is_retired_although_the_application_has_not_opened_its_document_on_all(bool moves)
    {
        await using Site site = await FormAsync();
        Document notes = await OpenAsync(site, 3);
        _ = await notes.Set("words").AddAsync("last");
        await site.ReachAsync(HealthStatus.Healthy);
        await (moves ? Task.WhenAll(notes.CloseAsync(), OpenAsync(site, 1)) : Task.CompletedTask);

        Assert.True(await site.AdminAsync(2, "remove", "3"));
        await site.WipeAsync([3]);
        await site.KillAsync(1);
        await Ambient.Delay(35_000);
        Assert.Null(EngineOf(site, 2).Host.Documents.Find(9));
        Assert.Equal(["last"], (await (await OpenAsync(site, 2)).Set("words").ReadAsync()).Value!);
    }

    [SimulatedFact]
    public async Task A_deleted_document_does_not_return_as_a_spare_copy()
    {
        var hosts = new HostedDeployment(Parts.Named | Parts.Group) { Extend = static it => it.AddDocument("old") };
        await using var site = new Site(hosts) { IsIdle = true };
        await new Operator(site, new(1)).FormAsync();
        uint number = (await hosts.Get<HostedDocument>(1).GetAsync()).Number;
        (hosts.Extend, hosts.Hosts.Settings["Delete:0"]) = (null, "old");
        await site.KillAsync(site.Running);
        await site.StartAsync(site.Wanted);
        await site.ReachAsync(HealthStatus.Healthy);

        await site.WipeAsync([1]);
        await site.StartAsync(1);
        await site.ReachAsync(HealthStatus.Healthy);
        await Ambient.Delay(40_000);
        Assert.False(EngineOf(site, 1).Host.Documents.IsStored(number));
    }

    internal static void ExhaustMemory(Engine engine) =>
        engine.Host.Options.Budget!.Forecast(engine.Host.Options.Budget.Bytes);

    private static async Task ReplaceHolderAsync(Site site, int count)
    {
        await site.WipeAsync([3]);
        await site.StartAsync(3);
        await site.ReachAsync(HealthStatus.Healthy);
        for (int i = 0; i < count; i++)
        {
            Assert.Equal(["last"], (await (await OpenAsync(site, 3, i)).Set("words").ReadAsync()).Value!);
        }
    }

    private static async Task FillAsync(Document notes, int values)
    {
        for (int i = 0; i < values; i++)
        {
            byte[] bytes = new byte[75_000];
            new Random(i).NextBytes(bytes);
            _ = await notes.Register($"{i}").SetAsync(Convert.ToBase64String(bytes));
        }

        _ = await notes.Set("words").AddAsync("last");
    }

    private static async Task<Site> FormAsync()
    {
        var site = new Site(new HostedDeployment(Parts.Named)) { WritePause = TimeSpan.FromSeconds(4) };
        await new Operator(site, new(1)).FormAsync();
        return site;
    }

    private static Engine EngineOf(Site site, int id) => ((HostedDeployment)site.Deployment).Get<Engine>(id);

    private static Task<Document> OpenAsync(Site site, int id, int index = 0) => EngineOf(site, id)
        .OpenDocumentAsync(index == 0 ? "notes" : $"notes{index}", new() { Number = 9 + (uint)index }).AsTask();
}
