using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Nemesis.Cluster;

namespace CoreEngine.Nemesis.Upgrade;

/// <summary>Upgrades all replicas together, from a release that this build refuses as a peer.</summary>
internal static class FullStop
{
    private const string Remedy = "to 0.6.0 first, or stop all replicas and upgrade them together";

    internal static async Task RunAsync(Stage stage, OverwriteLoad overwrites, Action<string> say)
    {
        NemesisCluster cluster = stage.Cluster;
        await overwrites.OutgrowKeptLogAsync();
        await cluster.CallAsync(cluster.Replica(1), ["CE.ADMIN", "SNAPSHOT"]);
        await TryToRollAsync(stage);
        say("an upgraded replica refuses the released ones, which keep serving");

        // The last replica is killed, so that this build also recovers a log that was not closed.
        foreach (ServerProcess replica in cluster.Replicas)
        {
            await (replica == cluster.Replicas[^1] ? replica.KillAsync() : replica.StopCleanlyAsync());
            replica.Tool = null;
        }

        await cluster.StartAllAsync();
        foreach (ServerProcess replica in cluster.Replicas)
        {
            await cluster.CaughtUpAsync(replica);
        }

        await stage.Load.GoesOnAsync();
        say("all replicas run this build");
    }

    /// <summary>Replica 2 dials one peer and is dialed by another, so it refuses in both directions.</summary>
    private static async Task TryToRollAsync(Stage stage)
    {
        ServerProcess early = stage.Cluster.Replica(2);
        await early.StopCleanlyAsync();
        early.Tool = null;
        await early.StartAsync();
        string[] expected = [Remedy, .. stage.Cluster.Others(early).Select(static it => $"replica {it.Replica} runs ")];
        await stage.Cluster.CallAsync(
            early,
            ["CE.ADMIN", "STATUS"],
            status => Array.TrueForAll(expected, text => status.String!.Contains(text, StringComparison.Ordinal)));
        await stage.Cluster.WaitAsync(
            _ => File.ReadLines(early.LogFile).Any(static line =>
                line.Contains("refused: Version", StringComparison.Ordinal)
                && line.Contains(Remedy, StringComparison.Ordinal)),
            "the log does not name the remedy");
        await stage.Load.GoesOnAsync();
    }
}
