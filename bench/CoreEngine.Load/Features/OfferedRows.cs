using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Features;

/// <summary>Latencies at loads that are offered: a closed loop always asks for the whole machine, and its slowest
/// hundredth waits for whoever else wants some.</summary>
internal static class OfferedRows
{
    private const int Payload = 16;
    private const double WarmSeconds = 3;

    private static readonly double[] Shares = [0.125, 0.25, 0.5, 0.75, 1];

    /// <summary>See <see cref="EngineOptions.GatherFor"/>.</summary>
    private static readonly int[] GatherMicros = [0, 2_000];

    /// <summary>Open loops up to as many proposals a second as the run's size says.</summary>
    internal static async Task RunAsync(FeatureRun run)
    {
        foreach (int micros in GatherMicros)
        {
            await RunAsync(run, micros);
        }
    }

    private static async Task RunAsync(FeatureRun run, int gatherMicros)
    {
        await using LoadCluster cluster = await run.StartAsync(
            $"gathering-{gatherMicros}", new() { GatherMicros = gatherMicros }, OpenShape.PlacesMax * (Payload + 64L));
        await cluster.WarmAsync(Payload, WarmSeconds);
        (ReplicaProcess leader, ProcessStatus status) = await cluster.LeaderAsync();
        run.Print(gatherMicros == 0
            ? $"engine:  {status.Backends}; durability {status.Durability}"
            : $"with a batch delay of {gatherMicros / 1000} ms (GatherFor):");
        foreach (double share in Shares)
        {
            var before = MachineCosts.Read(device: null);
            OpenRun open = await leader.OfferAsync(share * run.Size, run.Seconds);
            MachineRates machine = MachineCosts.Read(device: null).Since(before);
            run.Print($"  {open.Line}; {machine.BusyNs / 1e9:N2} cores busy, steal time {machine.StoppedShare:P0}");
        }

        await cluster.VerifyAsync();
    }
}
