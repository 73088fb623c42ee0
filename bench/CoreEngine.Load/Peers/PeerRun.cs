using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using CoreEngine.Load.Resp;

namespace CoreEngine.Load.Peers;

/// <summary>
/// The same load on the peers and here, one cluster after the other within each repetition: same payload, same number
/// in flight, three members on one machine and one disk.
/// </summary>
internal sealed class PeerRun(PeerSettings settings, Action<string> progress)
{
    internal const string Etcd = "etcd";
    internal const string CurrentEtcd = "etcd-current";
    internal const string DotNext = "dotnext";
    internal const string Served = "coreengine-resp";
    internal const string Embedded = "coreengine";

    private const int WarmOutstanding = 64;

    private static readonly string[] Layers = [Etcd, CurrentEtcd, Served, DotNext, Embedded];

    private static readonly (string Ours, string Theirs)[] Compared =
        [(Served, Etcd), (Served, CurrentEtcd), (Embedded, Etcd), (Embedded, DotNext)];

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
                await RepeatAsync(cancellationToken);
            }
        }
        finally
        {
            Directory.Delete(settings.Directory, recursive: true);
            Others = MachineLoad.Read().OthersSince(before);
        }
    }

    /// <summary>The peers that will run, with their versions.</summary>
    /// <exception cref="IOException">An etcd cannot be started.</exception>
    internal IEnumerable<string> Versions() =>
        Layers.Where(layer => layer is Etcd or CurrentEtcd or DotNext && Runs(layer)).Select(NameOf);

    /// <summary>One line per load and pair of rows: the ratio of their rates within a repetition.</summary>
    internal IEnumerable<string> Comparisons() =>
        from load in Loads()
        from pair in Compared
        where Runs(pair.Ours) && Runs(pair.Theirs)
        let ours = _rows[new RowKey(pair.Ours, load.Payload, load.Outstanding)]
        let theirs = _rows[new RowKey(pair.Theirs, load.Payload, load.Outstanding)]
        select string.Create(
            CultureInfo.InvariantCulture,
            $"{NameOf(pair.Ours)} / {NameOf(pair.Theirs)}, {load.Payload:N0} B, {load.Outstanding:N0} in flight: "
            + $"{Ratios.Describe(ours, theirs, static row => row.Rate)}");

    private string NameOf(string layer) => layer switch
    {
        Etcd => $"etcd {EtcdCluster.Version(settings.EtcdProgram)}",
        CurrentEtcd => $"etcd {EtcdCluster.Version(settings.CurrentEtcdProgram!)}",
        DotNext => $"dotNext {DotNextCluster.Version}",
        Served => "served over RESP",
        _ => "embedded",
    };

    private bool Runs(string layer) => layer switch
    {
        Etcd or Served => settings.Peers.Contains(Etcd),
        CurrentEtcd => settings.Peers.Contains(Etcd) && settings.CurrentEtcdProgram is not null,
        DotNext => settings.Peers.Contains(DotNext),
        _ => true,
    };

    private async Task RepeatAsync(CancellationToken cancellationToken)
    {
        foreach (string layer in Layers.Where(Runs))
        {
            await (layer switch
            {
                Etcd => EtcdAsync(layer, settings.EtcdProgram, cancellationToken),
                CurrentEtcd => EtcdAsync(layer, settings.CurrentEtcdProgram!, cancellationToken),
                DotNext => DotNextAsync(cancellationToken),
                Served => ServedAsync(cancellationToken),
                _ => EmbeddedAsync(cancellationToken),
            });
        }
    }

    private IEnumerable<(int Payload, int Outstanding)> Loads() =>
        settings.Payloads.SelectMany(payload => settings.Outstanding.Select(outstanding => (payload, outstanding)));

    private async Task EtcdAsync(string layer, string program, CancellationToken cancellationToken)
    {
        await using var cluster = new EtcdCluster(Path.Combine(settings.Directory, "etcd"));
        await cluster.StartAsync(program, cancellationToken);
        double warm = settings.WarmSeconds;

        // The client's own code must be hot before the first row: its cost would be etcd's.
        var first = new RowKey(layer, settings.Payloads[0], WarmOutstanding);
        _ = await cluster.MeasureAsync(first, warm, settings.WarmSeconds, cancellationToken);
        foreach ((int payload, int outstanding) in Loads())
        {
            var key = new RowKey(layer, payload, outstanding);
            Add(key, await cluster.MeasureAsync(key, warm, settings.Seconds, cancellationToken));
            warm = settings.WarmSeconds / 2;
        }
    }

    private async Task DotNextAsync(CancellationToken cancellationToken)
    {
        await using var cluster = new DotNextCluster(
            Path.Combine(settings.Directory, DotNext), settings.Outstanding.Max());
        var first = new RowKey(DotNext, settings.Payloads[0], settings.Outstanding.Max());
        await JitWarmUp.RunAsync(
            cluster.Processes, () => cluster.MeasureAsync(first, 0, settings.WarmSeconds, cancellationToken));
        foreach ((int payload, int outstanding) in Loads())
        {
            var key = new RowKey(DotNext, payload, outstanding);
            Add(key, await cluster.MeasureAsync(key, settings.WarmSeconds / 2, settings.Seconds, cancellationToken));
        }
    }

    private async Task ServedAsync(CancellationToken cancellationToken)
    {
        await using var cluster = new RespCluster(Path.Combine(settings.Directory, "resp"));
        await cluster.StartAsync(settings.RespTool, cancellationToken);
        var first = new RowKey(Served, settings.Payloads[0], settings.Outstanding.Max());
        await JitWarmUp.RunAsync(
            cluster.Processes,
            () => Task.FromResult(cluster.Measure(first, 0, settings.WarmSeconds, cancellationToken)));
        foreach ((int payload, int outstanding) in Loads())
        {
            var key = new RowKey(Served, payload, outstanding);
            Add(key, cluster.Measure(key, settings.WarmSeconds / 2, settings.Seconds, cancellationToken));
        }
    }

    private async Task EmbeddedAsync(CancellationToken cancellationToken)
    {
        string home = Path.Combine(settings.Directory, "cluster");
        long pendingBytesMax = settings.Outstanding.Max() * (settings.Payloads.Max() + 64L);
        await using LoadCluster cluster = LoadCluster.Start(home, pendingBytesMax);
        await cluster.ReadyAsync(cancellationToken);
        await Warming.RunAsync(cluster, settings.Payloads[0], settings.WarmSeconds, () => ++_run, cancellationToken);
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

    /// <summary>A second, newer etcd; null for none.</summary>
    internal string? CurrentEtcdProgram { get; init; }

    /// <summary>Which of <see cref="PeerRun.Etcd"/> and <see cref="PeerRun.DotNext"/> to run.</summary>
    internal required IReadOnlyList<string> Peers { get; init; }

    /// <summary>The command-line tool that serves RESP.</summary>
    internal required string RespTool { get; init; }

    internal required double Seconds { get; init; }

    internal required int Repetitions { get; init; }

    internal required IReadOnlyList<int> Payloads { get; init; }

    internal required IReadOnlyList<int> Outstanding { get; init; }

    internal double WarmSeconds => double.Min(2, Seconds);
}
