using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Features;

/// <summary>The cluster's row beside two that hosts often need: commands that take effect exactly once, in clients'
/// sessions, and callers in a follower's process.</summary>
internal static class SessionRows
{
    private static readonly (CallForm Form, bool IsAtFollower)[] Forms =
        [(CallForm.Awaited, false), (CallForm.Session, false), (CallForm.Awaited, true), (CallForm.Session, true)];

    internal static async Task RunAsync(FeatureRun run, CancellationToken cancellationToken)
    {
        string home = Path.Combine(run.Directory, "sessions");
        await using LoadCluster cluster = LoadCluster.Start(home, 0, new ReplicaShape());
        await cluster.ReadyAsync(cancellationToken);
        uint number = 0;
        foreach (int outstanding in new[] { 1, 64, 1024 })
        {
            foreach ((CallForm form, bool isAtFollower) in Forms)
            {
                var command = new ReplicaCommand
                {
                    Payload = 16,
                    Outstanding = outstanding,
                    Run = ++number,
                    WarmSeconds = 1.5,
                    Seconds = run.Seconds,
                };
                Measurement measured = await ClusterRows.MeasureAsync(
                    cluster, form, command, cancellationToken, isAtFollower);
                string layer = measured.Key.Layer + (isAtFollower ? "-follower" : "");
                run.Add(measured with { Key = measured.Key with { Layer = layer } });
            }
        }
    }
}
