using System.Collections.Generic;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Open;

/// <summary>Latency against offered load: one open loop after the other on one cluster, from little to too
/// much.</summary>
internal static class OpenRows
{
    private const int Payload = 16;

    /// <summary>Shares of what the closed loop reached with 1,024 under way.</summary>
    private static readonly double[] Shares = [0.02, 0.05, 0.1, 0.2, 0.35, 0.5, 0.65, 0.8, 0.9, 1.0, 1.1];

    internal static async Task<List<OpenRun>> RunAsync(BenchRun run, LoadSettings settings, ReplicaShape shape)
    {
        await using LoadCluster cluster = await run.StartAsync("open", shape, OpenShape.PlacesMax * (Payload + 64L));
        await cluster.WarmAsync(Payload, settings.WarmSeconds);
        Measurement full = await cluster.MeasureAsync(
            ClusterRows.KeyOf(Payload, Warming.Outstanding), warmSeconds: 0, settings.Seconds);
        (ReplicaProcess leader, _) = await cluster.LeaderAsync();
        var runs = new List<OpenRun>();
        foreach (double share in Shares)
        {
            runs.Add(await leader.OfferAsync(share * full.Rate, settings.Seconds));
            BenchRun.Progress(runs[^1].Line);
        }

        await cluster.VerifyAsync();
        return runs;
    }
}
