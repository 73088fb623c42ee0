using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;
using static System.IO.SearchOption;

namespace CoreEngine.Hosting.Tests.Machines;

/// <summary>Goal: a majority forms a new group, but never a second history of an old one.</summary>
[Trait("Category", "Slow")]
public sealed partial class AbsentMemberTests
{
    /// <summary>Long enough for the members to list their groups.</summary>
    private const int CensusMs = 2000;

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_majority_forms_new_groups_and_documents_and_the_absent_member_catches_up(bool wasReplaced)
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("old"));
        await cluster.StartAllAsync();
        if (wasReplaced)
        {
            await ReplaceAsync(cluster, 2);
        }

        await Ambient.Delay(CensusMs);
        await cluster.StopAsync([3, 2]);
        await cluster.StartAsync(2);
        IGroup<Clicks>[] groups = await Task.WhenAll(OpenAsync(cluster, 1), OpenAsync(cluster, 2));
        Assert.Equal(1, await ClickAsync(groups[0]));
        Document[] notes = await Task.WhenAll(NotesAsync(1), NotesAsync(2));
        _ = (await notes[0].Counter("n").AddAsync(5)).EnsureSuccess();

        await cluster.StartAsync(3);
        IGroup<Clicks> late = await OpenAsync(cluster, 3);
        Assert.Equal(2, await ClickAsync(late));
        Document copy = await NotesAsync(3);
        await Polling.UntilAsync(async () => (await copy.Counter("n").ReadAsync()).Value == 5);
        await cluster.StopAsync(1);
        Assert.Equal(3, await ClickAsync(late));
        Assert.Equal([1, 2, 3], Fleet.VotersOf(late.Group));

        async Task<Document> NotesAsync(int id) => await cluster.Engine(id).Documents.OpenAsync("notes");
    }

    [SimulatedFact]
    public async Task A_minority_forms_nothing_and_neither_does_a_new_clusters_majority()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("old"));
        await cluster.StartAsync([1, 2], [1, 2, 3]);
        await RequireUnformedAsync(cluster.Tally(1, "old").Group);

        await cluster.StartAllAsync();
        await Ambient.Delay(CensusMs);
        await cluster.StopAsync([2, 3]);
        await RequireUnformedAsync((await OpenAsync(cluster, 1)).Group);
    }

    /// <param name="hasRecords">False for directories of 0.6.0, which had no census.</param>
    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task New_disks_do_not_form_a_group_again_whose_last_copy_is_down(bool hasRecords)
    {
        string[] release = ["old", "dropped"];
        await using var cluster = new HostCluster(3, host => Array.ForEach(release, it => host.AddGroup<Tally>(it)));
        await cluster.StartAllAsync();
        Assert.Equal(1, await cluster.CountAsync(3, "dropped"));
        await cluster.StopAsync([1, 2, 3]);
        release = ["old"];
        await cluster.StartAsync([1, 2, 3], [1, 2, 3]);
        await ReplaceAsync(cluster, 1);
        await ReplaceAsync(cluster, 2);

        await Ambient.Delay(CensusMs);
        await cluster.StopAsync([1, 2, 3]);
        Array.ForEach(hasRecords ? [] : Directory.GetFiles(cluster.Root, "membership", AllDirectories), File.Delete);
        release = ["old", "dropped", "new"];
        await cluster.StartAsync([1, 2], [1, 2, 3]);

        await RequireUnformedAsync(cluster.Tally(1, "dropped").Group);
        Assert.Equal(hasRecords, cluster.Tally(1, "new").Group.Members.Epoch != 0);
    }

    [SimulatedFact]
    public async Task A_majority_does_not_form_a_group_that_the_absent_member_has_alone()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("old"));
        await cluster.StartAllAsync();
        await Ambient.Delay(CensusMs);
        var alone = new GroupOptions { Group = 7, InitialMembers = [3] };
        var lone = await cluster.Engine(3).OpenGroupAsync("new", new Clicks(), alone);
        Assert.Equal(1, await ClickAsync(lone.As<Clicks>()));
        await Ambient.Delay(CensusMs);
        await cluster.StopAsync(3);

        IGroup<Clicks>[] groups = await Task.WhenAll(OpenAsync(cluster, 1), OpenAsync(cluster, 2));
        await RequireUnformedAsync(groups[0].Group);
    }

    [SimulatedFact]
    public async Task A_member_that_missed_the_first_document_gets_it_unasked_and_can_heal_a_lost_disk()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("old"));
        await cluster.StartAllAsync();
        await Ambient.Delay(CensusMs);
        await cluster.StopAsync(3);
        Document notes = await cluster.Engine(1).Documents.OpenAsync("notes");
        _ = (await notes.Counter("n").AddAsync(5)).EnsureSuccess();

        await cluster.StartAsync(3);
        await cluster.UntilAsync(3, "ready", HealthStatus.Healthy);
        await ReplaceAsync(cluster, 1);
        await ReplaceAsync(cluster, 2);

        notes = await cluster.Engine(2).Documents.OpenAsync("notes");
        Assert.Equal(5, (await notes.Counter("n").ReadAsync()).Value);
    }

    [SimulatedFact]
    public async Task A_newcomer_that_was_cut_off_enters_the_first_documents_without_a_restart()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync();
        _ = await cluster.OpenGroupAsync("old", static () => new Clicks());
        cluster[3].Host.Roster.Record.Apply(new Members.Records.RecordEvent.AdditionEnded());
        await Ambient.Delay(CensusMs);
        cluster.Partition(3);
        await Ambient.Delay(10_000);
        _ = await cluster[1].Documents.OpenAsync("notes");
        Assert.Null(cluster[3].Host.Documents.AppliedMembers);

        cluster.Heal();
        await Polling.UntilAsync(() => cluster[3].Host.Documents.AppliedMembers is not null);
    }

    [SimulatedFact]
    public async Task Members_change_only_once_a_group_can_record_that()
    {
        await using var cluster = new HostCluster(4, static _ => { });
        await cluster.StartAsync([1, 2, 3], [1, 2, 3]);
        await cluster.StartAsync([4], [1, 2, 3, 4], joins: true);

        ReplicaChangeResult[] results =
            [await cluster.TryChangeAsync(1, [], [3]), await cluster.TryChangeAsync(1, [4], [])];

        Assert.All(results, it => Assert.Matches("^Refused .*no group has formed", $"{it.Outcome} {it.Message}"));
    }

    [SimulatedTheory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(true, true)]
    public async Task Empty_peers_of_a_restored_replica_are_not_ready(bool hasRestarted, bool hasOwnGroup)
    {
        await using var cluster = new HostCluster(3, static _ => { });
        Task OpenOwnAsync() => !hasOwnGroup ? Task.CompletedTask : cluster.Engine(1)
            .OpenGroupAsync("own", new Clicks(), new GroupOptions { Group = 7, InitialMembers = [1] }).AsTask();
        await cluster.StartAllAsync();
        Document[] notes = await Task.WhenAll(
            Enumerable.Range(1, 3).Select(id => cluster.Engine(id).Documents.OpenAsync("notes").AsTask()));
        _ = (await notes[0].Counter("n").AddAsync(500)).EnsureSuccess();
        string file = Path.Combine(cluster.Root, "monday.backup");
        await using (FileStream stream = File.Create(file))
        {
            _ = await cluster.Engine(1).BackupAsync(stream);
        }

        await cluster.StopAsync([1, 2, 3], losesDisks: true);
        await cluster.StartWithAsync(1, new() { ["RestoreFrom"] = file });
        await OpenOwnAsync();
        if (hasRestarted)
        {
            // It has opened its documents by then, and those form alone.
            await Ambient.Delay(10_000);
            await cluster.StopAsync(1);
            await cluster.StartWithAsync(1, new() { ["RestoreFrom"] = file });
            await OpenOwnAsync();
        }

        await Ambient.Delay(5000);
        await cluster.StartAsync([2, 3], [1, 2, 3]);
        await cluster.UntilAsync(2, "ready", HealthStatus.Unhealthy);
        Assert.Contains("replica 1 holds a backup", (await cluster.CheckAsync(2, "ready")).Description);

        // The remedy.
        await cluster.StopAsync([2, 3], losesDisks: true);
        cluster.Settings["RestoreFrom"] = file;
        await cluster.StartAllAsync();
        notes = await Task.WhenAll(
            Enumerable.Range(1, 3).Select(id => cluster.Engine(id).Documents.OpenAsync("notes").AsTask()));
        Assert.Equal(500, (await notes[2].Counter("n").ReadAsync()).Value);
    }

    [SimulatedFact]
    public async Task A_group_that_was_dropped_while_a_disk_was_replaced_heals_when_it_returns()
    {
        string[] release = ["a", "b"];
        await using HostCluster cluster =
            AutopilotTests.Create(3, host => Array.ForEach(release, it => host.AddGroup<Tally>(it)));
        await Task.WhenAll(Enumerable.Range(1, 3).Select(cluster.StartAsync));
        await cluster.UntilAsync(1, "ready", HealthStatus.Healthy);
        Assert.Equal(1, await cluster.CountAsync(1, "b"));
        foreach (string[] next in new string[][] { ["a"], ["a", "b"] })
        {
            await cluster.StopAsync([2, 3]);
            await cluster.StopAsync([1], losesDisks: next is ["a"]);
            release = next;
            await Task.WhenAll(Enumerable.Range(1, 3).Select(cluster.StartAsync));
            await cluster.UntilAsync(1, "ready", HealthStatus.Healthy);
        }

        Assert.Equal(2, await cluster.CountAsync(1, "b"));
    }

    private static async Task ReplaceAsync(HostCluster cluster, int id)
    {
        await cluster.StopAsync([id], losesDisks: true);
        await cluster.StartAsync(id);
        _ = await cluster.ChangeAsync(3, [id], [(uint)id]);
    }

    private static async Task<IGroup<Clicks>> OpenAsync(HostCluster cluster, int id) =>
        (await cluster.Engine(id).OpenGroupAsync("new", new Clicks(), new GroupOptions { Group = 7 })).As<Clicks>();

    private static async Task<int> ClickAsync(IGroup<Clicks> clicks) =>
        (await HostCluster.CommitAsync(key => clicks.ClickAsync(key))).Reply;

    private static async Task RequireUnformedAsync(Group group)
    {
        await Ambient.Delay(30_000);
        Assert.Equal(0u, group.Members.Epoch);
    }

    [Replicated]
    internal sealed partial class Clicks
    {
        private readonly Table<Guid, int> _clicks = [];

        [Command]
        public int Click(CommandContext context) => _clicks[context.NewGuid()] = _clicks.Count + 1;
    }
}
