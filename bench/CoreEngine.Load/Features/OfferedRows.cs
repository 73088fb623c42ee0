using System.Globalization;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using CoreEngine.Load.Open;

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
    internal static async Task RunAsync(FeatureRun run, CancellationToken cancellationToken)
    {
        foreach (int micros in GatherMicros)
        {
            await RunAsync(run, micros, cancellationToken);
        }
    }

    private static async Task RunAsync(FeatureRun run, int gatherMicros, CancellationToken cancellationToken)
    {
        string home = Path.Combine(run.Directory, $"gathering-{gatherMicros}");
        var shape = new ReplicaShape { GatherMicros = gatherMicros };
        await using LoadCluster cluster = LoadCluster.Start(home, OpenShape.PlacesMax * (Payload + 64L), shape);
        await cluster.ReadyAsync(cancellationToken);
        uint number = 0;
        await Warming.RunAsync(cluster, Payload, WarmSeconds, () => ++number, cancellationToken);
        (ReplicaProcess leader, ProcessStatus status) = await cluster.LeaderAsync(cancellationToken);
        run.Print(gatherMicros == 0
            ? $"engine:  {status.Backends}; durability {status.Durability}"
            : $"with a batch delay of {gatherMicros / 1000} ms (GatherFor):");
        foreach (double share in Shares)
        {
            var before = MachineCosts.Read(device: null);
            OpenRun open = await OpenRows.RunAsync(
                leader, share * run.Size, ++number, run.Seconds, cancellationToken);
            MachineRates machine = MachineCosts.Read(device: null).Since(before);
            run.Print(string.Create(
                CultureInfo.InvariantCulture,
                $"  {open.Line}; {machine.BusyNs / 1e9:N2} cores busy, "
                + $"steal time {machine.StoppedShare:P0}"));
        }

        if (await cluster.CompareAsync(cancellationToken) is { } difference)
        {
            throw new IOException(difference);
        }
    }
}
