using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Load.Cluster;
using CoreEngine.Load.Resp;

namespace CoreEngine.Load.Peers;

/// <summary>
/// The same load on etcd and here, one cluster after the other within each repetition: same payload, same number under
/// way, same durability, three members on one machine and one disk.
/// </summary>
internal sealed class PeerRun(PeerSettings settings, Action<string> progress)
{
    internal const string Etcd = "etcd";
    internal const string Served = "coreengine-resp";
    internal const string Embedded = "coreengine";

    private const int WarmOutstanding = 64;

    private static readonly string[] Layers = [Etcd, Served, Embedded];

    private readonly Dictionary<RowKey, Row> _rows = [];
    private uint _run;

    internal IEnumerable<Row> Rows => _rows.Values
        .OrderBy(static row => row.Key.Payload)
        .ThenBy(static row => row.Key.Outstanding)
        .ThenBy(static row => Array.IndexOf(Layers, row.Key.Layer));

    /// <summary>What else the machine did meanwhile.</summary>
    internal string Others { get; private set; } = "";

    internal async Task RunAsync(CancellationToken cancellationToken)
    {
        MachineLoad before = MachineLoad.Read();
        Directory.CreateDirectory(settings.Directory);
        try
        {
            for (int repetition = 1; repetition <= settings.Repetitions; repetition++)
            {
                progress($"repetition {repetition} of {settings.Repetitions}");
                await EtcdAsync(cancellationToken);
                await ServedAsync(cancellationToken);
                await EmbeddedAsync(cancellationToken);
            }
        }
        finally
        {
            Directory.Delete(settings.Directory, recursive: true);
            Others = MachineLoad.Read().OthersSince(before);
        }
    }

    /// <summary>One line per load: both sides, and their ratio.</summary>
    internal IEnumerable<string> Comparisons()
    {
        foreach ((int payload, int outstanding) in Loads())
        {
            Row etcd = _rows[new RowKey(Etcd, payload, outstanding)];
            Row served = _rows[new RowKey(Served, payload, outstanding)];
            Row embedded = _rows[new RowKey(Embedded, payload, outstanding)];
            yield return string.Create(
                CultureInfo.InvariantCulture,
                $"{payload,5} B, {outstanding,6:N0} in flight: etcd {etcd.Rate,9:N0}/s p50 {etcd.P50Us,9:N0} us | "
                + $"served over RESP {served.Rate,9:N0}/s ({served.Rate / etcd.Rate:N1} x) "
                + $"p50 {served.P50Us,7:N0} us | "
                + $"embedded {embedded.Rate,9:N0}/s ({embedded.Rate / etcd.Rate:N1} x) p50 {embedded.P50Us,7:N0} us");
        }
    }

    private IEnumerable<(int Payload, int Outstanding)> Loads() =>
        settings.Payloads.SelectMany(payload => settings.Outstanding.Select(outstanding => (payload, outstanding)));

    private async Task EtcdAsync(CancellationToken cancellationToken)
    {
        await using var cluster = new EtcdCluster(Path.Combine(settings.Directory, "etcd"));
        await cluster.StartAsync(settings.EtcdProgram, cancellationToken);
        double warm = settings.WarmSeconds;

        // The client's own code must be hot before the first row: its cost would be etcd's.
        var first = new RowKey(Etcd, settings.Payloads[0], WarmOutstanding);
        _ = await cluster.MeasureAsync(first, warm, settings.WarmSeconds, cancellationToken);
        foreach ((int payload, int outstanding) in Loads())
        {
            var key = new RowKey(Etcd, payload, outstanding);
            Add(key, await cluster.MeasureAsync(key, warm, settings.Seconds, cancellationToken));
            warm = settings.WarmSeconds / 2;
        }
    }

    private async Task ServedAsync(CancellationToken cancellationToken)
    {
        await using var cluster = new RespCluster(Path.Combine(settings.Directory, "resp"));
        await cluster.StartAsync(settings.RespTool, cancellationToken);
        double warm = settings.WarmSeconds;
        foreach ((int payload, int outstanding) in Loads())
        {
            var key = new RowKey(Served, payload, outstanding);
            Add(key, cluster.Measure(key, warm, settings.Seconds, cancellationToken));
            warm = settings.WarmSeconds / 2;
        }
    }

    private async Task EmbeddedAsync(CancellationToken cancellationToken)
    {
        string home = Path.Combine(settings.Directory, "cluster");
        long pendingBytesMax = settings.Outstanding.Max() * (settings.Payloads.Max() + 64L);
        await using LoadCluster cluster = LoadCluster.Start(home, pendingBytesMax);
        await cluster.ReadyAsync(cancellationToken);
        await Warming.RunAsync(cluster, 16, settings.WarmSeconds, () => ++_run, cancellationToken);
        foreach ((int payload, int outstanding) in Loads())
        {
            var command = new ReplicaCommand
            {
                Payload = payload,
                Outstanding = outstanding,
                Run = ++_run,
                WarmSeconds = 0.3,
                Seconds = settings.Seconds,
            };
            Add(
                new RowKey(Embedded, payload, outstanding),
                await ClusterRows.MeasureAsync(cluster, CallForm.Awaited, command, cancellationToken));
        }
    }

    /// <param name="key">As it was asked for: pipelines may round what is under way.</param>
    /// <param name="measurement">Of one repetition.</param>
    private void Add(RowKey key, Measurement measurement)
    {
        if (!_rows.TryGetValue(key, out Row? row))
        {
            row = new Row(key);
            _rows.Add(key, row);
        }

        row.Add(measurement);
        progress($"  {key.Layer,-16} {Report.Line(measurement)}");
    }
}

/// <summary>What a comparison is to do.</summary>
internal sealed record PeerSettings
{
    internal required string Directory { get; init; }

    internal required string EtcdProgram { get; init; }

    /// <summary>The command-line tool that serves RESP.</summary>
    internal required string RespTool { get; init; }

    internal required double Seconds { get; init; }

    internal required int Repetitions { get; init; }

    internal required IReadOnlyList<int> Payloads { get; init; }

    internal required IReadOnlyList<int> Outstanding { get; init; }

    internal double WarmSeconds => double.Min(2, Seconds);
}
