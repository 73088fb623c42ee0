// Goal: a group goes from logged commands to transactions in any order of steps, and loses or repeats no command.
// Method: real engines in memory, on virtual time. Callers retry each order with its key, and every order counts 1.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Tests.Rows;

public sealed class MovingTests
{
    private static readonly GroupOptions NoSnapshots = GroupOptions.Raft() with { Snapshots = new() { LogBytes = 0 } };

    private readonly List<long> _replies = [];
    private int _orders;
    private bool _isLoaded;

    [SimulatedTheory]
    [InlineData(true, 0)]
    [InlineData(true, 1)]
    [InlineData(true, 2)]
    [InlineData(false, 0)]
    [InlineData(false, 1)]
    public async Task A_rolling_deployment_under_load_keeps_every_order(bool hasTable, uint shift)
    {
        await using RowCluster cluster = await RowCluster.StartAsync(() => Former(hasTable));
        uint first = await cluster.LeaderAsync() + shift;
        uint[] order = [.. Enumerable.Range(0, 3).Select(at => 1 + ((first - 1 + (uint)at) % 3))];
        Task load = LoadAsync(cluster);
        foreach (uint replica in order)
        {
            await Ambient.Delay(TimeSpan.FromSeconds(2));
            await ReadyAsync(await cluster.RestartAsync(replica, Later(hasTable)));
        }

        await Ambient.Delay(TimeSpan.FromSeconds(5));
        await AssertWholeAsync(cluster, load);
        Assert.Equal(1, (await OrderAsync(cluster[1], "order-0")).Reply);
        Assert.All(order, it => Assert.Equal(1, cluster[it].Runtime.Machine switch
        {
            Till till => till.Raises,
            var shop => ((ShopWithTable)shop).Raises,
        }));

        // It is too late to go back, and trying harms nothing.
        Group former = await cluster.RestartAsync(order[0], Former(hasTable));
        await UntilAsync(() => $"{former.Fault} {string.Join(' ', former.Problems)}".Contains("Deterministic"));
        _ = await cluster.RestartAsync(order[0], Later(hasTable));
        await AssertWholeAsync(cluster, load);
    }

    [SimulatedFact]
    public async Task A_sealed_group_serves_queries_keeps_sessions_and_can_go_back()
    {
        await using RowCluster cluster = await StartWithoutSnapshotsAsync(replicas: 3);
        await using Session session = await cluster[3].OpenSessionAsync();
        await ReadyAsync(await RestartAsync(cluster, 1, new ShopWithTable()));
        await ReadyAsync(await RestartAsync(cluster, 2, new ShopWithTable()));
        _ = await cluster[1].TransferLeadershipAsync(1, TimeSpan.FromSeconds(5));
        await Ambient.Delay(TimeSpan.FromMinutes(3));
        foreach (uint replica in cluster.Replicas)
        {
            Assert.Equal(RefusalCode.NotDeployed, (await OrderAsync(cluster[replica], "late")).Receipt.Refusal.Code);
            Assert.Contains("until replica 3", Assert.Single(cluster[replica].Problems));
            Assert.Equal("5 5 5 True", await DescribeAsync(cluster[replica]));
            Assert.True((await cluster[replica].SnapshotAsync()).IsTaken);
        }

        await ReadyAsync(await RestartAsync(cluster, 1, new ShopWithDictionary()));
        await ReadyAsync(await RestartAsync(cluster, 2, new ShopWithDictionary()));
        await UntilAsync(() => cluster[3].Problems.Count == 0);
        _replies.Add((await cluster[3].As<ShopWithDictionary>().OrderAsync("last", 1, session)).Reply);
        await AssertWholeAsync(cluster, Task.CompletedTask);
    }

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_full_stop_without_snapshots_pauses_until_the_former_release_has_taken_one(int replicas)
    {
        await using RowCluster cluster = await StartWithoutSnapshotsAsync(replicas);
        await RestartAllAsync(cluster);
        await Ambient.Delay(TimeSpan.FromSeconds(30));
        foreach (uint replica in cluster.Replicas)
        {
            Assert.Contains(cluster[replica].Problems, static it => it.Contains("[Replicated(Deterministic = true)]"));
            Assert.DoesNotContain(cluster[replica].Problems, static it => it.Contains("SkipCommands"));
            Assert.Equal(RefusalCode.ReplicaPaused, (await OrderAsync(cluster[replica], "late")).Receipt.Refusal.Code);
        }

        await ReadyAsync(await RestartAsync(cluster, 1, new ShopWithDictionary()));
        Assert.True(replicas > 1 || (await cluster[1].SnapshotAsync()).IsTaken);
        await Task.WhenAll(cluster.Replicas.Select(it => ReadyAsync(cluster[it])));
        await ReadyAsync(await RestartAsync(cluster, 1, new ShopWithTable()));
        await OrderOnceAsync(cluster);
        await AssertWholeAsync(cluster, Task.CompletedTask);
    }

    [SimulatedFact]
    public async Task A_full_stop_needs_one_replica_with_a_snapshot()
    {
        await using RowCluster cluster = await StartWithoutSnapshotsAsync(replicas: 3);
        Assert.True((await cluster[2].SnapshotAsync()).IsTaken);
        await RestartAllAsync(cluster);
        await OrderOnceAsync(cluster);
        await AssertWholeAsync(cluster, Task.CompletedTask);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_new_group_runs_transactions_although_a_member_has_gone(bool hasTable)
    {
        await using RowCluster cluster = await RowCluster.StartAsync(() => hasTable ? new Bank() : new Till());
        uint leader = await cluster.LeaderAsync();
        uint other = 1 + (leader % 3);
        await UntilAsync(() => cluster[leader].FeatureLevel >= FeatureLevels.Secrets, pauseMs: 1);
        await cluster.Engines[1 + (other % 3)].DisposeAsync();
        _ = hasTable
            ? (await cluster[other].As<Bank>().TransferAsync("house", "ann", 1)).EnsureSuccess()
            : (await cluster[other].As<Till>().DrawAsync()).EnsureSuccess();
        Assert.True(cluster[leader].Runtime.Sessions.Rows!.Position > 0);
    }

    [SimulatedFact]
    public async Task A_new_group_logs_no_command_if_a_member_has_gone_before_it_announced_itself()
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync(3, Pin);
        Dictionary<uint, Group> cluster = [];
        foreach (uint replica in new uint[] { 1, 2, 3 })
        {
            cluster[replica] = await engines[replica].OpenGroupAsync("rows", new Till(), GroupOptions.Raft());
        }

        // An announcement needs a leader.
        await UntilAsync(() => cluster[1].Members.Epoch != 0 && cluster[2].Members.Epoch != 0, pauseMs: 1);
        Assert.All(cluster.Values, static it => Assert.Equal(0u, it.Status.Leader));
        engines.Partition(3);
        await Ambient.Delay(TimeSpan.FromSeconds(30));
        Assert.Equal(RefusalCode.NotDeployed, (await cluster[1].As<Till>().DrawAsync()).Receipt.Refusal.Code);
        Assert.Contains(cluster[1].Problems, static it => it.Contains("all its members are online"));
    }

    [SimulatedFact]
    public async Task Tables_below_their_feature_level_say_why_they_refuse_commands()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new ShopWithTable(), 3, Pin);
        await Ambient.Delay(TimeSpan.FromSeconds(30));
        Assert.Equal(RefusalCode.NotDeployed, (await OrderAsync(cluster[1], "late")).Receipt.Refusal.Code);
        Assert.Contains(cluster[1].Problems, static it => it.Contains("feature level 8"));
    }

    [SimulatedFact]
    public async Task A_class_without_tables_logs_its_commands_below_that_level()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Till(), 3, Pin);
        await OrderOnceAsync(cluster);
        await AssertWholeAsync(cluster, Task.CompletedTask);
        Assert.Equal(0UL, cluster[1].Runtime.Sessions.Rows!.Position);
    }

    private static EngineOptions Pin(EngineOptions options) =>
        options.Replica == 3 ? options with { FeatureLevel = FeatureLevels.Secrets - 1 } : options;

    private static IStateMachine Former(bool hasTable) => hasTable ? new ShopWithDictionary() : new DeterministicTill();

    private static IStateMachine Later(bool hasTable) => hasTable ? new ShopWithTable() : new Till();

    private static Task<Group> RestartAsync(RowCluster cluster, uint replica, IStateMachine machine) =>
        cluster.RestartAsync(replica, machine, NoSnapshots);

    private static async Task RestartAllAsync(RowCluster cluster)
    {
        uint[] replicas = [.. cluster.Replicas];
        await Task.WhenAll(replicas.Select(it => cluster.Engines[it].DisposeAsync().AsTask()));
        foreach (uint replica in replicas)
        {
            _ = await RestartAsync(cluster, replica, new ShopWithTable());
        }
    }

    private static Task ReadyAsync(Group group) => UntilAsync(() =>
    {
        Assert.Null(group.Fault);
        return Releases.GroupReleases.Of(group.Runtime)!.IsServing;
    });

    private static async Task UntilAsync(Func<bool> isReached, int pauseMs = 50)
    {
        for (int waitedMs = 0; !isReached(); waitedMs += pauseMs)
        {
            Assert.InRange(waitedMs, 0, 120_000);
            await Ambient.Delay(TimeSpan.FromMilliseconds(pauseMs));
        }
    }

    private static ValueTask<CommandResult<long>> OrderAsync(Group group, string id)
    {
        var key = IdempotencyKey.Of(id, TimeSpan.FromHours(1));
        return group.Runtime.Machine switch
        {
            ShopWithDictionary => group.As<ShopWithDictionary>().OrderAsync(id, 1, key),
            ShopWithTable => group.As<ShopWithTable>().OrderAsync(id, 1, key),
            DeterministicTill => group.As<DeterministicTill>().OrderAsync(id, 1, key),
            _ => group.As<Till>().OrderAsync(id, 1, key),
        };
    }

    private static async Task<string?> DescribeAsync(Group group) => (await (group.Runtime.Machine switch
    {
        ShopWithDictionary => group.As<ShopWithDictionary>().DescribeAsync(),
        ShopWithTable => group.As<ShopWithTable>().DescribeAsync(),
        DeterministicTill => group.As<DeterministicTill>().DescribeAsync(),
        _ => group.As<Till>().DescribeAsync(),
    })).Value;

    private async Task<RowCluster> StartWithoutSnapshotsAsync(int replicas)
    {
        InMemoryCluster engines = await InMemoryCluster.StartAsync(replicas);
        var cluster = new RowCluster(
            engines, new(await engines.OpenGroupAsync("rows", static () => new ShopWithDictionary(), NoSnapshots)));
        for (int count = 0; count < 5; count++)
        {
            await OrderOnceAsync(cluster);
        }

        await Ambient.Delay(TimeSpan.FromSeconds(10));
        return cluster;
    }

    private async Task OrderOnceAsync(RowCluster cluster)
    {
        int number = _orders++;
        CommandResult<long> result = default;
        for (int tried = 0; tried == 0 || result.Status != CommandStatus.Applied; tried++)
        {
            Assert.True(tried < 1000, $"{result.Receipt} {string.Join(' ', cluster[1].Problems)}");
            await Ambient.Delay(TimeSpan.FromMilliseconds(tried == 0 ? 10 : 100));
            result = await OrderAsync(
                cluster[1 + (uint)((number + tried) % cluster.Replicas.Count())], $"order-{number}");
        }

        _replies.Add(result.Reply);
    }

    private async Task LoadAsync(RowCluster cluster)
    {
        await OrderOnceAsync(cluster);
        _isLoaded = true;
        await Task.WhenAll(Enumerable.Range(0, 3).Select(async _ =>
        {
            while (_isLoaded)
            {
                await OrderOnceAsync(cluster);
            }
        }));
    }

    private async Task AssertWholeAsync(RowCluster cluster, Task load)
    {
        _isLoaded = false;
        await load;
        await Task.WhenAll(cluster.Replicas.Select(it => ReadyAsync(cluster[it])));
        await Ambient.Delay(TimeSpan.FromSeconds(30));
        int count = _replies.Count;
        Assert.Equal(Enumerable.Range(1, count).Select(static it => (long)it), _replies.Order());
        foreach (uint replica in cluster.Replicas)
        {
            Assert.Equal($"{count} {count} {count} True", await DescribeAsync(cluster[replica]));
        }

        cluster.AssertHealthy();
    }
}
