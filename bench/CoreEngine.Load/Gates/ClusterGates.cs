using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using CoreEngine.Load.Features;
using CoreEngine.Load.Raw;

namespace CoreEngine.Load.Gates;

/// <summary>The rows of the cluster, each kind on a cluster of its own.</summary>
internal sealed class ClusterGates(BenchRun run, GateSettings settings, GateSheet sheet, RawDisk disk, PingPong network)
{
    private const int OutstandingMax = 16_384;
    private const int Large = 256;

    /// <summary>Of each row, before it counts: other ways of calling are compiled then.</summary>
    private const double SettleSeconds = 1;

    /// <summary>Until a group at rest sends nothing any more: see <see cref="EngineOptions.QuiesceAfter"/>.</summary>
    private const double RestSeconds = 2.5;

    /// <summary>A shorter look would see the JIT's threads, which still compile what was hot.</summary>
    private const double IdleSecondsMin = 3;

    private bool _isTlsFirst;

    /// <summary>How the engine reached disk and network, last.</summary>
    internal string Backends { get; private set; } = "";

    /// <summary>Rows that wait for the medium.</summary>
    internal async Task DurableAsync(DiskRing ring)
    {
        await using LoadCluster cluster = await StartAsync(ShapeOf(ring));
        await WarmAsync(cluster);
        double floorUs = await LatencyAsync(cluster, ring);
        Measurement few = await RowAsync(cluster, 16, 64);
        sheet.Add(GateFigures.Awaited64, ring, few.Rate, few);
        sheet.Add(GateFigures.BoundShare, ring, few.Rate * floorUs / 64e6, few);
        Measurement many = await RowAsync(cluster, 16, OutstandingMax);
        sheet.Add(GateFigures.Awaited16384, ring, many.Rate, many);
        sheet.Add(GateFigures.MachineCpu, ring, many.Machine.BusyNs / many.Rate, many);
        Measurement tickets = await RowAsync(cluster, 16, OutstandingMax, CallForm.Ticket);
        sheet.Add(GateFigures.Tickets16384, ring, tickets.Rate, tickets);
        Measurement large = await RowAsync(cluster, Large, 1024);
        sheet.Add(GateFigures.Large1024, ring, large.Rate, large);
        Measurement largest = await RowAsync(cluster, Large, OutstandingMax);
        sheet.Add(GateFigures.Large16384, ring, largest.Rate, largest);

        // Behind the largest rows: by now the queues have grown to what a burst needs.
        await SteadyAsync(cluster, ring);
        await new WriteCounts(sheet).MeasureAsync(cluster, ring, run.Stop);
    }

    /// <summary>The same engine where nothing waits for a medium.</summary>
    internal async Task MemoryAsync(DiskRing ring)
    {
        ReplicaShape shape = ShapeOf(ring) with { IsInMemory = true };
        await using LoadCluster cluster = await StartAsync(shape);
        await WarmAsync(cluster);
        Measurement one = await RowAsync(cluster, 16, 1);
        sheet.Add(GateFigures.MemoryLatency, ring, one.P50Us, one);
        Measurement inline = await RowAsync(cluster, 16, 1, CallForm.Inline);
        sheet.Add(GateFigures.InlineMemoryLatency, ring, inline.P50Us, inline);
        Measurement many = await RowAsync(cluster, 16, 1024);
        sheet.Add(GateFigures.Memory1024, ring, many.Rate, many);
        Measurement tickets = await RowAsync(cluster, 16, OutstandingMax, CallForm.Ticket);
        sheet.Add(GateFigures.MemoryTickets, ring, tickets.Rate, tickets);
    }

    /// <summary>Reads at the leader beside one writer; then nothing at all.</summary>
    internal async Task ReadsAsync(DiskRing ring)
    {
        ReplicaShape shape = ShapeOf(ring) with { StateBytes = ReadRows.StateBytes };
        await using LoadCluster cluster = await StartAsync(shape);
        await WarmAsync(cluster);
        (ReplicaProcess leader, ProcessStatus status) = await cluster.LeaderAsync();
        ReplicaRun reads =
            await ReadRows.ReadAsync(leader, ReadLevel.Linearizable, settings.WarmSeconds, settings.Seconds);
        var key = new RowKey("read-linearizable", 16, ReadRows.Outstanding);
        sheet.Add(GateFigures.Reads, ring, reads.Rate, reads.ToMeasurement(key, status.Durability));

        Stretch.Pass(RestSeconds, run.Stop);
        double seconds = double.Max(IdleSecondsMin, settings.Seconds);
        ReplicaReply[] idle = await cluster.AskAllAsync(new ReplicaCommand(ReplicaVerb.Idle, Seconds: seconds));
        sheet.Add(GateFigures.Idle, ring, idle.Max(static reply => reply.Idle!.CpuPercent));
    }

    /// <summary>TLS against plaintext, on two clusters that differ in nothing else.</summary>
    internal async Task TlsAsync(DiskRing ring)
    {
        await using LoadCluster plaintext = await run.StartAsync("plaintext", ShapeOf(ring));
        await using LoadCluster tls = await run.StartAsync("tls", ShapeOf(ring) with { IsTls = true });
        await TlsRows.WarmAsync([plaintext, tls], settings.Seconds);

        // The order alternates between repetitions, so that drift favours neither.
        LoadCluster[] both = _isTlsFirst ? [tls, plaintext] : [plaintext, tls];
        _isTlsFirst = !_isTlsFirst;
        var loaded = await TlsRows.CompareAsync(both, TlsRows.InFlight, 1, settings.Seconds, new RowSet(), run.Stop);
        var single = await TlsRows.CompareAsync(both, 1, 1, settings.Seconds, new RowSet(), run.Stop);
        Add(GateFigures.TlsRate, loaded, static row => row.Rate);
        Add(GateFigures.TlsTail, loaded, static row => row.P99Us);
        Add(GateFigures.TlsLatency, single, static row => row.P50Us);

        void Add(GateFigure figure, Runner<Measurement> runner, Func<Measurement, double> of)
        {
            (Measurement without, Measurement with) = (runner[TlsRows.Plaintext][0], runner[TlsRows.Tls][0]);
            sheet.Add(figure, ring, of(with) / of(without), without, with);
        }
    }

    /// <summary>The same load in one group, in 1,000 and in 10,000, each on a cluster of its own.</summary>
    internal async Task GroupsAsync(DiskRing ring)
    {
        Measurement one = await MeasureAsync(1);
        Measurement many = await MeasureAsync(1_000);
        sheet.Add(GateFigures.GroupsRate, ring, many.Rate / one.Rate, one, many);
        sheet.Add(GateFigures.GroupsElections, ring, many.Elections);
        sheet.Add(GateFigures.GroupsAllocated, ring, many.WorstBytesPerOp);
        Measurement most = await MeasureAsync(10_000);
        sheet.Add(GateFigures.MostGroupsRate, ring, most.Rate / many.Rate, most);

        async Task<Measurement> MeasureAsync(int groups)
        {
            await using LoadCluster cluster = await run.StartAsync("groups", ShapeOf(ring) with { Groups = groups });
            await GroupRows.LeadAsync(cluster);

            // The first row warms the cluster up.
            _ = await GroupRows.MeasureAsync(cluster, settings.WarmSeconds);
            return await GroupRows.MeasureAsync(cluster, settings.Seconds);
        }
    }

    /// <summary>One at a time, between two looks at what a round trip and a write cost just now.</summary>
    /// <returns>That cost, in microseconds.</returns>
    private async Task<double> LatencyAsync(LoadCluster cluster, DiskRing ring)
    {
        double half = settings.RawSeconds / 2;
        Measurement tripBefore = network.Measure(half, run.Stop);
        Measurement threeBefore = disk.Measure(3, half, run.Stop);
        Measurement one = await RowAsync(cluster, 16, 1);
        Measurement inline = await RowAsync(cluster, 16, 1, CallForm.Inline);
        Measurement tripAfter = network.Measure(half, run.Stop);
        Measurement threeAfter = disk.Measure(3, half, run.Stop);
        double trip = (tripBefore.P50Us + tripAfter.P50Us) / 2;
        double three = (threeBefore.P50Us + threeAfter.P50Us) / 2;
        sheet.Add(GateFigures.LatencyRatio, ring, one.P50Us / (trip + three), one)
            .Note($"{one.P50Us:N0} us / ({trip:N1} + {three:N0} us)");
        sheet.Add(GateFigures.InlineLatencyRatio, ring, inline.P50Us / (trip + three), inline)
            .Note($"{inline.P50Us:N0} us");
        return trip + three;
    }

    /// <summary>The throughput row, long enough to show a collection.</summary>
    private async Task SteadyAsync(LoadCluster cluster, DiskRing ring)
    {
        Measurement steady = await RowAsync(cluster, 16, 1024, seconds: settings.SteadySeconds);
        sheet.Add(GateFigures.Awaited1024, ring, steady.Rate, steady);
        sheet.Add(GateFigures.Tail1024, ring, steady.P99Us / 1000, steady);
        sheet.Add(GateFigures.TailRatio, ring, steady.P99Us / steady.P50Us, steady);
        sheet.Add(GateFigures.Allocated, ring, steady.WorstBytesPerOp, steady);
        sheet.Add(GateFigures.Collections, ring, steady.Collections, steady)
            .Note($"in {settings.SteadySeconds:0.##} s");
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

    private Task<LoadCluster> StartAsync(ReplicaShape shape) =>
        run.StartAsync("cluster", shape, OutstandingMax * (Large + 64L));

    private async Task WarmAsync(LoadCluster cluster)
    {
        Backends = (await cluster.LeaderAsync()).Status.Backends;
        await cluster.WarmAsync(16, settings.WarmSeconds);
        await cluster.OutgrowAsync(settings.WarmSeconds);
    }

    private Task<Measurement> RowAsync(
        LoadCluster cluster, int payload, int outstanding, CallForm form = CallForm.Awaited, double? seconds = null) =>
        cluster.MeasureAsync(
            ClusterRows.KeyOf(payload, outstanding, form), SettleSeconds, seconds ?? settings.Seconds, form);
}
