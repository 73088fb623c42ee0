using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Demo;
using CoreEngine.Cli.Workload;

namespace CoreEngine.Load.Regions;

/// <summary>One caller's latency on four HotStuff replicas, in message delays. Proxies delay the links.</summary>
internal static class DelayRows
{
    private const int DelayMs = 50;

    internal static async Task<Result[]> RunAsync(Site site)
    {
        string home = site.NewDirectory();
        using var cluster = new ServerCluster(home, new()
        {
            Replicas = 4,
            IsHotStuff = true,
            CertificateLifetime = TimeSpan.FromDays(1),
            RoundTrip = static (_, _) => TimeSpan.FromMilliseconds(2 * DelayMs),
            CreateReplica = id => ServerProcess.OnLoopback(home, id, site.Tool),
        });
        return
        [
            await RowAsync("write at the leader", 4, atLeader: true, "SET", "key", "value"),
            await RowAsync("write at a follower", 5, atLeader: false, "SET", "key", "value"),
            await RowAsync("linearizable read at a follower", 2, atLeader: false, "GET", "key"),
        ];

        async Task<Result> RowAsync(string measure, int floor, bool atLeader, params string[] command)
        {
            Figure ours = await Figure.OfAsync(() => MeasureAsync(cluster, atLeader, command, site.IsQuick ? 5 : 51));
            double target = floor + 0.3;
            return new Result(
                $"HotStuff, {DelayMs} ms each way: {measure}", "0.00 'delays'", ours, "floor", new Figure(floor),
                $"at most {target:F1}", ours.Value <= target);
        }
    }

    private static async Task<Figure> MeasureAsync(ServerCluster cluster, bool atLeader, string[] command, int calls)
    {
        await cluster.StartAsync();
        _ = await LeaderProbe.WaitForWriteAsync(cluster.Endpoints, Trio.Patience, default);
        ServerProcess leader = await cluster.FindLeaderAsync(Trio.Patience, default);
        ServerProcess server = atLeader ? leader : cluster.Replicas.First(replica => replica != leader);
        using RespConnection client = await RespConnection.ConnectAsync(server.Client, Trio.CallTimeout, default);
        double[] delays = new double[calls];
        for (int i = 0; i < calls; i++)
        {
            long start = Stopwatch.GetTimestamp();
            RespReply reply = await client.CallAsync(command);
            delays[i] = reply.Type == RespReplyType.Error
                ? throw new IOException(reply.String)
                : Stopwatch.GetElapsedTime(start).TotalMilliseconds / DelayMs;
        }

        Array.Sort(delays);
        return await cluster.FindLeaderAsync(Trio.Patience, default) == leader
            ? new Figure(delays[calls / 2], $"median of {calls}; shortest {delays[0]:F2}, longest {delays[^1]:F2}")
            : throw new IOException("the leader changed during the measurement");
    }
}
