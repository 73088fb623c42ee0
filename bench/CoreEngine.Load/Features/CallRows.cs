using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using CoreEngine.Model;

namespace CoreEngine.Load.Features;

/// <summary>The cluster's 16-byte rows with other kinds of calls.</summary>
internal static class CallRows
{
    private const int Payload = 16;
    private const double WarmSeconds = 1.5;

    private static readonly (CallForm Form, bool IsAtFollower)[] Forms =
        [(CallForm.Awaited, false), (CallForm.Session, false), (CallForm.Awaited, true), (CallForm.Session, true)];

    /// <summary>Every level of durability; Memory shows the cost without fsync.</summary>
    internal static async Task LevelsAsync(FeatureRun run)
    {
        foreach (Durability level in new[] { Durability.QuorumDurable, Durability.LocalDurable, Durability.Memory })
        {
            await using LoadCluster cluster = await run.StartAsync($"level-{level}", new() { Durability = level });
            foreach (int outstanding in new[] { 1, 1024 })
            {
                var key = new RowKey($"cluster-{level.ToString().ToLowerInvariant()}", Payload, outstanding);
                run.Rows.Add(await cluster.MeasureAsync(key, WarmSeconds, run.Seconds));
            }
        }
    }

    /// <summary>Exactly-once commands in client sessions, and callers in a follower's process.</summary>
    internal static async Task SessionsAsync(FeatureRun run)
    {
        await using LoadCluster cluster = await run.StartAsync("sessions", new ReplicaShape());
        foreach (int outstanding in new[] { 1, 64, 1024 })
        {
            foreach ((CallForm form, bool isAtFollower) in Forms)
            {
                RowKey key = ClusterRows.KeyOf(Payload, outstanding, form);
                key = key with { Layer = key.Layer + (isAtFollower ? "-follower" : "") };
                run.Rows.Add(await cluster.MeasureAsync(key, WarmSeconds, run.Seconds, form, isAtFollower));
            }
        }
    }
}
