using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Features;

/// <summary>Reads per second at each level, at the leader and at a follower, beside one writer at the leader.</summary>
internal static class ReadRows
{
    internal const int Outstanding = 1024;
    internal const long StateBytes = 1024 * 1024;
    private const double WarmSeconds = 1;

    private static readonly ReadLevel[] Levels =
        [ReadLevel.Linearizable, ReadLevel.Lease, ReadLevel.Stale, ReadLevel.AtLeast, ReadLevel.Local];

    internal static async Task RunAsync(FeatureRun run)
    {
        var shape = new ReplicaShape { HasLease = true, StateBytes = StateBytes };
        await using LoadCluster cluster = await run.StartAsync("cluster", shape);
        (ReplicaProcess leader, ProcessStatus status) = await cluster.LeaderAsync();

        // One proposal under way at all times: boundaries and stamps move, nothing rests.
        await leader.AskAsync(new ReplicaCommand(ReplicaVerb.Load, Payload: 16, Outstanding: 1));
        foreach (ReplicaProcess replica in new[] { leader, cluster.Besides(leader) })
        {
            string place = replica == leader ? "leader" : "follower";

            // A lease is the leader's own: a follower has none to read by.
            ReadLevel[] levels = [.. Levels.Where(level => replica == leader || level != ReadLevel.Lease)];
            foreach (ReadLevel level in levels)
            {
                await ReadAsync(replica, level, WarmSeconds / 2, WarmSeconds);
            }

            foreach (ReadLevel level in levels)
            {
                ReplicaRun reads = await ReadAsync(replica, level, WarmSeconds / 2, run.Seconds);
                string name = $"read-{level.ToString().ToLowerInvariant()}@{place}";
                run.Rows.Add(reads.ToMeasurement(new RowKey(name, 16, Outstanding), status.Durability));
            }
        }

        await cluster.LeaderAsync();
    }

    internal static async Task<ReplicaRun> ReadAsync(
        ReplicaProcess replica, ReadLevel level, double warmSeconds, double seconds)
    {
        var command = new ReplicaCommand(ReplicaVerb.Reads, 0, Outstanding, warmSeconds, seconds) { Level = level };
        return (await replica.AskAsync(command)).Run!;
    }
}
