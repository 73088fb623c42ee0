using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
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
        for (int i = 0; i < values; i++)
        {
            byte[] bytes = new byte[75_000];
            new Random(i).NextBytes(bytes);
            _ = await notes.Register($"{i}").SetAsync(Convert.ToBase64String(bytes));
        }

        _ = await notes.Set("words").AddAsync("last");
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
        _ = await (await OpenAsync(site, 3)).Set("words").AddAsync("last");
        await site.ReachAsync(HealthStatus.Healthy);
        await Ambient.Delay(35_000);
        Assert.DoesNotContain(EngineOf(site, 1).Host.Documents.All, static it => it.IsBorrowed);
        Assert.Equal(HealthStatus.Healthy, (await site.Deployment.CheckAsync(3)).Status);

        await site.KillAsync(1);
        await site.StartAsync(1);
        await site.ReachAsync(HealthStatus.Healthy);
        BackupSummary backup = await EngineOf(site, 1).BackupAsync(Stream.Null);
        Assert.Contains(backup.Warnings, static it => it.Contains("spare copy", StringComparison.Ordinal));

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

    private static async Task<Site> FormAsync()
    {
        var site = new Site(new HostedDeployment(Parts.Named)) { WritePause = TimeSpan.FromSeconds(4) };
        await new Operator(site, new(1)).FormAsync();
        return site;
    }

    private static Engine EngineOf(Site site, int id) => ((HostedDeployment)site.Deployment).Get<Engine>(id);

    private static Task<Document> OpenAsync(Site site, int id) =>
        EngineOf(site, id).OpenDocumentAsync("notes", new() { Number = 9 }).AsTask();
}
