using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using CoreEngine.Load.Features;
using CoreEngine.Load.Raw;

namespace CoreEngine.Load.Gates;

/// <summary>The rows of the cluster, each kind on a cluster of its own.</summary>
internal sealed class ClusterGates(GateSettings settings, GateSheet sheet, RawDisk disk, PingPong network)
{
    private const int OutstandingMax = 16_384;
    private const int Large = 256;

    private const int ReadsOutstanding = 1024;

    /// <summary>Of the machine that is read from.</summary>
    private const long StateBytes = 1024 * 1024;

    /// <summary>Of each row, before it counts: other ways of calling are compiled then.</summary>
    private const double SettleSeconds = 1;

    /// <summary>Until a group at rest sends nothing any more: see <see cref="EngineOptions.QuiesceAfter"/>.</summary>
    private const double RestSeconds = 2.5;

    /// <summary>A shorter look would see the JIT's threads, which still compile what was hot.</summary>
    private const double IdleSecondsMin = 3;

    private uint _run;
    private bool _isTlsFirst;

    /// <summary>How the engine reached disk and network, last.</summary>
    internal string Backends { get; private set; } = "";

    /// <summary>Rows that wait for the medium.</summary>
    internal async Task DurableAsync(DiskRing ring, CancellationToken cancellationToken)
    {
        await using LoadCluster cluster = await StartAsync(ShapeOf(ring), cancellationToken);
        double floorUs = await LatencyAsync(cluster, ring, cancellationToken);
        Measurement few = await RowAsync(cluster, 16, 64, cancellationToken);
        sheet.Add(GateFigures.Awaited64, ring, few.Rate, few);
        sheet.Add(GateFigures.BoundShare, ring, few.Rate * floorUs / 64e6, few);
        Measurement many = await RowAsync(cluster, 16, OutstandingMax, cancellationToken);
        sheet.Add(GateFigures.Awaited16384, ring, many.Rate, many);
        sheet.Add(GateFigures.MachineCpu, ring, many.Machine.BusyNs / many.Rate, many);
        Measurement tickets = await RowAsync(cluster, 16, OutstandingMax, cancellationToken, CallForm.Ticket);
        sheet.Add(GateFigures.Tickets16384, ring, tickets.Rate, tickets);
        Measurement large = await RowAsync(cluster, Large, 1024, cancellationToken);
        sheet.Add(GateFigures.Large1024, ring, large.Rate, large);
        Measurement largest = await RowAsync(cluster, Large, OutstandingMax, cancellationToken);
        sheet.Add(GateFigures.Large16384, ring, largest.Rate, largest);

        // Behind the largest rows: by now the queues have grown to what a burst needs.
        await SteadyAsync(cluster, ring, cancellationToken);
        await new WriteCounts(sheet).MeasureAsync(cluster, ring, ++_run, cancellationToken);
    }

    /// <summary>The same engine where nothing waits for a medium.</summary>
    internal async Task MemoryAsync(DiskRing ring, CancellationToken cancellationToken)
    {
        ReplicaShape shape = ShapeOf(ring) with { IsInMemory = true };
        await using LoadCluster cluster = await StartAsync(shape, cancellationToken);
        Measurement one = await RowAsync(cluster, 16, 1, cancellationToken);
        sheet.Add(GateFigures.MemoryLatency, ring, one.P50Us, one);
        Measurement inline = await RowAsync(cluster, 16, 1, cancellationToken, CallForm.Inline);
        sheet.Add(GateFigures.InlineMemoryLatency, ring, inline.P50Us, inline);
        Measurement many = await RowAsync(cluster, 16, 1024, cancellationToken);
        sheet.Add(GateFigures.Memory1024, ring, many.Rate, many);
        Measurement tickets = await RowAsync(cluster, 16, OutstandingMax, cancellationToken, CallForm.Ticket);
        sheet.Add(GateFigures.MemoryTickets, ring, tickets.Rate, tickets);
    }

    /// <summary>Reads at the leader beside one writer; then nothing at all.</summary>
    internal async Task ReadsAsync(DiskRing ring, CancellationToken cancellationToken)
    {
        ReplicaShape shape = ShapeOf(ring) with { StateBytes = StateBytes };
        await using LoadCluster cluster = await StartAsync(shape, cancellationToken);
        (ReplicaProcess leader, ProcessStatus status) = await cluster.LeaderAsync(cancellationToken);
        var command = new ReplicaCommand
        {
            Verb = ReplicaVerb.Reads,
            Level = ReadLevel.Linearizable,
            Outstanding = ReadsOutstanding,
            WarmSeconds = settings.WarmSeconds,
            Seconds = settings.Seconds,
        };
        ReplicaRun reads = (await leader.AskAsync(command, cancellationToken)).Run!;
        var key = new RowKey("read-linearizable", 16, ReadsOutstanding);
        sheet.Add(GateFigures.Reads, ring, reads.Rate, Rows.ToMeasurement(key, reads, status.Durability));

        Stretch.Pass(RestSeconds, cancellationToken);
        double seconds = double.Max(IdleSecondsMin, settings.Seconds);
        var rest = new ReplicaCommand { Verb = ReplicaVerb.Idle, Seconds = seconds };
        ReplicaReply[] idle = await Task.WhenAll(
            cluster.Members.Select(member => member.AskAsync(rest, cancellationToken)));
        sheet.Add(GateFigures.Idle, ring, idle.Max(static reply => reply.Idle!.CpuPercent));
    }

    /// <summary>TLS against plaintext, on two clusters that differ in nothing else.</summary>
    internal async Task TlsAsync(DiskRing ring, CancellationToken cancellationToken)
    {
        await using var rows = new TlsRows(settings.Directory, ShapeOf(ring), settings.Seconds);
        _ = await rows.WarmAsync(cancellationToken);
        TlsPair loaded = await rows.MeasureAsync(TlsRows.InFlight, _isTlsFirst, cancellationToken);
        TlsPair single = await rows.MeasureAsync(1, _isTlsFirst, cancellationToken);
        _isTlsFirst = !_isTlsFirst;
        sheet.Add(GateFigures.TlsRate, ring, loaded.RatioOf(static row => row.Rate), loaded.Plaintext, loaded.Tls);
        sheet.Add(GateFigures.TlsTail, ring, loaded.RatioOf(static row => row.P99Us), loaded.Plaintext, loaded.Tls);
        sheet.Add(GateFigures.TlsLatency, ring, single.RatioOf(static row => row.P50Us), single.Plaintext, single.Tls);
    }

    /// <summary>One at a time, between two looks at what a round trip and a write cost just now.</summary>
    /// <returns>That cost, in microseconds.</returns>
    private async Task<double> LatencyAsync(LoadCluster cluster, DiskRing ring, CancellationToken cancellationToken)
    {
        double half = settings.RawSeconds / 2;
        Measurement tripBefore = network.Measure(half, cancellationToken);
        Measurement threeBefore = disk.Measure(3, half, cancellationToken);
        Measurement one = await RowAsync(cluster, 16, 1, cancellationToken);
        Measurement inline = await RowAsync(cluster, 16, 1, cancellationToken, CallForm.Inline);
        Measurement tripAfter = network.Measure(half, cancellationToken);
        Measurement threeAfter = disk.Measure(3, half, cancellationToken);
        double trip = (tripBefore.P50Us + tripAfter.P50Us) / 2;
        double three = (threeBefore.P50Us + threeAfter.P50Us) / 2;
        sheet.Add(GateFigures.LatencyRatio, ring, one.P50Us / (trip + three), one);
        sheet.Cell(GateFigures.LatencyRatio, ring).Note($"{one.P50Us:N0} us / ({trip:N1} + {three:N0} us)");
        sheet.Add(GateFigures.InlineLatencyRatio, ring, inline.P50Us / (trip + three), inline);
        sheet.Cell(GateFigures.InlineLatencyRatio, ring).Note($"{inline.P50Us:N0} us");
        return trip + three;
    }

    /// <summary>The throughput row, long enough to show a collection.</summary>
    private async Task SteadyAsync(LoadCluster cluster, DiskRing ring, CancellationToken cancellationToken)
    {
        Measurement steady = await RowAsync(
            cluster, 16, 1024, cancellationToken, seconds: settings.SteadySeconds);
        sheet.Add(GateFigures.Awaited1024, ring, steady.Rate, steady);
        sheet.Add(GateFigures.Tail1024, ring, steady.P99Us / 1000, steady);
        sheet.Add(GateFigures.TailRatio, ring, steady.P99Us / steady.P50Us, steady);
        double bytes = double.Max(steady.BytesPerOp, steady.FollowerBytesPerOp);
        sheet.Add(GateFigures.Allocated, ring, bytes, steady);
        sheet.Add(GateFigures.Collections, ring, steady.Collections, steady);
        sheet.Cell(GateFigures.Collections, ring).Note($"in {settings.SteadySeconds:0.##} s");
        sheet.Notes.Add(
            $"{ring}: 16 B awaited, 1,024 outstanding: {steady.Rate:N0}/s by {steady.WritesPerSecond:N0} durable "
            + "writes/s of three replicas as the engine counts them; the kernel counts "
            + $"{steady.Machine.DeviceWrites:N0} writes/s and {steady.Machine.DeviceFlushes:N0} flushes/s "
            + $"of the device ({cluster.Device ?? "none"})");
    }

    private ReplicaShape ShapeOf(DiskRing ring) => new()
    {
        Ring = ring,
        Transport = ring == DiskRing.Portable ? PeerTransport.Pipelines : settings.Transport,
    };

    private async Task<LoadCluster> StartAsync(ReplicaShape shape, CancellationToken cancellationToken)
    {
        string home = Path.Combine(settings.Directory, "cluster");
        var cluster = LoadCluster.Start(home, OutstandingMax * (Large + 64L), shape);
        bool isReady = false;
        try
        {
            await cluster.ReadyAsync(cancellationToken);
            Backends = (await cluster.LeaderAsync(cancellationToken)).Status.Backends;
            await Warming.RunAsync(cluster, 16, settings.WarmSeconds, () => ++_run, cancellationToken);
            await Warming.OutgrowAsync(cluster, settings.WarmSeconds, () => ++_run, cancellationToken);
            isReady = true;
            return cluster;
        }
        finally
        {
            if (!isReady)
            {
                await cluster.DisposeAsync();
            }
        }
    }

    private Task<Measurement> RowAsync(
        LoadCluster cluster,
        int payload,
        int outstanding,
        CancellationToken cancellationToken,
        CallForm form = CallForm.Awaited,
        double? seconds = null)
    {
        var command = new ReplicaCommand
        {
            Payload = payload,
            Outstanding = outstanding,
            Run = ++_run,
            WarmSeconds = SettleSeconds,
            Seconds = seconds ?? settings.Seconds,
        };
        return ClusterRows.MeasureAsync(cluster, form, command, cancellationToken);
    }
}
