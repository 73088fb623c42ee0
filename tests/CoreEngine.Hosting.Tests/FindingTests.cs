using System;
using System.IO;
using System.Net.Http;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Simulation.Engines;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Hosting.Tests;

/// <summary>Provokes faults on replica 1, and looks for the same words in each of its reports.</summary>
public sealed class FindingTests
{
    private const string Token = "0123456789abcdef";
    private const string FullDisk = "is full, so this replica refuses writes";
    private const string FullBudget = "% of its budget";

    [SimulatedFact]
    public async Task Every_report_names_a_lost_range_a_failing_job_a_full_budget_and_a_full_disk()
    {
        var failure = new TaskCompletionSource();
        var options = new ShardedStoreOptions
        {
            InitialRanges = [new(new(default, "h"), [1, 2]), new(new("h", null), [2])],
            MapReplicas = [1, 2],
            Timeout = TimeSpan.FromSeconds(3),
        };
        await using HostCluster cluster = Create(
            2, it => it.AddShardedStore(options: options).AddLeaderService<Job>().Services.AddSingleton(failure));
        await cluster.StartAllAsync();
        Engine engine = cluster[1].GetRequiredService<Engine>();
        Assert.Empty(await DashboardAsync(cluster));

        await cluster.StopAsync(2);
        await UntilAsync(() => engine.FaultTolerance < 0);
        _ = await engine.ForceRecoverAsync(acceptDataLoss: true);
        await ExpectEverywhereAsync(cluster, "no quorum answers for ['h', end) on replicas [2]", isLocal: false);

        failure.SetException(new FormatException());
        await ExpectEverywhereAsync(cluster, "Job threw FormatException");

        // A simulated heap is empty, so an allocation that is announced has to fill the budget.
        _ = engine.Host.Options.Budget!.Forecast(engine.Host.Options.Budget.Bytes);
        await ExpectEverywhereAsync(cluster, FullBudget);

        ShardedStore store = cluster[1].GetRequiredService<ShardedStore>();
        await FillAsync(cluster, async (key, value) => (await store.PutAsync($"a{key}", value)).IsCommitted);
        await ExpectEverywhereAsync(cluster, FullDisk);
    }

    [Fact]
    public async Task Every_report_names_a_budget_that_the_real_heap_fills()
    {
        await using HostCluster cluster = Create(1, static it => it.AddGroup<Tally>("tally"));
        cluster.Settings["MemoryBudgetBytes"] = "1";
        await cluster.StartAsync(1);

        // A budget of one byte is exceeded so far that the percentage saturates, and is the same in every report.
        await ExpectEverywhereAsync(cluster, FullBudget);
    }

    [SimulatedFact]
    public async Task A_full_disk_shows_with_only_documents_and_goes_away_though_nobody_probes_readiness()
    {
        await using HostCluster cluster = Create(1, static _ => { });
        await cluster.StartAllAsync();
        Document document = await cluster[1].GetRequiredService<Engine>().Documents.OpenAsync("notes");
        await FillAsync(cluster, async (key, value) =>
            (await document.Register($"{key}").SetAsync(Convert.ToBase64String(value))).Outcome
            == Outcome.Acknowledged);
        await ExpectEverywhereAsync(cluster, FullDisk);

        VolumeOf(cluster).FreeBytes = null;
        await Ambient.Delay(10_000);
        Assert.Empty(await DashboardAsync(cluster));
    }

    [SimulatedFact]
    public async Task An_overdue_backup_shows_in_the_status()
    {
        await using HostCluster cluster = Create(1, static it => it.AddGroup<Tally>("tally").ScheduleBackups(
            static schedule => schedule with { Upload = static (_, _) => throw new IOException("secret") }));
        cluster.Settings["Backups:Interval"] = "30s";
        await cluster.StartAsync(1);
        await Ambient.Delay(70_000);

        JsonNode status = await GetAsync(cluster, "coreengine/admin/status");
        Assert.Matches("^No good backup .*: secret$", Assert.Single(ProblemsOf(status)));
        Assert.True((bool)status["ready"]!);
    }

    private static HostCluster Create(int size, Action<CoreEngineBuilder> add)
    {
        var cluster = new HostCluster(size, add)
        {
            Map = static app =>
            {
                app.MapCoreEngineAdmin();
                app.MapCoreEngineDashboard().AllowAnonymous();
            },
        };
        cluster.Settings["AdminTokenFile"] = "token";
        File.WriteAllText(Path.Combine(cluster.Root, "token"), Token);

        // Only a volume that exists before the engine opens can fill.
        _ = Ambient.IsSimulated ? VolumeOf(cluster) : null;
        return cluster;
    }

    /// <summary>The dashboard comes first, so that no other report has probed for it.</summary>
    /// <param name="isLocal">False if the cause lies in other replicas, on which liveness never depends.</param>
    private static async Task ExpectEverywhereAsync(HostCluster cluster, string words, bool isLocal = true)
    {
        string? cause = null;
        await UntilAsync(async () => (cause = Array.Find(
            await DashboardAsync(cluster), it => it.Contains(words, StringComparison.Ordinal))) is not null);

        JsonNode status = await GetAsync(cluster, "coreengine/admin/status");
        Assert.Contains(cause, ProblemsOf(status));
        HealthReportEntry ready = await cluster.CheckAsync(1, "ready");
        Assert.Contains(cause!, ready.Description, StringComparison.Ordinal);
        Assert.Equal((bool)status["ready"]! ? HealthStatus.Degraded : HealthStatus.Unhealthy, ready.Status);
        HealthReportEntry live = await cluster.CheckAsync(1, "live");
        Assert.Equal(isLocal, live.Description!.Contains(cause!, StringComparison.Ordinal));
        Assert.Equal(isLocal ? HealthStatus.Degraded : HealthStatus.Healthy, live.Status);
    }

    /// <summary>Takes the volume's free space, and writes until the log's spare segments are used up.</summary>
    private static async Task FillAsync(HostCluster cluster, Func<int, byte[], Task<bool>> write)
    {
        VolumeOf(cluster).FreeBytes = 0;
        var random = new Random(1);
        byte[] value = new byte[30_000];
        int key = 0;
        await UntilAsync(async () =>
        {
            random.NextBytes(value);
            return !await write(key++, value);
        });
    }

    private static Volume VolumeOf(HostCluster cluster) => VirtualEnvironment.Current.VolumeAt(cluster.DirectoryOf(1));

    private static async Task<string[]> DashboardAsync(HostCluster cluster) =>
        ProblemsOf((await GetAsync(cluster, "coreengine?format=json"))["engine"]!);

    private static string[] ProblemsOf(JsonNode engine) => [.. engine["problems"]!.AsArray().GetValues<string>()];

    private static async Task<JsonNode> GetAsync(HostCluster cluster, string path)
    {
        using HttpClient http = cluster.CreateClient(1);
        http.DefaultRequestHeaders.Authorization = new("Bearer", Token);
        return JsonNode.Parse(await http.GetStringAsync(new Uri(path, UriKind.Relative)))!;
    }

    internal sealed class Job(TaskCompletionSource failure) : ILeaderService
    {
        public Task RunAsync(Leadership leadership, CancellationToken cancellationToken) =>
            failure.Task.WaitAsync(cancellationToken);
    }
}
