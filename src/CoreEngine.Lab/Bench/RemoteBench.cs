using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Net;
using System.Threading;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Workload;

namespace CoreEngine.Cli.Bench;

/// <summary>
/// Measures replicas that run elsewhere, as a client: a round trip, closed loops of SETs at the leader, open loops.
/// </summary>
/// <remarks>The replicas' resource usage is not visible to a client, so the rows omit it.</remarks>
internal sealed class RemoteBench(RemoteBenchSettings settings, Action<string> progress)
{
    internal const string ClosedLayer = "remote-resp";
    internal const string PingLayer = "remote-ping";

    private const int ConnectionsMax = 16;
    private const int PerConnection = 16;

    /// <summary>Open-loop rates, as fractions of the best closed-loop rate.</summary>
    private static readonly double[] Shares = [0.05, 0.1, 0.2, 0.35, 0.5, 0.65, 0.8, 0.9, 1.0];

    private readonly RemoteCluster _cluster = new(settings.Peers, settings.Local);
    private readonly RowSet _rows = new(progress);
    private readonly List<OpenRun> _open = [];
    private uint _run;

    internal IEnumerable<Row> Rows => _rows.All
        .OrderByDescending(static row => row.Key.Layer == PingLayer)
        .ThenBy(static row => row.Key.Payload)
        .ThenBy(static row => row.Key.Outstanding);

    internal IReadOnlyList<OpenRun> OpenRuns => _open;

    /// <summary>The replicas as they were before the load.</summary>
    internal IReadOnlyList<RemoteReplica> Replicas { get; private set; } = [];

    internal string Durability { get; private set; } = "";

    /// <summary>What differs between the replicas at the end; null when nothing does.</summary>
    internal string? Difference { get; private set; }

    /// <exception cref="System.IO.IOException">A replica cannot be reached, none leads, or a connection
    /// broke.</exception>
    internal void Run(CancellationToken cancellationToken)
    {
        Replicas = _cluster.AskAll();
        Durability = _cluster.Leader(cancellationToken)["acknowledgement"];
        for (int repetition = 1; repetition <= settings.Repetitions; repetition++)
        {
            IPEndPoint leader = _cluster.Leader(cancellationToken).Address;
            progress($"repetition {repetition} of {settings.Repetitions}, leader at {leader}");
            _rows.Add(Ping(leader, cancellationToken));
            foreach (int payload in settings.Payloads)
            {
                foreach (int outstanding in settings.Outstanding)
                {
                    _rows.Add(Closed(leader, payload, outstanding, cancellationToken));
                }
            }
        }

        if (settings.WithOpenLoops)
        {
            RunOpen(cancellationToken);
        }

        Difference = _cluster.Compare(cancellationToken);
    }

    /// <summary>Measures the network and the server's front end, without the engine.</summary>
    private Measurement Ping(IPEndPoint leader, CancellationToken cancellationToken)
    {
        using var link = RespConnection.Connect(leader, settings.Local);
        var latencies = new Latencies();
        long started = Stopwatch.GetTimestamp();
        double elapsed = 0;
        while (elapsed < settings.Seconds / 3)
        {
            cancellationToken.ThrowIfCancellationRequested();
            long at = Stopwatch.GetTimestamp();
            link.Send("PING");
            _ = link.Read();
            latencies.RecordSince(at);
            elapsed = Stopwatch.GetElapsedTime(started).TotalSeconds;
        }

        Measurement row = Measurement.Of(new RowKey(PingLayer, 0, 1), latencies.Count / elapsed, latencies);
        return row with { WritesPerSecond = -1, Remark = "round trips" };
    }

    private Measurement Closed(IPEndPoint leader, int payload, int outstanding, CancellationToken cancellationToken)
    {
        int connections = int.Clamp(outstanding / PerConnection, 1, ConnectionsMax);
        Action? pin = settings.Pin();
        RespCaller[] callers = [.. Enumerable.Range(0, connections)
            .Select(_ => new RespCaller(leader, payload, outstanding / connections, settings.Local, pin))];
        var key = new RowKey(ClosedLayer, payload, outstanding);
        Measurement row = RespCaller.Measure(
            key, callers, settings.WarmSeconds, settings.Seconds, serverCosts: null, cancellationToken);
        return row with { Durability = Durability };
    }

    private void RunOpen(CancellationToken cancellationToken)
    {
        int payload = settings.Payloads[0];
        double best = Rows.Where(row => row.Key.Layer == ClosedLayer && row.Key.Payload == payload)
            .Max(static row => row.Rate);
        foreach (double share in Shares)
        {
            IPEndPoint leader = _cluster.Leader(cancellationToken).Address;
            var shape = new OpenShape(payload, double.Max(1, share * best), ++_run, Quorum: 0);
            using var load = new RespOpenLoad(leader, shape, settings.Local, settings.Pin());
            OpenRun run = load.Run(settings.WarmSeconds, settings.Seconds, cancellationToken);
            _open.Add(run);
            progress(run.Line);
        }
    }
}
