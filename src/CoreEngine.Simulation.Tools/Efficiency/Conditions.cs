using System.Collections.Generic;
using System.Globalization;
using System.Linq;

namespace CoreEngine.Simulation.Efficiency;

/// <summary>What the callers write to.</summary>
internal enum Replicated
{
    Raft,
    HotStuff,
    Document,
}

/// <summary>The links, disks and groups of a <see cref="RealCluster"/>. The engine keeps its default options.</summary>
/// <remarks>A list repeats if it is too short, so one value applies to all.</remarks>
internal sealed record Conditions
{
    public ulong Seed { get; init; } = 1;

    public Replicated Kind { get; init; }

    /// <summary>HotStuff needs at least four.</summary>
    public int Replicas { get; init; } = 3;

    /// <summary>For the pairs 1-2, 1-3, 2-3, 1-4 and so on.</summary>
    public IReadOnlyList<double> RoundTripsMs { get; init; } = [0.2];

    public int JitterPercent { get; init; } = 5;

    public int LossPerMille { get; init; }

    /// <summary>The queue in front of a busy uplink.</summary>
    public int QueueMs { get; init; }

    /// <summary>Throughput by replica, in Mbit/s.</summary>
    public IReadOnlyList<double> UplinksMbit { get; init; } = [10_000];

    /// <summary>The fsync time of each replica.</summary>
    public IReadOnlyList<double> FsyncsMs { get; init; } = [0.5];

    /// <summary>Throughput by replica, in MB/s.</summary>
    public IReadOnlyList<double> DisksMBps { get; init; } = [1000];

    /// <summary>The number of Raft groups. Not for HotStuff.</summary>
    public int Groups { get; init; } = 1;

    /// <summary>Opens a document beside the Raft groups.</summary>
    public bool HasDocument { get => field || Kind == Replicated.Document; init; }

    /// <summary>If not 0, the first group's snapshots are this large, and the log they cover is trimmed.</summary>
    public int SnapshotBytes { get; init; }

    internal double RoundTripMs(uint a, uint b)
    {
        (int low, int high) = ((int)uint.Min(a, b), (int)uint.Max(a, b));
        return a == b ? 0 : RoundTripsMs[(((high - 1) * (high - 2) / 2) + low - 1) % RoundTripsMs.Count];
    }

    internal double UplinkBytesPerSecond(uint replica) => Of(UplinksMbit, replica) * 125_000;

    internal double FsyncMs(uint replica) => Of(FsyncsMs, replica);

    internal double DiskBytesPerSecond(uint replica) => Of(DisksMBps, replica) * 1e6;

    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"{Kind}, {Replicas} replicas, {Groups} groups{(HasDocument ? ", a document" : "")}; round trips "
        + $"{Text(RoundTripsMs)} ms, jitter {JitterPercent}%, loss {LossPerMille / 10.0}%; uplinks "
        + $"{Text(UplinksMbit)} Mbit/s, queue {QueueMs} ms; fsync {Text(FsyncsMs)} ms; disks {Text(DisksMBps)} MB/s; "
        + $"snapshots {SnapshotBytes} bytes");

    private static double Of(IReadOnlyList<double> values, uint replica) => values[(int)(replica - 1) % values.Count];

    private static string Text(IReadOnlyList<double> values) =>
        string.Join('/', values.Select(static value => value.ToString("0.#", CultureInfo.InvariantCulture)));
}
