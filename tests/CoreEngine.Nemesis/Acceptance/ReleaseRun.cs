using System;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Text;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>Deploys and rolls back the releases of the Orders sample, one replica at a time, under HTTP load.</summary>
/// <remarks>The patches in the Releases folder say what each release changes.</remarks>
internal sealed class ReleaseRun(OrdersCluster cluster, OrdersLoad load, AcceptanceRun checks)
{
    private const int Migration = 3;

    private readonly FeatureClient _features = new(cluster, load.Balancer);

    [SuppressMessage("Reliability", "CA2000", Justification = "the analyzer misses the using declarations")]
    internal static async Task<string> RunAsync(string releases, Action<string> say)
    {
        using var scratch = new Scratch();
        using var network = new NetworkLab(scratch, 3);
        using var cluster = new OrdersCluster(scratch, network, releases);
        await using var load = new OrdersLoad(cluster, []) { Pause = TimeSpan.FromMilliseconds(50) };
        var checks = new AcceptanceRun(cluster, load, say);
        await checks.StartAllAsync("release 0", "FormatIfEmpty=true");
        return await new ReleaseRun(cluster, load, checks).RunAsync();
    }

    private async Task<string> RunAsync()
    {
        // Requests that were sent before the first start may fail.
        foreach (uint replica in OrdersCluster.Replicas)
        {
            await DrainAsync(replica);
        }

        load.Balancer.Resume();
        load.Balancer.Failures.Clear();
        using var stop = new CancellationTokenSource();
        Task client = _features.RunAsync(stop.Token);
        load.Watch(client);
        try
        {
            await DeployAsync(FeatureClient.Gift);
            await DeployAsync(FeatureClient.Amendment);
            await DeployAsync(FeatureClient.Gift);
            await DeployAsync(Migration, "Groups__orders__MaxApplicationVersion=1");
            await DeployAsync(FeatureClient.Amendment);
            await DeployAsync(Migration);
        }
        finally
        {
            await stop.CancelAsync();
            await client;
        }

        await load.StopAsync();
        int rows = await CompareTablesAsync();
        int gifts = _features.Refused[FeatureClient.Gift];
        int amendments = _features.Refused[FeatureClient.Amendment];
        Require(gifts > 0 && amendments > 0, "a feature was never used too early");
        Require(load.Balancer.Failures.IsEmpty, $"requests failed:\n{string.Join('\n', load.Balancer.Failures)}");
        return $"{rows} equal rows after the releases; no request failed, except {gifts} with a new field and "
            + $"{amendments} of a new kind that came too early";
    }

    private async Task DeployAsync(int release, params string[] settings)
    {
        int feature = _features.Wanted = int.Min(release, FeatureClient.Amendment);
        await checks.UntilAsync("the last use of a feature", () => Task.FromResult(_features.Working <= feature));
        foreach (uint replica in OrdersCluster.Replicas)
        {
            Require(!await IsMigratedAsync(replica), $"replica {replica} ran the migration too early");
            await DrainAsync(replica);
            await cluster.StopAsync(replica);
            cluster.Releases[replica] = release;
            cluster.Start(replica, settings);
            _ = await checks.GetAsync(replica, "/health/ready");
            load.Balancer.Resume();
            await checks.CheckAsync($"release {release} on replica {replica} {string.Join(' ', settings)}".TrimEnd());
        }

        await checks.UntilAsync($"feature {feature}", () => Task.FromResult(_features.Working == feature));
    }

    private Task DrainAsync(uint replica) =>
        checks.UntilAsync("the last request", () => Task.FromResult(load.Balancer.TryDrain(replica)));

    private async Task<bool> IsMigratedAsync(uint replica) =>
        JsonNode.Parse(await checks.GetAsync(replica, "/orders"))![0]!["placed"] is not null;

    private async Task<int> CompareTablesAsync()
    {
        string[] tables = [];
        await checks.UntilAsync("equal tables of shipped orders", async () =>
        {
            tables = await Task.WhenAll(OrdersCluster.Replicas.Select(replica => GetTextAsync(replica, "/orders")));
            return tables.Distinct().Count() == 1 && !tables[0].Contains("\"shipped\":false", StringComparison.Ordinal);
        });
        JsonArray rows = JsonNode.Parse(tables[0])!.AsArray();
        _features.Verify(rows);
        Require((string?)rows[0]!["placed"] == "earlier", "the migration did not run");
        Require(DateTime.TryParse((string?)rows[^1]!["placed"], out _), "the last order has no time");
        foreach (uint replica in OrdersCluster.Replicas)
        {
            Require(await GetTextAsync(replica, "/health/ready") == "Healthy", $"replica {replica} is degraded");
        }

        return rows.Count;
    }

    private async Task<string> GetTextAsync(uint replica, string path) =>
        Encoding.UTF8.GetString(await checks.GetAsync(replica, path));

    private void Require(bool holds, string failure)
    {
        if (!holds)
        {
            throw new ClusterException(failure + cluster.Logs);
        }
    }
}
