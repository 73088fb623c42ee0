using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests.Machines;

/// <summary>An operator's actions on hosted replicas.</summary>
internal static class Fleet
{
    internal static Engine Engine(this HostCluster cluster, int id) => cluster[id].GetRequiredService<Engine>();

    internal static ShardedStore Store(this HostCluster cluster, int id) =>
        cluster[id].GetRequiredService<ShardedStore>();

    internal static IGroup<Tally> Tally(this HostCluster cluster, int id, string name) =>
        cluster[id].GetRequiredKeyedService<IGroup<Tally>>(name);

    internal static async Task StartAsync(this HostCluster cluster, int[] ids, int[] peers, bool joins = false)
    {
        (cluster.Peers, cluster.Settings["Join"]) = (peers, $"{joins}");
        foreach (int id in ids)
        {
            await cluster.StartAsync(id);
        }
    }

    internal static async Task StopAsync(this HostCluster cluster, int[] ids, bool losesDisks = false)
    {
        foreach (int id in ids)
        {
            await cluster.StopAsync(id);
            if (losesDisks)
            {
                Directory.Delete(cluster.DirectoryOf(id), recursive: true);
            }
        }
    }

    internal static Task<ReplicaChangeResult> TryChangeAsync(
        this HostCluster cluster,
        int at,
        int[] add,
        uint[] remove,
        Action<string>? progress = null,
        CancellationToken cancellationToken = default) =>
        cluster.Engine(at).ChangeReplicasAsync(
            [.. add.Select(cluster.PeerOf)], remove, progress is null ? null : new Lines(progress), cancellationToken);

    internal static async Task<List<string>> ChangeAsync(this HostCluster cluster, int at, int[] add, uint[] remove)
    {
        List<string> lines = [];
        ReplicaChangeResult result = await cluster.TryChangeAsync(at, add, remove, lines.Add);
        Assert.True(result.Outcome == Outcome.Committed, string.Join('\n', lines.Append(result.Message)));
        Assert.Null(cluster.Engine(at).PendingReplicaChange);
        return lines;
    }

    internal static uint[] VotersOf(Group group) =>
        [.. group.Members.Members.Where(static it => it.Kind == MemberKind.Voter).Select(static it => it.Replica)];

    internal static async Task<int> CountAsync(this HostCluster cluster, int id, string group) =>
        (int)(await HostCluster.CommitAsync(cluster.Tally(id, group), new Add("n"))).Reply!.Value;

    private sealed class Lines(Action<string> report) : IProgress<string>
    {
        public void Report(string value) => report(value);
    }
}
