using System;
using System.IO;
using System.Linq;
using System.Threading;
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
internal sealed class GateRun(GateSettings settings, GateSheet sheet, Action<string> progress)
{
    /// <summary>What else the machine did meanwhile, for people.</summary>
    internal string Others { get; private set; } = "";

    /// <summary>How the engine reached disk and network, last.</summary>
    internal string Backends { get; private set; } = "";

    internal async Task RunAsync(CancellationToken cancellationToken)
    {
        MachineLoad before = MachineLoad.Read();
        Directory.CreateDirectory(settings.Directory);
        try
        {
            using var disk = new RawDisk(Path.Combine(settings.Directory, "raw"));
            using var network = new PingPong();
            var append = new AppendGates(settings, sheet, disk);
            var cluster = new ClusterGates(settings, sheet, disk, network);
            for (int repetition = 1; repetition <= settings.Repetitions; repetition++)
            {
                foreach (DiskRing ring in settings.Rings)
                {
                    progress($"repetition {repetition} of {settings.Repetitions}, {ring}");
                    await MeasureAsync(append, cluster, network, ring, cancellationToken);
                    sheet.EndRepetition(ring);
                }
            }

            Backends = cluster.Backends;
        }
        finally
        {
            Directory.Delete(settings.Directory, recursive: true);
            Others = MachineLoad.Read().OthersSince(before);
        }
    }

    private async Task MeasureAsync(
        AppendGates append,
        ClusterGates cluster,
        PingPong network,
        DiskRing ring,
        CancellationToken cancellationToken)
    {
        await TryAsync(
            ring,
            () =>
            {
                append.Measure(ring, cancellationToken);
                return Task.CompletedTask;
            },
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
            () => cluster.DurableAsync(ring, cancellationToken),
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
            () => cluster.MemoryAsync(ring, cancellationToken),
            GateFigures.Memory1024,
            GateFigures.MemoryTickets,
            GateFigures.MemoryLatency);
        await TryAsync(
            ring, () => cluster.ReadsAsync(ring, cancellationToken), GateFigures.Reads, GateFigures.Idle);
        await TryAsync(ring, () => ScanAsync(ring, cancellationToken), GateFigures.Scan);
        if (ring != DiskRing.Portable)
        {
            await MeasureRingOnlyAsync(cluster, network, ring, cancellationToken);
        }
    }

    private async Task MeasureRingOnlyAsync(
        ClusterGates cluster, PingPong network, DiskRing ring, CancellationToken cancellationToken)
    {
        await TryAsync(ring, () => TripAsync(network, ring, cancellationToken), GateFigures.RoundTrip);
        await TryAsync(ring, () => FabricAsync(ring, cancellationToken), GateFigures.FabricTrip);
        await TryAsync(
            ring,
            () => cluster.TlsAsync(ring, cancellationToken),
            GateFigures.TlsRate,
            GateFigures.TlsTail,
            GateFigures.TlsLatency);
        await TryAsync(
            ring,
            () => new GroupGates(settings, sheet).MeasureAsync(ring, cancellationToken),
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
            progress($"  failed: {error.Message}");
            sheet.Fail(ring, FirstLines(error.Message), figures);
        }

        foreach (GateFigure figure in figures)
        {
            progress($"  {GateReport.Line(sheet.Cell(figure, ring))}");
        }
    }

    /// <summary>What went wrong, without the trace behind it.</summary>
    private static string FirstLines(string message) =>
        string.Join(" ", message.Split('\n', StringSplitOptions.TrimEntries).Take(2));

    private Task TripAsync(PingPong network, DiskRing ring, CancellationToken cancellationToken)
    {
        Measurement blocking = network.Measure(settings.RawSeconds, cancellationToken);
        Measurement trip = TransportPing.Measure(
            PeerTransport.IoUring,
            Path.Combine(settings.Directory, "trip"),
            settings.RawSeconds,
            cancellationToken);
        sheet.Add(GateFigures.RoundTrip, ring, trip.P50Us / blocking.P50Us, blocking, trip);
        sheet.Cell(GateFigures.RoundTrip, ring).Note($"{trip.P50Us:N1} us / {blocking.P50Us:N1} us");
        return Task.CompletedTask;
    }

    /// <summary>No ring is in it: measured beside one of them, so once in a repetition.</summary>
    /// <exception cref="IOException">libfabric is not to be had, or the two ends do not link.</exception>
    private Task FabricAsync(DiskRing ring, CancellationToken cancellationToken)
    {
        using FabricRoundTrip fabric = OpenFabric();
        Measurement trip = fabric.Measure(settings.RawSeconds, cancellationToken);

        // Alone: beside a trip of a microsecond the loop's own clock counts, and Little's law would complain of it.
        sheet.Add(GateFigures.FabricTrip, ring, trip.P50Us);
        return Task.CompletedTask;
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

    private Task ScanAsync(DiskRing ring, CancellationToken cancellationToken)
    {
        string directory = Path.Combine(settings.Directory, "scan");
        try
        {
            var scan = LogScan.Measure(directory, ring, settings.ScanBytes, cancellationToken);
            sheet.Add(GateFigures.Scan, ring, scan.BytesPerCore / 1e9);
            sheet.Cell(GateFigures.Scan, ring).Note(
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

        return Task.CompletedTask;
    }
}
