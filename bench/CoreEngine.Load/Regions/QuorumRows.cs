using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Demo;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Load.Regions;

/// <summary>Kills most of a cluster on loopback, once with a quorum setting and once without it.</summary>
internal sealed class QuorumRows(Site site)
{
    private const int ZoneReplicas = 3;

    private static readonly TimeSpan CommitWait = TimeSpan.FromSeconds(15);

    internal Task<Result[]> GridAsync() => CompareAsync(
        "Nine replicas, a zone and one in each other zone down",
        new() { Replicas = 9, Zone = static id => $"zone-{ZoneOf(id)}", Settings = new() { ["gridFailures"] = 1 } },
        static async (cluster, hasSetting) =>
        {
            await UntilMembersAsync(cluster, "the grid", members => !hasSetting || (int?)members["grid_failures"] == 1);
            uint lost = ZoneOf((await cluster.FindLeaderAsync(Trio.Patience, default)).Replica);
            return cluster.Replicas.Where(it => ZoneOf(it.Replica) == lost || it.Replica % ZoneReplicas == 0);
        });

    internal Task<Result[]> InSyncAsync() => CompareAsync(
        "Five replicas with an in-sync set, three leaders lost in turn",
        new() { Replicas = 5, Settings = new() { ["inSyncTimeoutMs"] = 3000 } },
        static async (cluster, hasSetting) =>
        {
            for (int left = 4; left >= 3; left--)
            {
                await (await cluster.FindLeaderAsync(Trio.Patience, default)).KillAsync();
                await UntilMembersAsync(cluster, $"{left} voters", members => !hasSetting
                    || members["members"]!.AsArray().Count(static it => (string?)it!["kind"] == "voter") == left);
            }

            return [await cluster.FindLeaderAsync(Trio.Patience, default)];
        });

    private static uint ZoneOf(uint replica) => (replica - 1) / ZoneReplicas;

    /// <summary>Waits until every running replica has a configuration, and has committed a write after it.</summary>
    private static Task UntilMembersAsync(ServerCluster cluster, string what, Predicate<JsonNode> wanted) =>
        Task.WhenAll(cluster.Replicas.Where(static it => it.IsRunning).Select(replica => Trio.UntilAsync(async () =>
        {
            using RespConnection client = await RespConnection.ConnectAsync(replica.Client, Trio.CallTimeout, default);
            RespReply reply = await client.CallAsync("CE.ADMIN", "MEMBERS");
            bool isReady = reply.Type != RespReplyType.Error && JsonNode.Parse(reply.String!) is { } members
                && !(bool)members["joint"]! && wanted(members)
                && (await client.CallAsync("SET", "small", "1")).Type != RespReplyType.Error;
            return isReady ? null : $"replica {replica.Replica} does not serve with {what}";
        })));

    /// <summary>Runs both clusters in turn. The scenario returns the replicas to kill last.</summary>
    private async Task<Result[]> CompareAsync(
        string measure,
        ServerClusterOptions options,
        Func<ServerCluster, bool, Task<IEnumerable<ServerProcess>>> scenario)
    {
        Figure ours = await Figure.OfAsync(() => RunAsync(hasSetting: true));
        Figure plain = await Figure.OfAsync(() => RunAsync(hasSetting: false));
        return
        [
            new(measure, "'commits';;'stops'", ours, "majority", plain, "commits; a majority does not",
                ours.Value == 1 && plain.Value == 0),
        ];

        async Task<Figure> RunAsync(bool hasSetting)
        {
            string home = site.NewDirectory();
            using var cluster = new ServerCluster(home, options with
            {
                SegmentBytes = 1024 * 1024,
                Settings = hasSetting ? options.Settings : [],
                CreateReplica = id => ServerProcess.OnLoopback(home, id, site.Tool),
            });
            await cluster.StartAsync();
            await UntilMembersAsync(cluster, "all replicas", static _ => true);
            await Task.WhenAll((await scenario(cluster, hasSetting)).Select(static it => it.KillAsync()));
            long killed = FailoverWindow.Now();
            try
            {
                long written = await LeaderProbe.WaitForWriteAsync(cluster.Endpoints, CommitWait, default);
                TimeSpan outage = new FailoverWindow(measure, killed, written).Length;
                return new Figure(1, $"a write succeeded {outage.TotalSeconds:F2} s after the last kill");
            }
            catch (ClusterException error)
            {
                return new Figure(0, error.Message);
            }
        }
    }
}
