using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Features;

/// <summary>Measures what TLS costs: throughput and tail latency under load, and latency with one caller.</summary>
internal static class TlsRows
{
    internal const int InFlight = 1024;
    internal const string Plaintext = "cluster";
    internal const string Tls = "cluster-tls";
    private const int Payload = 256;

    internal static async Task RunAsync(FeatureRun run)
    {
        await using LoadCluster plaintext = await run.StartAsync("plaintext", new ReplicaShape());
        await using LoadCluster tls = await run.StartAsync("tls", new ReplicaShape { IsTls = true });
        LoadCluster[] both = [plaintext, tls];
        await WarmAsync(both, run.Seconds);
        run.Print($"warming up; {(await tls.LeaderAsync()).Status.Backends}");
        Runner<Measurement> loaded = await CompareAsync(both, InFlight, (int)run.Size, run.Seconds, run.Rows, run.Stop);
        Runner<Measurement> single = await CompareAsync(both, 1, (int)run.Size, run.Seconds, run.Rows, run.Stop);
        Print("rate, 256 B, 1,024 in flight", loaded, static row => row.Rate);
        Print("p99, 256 B, 1,024 in flight", loaded, static row => row.P99Us);
        Print("CPU per write, 256 B, 1,024 in flight", loaded, static row => row.CpuUsPerOp);
        Print("p50, 256 B, one in flight", single, static row => row.P50Us);

        void Print(string name, Runner<Measurement> runner, Func<Measurement, double> figure) =>
            run.Print($"TLS / plaintext {name}: {runner.Ratio(Tls, Plaintext, figure)}");
    }

    internal static async Task WarmAsync(LoadCluster[] both, double seconds)
    {
        foreach (LoadCluster cluster in both)
        {
            await cluster.WarmAsync(Payload, double.Min(2, seconds));
            await cluster.OutgrowAsync(double.Min(2, seconds));
        }
    }

    /// <summary>Measures two clusters that differ only in TLS, as <see cref="Plaintext"/> and <see cref="Tls"/>.
    /// </summary>
    internal static async Task<Runner<Measurement>> CompareAsync(
        LoadCluster[] both, int inFlight, int rounds, double seconds, RowSet rows, CancellationToken stop)
    {
        // A group releases its cache while the other cluster is measured, and refills it under load.
        double warmSeconds = inFlight == 1 ? 0.3 : 1;
        var runner = new Runner<Measurement>(rounds);
        foreach (LoadCluster cluster in both)
        {
            var key = new RowKey(cluster.Shape.IsTls ? Tls : Plaintext, Payload, inFlight);
            runner.Add(key.Layer, async () => rows.Add(await cluster.MeasureAsync(key, warmSeconds, seconds)));
        }

        await runner.RunAsync(stop);
        return runner;
    }
}
