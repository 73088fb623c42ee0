using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Features;

/// <summary>The same load on a plaintext cluster and a TLS cluster, one directly after the other.</summary>
internal sealed record TlsPair(Measurement Plaintext, Measurement Tls)
{
    /// <summary>TLS / plaintext.</summary>
    internal double RatioOf(Func<Measurement, double> figure) => figure(Tls) / figure(Plaintext);
}

/// <summary>Measures what TLS costs: throughput and tail latency under load, and latency with one caller.</summary>
internal sealed class TlsRows : IAsyncDisposable
{
    internal const int InFlight = 1024;
    private const int Payload = 256;

    private readonly LoadCluster _plaintext;
    private readonly LoadCluster _tls;
    private readonly double _seconds;
    private uint _workload;

    /// <summary>Starts both clusters, which differ from <paramref name="shape"/> only in TLS.</summary>
    internal TlsRows(string directory, ReplicaShape shape, double seconds)
    {
        _seconds = seconds;
        _plaintext = LoadCluster.Start(Path.Combine(directory, "plaintext"), 0, shape with { IsTls = false });
        _tls = LoadCluster.Start(Path.Combine(directory, "tls"), 0, shape with { IsTls = true });
    }

    internal static async Task RunAsync(FeatureRun run, CancellationToken cancellationToken)
    {
        await using var rows = new TlsRows(run.Directory, new ReplicaShape(), run.Seconds);
        run.Print($"warming up; {await rows.WarmAsync(cancellationToken)}");
        List<TlsPair> loaded = [];
        List<TlsPair> single = [];
        for (int i = 0; i < run.Size; i++)
        {
            foreach ((List<TlsPair> pairs, int inFlight) in new[] { (loaded, InFlight), (single, 1) })
            {
                pairs.Add(await rows.MeasureAsync(inFlight, isTlsFirst: i % 2 == 1, cancellationToken));
                run.Add(pairs[^1].Plaintext);
                run.Add(pairs[^1].Tls);
            }
        }

        Print("rate, 256 B, 1,024 in flight", loaded, static row => row.Rate);
        Print("p99, 256 B, 1,024 in flight", loaded, static row => row.P99Us);
        Print("CPU per write, 256 B, 1,024 in flight", loaded, static row => row.CpuUsPerOp);
        Print("p50, 256 B, one in flight", single, static row => row.P50Us);

        void Print(string name, List<TlsPair> pairs, Func<Measurement, double> figure) =>
            run.Print($"TLS / plaintext {name}: {Ratios.Describe(pairs.Select(pair => pair.RatioOf(figure)))}");
    }

    /// <summary>Warms both clusters up.</summary>
    /// <returns>The backends of the TLS cluster.</returns>
    internal async Task<string> WarmAsync(CancellationToken cancellationToken)
    {
        double seconds = double.Min(2, _seconds);
        foreach (LoadCluster cluster in new[] { _plaintext, _tls })
        {
            await cluster.ReadyAsync(cancellationToken);
            await Warming.RunAsync(cluster, Payload, seconds, () => ++_workload, cancellationToken);
            await Warming.OutgrowAsync(cluster, seconds, () => ++_workload, cancellationToken);
        }

        return (await _tls.LeaderAsync(cancellationToken)).Status.Backends;
    }

    /// <summary>Measures both. Callers alternate the order, so that drift favours neither.</summary>
    internal async Task<TlsPair> MeasureAsync(int inFlight, bool isTlsFirst, CancellationToken cancellationToken)
    {
        Measurement first = await MeasureAsync(isTlsFirst ? _tls : _plaintext, inFlight, cancellationToken);
        Measurement second = await MeasureAsync(isTlsFirst ? _plaintext : _tls, inFlight, cancellationToken);
        return isTlsFirst ? new TlsPair(second, first) : new TlsPair(first, second);
    }

    public async ValueTask DisposeAsync()
    {
        await _plaintext.DisposeAsync();
        await _tls.DisposeAsync();
    }

    private async Task<Measurement> MeasureAsync(LoadCluster cluster, int inFlight, CancellationToken cancellationToken)
    {
        var command = new ReplicaCommand
        {
            Payload = Payload,
            Outstanding = inFlight,
            Run = ++_workload,

            // A group releases its cache while the other cluster is measured, and refills it under load.
            WarmSeconds = inFlight == 1 ? 0.3 : 1,
            Seconds = _seconds,
        };
        Measurement row = await ClusterRows.MeasureAsync(cluster, CallForm.Awaited, command, cancellationToken);
        string layer = LoadSettings.Named(row.Key.Layer, isTls: cluster == _tls, isInMemory: false);
        return row with { Key = row.Key with { Layer = layer } };
    }
}
