using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Hosting.Tests.Machines;
using CoreEngine.Model;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Xunit;

namespace CoreEngine.Hosting.Tests;

/// <summary>Deploys releases that add or drop a group, locks, a document and a store, one replica at a time.</summary>
public sealed class RolloutTests : IAsyncLifetime
{
    private static readonly string[] Extras = ["cart", "locks", "notes", "store"];

    private readonly WarningLog _log = new();
    private HostCluster _cluster = null!;
    private bool _hasExtras;

    public ValueTask InitializeAsync()
    {
        _cluster = new HostCluster(3, AddRelease);
        _cluster.Settings["PeerWarningAfter"] = "5m";
        return ValueTask.CompletedTask;
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        _log.Dispose();
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Replicas_are_ready_throughout_a_release_that_adds_and_rolling_it_back_leaves_no_trace()
    {
        await _cluster.StartAllAsync();
        await DeployAsync(3, hasExtras: true);
        string waiting = await DegradedAsync(3, "not yet in the release of replica 1, replica 2");
        Assert.All(Extras, name => Assert.Contains($"{name}: ", waiting, StringComparison.Ordinal));
        Receipt early = (await GroupOf(3, "notes").ProposeAsync(new Add("a"))).Receipt;
        Assert.Contains("bootstrap needs every", early.Refusal.Statement, StringComparison.Ordinal);

        await DeployAsync(3, hasExtras: false);
        await _cluster.StartAllAsync();
        Assert.Equal(["main"], (await BackUpAsync(3)).Items.Select(static item => item.Name));
        int before = _cluster.Log.Count;
        await DeployAsync(3, hasExtras: false);
        await _cluster.StopAsync(3);
        Assert.DoesNotContain(
            _cluster.Log.Skip(before), static line => line.Contains("coreengine.control", StringComparison.Ordinal));
        await _cluster.StartAsync(3);

        await DeployAsync(3, hasExtras: true);
        await DeployAsync(2, hasExtras: true);
        await _cluster.StopAsync(1);
        await Task.WhenAll(DegradedAsync(2, "waiting for every replica"), DegradedAsync(3, "replica 1 is unreachable"));
        await _cluster.StartAllAsync();
        Assert.Equal(1, (await HostCluster.CommitAsync(GroupOf(1, "notes"), new Add("a"))).Reply.Value);
        Assert.Empty(_log.Lines);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Replicas_are_ready_throughout_a_release_that_drops_and_the_data_stays_until_it_is_deleted()
    {
        _hasExtras = true;
        await _cluster.StartAllAsync();
        _ = await HostCluster.CommitAsync(GroupOf(1, "notes"), new Add("a", 7));
        await DeployAsync(3, hasExtras: false);
        Assert.Equal(Extras, _log.Lines.Select(static line => line.Split('\'')[1]).Order());
        await DeployAsync(2, hasExtras: false);
        string waiting = await DegradedAsync(1, "not in the release of replica 2, replica 3");
        Assert.Contains("notes: ", waiting, StringComparison.Ordinal);
        await DeployAsync(1, hasExtras: false);
        await _cluster.StartAllAsync();
        BackupSummary backup = await BackUpAsync(1);
        Assert.Equal(
            Extras.Append("main").Order(), backup.Items.Select(static it => it.Name.Split('@')[0]).Distinct().Order());

        for (int replica = 1; replica <= 3; replica++)
        {
            await DeployAsync(replica, hasExtras: true);
        }

        await _cluster.StartAllAsync();
        Assert.Equal(8, (await HostCluster.CommitAsync(GroupOf(1, "notes"), new Add("a"))).Reply.Value);

        Array.ForEach(Extras, name => _cluster.Settings[$"Delete:{Array.IndexOf(Extras, name)}"] = name);
        await DeployAsync(1, hasExtras: false);
        Assert.Equal(["main"], (await EngineOf(1).ListGroupsAsync()).Select(static group => group.Name));
        _log.Lines.Clear();
        Array.ForEach(Extras, name => _cluster.Settings.Remove($"Delete:{Array.IndexOf(Extras, name)}"));
        await DeployAsync(1, hasExtras: false);
        Assert.Empty(_log.Lines);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_replica_that_is_missing_from_an_established_group_is_not_ready()
    {
        _hasExtras = true;
        await _cluster.StartAllAsync();
        System.Net.IPEndPoint address = Monitoring.MonitoredCluster.FreeAddress();
        _cluster.Settings["Peers:4"] = $"{address}";
        _cluster.Settings["Join"] = "true";
        await _cluster.StartAsync(4);
        Assert.Equal(HealthStatus.Unhealthy, (await _cluster.CheckAsync(4, "ready")).Status);

        Group main = GroupOf(1, "main").Group;
        await UntilAsync(async () => main.Members.Members.Count == 4
            || (await main.AddLearnerAsync(4, address)).Outcome == Outcome.Committed);
        await UntilAsync(async () => (await GroupOf(4, "main").Group.ReadAsync(Read.Linearizable)).IsGranted);
        Assert.Equal(HealthStatus.Unhealthy, (await _cluster.CheckAsync(4, "ready")).Status);
        Assert.Empty(_log.Lines);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Starts_and_restarts_log_no_warning_but_a_peer_that_stays_down_does()
    {
        _hasExtras = true;
        _cluster.Settings["CloseTimeout"] = "5s";
        _cluster.Settings["Documents:cart:OpenTimeout"] = "1ms";
        await _cluster.StartAsync(1);
        await UntilAsync(() => _cluster.Log.Any(static line => line.Contains("bootstrap", StringComparison.Ordinal)));
        await _cluster.StartAllAsync();
        for (int replica = 1; replica <= 3; replica++)
        {
            await DeployAsync(replica, hasExtras: true);
            await _cluster.StartAllAsync();
        }

        Assert.Empty(_log.Lines);
        _cluster.Settings["PeerWarningAfter"] = "1s";
        await DeployAsync(3, hasExtras: true);
        await _cluster.StartAllAsync();
        await _cluster.StopAsync(1);
        _ = await DegradedAsync(2, "fault tolerance: 0");
        await UntilAsync(() => _log.Events.Contains("PeerDisconnected"));
    }

    [SimulatedTheory]
    [InlineData("Join", "false", "PeerUnreachable")]
    [InlineData("Cluster", "another", "ConnectionRejected")]
    public async Task An_absent_or_misconfigured_peer_is_a_warning(string key, string value, string warning)
    {
        _cluster.Settings["PeerWarningAfter"] = "100ms";
        await _cluster.StartAsync(3);
        _cluster.Settings[key] = value;
        await _cluster.StartAsync(1);
        await UntilAsync(() => _log.Events.Contains(warning) && _log.Events.Contains("BootstrapWaiting"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_HotStuff_group_is_added_one_replica_at_a_time()
    {
        await using var cluster = new HostCluster(4, engine =>
            _ = _hasExtras ? engine.AddGroup<Tally>("a").AddGroup<Tally>("b") : engine.AddGroup<Tally>("a"));
        await cluster.PrepareHotStuffAsync("a");
        await cluster.StartAllAsync();
        _hasExtras = true;
        cluster.UseHotStuff("b");
        for (int replica = 4; replica >= 1; replica--)
        {
            await cluster.StopAsync(replica);
            await cluster.StartAsync(replica);
            await cluster.UntilAsync(replica, "ready", replica > 2 ? HealthStatus.Degraded : HealthStatus.Healthy);
        }
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_store_without_a_quorum_is_not_ready()
    {
        await using var cluster = new HostCluster(2, static engine => engine.AddShardedStore());
        await cluster.StartAllAsync();
        await cluster.StopAsync(2);
        HealthReportEntry health = await cluster.CheckAsync(1, "ready");
        Assert.Equal(HealthStatus.Unhealthy, health.Status);
        Assert.Contains("store@map: ", health.Description, StringComparison.Ordinal);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Calls_to_a_store_that_has_not_formed_name_the_missing_replica()
    {
        await using var cluster = new HostCluster(
            2, static engine => engine.AddShardedStore(options: new() { Timeout = TimeSpan.FromMilliseconds(200) }));
        await cluster.StartAsync(1);
        const string Cause = "waiting for replica 2";
        await UntilAsync(async () => (await cluster.Store(1).GetAsync("a", Read.Local))
            .Point.Refusal.Statement.Contains(Cause, StringComparison.Ordinal));
        await UntilAsync(async () =>
            $"{(await cluster.Store(1).PutAsync("a", [1])).Refusal}".Contains(Cause, StringComparison.Ordinal));
    }

    [SimulatedFact]
    public async Task A_store_that_the_release_adds_cannot_be_deleted()
    {
        _hasExtras = true;
        _cluster.Settings["Delete:0"] = "store";
        Exception error = await Assert.ThrowsAnyAsync<Exception>(() => _cluster.StartAsync(1));
        Assert.Contains("'store', which the application still adds", error.Message, StringComparison.Ordinal);
    }

    [SimulatedTheory]
    [InlineData("group", "Dropped")]
    [InlineData("document", "Dropped")]
    [InlineData("store", "Delete")]
    public async Task A_rename_stops_the_start_unless_the_old_name_is_given_up(string kind, string list)
    {
        string name = "old";
        await using var cluster = new HostCluster(1, engine => _ = kind switch
        {
            "group" => engine.AddGroup<Tally>(name),
            "document" => engine.AddDocument(name),
            _ => engine.AddShardedStore(name),
        });
        await cluster.StartAllAsync();
        await cluster.StopAsync(1);

        // A refused start leaves nothing that would let the next one pass.
        name = "new";
        for (int attempt = 0; attempt < 2; attempt++)
        {
            Exception error = await Assert.ThrowsAsync<EngineOpenException>(() => cluster.StartAsync(1));
            Assert.Matches("start 'new' empty.*stored 'old'.*CoreEngine:Dropped", error.Message);
            await cluster.DiscardAsync(1);
        }

        cluster.Settings[$"{list}:0"] = "old";
        await cluster.StartAllAsync();
        await cluster.StopAsync(1);
        cluster.Settings.Remove($"{list}:0");
        await cluster.StartAllAsync();
    }

    [SimulatedFact]
    public async Task New_options_from_a_callback_stop_the_start_if_they_discard_something()
    {
        Func<GroupOptions, GroupOptions> configure = static _ => new();
        await using var cluster = new HostCluster(1, engine => engine.AddGroup<Tally>("main", configure));
        await RefusedAsync("Groups:main:Group is discarded.*Group = 1");

        configure = static _ => new() { Group = 7 };
        cluster.Settings["Groups:main:DigestEvery"] = "5";
        await RefusedAsync("Groups:main:DigestEvery is discarded");

        configure = static options => options with { Group = 1 };
        await cluster.StartAllAsync();
        Assert.Equal(1u, cluster.Group<Tally>().Group.Number);

        async Task RefusedAsync(string pattern)
        {
            Assert.Matches(pattern, (await Assert.ThrowsAnyAsync<Exception>(() => cluster.StartAsync(1))).Message);
            await cluster.DiscardAsync(1);
        }
    }

    private void AddRelease(CoreEngineBuilder engine)
    {
        _ = engine.AddGroup<Tally>("main").Services.AddSingleton<ILoggerProvider>(_log);
        _ = _hasExtras ? engine.AddGroup<Tally>("notes").AddLocks().AddDocument("cart").AddShardedStore() : engine;
    }

    private async Task DeployAsync(int replica, bool hasExtras)
    {
        await _cluster.StopAsync(replica);
        _hasExtras = hasExtras;
        await _cluster.StartAsync(replica);
    }

    private async Task<string> DegradedAsync(int replica, string text)
    {
        HealthReportEntry health = default;
        await UntilAsync(async () => (health = await _cluster.CheckAsync(replica, "ready")).Status
            == HealthStatus.Degraded && health.Description!.Contains(text, StringComparison.Ordinal));
        return health.Description!;
    }

    private Engine EngineOf(int replica) => _cluster[replica].GetRequiredService<Engine>();

    private IGroup<Tally> GroupOf(int replica, string name) =>
        _cluster[replica].GetRequiredKeyedService<IGroup<Tally>>(name);

    private Task<BackupSummary> BackUpAsync(int replica) => EngineOf(replica).BackupAsync(Stream.Null).AsTask();
}
