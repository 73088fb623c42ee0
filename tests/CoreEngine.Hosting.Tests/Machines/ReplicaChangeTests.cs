using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Locks;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Hosting.Tests.Machines;

public sealed class ReplicaChangeTests
{
    private static readonly string[] Keys = ["a", "h", "p", "w"];

    private static readonly ShardedStoreOptions FourRanges = new()
    {
        Timeout = TimeSpan.FromMinutes(1),
        InitialRanges = [new(new("", "g")), new(new("g", "n")), new(new("n", "t")), new(new KeyRange("t", null))],
    };

    private int _rounds;

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public Task A_service_goes_from_one_machine_to_three_to_five_loses_a_disk_and_returns_to_three() => TourAsync(1);

    [Fact]
    [Trait("Category", "Long")]
    public Task The_same_holds_with_several_shards() => TourAsync(3);

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_change_resumes_when_its_coordinator_restarts()
    {
        await using HostCluster cluster = Service(3);
        await cluster.StartAsync([1], [1]);
        await VerifyAsync(cluster, 1);
        await cluster.StartAsync([2, 3], [1, 2, 3], joins: true);

        // A caller that stops waiting stops nothing, but the restart does. The change cannot end before that.
        using IDisposable stuck = cluster.Engine(1).Register(new StuckOwner());
        using var stop = new CancellationTokenSource();
        _ = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cluster.TryChangeAsync(
            1, [2, 3], [], StopOnceBegun, stop.Token));
        await cluster.StopAsync(1);
        Assert.True(File.Exists(Path.Combine(cluster.DirectoryOf(1), "replica-change.json")));
        await cluster.StartAsync([1], [1]);
        using IDisposable freed = cluster.Engine(1).Register(new StuckOwner { Obstacle = null });

        await Polling.UntilAsync(() => cluster.Engine(1).PendingReplicaChange is null);
        Assert.DoesNotContain(cluster.Log, static line => line.Contains("has ended", StringComparison.Ordinal));
        Assert.False(File.Exists(Path.Combine(cluster.DirectoryOf(1), "replica-change.json")));
        await VerifyAsync(cluster, 1, 2, 3);

        void StopOnceBegun(string line)
        {
            // Which steps the lines name depends on the order in which the replicas answer.
            if (cluster.Engine(1).PendingReplicaChange is { HasBegun: true })
            {
                stop.Cancel();
            }
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Forced_recovery_and_one_change_restore_a_service_that_lost_its_majority()
    {
        await using HostCluster cluster = Service(4);
        await cluster.StartAsync([1, 2, 3], [1, 2, 3]);
        await VerifyAsync(cluster, 1, 2, 3);
        Assert.Equal(Outcome.Refused, (await cluster.Engine(1).ForceRecoverAsync(acceptDataLoss: true)).Outcome);
        await cluster.StopAsync([2, 3], losesDisks: true);
        await RefusedAsync(cluster.TryChangeAsync(1, [], [2, 3]), "has no quorum", "admin force-recover");

        _ = await Assert.ThrowsAsync<ArgumentException>(() => cluster.Engine(1).ForceRecoverAsync(false));
        ReplicaChangeResult forced = await cluster.Engine(1).ForceRecoverAsync(acceptDataLoss: true);
        Assert.True(forced.Outcome == Outcome.Committed, forced.Message);
        await cluster.StartAsync([2, 4], [1, 2, 4], joins: true);
        _ = await cluster.ChangeAsync(1, [2, 4], []);

        await VerifyAsync(cluster, 1, 2, 4);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_change_that_would_cost_a_quorum_is_refused_before_anything_changes()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAllAsync();
        await cluster.StopAsync(3);

        await RefusedAsync(cluster.TryChangeAsync(1, [], [2]), "group 'a' would lose its quorum", "[1, 3]");
        await RefusedAsync(cluster.TryChangeAsync(2, [], [1, 2, 3]), "group 'a' would lose its last voter");
        _ = await Assert.ThrowsAsync<ArgumentException>(() => cluster.TryChangeAsync(1, [], []));
        _ = await Assert.ThrowsAsync<ArgumentException>(() => cluster.TryChangeAsync(1, [], [2, 2]));
        _ = await Assert.ThrowsAsync<ArgumentException>(
            () => cluster.Engine(1).ChangeReplicasAsync([Peer.Parse(4, "0.0.0.0:7104")], []));
        Assert.Equal([1, 2, 3], Fleet.VotersOf(cluster.Tally(1, "a").Group));

        // With the dead one it is safe, also for the caller itself.
        _ = await cluster.ChangeAsync(2, [], [2, 3]);
        Assert.Equal([1], Fleet.VotersOf(cluster.Tally(1, "a").Group));
        Assert.Equal(1, await cluster.CountAsync(1, "a"));
    }

    [SimulatedFact]
    public async Task A_retired_replica_whose_group_has_stopped_counts_as_down()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAllAsync();
        await cluster.Engine(3).CloseGroupAsync(cluster.Tally(3, "a").Group.Number);

        await RefusedAsync(cluster.TryChangeAsync(1, [], [2]), "group 'a' is not running on replica 3");
        _ = await cluster.ChangeAsync(1, [], [2, 3]);

        Assert.Equal(1, await cluster.CountAsync(1, "a"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_newcomer_that_could_not_serve_is_refused()
    {
        string[] groups = ["a", "b"];
        await using var cluster = new HostCluster(5, engine => Array.ForEach(groups, it => engine.AddGroup<Tally>(it)));
        await cluster.StartAsync([1], [1]);
        await cluster.StartAsync([2], [2]);
        _ = await cluster.CountAsync(1, "b");
        _ = await cluster.CountAsync(2, "a");
        await cluster.StopAsync(2);
        await cluster.StartAsync([2, 3], [1, 2, 3], joins: true);
        groups = ["a"];
        await cluster.StartAsync([4], [1, 4], joins: true);
        cluster.Settings["Cluster"] = "another";
        await cluster.StartAsync([5], [1, 5], joins: true);

        await RefusedAsync(cluster.TryChangeAsync(1, [2], []), "not this cluster's");
        await RefusedAsync(cluster.Engine(1).ChangeReplicasAsync([Peer.Parse(3, "127.0.0.1:1")], []), "not listening");
        await RefusedAsync(cluster.TryChangeAsync(1, [4], []), "group 'b' is not running on replica 4");
        await RefusedAsync(cluster.TryChangeAsync(1, [5], []), "replica 5 is not connected", "cluster's ID");
        await RefusedAsync(cluster.TryChangeAsync(3, [], [1]), "replica 3 is not a member");
        Assert.Equal(1u, Assert.Single(cluster.Engine(1).Members).Replica);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_stuck_change_is_shown_excludes_others_and_can_be_abandoned()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAllAsync();
        using IDisposable stuck = cluster.Engine(1).Register(new StuckOwner());

        Task<ReplicaChangeResult> first = cluster.TryChangeAsync(1, [], [3]);
        await Polling.UntilAsync(() => cluster.Engine(1).PendingReplicaChange?.Status == "stuck");
        await RefusedAsync(cluster.TryChangeAsync(1, [], [2]), "Another change is pending (remove 3)");
        await RefusedAsync(cluster.TryChangeAsync(2, [], [1]), "replica 1 coordinates another change (remove 3)");

        Assert.True(await cluster.Engine(1).AbandonReplicaChangeAsync());
        Assert.Equal(Outcome.Unknown, (await first).Outcome);
        Assert.False(await cluster.Engine(1).AbandonReplicaChangeAsync());
        Assert.False(File.Exists(Path.Combine(cluster.DirectoryOf(1), "replica-change.json")));
        _ = await cluster.ChangeAsync(2, [], [1]);
        Assert.Equal([2, 3], Fleet.VotersOf(cluster.Tally(2, "a").Group));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Groups_on_subsets_lose_retired_replicas_and_gain_only_their_replacements()
    {
        var store = new ShardedStoreOptions
        {
            Timeout = TimeSpan.FromMinutes(1),
            MapReplicas = [2, 3],
            InitialRanges = [new(KeyRange.All, [2, 3])],
        };
        await using var cluster = new HostCluster(
            5, engine => engine.AddGroup<Tally>("a").AddShardedStore(options: store));
        await cluster.StartAsync([1, 2, 3], [1, 2, 3]);
        Group[] subset = await Task.WhenAll(OpenAsync(2), OpenAsync(3));
        _ = await subset[0].WaitForLeaderAsync();
        Assert.Equal(Outcome.Committed, (await cluster.Store(1).PutAsync("k", "v"u8)).Outcome);
        await cluster.StartAsync([4, 5], [1, 2, 4, 5], joins: true);
        _ = await OpenAsync(4);

        _ = await cluster.ChangeAsync(1, [4, 5], [3]);

        Assert.Equal([1, 2, 4, 5], Fleet.VotersOf(cluster.Tally(1, "a").Group));
        Assert.Equal([2, 4], Fleet.VotersOf(subset[0]));
        await cluster.StopAsync([3, 4]);
        await cluster.StartAsync([4], [1, 2, 4, 5]);
        Assert.Equal([2, 4], Fleet.VotersOf(cluster.Engine(4).Groups.Single(static it => it.Name == "store@map")));
        Assert.DoesNotContain(3u, Assert.Single((await cluster.Store(5).GetMapAsync()).Map.Ranges).Replicas);
        Assert.Equal("v"u8.ToArray(), await cluster.Store(4).GetAsync("k"));

        Task<Group> OpenAsync(int id) => cluster.Engine(id)
            .OpenGroupAsync("subset", new Tally(), new GroupOptions { Group = 7, InitialMembers = [2, 3] }).AsTask();
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Dropped_data_prevents_a_removal_but_not_the_replacement_of_a_lost_disk()
    {
        bool hasExtras = true;
        await using var cluster = new HostCluster(3, engine => _ = hasExtras
            ? engine.AddGroup<Tally>("a").AddGroup<Tally>("b").AddDocument("d").AddShardedStore()
            : engine.AddGroup<Tally>("a"));
        await cluster.StartAllAsync();
        _ = await cluster.CountAsync(1, "b");
        await cluster.StopAsync([1, 2, 3]);
        hasExtras = false;
        await cluster.StartAllAsync();

        await RefusedAsync(cluster.TryChangeAsync(1, [], [3]), "'b', 'd', 'store'", "CoreEngine:Delete");
        await cluster.StopAsync([3], losesDisks: true);
        await cluster.StartAsync([3], [1, 2, 3], joins: true);
        ReplicaChangeResult replaced = await cluster.TryChangeAsync(1, [3], [3]);
        Assert.Equal(Outcome.Committed, replaced.Outcome);
        Assert.Matches("Warning: .*'b', 'd', 'store'", replaced.Message);

        await cluster.StopAsync([1, 2]);
        (cluster.Settings["Delete:0"], cluster.Settings["Delete:1"], cluster.Settings["Delete:2"]) =
            ("b", "d", "store");
        await cluster.StartAllAsync();
        Assert.Equal("Done. The members are [1, 2].", (await cluster.TryChangeAsync(1, [], [3])).Message);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_mistyped_ID_is_reported_and_the_address_of_another_member_is_refused()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAsync([1, 2], [1, 2]);
        _ = await cluster.CountAsync(1, "a");
        await cluster.StartAsync([3], [1, 2, 3], joins: true);

        Assert.Equal(
            new(Outcome.Committed, "Done. The members are [1, 2]. Replica 99 was not a member."),
            await cluster.TryChangeAsync(1, [], [99]));
        await RefusedAsync(
            cluster.Engine(1).ChangeReplicasAsync([cluster.PeerOf(2) with { Replica = 3 }], []),
            "is the address of replica 2");
    }

    private static HostCluster Service(int size) => new(size, static engine => engine
        .AddGroup<Tally>("a").AddGroup<Tally>("b").AddDocument("d").AddLocks().AddShardedStore(options: FourRanges));

    private static async Task RefusedAsync(Task<ReplicaChangeResult> call, params string[] parts)
    {
        ReplicaChangeResult result = await call;
        Assert.All(parts, part => Assert.True(result.Message.Contains(part, StringComparison.Ordinal), result.Message));
        Assert.Equal(Outcome.Refused, result.Outcome);
    }

    private async Task TourAsync(int shards)
    {
        await using HostCluster cluster = Service(5);
        cluster.Settings["Shards"] = $"{shards}";
        await cluster.StartAsync([1], [1]);
        await VerifyAsync(cluster, 1);

        await cluster.StartAsync([2, 3], [1, 2, 3], joins: true);
        Assert.Contains(
            await cluster.ChangeAsync(1, [2, 3], []), line => line.Contains("moving", StringComparison.Ordinal));
        await VerifyAsync(cluster, 1, 2, 3);

        await cluster.StopAsync(1);
        await cluster.StartAsync([1], [1]);
        await cluster.StartAsync([4, 5], [1, 2, 3, 4, 5], joins: true);
        _ = await cluster.ChangeAsync(2, [4, 5], []);
        await VerifyAsync(cluster, 1, 2, 3, 4, 5);

        await cluster.StopAsync([3], losesDisks: true);
        await cluster.StartAsync([3], [1, 2, 3, 4, 5]);
        await RefusedAsync(cluster.TryChangeAsync(3, [], [1]), "replica 3 is not a member");
        _ = await cluster.ChangeAsync(4, [3], [3]);
        await VerifyAsync(cluster, 1, 2, 3, 4, 5);

        _ = await cluster.ChangeAsync(1, [], [1, 2]);
        MapResult split = await cluster.Store(5).SplitAsync("x", (await cluster.Store(5).GetMapAsync()).Map.Version);
        Assert.Equal([3, 4, 5], split.Map.Find("x").Replicas);
        await cluster.StopAsync([1, 2]);
        await VerifyAsync(cluster, 3, 4, 5);
    }

    /// <summary>Everything has these members, and each of them reads what the earlier rounds wrote.</summary>
    private async Task VerifyAsync(HostCluster cluster, params int[] ids)
    {
        uint[] members = [.. ids.Select(static id => (uint)id)];
        foreach (int id in ids)
        {
            // A grown cluster's founder asks for its peers, and for nothing else.
            bool isFounder = ids.Length > 1 && cluster[id].GetRequiredService<EngineOptions>().Peers.Count == 0;
            await Polling.UntilAsync(async () => await cluster.CheckAsync(id, "ready") is var ready && isFounder
                ? ready is { Status: HealthStatus.Degraded, Description: { } text } && text.Split("; ") is [var cause]
                    && cause.EndsWith(":Peers", StringComparison.Ordinal)
                : ready.Status == HealthStatus.Healthy);
            _rounds++;
            Assert.Equal((_rounds, _rounds), (await cluster.CountAsync(id, "a"), await cluster.CountAsync(id, "b")));
            await (await cluster[id].GetRequiredService<LockProvider>().CreateLock("l").AcquireAsync()).DisposeAsync();
            foreach (string key in Keys)
            {
                Assert.Equal(_rounds - 1, (await cluster.Store(id).GetAsync(key))?.Length ?? 0);
                Assert.Equal(Outcome.Committed, (await cluster.Store(id).PutAsync(key, new byte[_rounds])).Outcome);
            }

            Document numbered = await cluster[id].GetRequiredService<HostedDocument>().GetAsync();
            foreach (Document document in new[] { numbered, await cluster.Engine(id).Documents.OpenAsync("named") })
            {
                await Polling.UntilAsync(async () => (await document.Counter("c").ReadAsync()).Value == _rounds - 1);
                _ = await document.CommitAsync(new DocumentChange().Add(document.Counter("c"), 1), copies: ids.Length);
            }

            Assert.Equal(members, cluster.Engine(id).Members.Select(static member => member.Replica));
            Assert.All(
                cluster.Engine(id).Groups.Where(static it => !it.Name.Contains('#', StringComparison.Ordinal))
                    .Append(numbered.Control),
                group => Assert.Equal(members, Fleet.VotersOf(group)));
        }

        RangeMap map = (await cluster.Store(ids[0]).GetMapAsync()).Map;
        int[] loads = [.. members.Select(id => map.Ranges.Count(range => range.Replicas.Contains(id)))];
        Assert.All(map.Ranges, it => Assert.Equal(int.Min(3, ids.Length), it.Replicas.Intersect(members).Count()));
        Assert.InRange(loads.Max() - loads.Min(), 0, 1);
    }

    internal sealed class StuckOwner : IGroupOwner
    {
        public string Name => "stuck";

        internal string? Obstacle { get; set; } = "stuck";

        /// <summary>Runs after the replicas have checked a change, and before its first step.</summary>
        internal Func<Task> Checked { get; init; } = static () => Task.CompletedTask;

        public bool Owns(string group) => false;

        public IAsyncEnumerable<SavedGroup> BackupAsync(CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public async Task<string?> MoveGroupsAsync(
            ReplicaChange change,
            IReadOnlyList<uint> members,
            IReadOnlySet<uint> degraded,
            bool isCheck,
            CancellationToken cancellationToken)
        {
            if (!isCheck)
            {
                return Obstacle;
            }

            await Checked();
            return null;
        }
    }
}
