using System;
using System.Collections.Generic;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Open;

/// <summary>Latency against offered load: one open loop after the other on one cluster, from little to too
/// much.</summary>
internal sealed class OpenRows(LoadSettings settings, Action<string> progress)
{
    private const int Payload = 16;

    /// <summary>Shares of what the closed loop reached with 1,024 under way.</summary>
    private static readonly double[] Shares = [0.02, 0.05, 0.1, 0.2, 0.35, 0.5, 0.65, 0.8, 0.9, 1.0, 1.1];

    private uint _run = 2_000_000;

    /// <summary>How the engine reached disk and network.</summary>
    internal string Backends { get; private set; } = "";

    internal async Task<IReadOnlyList<OpenRun>> RunAsync(CancellationToken cancellationToken)
    {
        string home = Path.Combine(settings.Directory, "open");
        var shape = new ReplicaShape
        {
            Ring = settings.Ring,
            Transport = settings.Transport,
            Provider = settings.Provider,
        };
        await using LoadCluster cluster = LoadCluster.Start(home, OpenShape.PlacesMax * (Payload + 64L), shape);
        await cluster.ReadyAsync(cancellationToken);
        await Warming.RunAsync(cluster, Payload, settings.WarmSeconds, () => ++_run, cancellationToken);
        var closed = new ReplicaCommand
        {
            Payload = Payload,
            Outstanding = Warming.Outstanding,
            Run = ++_run,
            Seconds = settings.Seconds,
        };
        Measurement full = await ClusterRows.MeasureAsync(cluster, CallForm.Awaited, closed, cancellationToken);
        (ReplicaProcess leader, ProcessStatus status) = await cluster.LeaderAsync(cancellationToken);
        Backends = status.Backends;
        var runs = new List<OpenRun>();
        foreach (double share in Shares)
        {
            OpenRun run = await RunAsync(leader, share * full.Rate, ++_run, settings.Seconds, cancellationToken);
            runs.Add(run);
            progress(run.Line);
        }

        string? difference = await cluster.CompareAsync(cancellationToken);
        return difference is null ? runs : throw new IOException(difference);
    }

    /// <summary>One open loop at a leader.</summary>
    /// <param name="leader">Its process.</param>
    /// <param name="rate">Proposals offered per second.</param>
    /// <param name="run">Tells its commands from those of others.</param>
    /// <param name="seconds">Measured.</param>
    /// <param name="cancellationToken">Gives up.</param>
    internal static async Task<OpenRun> RunAsync(
        ReplicaProcess leader, double rate, uint run, double seconds, CancellationToken cancellationToken)
    {
        var command = new ReplicaCommand
        {
            Verb = ReplicaVerb.Open,
            Payload = Payload,
            Rate = rate,
            Run = run,
            WarmSeconds = double.Min(0.5, seconds),
            Seconds = seconds,
        };
        await leader.AskAsync(command, cancellationToken);
        return (await leader.ReceiveAsync(cancellationToken)).Open!;
    }
}
