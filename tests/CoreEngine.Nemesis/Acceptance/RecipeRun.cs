using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Text;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>Takes the Orders sample through lost disks, growth and shrinking, from one recipe and under HTTP load.
/// </summary>
/// <remarks>No admin password is set, so no admin command can help.</remarks>
internal sealed class RecipeRun(RecipeCluster cluster, OrdersLoad load, AcceptanceRun checks)
{
    private static readonly uint[] Three = [1, 2, 3];

    private readonly HashSet<uint> _named = [];

    [SuppressMessage("Reliability", "CA2000", Justification = "the analyzer misses the using declarations")]
    internal static async Task<string> RunAsync(string recipe, string program, Action<string> say)
    {
        if (Needs.Missing(Need.Network) is { } reason)
        {
            throw new ClusterException(reason);
        }

        using var scratch = new Scratch();
        using var network = new NetworkLab(scratch, RecipeCluster.Machines.Length);
        using var cluster = new RecipeCluster(scratch, network, Recipe.Read(recipe), program);
        await using var load = new OrdersLoad(cluster, []) { Pause = TimeSpan.FromMilliseconds(200) };
        return await new RecipeRun(cluster, load, new AcceptanceRun(cluster, load, say)).RunAsync();
    }

    private async Task<string> RunAsync()
    {
        await StartFirstAsync([.. Three.Shuffle()]);
        await LoseDisksAsync("follower", (await checks.FindLeaderAsync() % 3) + 1);
        await LoseDisksAsync("leader", await checks.FindLeaderAsync());
        await CutOffAsync(await checks.FindLeaderAsync());
        await GrowAsync();
        uint leader = await checks.FindLeaderAsync();
        await LoseDisksAsync("leader and follower", leader, leader == 5 ? 4u : 5u);
        await ShrinkAsync();
        await LoseMajorityAsync(survivor: (await checks.FindLeaderAsync() % 3) + 1);
        return $"no order was lost or applied twice; the leader job used {ShippingLog.Verify(cluster).Length} rising "
            + "tokens; a lost majority formed no cluster, and health named the recovery command";
    }

    private async Task StartFirstAsync(uint[] order)
    {
        await StartAsync(order[0]);
        await StartAsync(order[1]);
        await AwaitUnreadyAsync(order[..2], $"waits for replica {order[2]}");
        Require(load.Acknowledged.IsEmpty, "two of three empty replicas formed a cluster");
        await StartAsync(order[2]);
        await CheckAsync($"first start in the order {string.Join(", ", order)}");
    }

    private async Task LoseDisksAsync(string roles, params uint[] replicas)
    {
        uint[] all = cluster.InService;
        cluster.InService = [.. all.Except(replicas)];
        Destroy(replicas);
        await StartAsync(replicas);
        cluster.InService = all;
        await CheckAsync($"lost disk at {roles} {string.Join(" and ", replicas)}");
    }

    /// <summary>The deposed leader keeps running, so its job could go on under the old token.</summary>
    private async Task CutOffAsync(uint leader)
    {
        cluster.InService = [.. Three.Except([leader])];
        cluster.Network.Isolate(leader);
        await AwaitShipmentAsync();
        cluster.Network.Heal();
        cluster.InService = Three;
        await CheckAsync($"partition of leader {leader}");
    }

    private async Task GrowAsync()
    {
        cluster.SetReplicas(5);
        await StartAsync(4, 5);
        cluster.InService = RecipeCluster.Machines;
        await AwaitVotersAsync();
        await RestartFirstThreeAsync();
        await CheckAsync("three to five replicas");
    }

    private async Task RestartFirstThreeAsync()
    {
        foreach (uint replica in Three)
        {
            await RestartAsync(replica);
            _ = await checks.GetAsync(replica, "/health/ready");
            cluster.InService = RecipeCluster.Machines;
        }
    }

    /// <summary>Follows the manual's steps for Kubernetes.</summary>
    private async Task ShrinkAsync()
    {
        cluster.SetReplicas(3);
        await RestartFirstThreeAsync();
        foreach (uint replica in RecipeCluster.Machines[3..])
        {
            await AwaitVotersAsync();
            await RestartAsync(replica);
            await AwaitUnreadyAsync([replica], "no longer a member");
        }

        await AwaitVotersAsync();
        Destroy(4, 5);
        await CheckAsync("five to three replicas");
    }

    /// <summary>At first neither the survivor nor a backup can tell the empty majority that a cluster exists.</summary>
    private async Task LoseMajorityAsync(uint survivor)
    {
        uint[] lost = [.. Three.Except([survivor])];
        Destroy(lost);
        Array.ForEach(lost, cluster.WipeBackups);
        cluster.Network.SetCable(survivor, isPlugged: false);
        await StartAsync(lost);
        await AwaitUnreadyAsync(lost, $"waits for replica {survivor}");
        await RequireRefusalAsync(lost);
        cluster.Network.SetCable(survivor, isPlugged: true);
        await AwaitUnreadyAsync(Three, "coreengine admin force-recover");
        await RequireRefusalAsync(Three);
    }

    private void Destroy(params uint[] replicas)
    {
        cluster.Kill(replicas);
        Array.ForEach(replicas, cluster.Wipe);
    }

    private async Task RestartAsync(uint replica)
    {
        cluster.InService = [.. cluster.InService.Except([replica])];
        await cluster.StopAsync(replica);
        await StartAsync(replica);
    }

    /// <summary>DNS lags: until a replica has started, its name is unknown or has its former address.</summary>
    private async Task StartAsync(params uint[] replicas)
    {
        Array.ForEach(replicas, replica => cluster.Start(replica));
        await Task.WhenAll(replicas.Select(replica => checks.GetAsync(replica, "/health/live")));
        _named.UnionWith(replicas);
        cluster.Publish(_named);
    }

    private async Task CheckAsync(string step)
    {
        await AwaitTextAsync("/health/ready", "Healthy");
        await AwaitVotersAsync();
        await AwaitShipmentAsync();
        await checks.CheckAsync(step);
    }

    private Task AwaitVotersAsync() => AwaitTextAsync("/voters", $"[{string.Join(',', cluster.InService)}]");

    private async Task AwaitTextAsync(string path, string text)
    {
        foreach (uint replica in cluster.InService)
        {
            await checks.UntilAsync(
                $"{text} from {path} at replica {replica}",
                async () => Encoding.UTF8.GetString(await checks.GetAsync(replica, path)) == text);
        }
    }

    private Task AwaitShipmentAsync() => checks.UntilAsync("a shipment under the leader's token", async () =>
    {
        byte[] status = await checks.GetAsync(await checks.FindLeaderAsync(), "/status");
        return ShippingLog.Verify(cluster).Contains((ulong)JsonNode.Parse(status)!["term"]!);
    });

    /// <summary>The readiness check logs its cause. Liveness must hold, because a restart would not help.</summary>
    private Task AwaitUnreadyAsync(uint[] replicas, string cause) => Task.WhenAll(replicas.Select(async replica =>
    {
        int earlier = cluster.ReadLog(replica).Length;
        await checks.UntilAsync($"\"{cause}\" in the health of replica {replica}", async () =>
            await IsUnreadyAsync(replica) && cluster.ReadLog(replica).Skip(earlier).Any(line =>
                line.Contains("coreengine-ready", StringComparison.Ordinal)
                && line.Contains(cause, StringComparison.Ordinal)));
        _ = await checks.GetAsync(replica, "/health/live");
    }));

    private async Task<bool> IsUnreadyAsync(uint replica)
    {
        try
        {
            using HttpResponseMessage reply = await cluster.Http.GetAsync(cluster.Url(replica, "/health/ready"));
            return reply.StatusCode == HttpStatusCode.ServiceUnavailable;
        }
        catch (Exception error) when (error is HttpRequestException or OperationCanceledException)
        {
            return false;
        }
    }

    private Task RequireRefusalAsync(uint[] replicas) => Task.WhenAll(replicas.Select(async replica =>
    {
        Require(!await load.TryPlaceAsync(replica, $"{Guid.NewGuid():N}"), $"replica {replica} took an order");
        Require(await IsUnreadyAsync(replica), $"replica {replica} did not stay unready");
    }));

    private void Require(bool holds, string failure)
    {
        if (!holds)
        {
            throw new ClusterException(failure + cluster.Logs);
        }
    }
}
