using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using CoreEngine.Load.Log;
using CoreEngine.Load.Raw;
using CoreEngine.Load.Resp;
using CoreEngine.Threading;

namespace CoreEngine.Load;

/// <summary>
/// Runs all rows: repetition by repetition, raw rows and engine rows side by side, because a disk drifts within the
/// hour.
/// </summary>
internal sealed class LoadRun(LoadSettings settings, Action<string> progress)
{
    /// <summary>Payload of the rows that compare forms of calling: tickets and RESP.</summary>
    private const int ComparedPayload = 16;

    /// <summary>Seconds between the start of a row's load and its measured time, once the processes are warm.</summary>
    private const double SettleSeconds = 0.3;

    private readonly Dictionary<RowKey, Row> _rows = [];
    private uint _run;

    /// <summary>Rows in the order of the table.</summary>
    internal IEnumerable<Row> Rows => _rows.Values
        .OrderBy(static row => LoadSettings.PlaceOf(row.Key.Layer))
        .ThenBy(static row => row.Key.Payload)
        .ThenBy(static row => row.Key.Outstanding);

    /// <summary>How the engine reaches disk and network; empty when no cluster ran.</summary>
    internal string Backends { get; private set; } = "";

    /// <summary>Why no RESP rows were measured; null when they were, or were not asked for.</summary>
    internal string? RespSkipped { get; private set; }

    /// <summary>What else the machine did meanwhile.</summary>
    internal string Others { get; private set; } = "";

    internal async Task RunAsync(CancellationToken cancellationToken)
    {
        MachineLoad before = MachineLoad.Read();
        Directory.CreateDirectory(settings.Directory);
        try
        {
            using var disk = new RawDisk(Path.Combine(settings.Directory, "raw"));
            using RawDisk? memory = settings.WithTwins ? OpenMemory() : null;
            using var network = new PingPong();
            for (int repetition = 1; repetition <= settings.Repetitions; repetition++)
            {
                foreach (int payload in settings.Payloads)
                {
                    progress($"repetition {repetition} of {settings.Repetitions}, payload {payload} B");
                    MeasureRaw(disk, memory, network, cancellationToken);
                    await MeasureLayersAsync(payload, cancellationToken);
                    await MeasureRespAsync(payload, cancellationToken);
                }
            }
        }
        finally
        {
            Directory.Delete(settings.Directory, recursive: true);
            Others = MachineLoad.Read().OthersSince(before);
        }
    }

    /// <summary>The raw rows' twin, the same system calls on files in memory; null where there is no such
    /// place.</summary>
    private RawDisk? OpenMemory()
    {
        string path = $"/dev/shm/coreengine-load-{Environment.ProcessId}";
        if (Directory.Exists("/dev/shm") && Medium.Of(path).IsMemory)
        {
            return new RawDisk(path);
        }

        progress("no disk-memory rows: /dev/shm is not a tmpfs");
        return null;
    }

    private async Task MeasureLayersAsync(int payload, CancellationToken cancellationToken)
    {
        foreach (bool isInMemory in settings.WithTwins ? new[] { false, true } : [false])
        {
            MeasureLog(payload, isInMemory, cancellationToken);
            await MeasureClusterAsync(LoadSettings.EngineLayer, isInMemory, payload, cancellationToken);
            await MeasureClusterAsync("cluster", isInMemory, payload, cancellationToken);
            if (settings.WithTls)
            {
                await MeasureClusterAsync("cluster", isInMemory, payload, cancellationToken, isTls: true);
            }
        }
    }

    private void MeasureRaw(RawDisk disk, RawDisk? memory, PingPong network, CancellationToken cancellationToken)
    {
        foreach (int files in new[] { 1, 3 })
        {
            if (settings.Wants(new RowKey("disk", DurableFile.BlockBytes, files)))
            {
                Add(disk.Measure(files, settings.RawSeconds, cancellationToken));
            }

            if (memory is not null && settings.Wants(new RowKey("disk-memory", DurableFile.BlockBytes, files)))
            {
                Add(memory.Measure(files, settings.RawSeconds, cancellationToken));
            }
        }

        if (settings.Wants(new RowKey("tcp", PingPong.MessageBytes, 1)))
        {
            Add(network.Measure(settings.RawSeconds, cancellationToken));
        }

        foreach (PeerTransport kind in new[] { PeerTransport.IoUring, PeerTransport.Pipelines })
        {
            if (settings.Wants(new RowKey(TransportPing.LayerOf(kind), PingPong.MessageBytes, 1)))
            {
                MeasureTrip(kind, cancellationToken);
            }
        }
    }

    private void MeasureTrip(PeerTransport kind, CancellationToken cancellationToken)
    {
        try
        {
            string directory = Path.Combine(settings.Directory, "trip");
            Add(TransportPing.Measure(kind, directory, settings.RawSeconds, cancellationToken));
        }
        catch (IOException error)
        {
            progress($"no {TransportPing.LayerOf(kind)} row: {error.Message}");
        }
    }

    private void MeasureLog(int payload, bool isInMemory, CancellationToken cancellationToken)
    {
        RowKey[] keys = [.. settings.RowsOf(LoadSettings.Named("log", isInMemory), payload)];
        if (keys.Length == 0)
        {
            return;
        }

        string directory = Path.Combine(settings.Directory, "log");
        using (var log = LogRows.Open(directory, settings.Ring, isInMemory: isInMemory))
        {
            foreach (RowKey key in keys)
            {
                Add(log.Measure(key.Payload, key.Outstanding, settings.LogSeconds, cancellationToken));
            }

            log.Seal();
        }

        Directory.Delete(directory, recursive: true);
    }

    /// <summary>The rows of one kind of cluster.</summary>
    /// <param name="layer">engine (one replica, nobody to talk to) or cluster.</param>
    /// <param name="isInMemory">The twin, which waits for no medium.</param>
    /// <param name="payload">Bytes of a command.</param>
    /// <param name="cancellationToken">Gives up.</param>
    /// <param name="isTls">Links speak TLS, with certificates made for the row.</param>
    private async Task MeasureClusterAsync(
        string layer, bool isInMemory, int payload, CancellationToken cancellationToken, bool isTls = false)
    {
        var rows = settings.RowsOf(LoadSettings.Named(layer, isTls, isInMemory), payload)
            .Select(static key => (Key: key, Form: CallForm.Awaited))
            .ToList();
        if (payload == ComparedPayload)
        {
            rows.AddRange(settings.RowsOf(LoadSettings.Named($"{layer}-inline", isTls, isInMemory), payload)
                .Where(static key => key.Outstanding <= Completions.InlineMax)
                .Select(static key => (key, CallForm.Inline)));
            rows.AddRange(settings.RowsOf(LoadSettings.Named($"{layer}-ticket", isTls, isInMemory), payload)
                .Where(static key => key.Outstanding > 1)
                .Select(static key => (key, CallForm.Ticket)));
        }

        if (rows.Count == 0)
        {
            return;
        }

        int outstandingMax = int.Max(Warming.Outstanding, rows.Max(static row => row.Key.Outstanding));
        long pendingBytesMax = outstandingMax * (payload + 64L);
        string directory = Path.Combine(settings.Directory, "cluster");
        var shape = new ReplicaShape
        {
            Ring = settings.Ring,
            Transport = settings.Transport,
            SpinMicros = settings.SpinMicros,
            GatherMicros = settings.GatherMicros,
            Provider = settings.Provider,
            IsInMemory = isInMemory,
            IsTls = isTls,
        };
        int replicas = layer == LoadSettings.EngineLayer ? 1 : LoadCluster.Replicas;
        await using LoadCluster cluster = LoadCluster.Start(directory, pendingBytesMax, shape, replicas);
        await cluster.ReadyAsync(cancellationToken);
        string backends = (await cluster.LeaderAsync(cancellationToken)).Status.Backends;
        Backends = isInMemory && Backends.Length > 0 ? Backends : backends;
        await Warming.RunAsync(cluster, payload, settings.WarmSeconds, () => ++_run, cancellationToken);
        await Warming.OutgrowAsync(cluster, settings.WarmSeconds, () => ++_run, cancellationToken);
        var command = new ReplicaCommand { Payload = payload, WarmSeconds = SettleSeconds, Seconds = settings.Seconds };
        foreach ((RowKey key, CallForm form) in rows)
        {
            ReplicaCommand measured = command with { Outstanding = key.Outstanding, Run = ++_run };
            Measurement row = await ClusterRows.MeasureAsync(cluster, form, measured, cancellationToken);
            Add(row with { Key = key });
        }
    }

    private async Task MeasureRespAsync(int payload, CancellationToken cancellationToken)
    {
        if (payload != ComparedPayload)
        {
            return;
        }

        RowKey[] keys = [.. settings.RowsOf("cluster-resp", payload)];
        if (keys.Length == 0)
        {
            return;
        }

        if (settings.RespTool is null)
        {
            RespSkipped = "no command-line tool was found beside this one; build it, or name it with --resp PATH";
            return;
        }

        string directory = Path.Combine(settings.Directory, "resp");
        await using var cluster = new RespCluster(directory);
        await cluster.StartAsync(settings.RespTool, cancellationToken);
        double warm = settings.WarmSeconds;
        foreach (RowKey key in keys)
        {
            Add(cluster.Measure(key, warm, settings.RespSeconds, cancellationToken));
            warm = SettleSeconds;
        }
    }

    private void Add(Measurement measurement)
    {
        if (!_rows.TryGetValue(measurement.Key, out Row? row))
        {
            row = new Row(measurement.Key);
            _rows.Add(measurement.Key, row);
        }

        row.Add(measurement);
        progress($"  {Report.Line(measurement)}");
    }
}
