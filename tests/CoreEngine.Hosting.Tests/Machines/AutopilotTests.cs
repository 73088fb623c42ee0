using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Hosting.Tests.Releases;
using CoreEngine.Model;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Hosting.Tests.Machines;

/// <summary>One configuration serves a cluster's whole life, with no admin command.</summary>
public sealed class AutopilotTests
{
    [Fact]
    public async Task A_cluster_forms_heals_grows_and_shrinks()
    {
        await using HostCluster cluster = Create(3);
        await cluster.StartAsync(3);
        await UntilSaysAsync(cluster, 3, "waits for replica 1");
        await StartAsync(cluster, 1, 2);
        await ExpectAsync(cluster, 1, [1, 2, 3]);

        await cluster.StopAsync([1], losesDisks: true);
        await StartAsync(cluster, 1);
        await ExpectAsync(cluster, 2, [1, 2, 3]);

        cluster.Settings["Replicas"] = "4";
        await StartAsync(cluster, 4);
        await ExpectAsync(cluster, 3, [1, 2, 3, 4], outdated: [1, 2, 3]);

        cluster.Settings["Replicas"] = "3";
        await cluster.StopAsync(4);
        await cluster.StartAsync(4);
        await ExpectAsync(cluster, 4, [1, 2, 3]);
        await UntilSaysAsync(cluster, 4, "no longer a member");
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Health_names_the_zones_and_a_demoted_replica_until_it_returns_wiped()
    {
        await using HostCluster cluster = Create(4);
        cluster.Settings["InSyncTimeout"] = "2s";
        cluster.Settings["PreferredZones:0"] = "b";
        foreach ((int replica, string zone) in new[] { (1, "a"), (2, "b"), (3, "c"), (4, "c") })
        {
            cluster.Settings["Zone"] = zone;
            await cluster.StartAsync(replica);
        }

        await UntilSaysAsync(cluster, 1, "loss of a or b; does not survive the loss of c", HealthStatus.Healthy);
        await ExpectAsync(cluster, 1, [1, 2, 3, 4]);
        Assert.Equal(["b", "c", "c"], cluster.Engine(1).Peers.Select(static peer => peer.Zone));

        await cluster.StopAsync([4], losesDisks: true);
        await UntilSaysAsync(cluster, 1, "replica 4 is outside the in-sync set", HealthStatus.Degraded);
        await UntilSaysAsync(cluster, 1, "survives the loss of a or b or c", HealthStatus.Degraded);
        Assert.DoesNotContain("Replicas", (await cluster.CheckAsync(1, "ready")).Description, StringComparison.Ordinal);

        await StartAsync(cluster, 4);
        await ExpectAsync(cluster, 2, [1, 2, 3, 4]);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task An_empty_replica_that_starts_first_joins_and_its_old_directory_is_told_so()
    {
        await using HostCluster cluster = Create(3);
        await StartAsync(cluster, 1, 2, 3);
        await ExpectAsync(cluster, 1, [1, 2, 3]);
        await cluster.StopAsync([1, 2, 3]);
        string old = Path.Combine(cluster.Root, "old");
        Directory.Move(cluster.DirectoryOf(3), old);
        await StartAsync(cluster, 3);
        await StartAsync(cluster, 1, 2);
        await ExpectAsync(cluster, 2, [1, 2, 3]);

        await cluster.StopAsync([3], losesDisks: true);
        Directory.Move(old, cluster.DirectoryOf(3));
        await StartAsync(cluster, 3);
        await UntilSaysAsync(cluster, 3, "empty it");
        await Polling.UntilAsync(() => cluster.Engine(3).Peers.All(static it => it.IsReachable));
        Assert.Equal(Outcome.Refused, (await cluster.Engine(3).ForceRecoverAsync(acceptDataLoss: true)).Outcome);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_lost_majority_forms_no_cluster_and_heals_after_a_forced_recovery()
    {
        await using HostCluster cluster = Create(3);
        await StartAsync(cluster, 1, 2, 3);
        await ExpectAsync(cluster, 1, [1, 2, 3]);
        await cluster.StopAsync([1, 2], losesDisks: true);
        await StartAsync(cluster, 1, 2);
        await Task.WhenAll(Enumerable.Range(1, 3).Select(id => UntilSaysAsync(cluster, id, "admin force-recover")));
        Assert.Equal(0UL, cluster.Tally(1, "a").Group.Members.Epoch);

        _ = await cluster.Engine(3).ForceRecoverAsync(acceptDataLoss: true);
        await ExpectAsync(cluster, 2, [1, 2, 3]);

        // The others list the survivor under a derived incarnation, and must still recognize it.
        await cluster.StopAsync(3);
        await StartAsync(cluster, 3);
        await ExpectAsync(cluster, 3, [1, 2, 3]);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_founder_whose_settings_still_say_one_rejoins()
    {
        await using HostCluster cluster = Create(1);
        await StartAsync(cluster, 1);
        await ExpectAsync(cluster, 1, [1]);
        cluster.Settings["Replicas"] = "3";
        await StartAsync(cluster, 2, 3);
        await ExpectAsync(cluster, 2, [1, 2, 3], outdated: 1);

        (cluster.Settings["Replicas"], cluster.Settings["LoneStartWait"]) = ("1", "1m");
        await cluster.StopAsync([1], losesDisks: true);
        await StartAsync(cluster, 1);
        await ExpectAsync(cluster, 3, [1, 2, 3], outdated: 1);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Backups_keep_an_empty_cluster_from_forming()
    {
        await using HostCluster cluster = Create(1);
        await StartAsync(cluster, 1);
        await ExpectAsync(cluster, 1, [1]);
        string backup = Path.Combine(cluster.Settings["Backups:Directory"] = cluster.Root, "a.backup");
        await using (FileStream file = File.Create(backup))
        {
            _ = await cluster.Engine(1).BackupAsync(file);
        }

        await cluster.StopAsync([1], losesDisks: true);
        Exception refusal = await Assert.ThrowsAsync<EngineOpenException>(() => cluster.StartAsync(1));
        Assert.Contains($"RestoreFrom {backup}", refusal.Message, StringComparison.Ordinal);
        await cluster.StopAsync(1);
        (cluster.Settings["RestoreFrom"], cluster.Settings["Backups:Directory"]) = (backup, null);
        await StartAsync(cluster, 1);
        await ExpectAsync(cluster, 2, [1]);
    }

    [SimulatedFact]
    public async Task A_backup_of_nothing_does_not_keep_a_cluster_from_starting()
    {
        await using HostCluster cluster = Create(1, static _ => { });
        await cluster.StartAsync(1);
        string backup = Path.Combine(cluster.Settings["Backups:Directory"] = cluster.Root, "a.backup");
        await using (FileStream file = File.Create(backup))
        {
            Assert.Empty((await cluster.Engine(1).BackupAsync(file)).Items);
        }

        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        Assert.Equal("first", (await cluster.Engine(1).Documents.OpenAsync("first")).Name);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_newcomer_joins_a_member_that_answers_while_it_reads_a_backup()
    {
        await using HostCluster cluster = Create(1);
        await StartAsync(cluster, 1);
        await ExpectAsync(cluster, 1, [1]);
        await cluster.StopAsync(1);
        string pipe = Path.Combine(cluster.Root, "a.backup");
        using Process creation = Process.Start("mkfifo", [pipe]);
        await creation.WaitForExitAsync();

        cluster.Settings["Replicas"] = "2";
        cluster.Settings["Backups:Directory"] = cluster.Root;
        Task newcomer = Task.Run(() => cluster.StartAsync(2));
        Task<FileStream> writer = Task.Run(() => File.Open(pipe, FileMode.Open, FileAccess.Write, FileShare.ReadWrite));
        await using (await writer.Within(TimeSpan.FromMinutes(1)))
        {
            File.Delete(pipe);
            await StartAsync(cluster, 1);
            await Polling.UntilAsync(() => cluster.Log.Contains("this replica was empty, and is being added"));
        }

        await newcomer;
        await Polling.UntilAsync(() => Fleet.VotersOf(cluster.Tally(2, "a").Group) is [1, 2]);
    }

    [SimulatedTheory]
    [InlineData("Replicas", "0", "Replicas.*from 1")]
    [InlineData("Address", "node:7101", "Address.*ordinal")]
    [InlineData("Address", "node-{x}-{n}", "Address.*host and port")]
    [InlineData("Join", "true", "Join.*remove it")]
    [InlineData("Peers:1", "localhost:1", "Peers.*remove it")]
    [InlineData("Replica", "", "Replica.*host name")]
    [InlineData("Replica", "4", "Raise Replicas")]
    public async Task A_contradiction_stops_the_start_before_anything_is_written(string key, string value, string error)
    {
        await using HostCluster cluster = Create(3);
        cluster.Settings[key] = value;
        Assert.Matches(error, (await Assert.ThrowsAnyAsync<Exception>(() => cluster.StartAsync(1))).Message);
        Assert.Empty(Directory.GetFileSystemEntries(cluster.Root));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_second_machine_with_the_same_id_does_not_start()
    {
        await using HostCluster cluster = Create(3);
        await cluster.StartAsync(1);
        cluster.Settings["Replica"] = "1";
        Assert.Matches("own ID", (await Assert.ThrowsAsync<EngineOpenException>(() => cluster.StartAsync(2))).Message);
        Assert.False(Directory.Exists(cluster.DirectoryOf(2)));
    }

    internal static HostCluster Create(int replicas, Action<CoreEngineBuilder>? add = null)
    {
        add ??= static engine => engine.AddGroup<Tally>("a").AddDocument("d");
        var cluster = new HostCluster(5, add) { Peers = [] };
        cluster.Settings["Replicas"] = $"{replicas}";
        cluster.Settings["Address"] = $"127.0.0.{{id}}:{((System.Net.IPEndPoint)cluster.PeerOf(1).EndPoint).Port}";
        cluster.Settings["FormatIfEmpty"] = null;
        return cluster;
    }

    private static Task StartAsync(HostCluster cluster, params int[] replicas) =>
        Task.WhenAll(replicas.Select(cluster.StartAsync));

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_voter_that_missed_its_demotion_is_not_recovered_beside_a_newer_one()
    {
        await using HostCluster cluster = Create(4);
        cluster.Settings["InSyncTimeout"] = "2s";
        await StartAsync(cluster, 1, 2, 3, 4);
        await ExpectAsync(cluster, 1, [1, 2, 3, 4]);
        await cluster.StopAsync(4);
        await Polling.UntilAsync(() => Fleet.VotersOf(cluster.Tally(1, "a").Group) is [1, 2, 3]);
        _ = await cluster.CountAsync(1, "a");
        await cluster.StopAsync([2, 3, 1]);
        await StartAsync(cluster, 1, 4);
        await Polling.UntilAsync(() => cluster.Engine(4).Peers[0].IsReachable);

        ReplicaChangeResult result = await cluster.Engine(4).ForceRecoverAsync(acceptDataLoss: true);
        Assert.Equal(Outcome.Refused, result.Outcome);
        Assert.Contains("replica 1 has later members", result.Message, StringComparison.Ordinal);
        Assert.Equal(Outcome.Committed, (await cluster.Engine(1).ForceRecoverAsync(acceptDataLoss: true)).Outcome);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Health_names_a_zone_and_a_preference_that_are_not_in_force()
    {
        await using HostCluster cluster = Create(3);
        (cluster.Settings["GridFailures"], cluster.Settings["PreferredZones:0"]) = ("1", "A");
        foreach ((int replica, string zone) in new[] { (3, "c"), (2, "b"), (1, "a") })
        {
            cluster.Settings["Zone"] = zone;
            await cluster.StartAsync(replica);
        }

        await UntilSaysAsync(cluster, 2, "no member is in PreferredZones [A]", HealthStatus.Degraded);
        await Polling.UntilAsync(() => cluster.Engine(2).Groups.All(static it => it.Members.GridFailures == 1));
        await cluster.StopAsync(3);
        await cluster.StartAsync(3);
        await UntilSaysAsync(cluster, 2, "the Zone of replica 3 is not the one", HealthStatus.Degraded);
        await UntilSaysAsync(cluster, 2, "does not survive the loss of a", HealthStatus.Degraded);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_new_disk_that_votes_is_not_ready_until_its_whole_change_is_done()
    {
        await using HostCluster cluster = Create(3);
        await StartAsync(cluster, 1, 2, 3);
        await ExpectAsync(cluster, 1, [1, 2, 3]);
        using IDisposable first = cluster.Engine(1).Register(new ReplicaChangeTests.StuckOwner());
        using IDisposable second = cluster.Engine(2).Register(new ReplicaChangeTests.StuckOwner());
        await cluster.StopAsync([3], losesDisks: true);
        await StartAsync(cluster, 3);
        await Polling.UntilAsync(() => Enumerable.Range(1, 2).Any(id =>
            cluster.Engine(id).PendingReplicaChange?.Status.Contains("stuck", StringComparison.Ordinal) == true));

        Assert.Equal(HealthStatus.Unhealthy, (await cluster.CheckAsync(3, "ready")).Status);
        await UntilSaysAsync(cluster, 3, "stuck");
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Replicas_can_be_corrected_before_the_cluster_has_formed()
    {
        await using HostCluster cluster = Create(5);
        await StartAsync(cluster, 1, 2, 3);
        await UntilSaysAsync(cluster, 1, "waits for replica 4");
        await cluster.StopAsync([1, 2, 3]);
        cluster.Settings["Replicas"] = "3";
        await StartAsync(cluster, 1, 2, 3);
        await ExpectAsync(cluster, 1, [1, 2, 3]);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_database_that_outlives_its_directory_heals()
    {
        using var volume = new ScratchDirectory();
        await using HostCluster cluster = Create(3, engine =>
        {
            engine.Services.AddKeyedSingleton("account", (services, _) => new SqlAccount(
                new(), volume.Sub($"{services.GetRequiredService<EngineOptions>().Replica}.db")));
            engine.AddGroup<SqlAccount>("account").AddGroup<Tally>("a");
        });
        await StartAsync(cluster, 1, 2, 3);
        await ExpectAsync(cluster, 1, [1, 2, 3]);
        IGroup<SqlAccount> account = cluster.Group<SqlAccount>(3);
        for (int i = 0; i < 3; i++)
        {
            _ = await HostCluster.CommitAsync(key => account.PayInAsync(1, 0, key));
            _ = await account.Group.SnapshotAsync();
        }

        await cluster.StopAsync([3], losesDisks: true);
        await StartAsync(cluster, 3);
        await ExpectAsync(cluster, 2, [1, 2, 3]);
        Assert.Equal(3, (await cluster.Group<SqlAccount>(3).QueryAsync(static it => it.Balance)).Value);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_new_disk_gets_closed_documents_and_waits_for_its_closed_groups()
    {
        await using HostCluster cluster = Create(3);
        await StartAsync(cluster, 1, 2, 3);
        await ExpectAsync(cluster, 1, [1, 2, 3]);
        var options = new DocumentOptions { Number = 7, EventBytes = 1 << 20, BeginsAnew = true };
        Document document = await cluster.Engine(1).OpenDocumentAsync("lazy", options);
        Assert.Equal(Outcome.Acknowledged, (await document.Counter("n").AddAsync(5)).Outcome);
        await document.CloseAsync();
        await (await cluster.Engine(1).OpenDocumentAsync("later", new() { Number = 8 })).CloseAsync();
        foreach (uint[] members in new uint[][] { [1, 2], [1, 2, 3] })
        {
            Group[] groups = await OpenAsync(members, at: members);
            _ = await Task.WhenAll(groups.Select(static async it => await it.WaitForLeaderAsync()));
            await Task.WhenAll(members.Select(
                async id => await cluster.Engine((int)id).CloseGroupAsync(groups[0].Number)));
        }

        await cluster.StopAsync([3], losesDisks: true);
        await StartAsync(cluster, 3);
        await UntilSaysAsync(cluster, 3, "'on3' cannot heal");

        // The new disk's own empty copy heals nothing. No event marks that a change has not ended, hence the delay.
        Group[] reopened = await OpenAsync([1, 2, 3], at: [3]);
        await Ambient.Delay(TimeSpan.FromSeconds(2));
        await UntilSaysAsync(cluster, 3, "'on3' cannot heal");
        _ = await OpenAsync([1, 2, 3], at: [1, 2]);
        await ExpectAsync(cluster, 2, [1, 2, 3]);
        Assert.Equal(cluster.Engine(3).Incarnation, reopened[0].Members.Members[2].Incarnation);
        Assert.Single(Directory.GetFiles(cluster.Root, "discarded-7.txt", SearchOption.AllDirectories));

        await cluster.StopAsync([1], losesDisks: true);
        document = await cluster.Engine(3).OpenDocumentAsync("lazy", options with { BeginsAnew = false });
        Assert.Equal(5, (await document.Counter("n").ReadAsync()).Value);

        Task<Group[]> OpenAsync(uint[] members, uint[] at) => Task.WhenAll(at.Select(
            async id => await cluster.Engine((int)id).OpenGroupAsync(
                $"on{members.Length}",
                new StatelessMachine(),
                new() { Group = 10 + members[^1], InitialMembers = members })));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_group_that_opens_between_the_check_and_the_first_step_gets_the_new_disk()
    {
        await using HostCluster cluster = Create(3);
        await StartAsync(cluster, 1, 2, 3);
        await ExpectAsync(cluster, 1, [1, 2, 3]);
        await CommitInAsync(1, 2, 3);
        await cluster.Engine(1).CloseGroupAsync(13);
        await cluster.Engine(2).CloseGroupAsync(13);
        await cluster.StopAsync([3], losesDisks: true);

        var reopening = new Lazy<Task>(() => CommitInAsync(1, 2));
        var owner = new ReplicaChangeTests.StuckOwner { Obstacle = null, Checked = () => reopening.Value };
        using IDisposable first = cluster.Engine(1).Register(owner), second = cluster.Engine(2).Register(owner);
        await StartAsync(cluster, 3);
        Group healed = await OpenAsync(3);
        await ExpectAsync(cluster, 2, [1, 2, 3]);
        Assert.Contains(healed.Members.Members, it => it.Incarnation == cluster.Engine(3).Incarnation);

        async Task<Group> OpenAsync(int id) =>
            await cluster.Engine(id).OpenGroupAsync("b", new Tally(), new() { Group = 13, InitialMembers = [1, 2, 3] });

        Task CommitInAsync(params int[] ids) => Task.WhenAll(ids.Select(
            async id => await HostCluster.CommitAsync((await OpenAsync(id)).As<Tally>(), new Add("n"))));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_new_disk_whose_release_drops_a_group_and_a_store_becomes_ready()
    {
        bool drops = false;
        await using HostCluster cluster = Create(3, engine =>
            (drops ? engine : engine.AddGroup<Tally>("b").AddShardedStore()).AddGroup<Tally>("a"));
        await StartAsync(cluster, 1, 2, 3);
        await ExpectAsync(cluster, 1, [1, 2, 3]);
        await cluster.StopAsync([3], losesDisks: true);
        drops = true;
        await StartAsync(cluster, 3);
        await cluster.UntilAsync(3, "ready", HealthStatus.Healthy);
    }

    [SimulatedFact]
    public async Task Adding_a_member_again_stores_its_new_address()
    {
        await using var cluster = new HostCluster(2, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAllAsync();
        var moved = Peer.Parse(2, $"localhost:{((System.Net.IPEndPoint)cluster.PeerOf(2).EndPoint).Port}");
        Assert.Equal(Outcome.Committed, (await cluster.Engine(1).ChangeReplicasAsync([moved], [])).Outcome);
        Assert.Equal(moved.EndPoint, cluster.Engine(1).Members[1].EndPoint);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_newcomer_of_a_command_stays_unready_across_a_restart_until_its_change_is_done()
    {
        await using var cluster = new HostCluster(2, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAsync([1], [1]);
        _ = await cluster.CountAsync(1, "a");
        await cluster.StartAsync([2], [1, 2], joins: true);
        using (cluster.Engine(1).Register(new ReplicaChangeTests.StuckOwner()))
        {
            _ = cluster.TryChangeAsync(1, [2], []);
            await Polling.UntilAsync(() => cluster.Engine(1).PendingReplicaChange?.Status == "stuck");
            _ = await cluster.Engine(1).AbandonReplicaChangeAsync();
        }

        await cluster.StopAsync(2);
        await cluster.StartAsync(2);
        await UntilSaysAsync(cluster, 2, "repeat its command");
        _ = await cluster.ChangeAsync(1, [2], []);
        await cluster.UntilAsync(2, "ready", HealthStatus.Healthy);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_change_that_has_begun_finishes_beside_one_that_is_still_checking()
    {
        await using var cluster = new HostCluster(4, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAsync([1, 2], [1, 2]);
        _ = await cluster.CountAsync(1, "a");
        await cluster.StartAsync([3], [1, 2, 3], joins: true);
        var owner = new ReplicaChangeTests.StuckOwner();
        using IDisposable registration = cluster.Engine(1).Register(owner);
        Task<List<string>> begun = cluster.ChangeAsync(1, [3], []);
        await Polling.UntilAsync(() => cluster.Engine(1).PendingReplicaChange?.Status == "stuck");

        _ = cluster.TryChangeAsync(2, [4], []);
        owner.Obstacle = null;
        Assert.DoesNotContain(await begun, static it => it.Contains("another change", StringComparison.Ordinal));
    }

    private static Task UntilSaysAsync(
        HostCluster cluster, int replica, string text, HealthStatus status = HealthStatus.Unhealthy) =>
        Polling.UntilAsync(async () => await cluster.CheckAsync(replica, "ready") is { Description: { } said } entry
            && entry.Status == status && said.Contains(text, StringComparison.Ordinal));

    /// <summary>Waits for the voters, adds one to the tally, and expects the total on each.</summary>
    /// <param name="outdated">Those whose Replicas differs from the voters.</param>
    private static async Task ExpectAsync(HostCluster cluster, int total, int[] voters, params int[] outdated)
    {
        await Polling.UntilAsync(() => voters.Select(id => cluster.Engine(id)).All(engine =>
            engine.PendingReplicaChange is null && engine.Members.Select(it => it.Incarnation).All(it => it != 0)
            && engine.Members.Select(it => (int)it.Replica).SequenceEqual(voters)));
        await Task.WhenAll(voters.Select(id => cluster.UntilAsync(
            id, "ready", outdated.Contains(id) ? HealthStatus.Degraded : HealthStatus.Healthy)));
        _ = await HostCluster.CommitAsync(cluster.Tally(voters[0], "a"), new Add("n", 1));
        await Task.WhenAll(voters.Select(id => Polling.UntilAsync(async () =>
            (await cluster.Tally(id, "a").QueryAsync(static it => it.State["n"])).ValueOrDefault() == total)));
    }
}
