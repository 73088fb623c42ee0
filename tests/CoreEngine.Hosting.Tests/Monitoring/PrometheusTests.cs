using System;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Model;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using OpenTelemetry.Metrics;
using Xunit;

namespace CoreEngine.Hosting.Tests.Monitoring;

/// <summary>Exports through OpenTelemetry and queries a real Prometheus.</summary>
/// <remarks>Runs alone, because the exporter sees every engine in the process.</remarks>
[Trait("Category", "Long")]
[Collection(nameof(PrometheusTests))]
[CollectionDefinition(nameof(PrometheusTests), DisableParallelization = true)]
public sealed class PrometheusTests
{
    [ToolFact("prometheus")]
    public Task Sixteen_shards_are_scraped() => CheckAsync(16, static metrics => metrics);

    [ToolFact("prometheus")]
    public Task Sixty_four_shards_are_scraped_with_the_documented_stream_limit() =>
        CheckAsync(64, static metrics => metrics.SetMaxMetricStreams(5000));

    private static async Task CheckAsync(int shards, Func<MeterProviderBuilder, MeterProviderBuilder> configure)
    {
        await using var cluster = new MonitoredCluster(1, shards);
        await cluster.StartAsync();
        await cluster.ServeAsync(
            static app => app.MapPrometheusScrapingEndpoint(),
            services => services.AddOpenTelemetry()
                .WithMetrics(metrics => configure(metrics).AddMeter(Engine.MeterName).AddPrometheusExporter()));
        Group group = await cluster.OpenAsync("orders");
        await group.WaitForLeadershipAsync();
        for (int i = 0; i < 20; i++)
        {
            Assert.Equal(Outcome.Committed, (await group.ProposeAsync([0])).Outcome);
        }

        await group.ProposeAsync(new byte[Limits.EntryBytesMax + 1]);
        await group.ProposeAsync([MonitoredCluster.Throw]);
        IPEndPoint address = MonitoredCluster.FreeAddress();
        using ChildProcess prometheus = Start(cluster, address);
        await cluster.UntilAsync(async () => prometheus.HasExited || await QueryAsync("up") == 1);
        await cluster.UntilAsync(async () => await QueryAsync("coreengine_proposal_duration_seconds_count") == 21);
        Assert.Equal(1, await QueryAsync("sum(coreengine_groups_stopped)"));
        Assert.Equal(0, await QueryAsync("sum(coreengine_groups_stalled)"));
        Assert.Equal(1, await QueryAsync("coreengine_refusals_total{operation='propose',code='EntryTooLarge'}"));
        Assert.Equal(1, await QueryAsync("sum(coreengine_proposals_unknown_total)"));
        Assert.Equal(21, await QueryAsync("sum(coreengine_proposals_total{replica_id='1'})"));
        Assert.Equal(shards, await QueryAsync("count(count by (shard_id) (coreengine_leaderless_milliseconds))"));
        Assert.Equal(shards, await QueryAsync("count(coreengine_leaderless_duration_seconds)"));
        foreach (string name in new[] { "proposal", "commit", "flush" })
        {
            string buckets = $"sum by (le) (coreengine_{name}_duration_seconds_bucket)";
            string mean = $"sum(coreengine_{name}_duration_seconds_sum) / max({buckets})";

            // A median is at most twice the mean, and buckets are at most a factor of 2.5 apart.
            double limit = double.Max(5 * await QueryAsync(mean), 0.00005);
            Assert.InRange(await QueryAsync($"histogram_quantile(0.5, {buckets})"), 1e-9, limit);
        }

        async Task<double> QueryAsync(string query)
        {
            try
            {
                var url = new Uri($"http://{address}/api/v1/query?query={Uri.EscapeDataString(query)}");
                JsonNode reply = JsonNode.Parse(await cluster.Http.GetStringAsync(url))!;
                JsonNode? series = reply["data"]!["result"]!.AsArray().SingleOrDefault();
                return double.Parse((string?)series?["value"]![1] ?? "NaN", CultureInfo.InvariantCulture);
            }
            catch (HttpRequestException) when (query == "up")
            {
                // Prometheus is still starting.
                return 0;
            }
        }
    }

    private static ChildProcess Start(MonitoredCluster cluster, IPEndPoint address)
    {
        string config = cluster.Root.Sub("prometheus.yml");
        string storage = cluster.Root.Sub("tsdb");
        File.WriteAllText(config, $"""
            scrape_configs:
              - job_name: orders
                scrape_interval: 2s
                static_configs:
                  - targets: ['{cluster.Url.Authority}']
            """);
        string[] arguments =
            [$"--config.file={config}", $"--storage.tsdb.path={storage}", $"--web.listen-address={address}"];
        return ChildProcess.Spawn(["prometheus", .. arguments, "--log.level=error"]);
    }
}
