using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.IO.Fabric;
using CoreEngine.Load.Fabric;
using CoreEngine.Load.Log;
using CoreEngine.Load.Raw;

namespace CoreEngine.Load.Gates;

/// <summary>
/// Measures the whole table, repetition by repetition and ring by ring, because a disk drifts within the hour.
/// </summary>
internal sealed class GateRun(BenchRun run, GateSettings settings, GateSheet sheet)
{
    /// <summary>What else the machine did meanwhile, for people.</summary>
    internal string Others { get; private set; } = "";

    /// <summary>How the engine reached disk and network, last.</summary>
    internal string Backends { get; private set; } = "";

    internal async Task RunAsync()
    {
        using var disk = new RawDisk(run.PathOf("raw"));
        using var network = new PingPong();
        var append = new AppendGates(run, settings, sheet, disk);
        var cluster = new ClusterGates(run, settings, sheet, disk, network);
        for (int repetition = 1; repetition <= settings.Repetitions; repetition++)
        {
            foreach (DiskRing ring in settings.Rings)
            {
                BenchRun.Progress($"repetition {repetition} of {settings.Repetitions}, {ring}");
                await MeasureAsync(append, cluster, network, ring);
                sheet.EndRepetition(ring);
            }
        }

        (Backends, Others) = (cluster.Backends, run.Others);
    }

    private async Task MeasureAsync(AppendGates append, ClusterGates cluster, PingPong network, DiskRing ring)
    {
        await TryAsync(
            ring,
            () => Done(() => append.Measure(ring)),
            GateFigures.AppendLatency,
            GateFigures.AppendRate,
            GateFigures.AppendBandwidth,
            GateFigures.GrowthBandwidth);
        if (settings.IsLogOnly)
        {
            return;
        }

        await TryAsync(
            ring,
            () => cluster.DurableAsync(ring),
            GateFigures.LatencyRatio,
            GateFigures.Awaited64,
            GateFigures.BoundShare,
            GateFigures.Awaited1024,
            GateFigures.Tail1024,
            GateFigures.TailRatio,
            GateFigures.Awaited16384,
            GateFigures.Tickets16384,
            GateFigures.Large1024,
            GateFigures.Large16384,
            GateFigures.MachineCpu,
            GateFigures.Allocated,
            GateFigures.Collections);
        await TryAsync(
            ring,
            () => cluster.MemoryAsync(ring),
            GateFigures.Memory1024,
            GateFigures.MemoryTickets,
            GateFigures.MemoryLatency);
        await TryAsync(ring, () => cluster.ReadsAsync(ring), GateFigures.Reads, GateFigures.Idle);
        await TryAsync(ring, () => Done(() => MeasureScan(ring)), GateFigures.Scan);
        if (ring != DiskRing.Portable)
        {
            await MeasureRingOnlyAsync(cluster, network, ring);
        }
    }

    private async Task MeasureRingOnlyAsync(ClusterGates cluster, PingPong network, DiskRing ring)
    {
        await TryAsync(ring, () => Done(() => MeasureTrip(network, ring)), GateFigures.RoundTrip);
        await TryAsync(ring, () => Done(() => MeasureFabric(ring)), GateFigures.FabricTrip);
        await TryAsync(
            ring,
            () => cluster.TlsAsync(ring),
            GateFigures.TlsRate,
            GateFigures.TlsTail,
            GateFigures.TlsLatency);
        await TryAsync(
            ring,
            () => cluster.GroupsAsync(ring),
            GateFigures.GroupsRate,
            GateFigures.GroupsElections,
            GateFigures.GroupsAllocated,
            GateFigures.MostGroupsRate);
    }

    /// <summary>What cannot be measured is said in its rows; the others are measured all the same.</summary>
    private async Task TryAsync(DiskRing ring, Func<Task> measure, params GateFigure[] figures)
    {
        try
        {
            await measure();
        }
        catch (Exception error) when (error is IOException or EngineOpenException)
        {
            BenchRun.Progress($"  failed: {error.Message}");
            sheet.Fail(ring, FirstLines(error.Message), figures);
        }

        foreach (GateFigure figure in figures)
        {
            BenchRun.Progress($"  {GateReport.Line(sheet.Cell(figure, ring))}");
        }
    }

    private static Task Done(Action measure)
    {
        measure();
        return Task.CompletedTask;
    }

    /// <summary>What went wrong, without the trace behind it.</summary>
    private static string FirstLines(string message) =>
        string.Join(" ", message.Split('\n', StringSplitOptions.TrimEntries).Take(2));

    private void MeasureTrip(PingPong network, DiskRing ring)
    {
        Measurement blocking = network.Measure(settings.RawSeconds, run.Stop);
        Measurement trip = TransportPing.Measure(
            PeerTransport.IoUring, run.PathOf("trip"), settings.RawSeconds, run.Stop);
        sheet.Add(GateFigures.RoundTrip, ring, trip.P50Us / blocking.P50Us, blocking, trip)
            .Note($"{trip.P50Us:N1} us / {blocking.P50Us:N1} us");
    }

    /// <summary>No ring is in it: measured beside one of them, so once in a repetition.</summary>
    /// <exception cref="IOException">libfabric is not to be had, or the two ends do not link.</exception>
    private void MeasureFabric(DiskRing ring)
    {
        using FabricRoundTrip fabric = OpenFabric();
        Measurement trip = fabric.Measure(settings.RawSeconds, run.Stop);

        // Alone: beside a trip of a microsecond the loop's own clock counts, and Little's law would complain of it.
        sheet.Add(GateFigures.FabricTrip, ring, trip.P50Us);
    }

    private static FabricRoundTrip OpenFabric()
    {
        try
        {
            return new FabricRoundTrip(FabricOptions.SharedMemory, PingPong.MessageBytes);
        }
        catch (InvalidOperationException error)
        {
            throw new IOException(error.Message, error);
        }
    }

    private void MeasureScan(DiskRing ring)
    {
        string directory = run.PathOf("scan");
        try
        {
            var scan = LogScan.Measure(directory, ring, settings.ScanBytes, run.Stop);
            sheet.Add(GateFigures.Scan, ring, scan.BytesPerCore / 1e9).Note(
                $"{scan.Bytes / 1e9:N2} GB in {scan.Seconds:N2} s ({scan.BytesPerSecond / 1e9:N2} GB/s), "
                + $"{scan.CpuSeconds:N2} s of CPU");
        }
        finally
        {
            if (Directory.Exists(directory))
            {
                Directory.Delete(directory, recursive: true);
            }
        }
    }
}
