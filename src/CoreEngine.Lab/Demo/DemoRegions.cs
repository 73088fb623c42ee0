using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Workload;

namespace CoreEngine.Cli.Demo;

/// <summary>Three regions with one replica each, and the latency that a client sees in each of them.</summary>
internal static class DemoRegions
{
    /// <summary>In the order of the replicas, and of the preference for the leader.</summary>
    private static readonly (string Name, int PositionMs)[] Regions =
        [("us-east", 0), ("us-west", -60), ("eu-west", 80)];

    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(30);

    internal static string Names => string.Join(", ", Regions.Select(static it => it.Name));

    internal static string NameOf(uint replica) => Regions[replica - 1].Name;

    internal static ServerCluster Format(string directory, bool withTls) => new(directory, new()
    {
        SegmentBytes = 16 * 1024 * 1024,
        CertificateLifetime = withTls ? TimeSpan.FromDays(30) : null,
        Zone = NameOf,
        RoundTrip = RoundTrip,
        Settings = new() { ["preferredZones"] = new JsonArray([.. Regions.Select(static it => (JsonNode)it.Name)]) },
    });

    /// <summary>Writes and reads at every running replica, and returns a line for each.</summary>
    internal static Task<string[]> MeasureAsync(
        IEnumerable<ServerProcess> replicas, uint leader, TimeSpan length, CancellationToken stop) =>
        Task.WhenAll(replicas.Where(static it => it.IsRunning).Select(async replica =>
        {
            string name = NameOf(replica.Replica);
            string role = replica.Replica == leader
                ? "leads"
                : $"{RoundTrip(replica.Replica, leader).TotalMilliseconds:0} ms round trip to the leader";
            try
            {
                return $"{name}: {await MeasureOneAsync(replica, length, stop)}; {role}";
            }
            catch (IOException error)
            {
                throw new ClusterException($"the replica in {name} did not answer: {error.Message}", error);
            }
        }));

    private static TimeSpan RoundTrip(uint one, uint other) =>
        TimeSpan.FromMilliseconds(int.Abs(Regions[one - 1].PositionMs - Regions[other - 1].PositionMs));

    private static async Task<string> MeasureOneAsync(ServerProcess replica, TimeSpan length, CancellationToken stop)
    {
        using RespConnection connection = await RespConnection.ConnectAsync(replica.Client, CallTimeout, stop);
        Latencies writes = new(), reads = new();
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < length;)
        {
            stop.ThrowIfCancellationRequested();
            await TimeAsync(writes, ["SET", "probe", "1"]);
            await TimeAsync(reads, ["GET", "probe"]);
        }

        return $"write {Median(writes)}, linearizable read {Median(reads)}";

        async Task TimeAsync(Latencies times, string[] command)
        {
            long start = Stopwatch.GetTimestamp();
            if ((await connection.CallAsync(command)).Type != RespReplyType.Error)
            {
                times.RecordSince(start);
            }
        }
    }

    private static string Median(Latencies times) =>
        times.Count == 0 ? "refused" : $"p50 {times.PercentileUs(0.5) / 1e3:0} ms";
}
