using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Net.Http;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>Takes the Orders sample through crashes, new addresses and a restore, all under HTTP load.</summary>
internal sealed class AcceptanceRun(ServiceCluster cluster, OrdersLoad load, Action<string> say)
{
    private const int OrdersPerStep = 300;
    private const int RepeatsPerCheck = 50;

    /// <summary>How long to wait for a condition.</summary>
    internal TimeSpan Patience { get; init; } = TimeSpan.FromMinutes(1);

    /// <param name="releases">A directory with a build of each release, in folders named from 0.</param>
    internal static async Task<string> RunAsync(string releases, Action<string> say) =>
        Needs.Missing(Need.Network) is { } reason
            ? throw new ClusterException(reason)
            : $"{await ReleaseRun.RunAsync(releases, say)}; {await RunFaultsAsync(releases, say)}";

    [SuppressMessage("Reliability", "CA2000", Justification = "the analyzer misses the using declarations")]
    private static async Task<string> RunFaultsAsync(string releases, Action<string> say)
    {
        using var scratch = new Scratch();
        using var network = new NetworkLab(scratch, 3);
        using var cluster = new OrdersCluster(scratch, network, releases);
        string backup = scratch.Sub("orders.backup");
        KeyValuePair<string, long>[] backedUp;
        await using (var load = new OrdersLoad(cluster, []))
        {
            var run = new AcceptanceRun(cluster, load, say);
            await run.StartAllAsync("first start", "FormatIfEmpty=true");
            await run.KillLeaderAsync();
            await run.MoveAllAsync(cluster.Move);
            cluster.Kill(OrdersCluster.Replicas);
            await run.StartAllAsync("SIGKILL of all replicas");
            backedUp = load.Acknowledged.ToArray();
            await File.WriteAllBytesAsync(backup, await run.GetAsync(1, "/admin/backup"));
            await run.CheckAsync("backup");
            cluster.Kill(OrdersCluster.Replicas);
        }

        Array.ForEach(OrdersCluster.Replicas, cluster.Wipe);
        await using var later = new OrdersLoad(cluster, backedUp);
        var restored = new AcceptanceRun(cluster, later, say);
        await restored.StartAllAsync("loss of all disks and restore", $"RestoreFrom={backup}");
        await restored.KillLeaderAsync();
        return $"no order was lost or applied twice; {backedUp.Length} were acknowledged before the backup";
    }

    internal Task StartAllAsync(string step, params string[] settings)
    {
        Array.ForEach(cluster.InService, replica => cluster.Start(replica, settings));
        return CheckAsync(step);
    }

    internal async Task<uint> FindLeaderAsync()
    {
        uint leader = 0;
        int attempts = 0;
        await UntilAsync("a leader", async () =>
        {
            leader = cluster.InService[attempts++ % cluster.InService.Length];
            return (string?)JsonNode.Parse(await GetAsync(leader, "/status"))!["role"] == "Leader";
        });
        return leader;
    }

    private async Task KillLeaderAsync()
    {
        uint leader = await FindLeaderAsync();
        cluster.Kill(leader);
        await AwaitOrdersAsync();
        cluster.Start(leader);
        await CheckAsync($"SIGKILL of leader {leader}");
    }

    private async Task MoveAllAsync(Action<uint> move)
    {
        foreach (uint replica in OrdersCluster.Replicas)
        {
            await cluster.StopAsync(replica);
            move(replica);
            await AwaitOrdersAsync();
            cluster.Start(replica);
            await CheckAsync($"restart of replica {replica} at {cluster.Url(replica, "/").Host}");
        }
    }

    /// <summary>Each replica must repeat earlier replies and have each acknowledged order exactly once.</summary>
    internal async Task CheckAsync(string step)
    {
        await AwaitOrdersAsync();
        foreach (uint replica in cluster.InService)
        {
            _ = await GetAsync(replica, "/health/ready");
            KeyValuePair<string, long>[] expected = load.Acknowledged.ToArray();
            string[] recent = [.. expected.Select(static order => order.Key).Where(OrdersLoad.IsRepeatable)];
            await Task.WhenAll(Random.Shared.GetItems(recent, RepeatsPerCheck).Select(
                order => UntilAsync($"a reply from replica {replica}", () => load.TryPlaceAsync(replica, order))));
            Dictionary<string, long> rows = [];
            foreach (JsonNode? row in JsonNode.Parse(await GetAsync(replica, "/orders"))!.AsArray())
            {
                if (!rows.TryAdd((string)row!["id"]!, (long)row["number"]!))
                {
                    throw new ClusterException($"{step}: replica {replica} applied order {row["id"]} twice");
                }
            }

            if (expected.FirstOrDefault(order => rows.GetValueOrDefault(order.Key, -1) != order.Value).Key is { } id)
            {
                throw new ClusterException($"{step}: replica {replica} lost or renumbered order {id}");
            }
        }

        say($"{step}: passed; {load.Acknowledged.Count} orders and {load.Retries} retries so far");
    }

    private Task AwaitOrdersAsync()
    {
        int target = load.Acknowledged.Count + OrdersPerStep;
        return UntilAsync("new orders", () => Task.FromResult(load.Acknowledged.Count >= target));
    }

    internal async Task<byte[]> GetAsync(uint replica, string path)
    {
        byte[] body = [];
        await UntilAsync($"GET {path} at replica {replica}", async () =>
        {
            try
            {
                body = await cluster.Http.GetByteArrayAsync(cluster.Url(replica, path));
                return true;
            }
            catch (Exception error) when (error is HttpRequestException or OperationCanceledException)
            {
                return false;
            }
        });
        return body;
    }

    internal async Task UntilAsync(string what, Func<Task<bool>> condition)
    {
        long start = Stopwatch.GetTimestamp();
        while (!await condition())
        {
            cluster.RequireRunning();
            if (load.HasFailed || Stopwatch.GetElapsedTime(start) > Patience)
            {
                throw new ClusterException($"gave up waiting for {what}{cluster.Logs}");
            }

            await Task.Delay(50);
        }
    }
}
