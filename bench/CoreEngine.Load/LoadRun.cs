using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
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
internal sealed class LoadRun(BenchRun run, LoadSettings settings)
{
    /// <summary>Payload of the rows that compare forms of calling: tickets and RESP.</summary>
    private const int ComparedPayload = 16;

    /// <summary>Seconds between the start of a row's load and its measured time, once the processes are warm.</summary>
    private const double SettleSeconds = 0.3;

    private readonly RowSet _rows = new(BenchRun.Progress);

    /// <summary>Rows in the order of the table.</summary>
    internal IEnumerable<Row> Rows => _rows.All
        .OrderBy(static row => LoadSettings.PlaceOf(row.Key.Layer))
        .ThenBy(static row => row.Key.Payload)
        .ThenBy(static row => row.Key.Outstanding);

    /// <summary>How the engine reaches disk and network; empty when no cluster ran.</summary>
    internal string Backends { get; private set; } = "";

    /// <summary>Why no RESP rows were measured; null when they were, or were not asked for.</summary>
    internal string? RespSkipped { get; private set; }

    /// <summary>What else the machine did meanwhile.</summary>
    internal string Others { get; private set; } = "";

    internal async Task RunAsync()
    {
        using var disk = new RawDisk(run.PathOf("raw"));
        using RawDisk? memory = settings.WithTwins ? OpenMemory() : null;
        using var network = new PingPong();
        for (int repetition = 1; repetition <= settings.Repetitions; repetition++)
        {
            foreach (int payload in settings.Payloads)
            {
                BenchRun.Progress($"repetition {repetition} of {settings.Repetitions}, payload {payload} B");
                MeasureRaw(disk, memory, network);
                await MeasureLayersAsync(payload);
                await MeasureRespAsync(payload);
            }
        }

        Others = run.Others;
    }

    /// <summary>The raw rows' twin, the same system calls on files in memory; null where there is no such
    /// place.</summary>
    private static RawDisk? OpenMemory()
    {
        string path = $"/dev/shm/coreengine-load-{Environment.ProcessId}";
        if (Directory.Exists("/dev/shm") && Medium.Of(path).IsMemory)
        {
            return new RawDisk(path);
        }

        BenchRun.Progress("no disk-memory rows: /dev/shm is not a tmpfs");
        return null;
    }

    private async Task MeasureLayersAsync(int payload)
    {
        foreach (bool isInMemory in settings.WithTwins ? new[] { false, true } : [false])
        {
            MeasureLog(payload, isInMemory);
            await MeasureClusterAsync(LoadSettings.EngineLayer, isInMemory, payload);
            await MeasureClusterAsync("cluster", isInMemory, payload);
            if (settings.WithTls)
            {
                await MeasureClusterAsync("cluster", isInMemory, payload, isTls: true);
            }
        }
    }

    private void MeasureRaw(RawDisk disk, RawDisk? memory, PingPong network)
    {
        foreach (int files in new[] { 1, 3 })
        {
            if (settings.Wants(new RowKey("disk", DurableFile.BlockBytes, files)))
            {
                _rows.Add(disk.Measure(files, settings.RawSeconds, run.Stop));
            }

            if (memory is not null && settings.Wants(new RowKey("disk-memory", DurableFile.BlockBytes, files)))
            {
                _rows.Add(memory.Measure(files, settings.RawSeconds, run.Stop));
            }
        }

        if (settings.Wants(new RowKey("tcp", PingPong.MessageBytes, 1)))
        {
            _rows.Add(network.Measure(settings.RawSeconds, run.Stop));
        }

        foreach (PeerTransport kind in new[] { PeerTransport.IoUring, PeerTransport.Pipelines })
        {
            if (settings.Wants(new RowKey(TransportPing.LayerOf(kind), PingPong.MessageBytes, 1)))
            {
                MeasureTrip(kind);
            }
        }
    }

    private void MeasureTrip(PeerTransport kind)
    {
        try
        {
            string directory = run.PathOf("trip");
            _rows.Add(TransportPing.Measure(kind, directory, settings.RawSeconds, run.Stop));
        }
        catch (IOException error)
        {
            BenchRun.Progress($"no {TransportPing.LayerOf(kind)} row: {error.Message}");
        }
    }

    private void MeasureLog(int payload, bool isInMemory)
    {
        RowKey[] keys = [.. settings.RowsOf(LoadSettings.Named("log", isInMemory), payload)];
        if (keys.Length == 0)
        {
            return;
        }

        string directory = run.PathOf("log");
        using (var log = LogRows.Open(directory, settings.Shape.Ring, isInMemory: isInMemory))
        {
            foreach (RowKey key in keys)
            {
                _rows.Add(log.Measure(key.Payload, key.Outstanding, settings.LogSeconds, run.Stop));
            }

            log.Seal();
        }

        Directory.Delete(directory, recursive: true);
    }

    /// <summary>The rows of one kind of cluster.</summary>
    /// <param name="layer">engine (one replica, nobody to talk to) or cluster.</param>
    /// <param name="isInMemory">The twin, which waits for no medium.</param>
    /// <param name="payload">Bytes of a command.</param>
    /// <param name="isTls">Links speak TLS, with certificates made for the row.</param>
    private async Task MeasureClusterAsync(string layer, bool isInMemory, int payload, bool isTls = false)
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
        ReplicaShape shape = settings.Shape with { IsInMemory = isInMemory, IsTls = isTls };
        int replicas = layer == LoadSettings.EngineLayer ? 1 : LoadCluster.Replicas;
        await using LoadCluster cluster = await run.StartAsync("cluster", shape, pendingBytesMax, replicas);
        string backends = (await cluster.LeaderAsync()).Status.Backends;
        Backends = isInMemory && Backends.Length > 0 ? Backends : backends;
        await cluster.WarmAsync(payload, settings.WarmSeconds);
        await cluster.OutgrowAsync(settings.WarmSeconds);
        foreach ((RowKey key, CallForm form) in rows)
        {
            _rows.Add(await cluster.MeasureAsync(key, SettleSeconds, settings.Seconds, form));
        }
    }

    private async Task MeasureRespAsync(int payload)
    {
        RowKey[] keys = [.. settings.RowsOf("cluster-resp", payload)];
        if (payload != ComparedPayload || keys.Length == 0)
        {
            return;
        }

        if (settings.RespTool is null)
        {
            RespSkipped = "no command-line tool was found beside this one; build it, or name it with --resp PATH";
            return;
        }

        using var cluster = new RespCluster(run.PathOf("resp"), settings.RespTool, run.Stop);
        await cluster.StartAsync();
        double warm = settings.WarmSeconds;
        foreach (RowKey key in keys)
        {
            _rows.Add(cluster.Measure(key, warm, settings.RespSeconds));
            warm = SettleSeconds;
        }
    }
}
