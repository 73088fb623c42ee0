using System;
using System.Linq;
using System.Net.Http;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests.Monitoring;

/// <summary>Stops replicas, and reads what the others report. <see cref="BrowserTests"/> has the same outages.
/// </summary>
public sealed class OutageReportTests
{
    [SimulatedFact]
    public async Task A_new_leader_does_not_count_the_whole_log_as_the_lag_of_the_old_one()
    {
        await using HostCluster cluster = await StartAsync(groups: 1);
        (int old, int next) = await WriteAndStopLeaderAsync(cluster);
        Group group = GroupOf(cluster, next);
        PeerStatus stopped = (await group.GetPeersAsync()).Single(peer => peer.Replica == old);
        Assert.Equal((null, null), (stopped.MatchIndex, stopped.Lag));
        long lag = await LagAsync();
        Assert.InRange(lag, 1, 3);

        // An alert on the lag must still fire.
        await WriteAsync(cluster, next, 100);
        Assert.InRange(await LagAsync(), lag + 100, lag + 110);

        await cluster.StartAsync(old);
        await UntilAsync(async () => (await group.GetPeersAsync()).All(static peer => peer.Lag == 0));

        async Task<long> LagAsync() => (long)(await StatusAsync(cluster, next, "filter=g01"))["selected"]!["lag"]!;
    }

    [SimulatedFact]
    public async Task Probes_are_not_failed_calls_and_a_refused_read_is_one()
    {
        await using HostCluster cluster = await StartAsync(groups: 1, static engine => engine.AddLocks()
            .AddDistributedCache().AddDataProtectionKeys().AddDocument("notes").AddShardedStore());
        await StopMajorityAsync(cluster);
        for (int second = 0; second < 30; second++)
        {
            _ = await cluster.CheckAsync(1, "ready");
            _ = await StatusAsync(cluster, 1);
            await Ambient.Delay(1000);
        }

        Assert.Equal(0, Failures());
        Assert.False((await GroupOf(cluster, 1).ReadAsync(Read.Linearizable)).IsGranted);
        Assert.Equal(1, Failures());

        long Failures() => cluster[1].GetRequiredService<Engine>().Host.Shards.ToArray()
            .Sum(static shard => shard.Loop.Shard.Monitor!.Failures);
    }

    [SimulatedFact]
    public async Task Lost_replicas_come_before_the_groups_that_they_stall()
    {
        await using HostCluster cluster = await StartAsync(groups: 5);
        await StopMajorityAsync(cluster);
        JsonNode status = null!;
        await UntilAsync(async () => (status = await StatusAsync(cluster, 1))["engine"]!["problems"]!.AsArray()
            is [_, _, var groups] && $"{groups}".Contains("no quorum", StringComparison.Ordinal));

        Assert.Matches(
            "^replica 2 is unreachable.*\nreplica 3 is unreachable.*\n5 groups [(]g01, g02, g03, …[)]: no quorum",
            string.Join('\n', status["engine"]!["problems"]!.AsArray()));
        Assert.Equal("""[{"replica":0,"groups":5}]""", status["leaders"]!.ToJsonString());
        Assert.Matches(
            "^replica 2 is unreachable.*; g05: no quorum", (await cluster.CheckAsync(1, "ready")).Description);
    }

    /// <summary>Starts three hosts with their dashboards, and with the groups g01, g02 and so on.</summary>
    internal static async Task<HostCluster> StartAsync(int groups, Action<CoreEngineBuilder>? add = null)
    {
        var cluster = new HostCluster(3, engine =>
        {
            Enumerable.Range(1, groups).ToList().ForEach(i => engine.AddGroup<Tally>($"g{i:00}"));
            add?.Invoke(engine);
        })
        {
            Map = static app => app.MapCoreEngineDashboard().AllowAnonymous(),
        };
        cluster.Settings["ProposalTimeout"] = null;
        await cluster.StartAllAsync();
        return cluster;
    }

    internal static async Task StopMajorityAsync(HostCluster cluster)
    {
        await cluster.StopAsync(2);
        await cluster.StopAsync(3);
    }

    /// <returns>The leader of g01 that was stopped, and its successor.</returns>
    internal static async Task<(int Old, int Next)> WriteAndStopLeaderAsync(HostCluster cluster)
    {
        await WriteAsync(cluster, 1, 500);
        int old = await LeaderAmongAsync([1, 2, 3]);
        await cluster.StopAsync(old);
        return (old, await LeaderAmongAsync([.. Enumerable.Range(1, 3).Except([old])]));

        async Task<int> LeaderAmongAsync(int[] replicas)
        {
            int leader = 0;
            await UntilAsync(
                () => (leader = Array.Find(replicas, id => GroupOf(cluster, id).Status.Role == "Leader")) != 0);
            return leader;
        }
    }

    private static Group GroupOf(HostCluster cluster, int replica) =>
        cluster[replica].GetRequiredKeyedService<Group>("g01");

    private static Task<CommandResult<Total>[]> WriteAsync(HostCluster cluster, int replica, int entries)
    {
        IGroup<Tally> group = cluster[replica].GetRequiredKeyedService<IGroup<Tally>>("g01");
        return Task.WhenAll(Enumerable.Range(0, entries)
            .Select(_ => HostCluster.CommitAsync(key => group.ProposeAsync(new Add("a", 1), key))));
    }

    private static async Task<JsonNode> StatusAsync(HostCluster cluster, int replica, string query = "")
    {
        using HttpClient http = cluster.CreateClient(replica);
        return JsonNode.Parse(await http.GetStringAsync(new Uri($"coreengine?format=json&{query}", UriKind.Relative)))!;
    }
}
