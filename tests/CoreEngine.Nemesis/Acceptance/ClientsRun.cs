using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>Scales the Orders sample from no clients to twelve and back, while its replicas restart one by one.
/// </summary>
/// <remarks>The load goes to the ready clients, or to the replicas while there is none. No request may fail.</remarks>
internal sealed class ClientsRun(
    Recipe recipe, RecipeCluster replicas, ClientPods clients, OrdersLoad load, Action<string> say)
{
    private const int Connections = 200;
    private const int FrozenQueries = 64;
    private const long MiB = 1024 * 1024;

    /// <summary>What a replica may hold for one client. Its sockets hold a little more.</summary>
    private const long HeldBytesMax = 32 * MiB;

    private static readonly uint[] Three = [1, 2, 3];

    /// <summary>A replica waits 5 s to deliver its replies, and 2 s for its clients to close. That is well below the
    /// 15 s after which it disconnects a silent client anyway.</summary>
    private static readonly TimeSpan StopTimeMax = TimeSpan.FromSeconds(10);

    private readonly AcceptanceRun _checks = new(replicas, load, say);
    private readonly AcceptanceRun _clientChecks = new(clients, load, say);
    private readonly int _port =
        int.Parse(recipe.Settings["ClientAddress"].Split(':')[^1], CultureInfo.InvariantCulture);

    private int _count;

    /// <param name="deploy">The folder with the two manifests.</param>
    [SuppressMessage("Reliability", "CA2000", Justification = "the analyzer misses the using declarations")]
    internal static async Task<string> RunAsync(string deploy, string program, Action<string> say)
    {
        if (Needs.Missing(Need.Network) is { } reason)
        {
            throw new ClusterException(reason);
        }

        var recipe = Recipe.ReadForClients(Path.Combine(deploy, "kubernetes.yaml"));
        using var scratch = new Scratch();
        using var network = new NetworkLab(scratch, (int)ClientPods.Machines[^1]);
        using var replicas = new RecipeCluster(scratch, network, recipe, program);
        using var clients = new ClientPods(
            scratch, network, recipe, Path.Combine(deploy, "clients.yaml"), replicas.Secrets, program);
        Array.ForEach(Three, replica => replicas.Start(replica));
        replicas.Publish(Three);
        clients.InService = Three;

        // The checks read all orders through clients, which get at most 4 MiB, or about 40,000 orders.
        await using var load = new OrdersLoad(clients, []) { Pause = TimeSpan.FromMilliseconds(60) };
        return await new ClientsRun(recipe, replicas, clients, load, say).RunAsync();
    }

    private async Task<string> RunAsync()
    {
        // Requests that were sent before the first start may fail.
        await _checks.CheckAsync("first start");
        await DrainAsync(Three);
        load.Balancer.Failures.Clear();
        await ScaleAsync(1);
        await CheckEndpointsAsync(ClientPods.Machines[0]);
        foreach (uint replica in Three)
        {
            await Task.WhenAll(ScaleAsync(4 * (int)replica), RestartAsync(replica, isKilled: false));
            await CheckAsync($"{_count} clients and SIGTERM of replica {replica}");
        }

        await ConnectAllAtOnceAsync();
        await FreezeAsync(ClientPods.Machines[0]);
        await LeaveUnreadAsync();
        foreach (uint replica in Three)
        {
            await Task.WhenAll(ScaleAsync(int.Max(_count - 4, 1)), RestartAsync(replica, isKilled: true));
            await CheckAsync($"{_count} clients and SIGKILL of replica {replica}");
        }

        await ScaleAsync(0);
        await CheckAsync("no clients");
        await load.StopAsync();
        Require(load.Balancer.Failures.IsEmpty, $"requests failed:\n{Failures()}");
        Require(!Directory.Exists(clients.Unmounted), "a client wrote to a replica's volume");
        return $"no request failed, and each of {load.Acknowledged.Count} orders is there once; {Connections} "
            + "connections and a frozen client caused no election; unread results took bounded memory";
    }

    /// <summary>As a Service does, it sends to a pod once that is ready, and drains it before it stops.</summary>
    private async Task ScaleAsync(int count)
    {
        uint[] wanted = ClientPods.Machines[..count];
        uint[] added = [.. wanted.Skip(_count)];
        uint[] removed = [.. ClientPods.Machines[.._count].Skip(count)];
        Array.ForEach(added, client => clients.Start(client));
        foreach (uint client in added)
        {
            _ = await _clientChecks.GetAsync(client, "/health/ready");
            clients.InService = [.. clients.InService.Except(Three), client];
        }

        clients.InService = count == 0 ? Three : wanted;
        await DrainAsync([.. removed, .. _count == 0 ? Three : []]);
        await Task.WhenAll(removed.Select(clients.StopAsync));
        _count = count;
    }

    private async Task DrainAsync(uint[] machines)
    {
        foreach (uint machine in machines)
        {
            await _checks.UntilAsync("the last request", () => Task.FromResult(load.Balancer.TryDrain(machine)));
        }

        load.Balancer.Resume();
    }

    private async Task CheckEndpointsAsync(uint client)
    {
        KeyValuePair<string, long> placed = load.Acknowledged.First();
        JsonArray orders = JsonNode.Parse(await _clientChecks.GetAsync(client, "/orders"))!.AsArray();
        Require(orders.Any(order => (string?)order!["id"] == placed.Key), $"a client lacks order {placed.Key}");
        foreach (string path in (string[])["/status", "/voters", "/admin/backup", "/admin/dashboard"])
        {
            using HttpResponseMessage reply = await clients.Http.GetAsync(clients.Url(client, path));
            Require(reply.StatusCode == HttpStatusCode.NotFound, $"a client answered {path} with {reply.StatusCode}");
        }
    }

    /// <returns>How long the replica took to exit.</returns>
    private async Task<TimeSpan> RestartAsync(uint replica, bool isKilled)
    {
        long start = Stopwatch.GetTimestamp();
        if (isKilled)
        {
            replicas.Kill(replica);
        }
        else
        {
            await replicas.StopAsync(replica);
        }

        TimeSpan stopTime = Stopwatch.GetElapsedTime(start);
        replicas.Start(replica);
        replicas.Publish(Three);
        _ = await _checks.GetAsync(replica, "/health/ready");
        return stopTime;
    }

    private async Task ConnectAllAtOnceAsync()
    {
        string terms = await ReadTermsAsync();
        uint leader = await _checks.FindLeaderAsync();
        long start = Stopwatch.GetTimestamp();
        using var burst = new ConnectionBurst(replicas.Network, replicas.Secrets);
        int repeats = await burst.OpenAsync(leader, _port, Connections);
        double seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
        await CheckAsync($"{Connections} connections to leader {leader} within {seconds:F1} s, {repeats} repeated");
        await RequireTermsAsync(terms);
    }

    /// <summary>The client stops reading while large replies are on their way to it.</summary>
    private async Task FreezeAsync(uint client)
    {
        string terms = await ReadTermsAsync();
        uint[] all = clients.InService;
        clients.InService = [.. all.Except([client])];
        await DrainAsync([client]);
        Task[] queries = [.. Enumerable.Range(0, FrozenQueries).Select(_ => _clientChecks.GetAsync(client, "/orders"))];
        await await Task.WhenAny(queries);
        clients.Signal(client, NativeMethods.SignalStop);
        uint replica = clients.ReplicaOf(client);
        await CheckAsync($"SIGSTOP of a client of replica {replica}");
        await RequireTermsAsync(terms);
        TimeSpan stopTime = await RestartAsync(replica, isKilled: false);
        Require(stopTime < StopTimeMax, $"replica {replica} took {stopTime} to stop beside a frozen client");
        Require(queries.Any(static query => !query.IsCompleted), "the frozen client had no query in flight");
        clients.Signal(client, NativeMethods.SignalContinue);
        await Task.WhenAll(queries);
        clients.InService = all;
        await CheckAsync($"SIGTERM of that replica, which took {stopTime.TotalSeconds:F1} s, and SIGCONT");
    }

    /// <summary>What the stream delivers in the end is what the replica has held for it.</summary>
    private async Task LeaveUnreadAsync()
    {
        uint leader = await _checks.FindLeaderAsync();
        uint replica = Three.First(it => it != leader);
        long requested = UnreadQueries.Count * (await _checks.GetAsync(replica, "/orders")).LongLength;
        Require(requested > 4 * HeldBytesMax, $"results of {requested} bytes are too small to show a bound");
        (long before, long growth, long held) = (replicas.ResidentBytes(replica), 0, 0);
        using var connection = new ConnectionBurst(replicas.Network, replicas.Secrets);
        await connection.SendAsync(replica, _port, UnreadQueries.Message(), async replies =>
        {
            // This query waits behind the others, once they have arrived.
            await Task.Delay(TimeSpan.FromSeconds(2));
            _ = await _checks.GetAsync(replica, "/orders");
            growth = replicas.ResidentBytes(replica) - before;
            held = await UnreadQueries.ReadRepliesAsync(replies);
        });
        string step = $"unread results of {requested / MiB} MiB, for which replica {replica} held {held / MiB} MiB "
            + $"and grew by {growth / MiB} MiB";
        Require(held is > HeldBytesMax / 2 and < HeldBytesMax * 3 / 2, step);

        // The queries also leave garbage.
        Require(growth < 8 * HeldBytesMax, step);
        await CheckAsync(step);
    }

    private async Task CheckAsync(string step)
    {
        await _checks.CheckAsync(step);
        clients.RequireRunning();
        Require(load.Balancer.Failures.IsEmpty, $"{step}: requests failed:\n{Failures()}");
    }

    private string Failures() => string.Join('\n', load.Balancer.Failures.Take(20));

    private async Task<string> ReadTermsAsync() => string.Join(", ", await Task.WhenAll(
        Three.Select(async replica => (ulong)JsonNode.Parse(await _checks.GetAsync(replica, "/status"))!["term"]!)));

    private async Task RequireTermsAsync(string before)
    {
        string after = await ReadTermsAsync();
        Require(after == before, $"the replicas' terms went from {before} to {after}");
    }

    private void Require(bool holds, string failure)
    {
        if (!holds)
        {
            throw new ClusterException(failure + replicas.Logs + clients.Logs);
        }
    }
}
