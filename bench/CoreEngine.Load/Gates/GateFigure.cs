using System.Collections.Generic;

namespace CoreEngine.Load.Gates;

/// <summary>A figure of the table. Only ratios and counts have a gate: rates and times depend on the machine.</summary>
/// <param name="Key">Names it in JSON.</param>
/// <param name="Name">For people.</param>
/// <param name="Unit">Of value, gate and stretch.</param>
/// <param name="IsRate">More is better; else less is.</param>
/// <param name="Gate">What it must reach; null if it is only reported.</param>
/// <param name="Stretch">What it shall reach; null for none.</param>
/// <param name="Digits">Digits behind the point.</param>
internal sealed record GateFigure(
    string Key, string Name, string Unit, bool IsRate, double? Gate = null, double? Stretch = null, int Digits = 0)
{
    /// <summary>The gate of the portable ring, where it is another.</summary>
    internal double? PortableGate { get; init; }

    internal double? PortableStretch { get; init; }

    /// <summary>Nothing of the kind is asked of the portable ring.</summary>
    internal bool IsRingOnly { get; init; }

    /// <summary>The figures that it is the quotient of, within a repetition; null if it is measured itself.</summary>
    internal (GateFigure Numerator, GateFigure Denominator)? Quotient { get; private init; }

    internal double? GateOf(DiskRing ring) => ring == DiskRing.Portable ? PortableGate ?? Gate : Gate;

    internal double? StretchOf(DiskRing ring) => ring == DiskRing.Portable ? PortableStretch ?? Stretch : Stretch;

    /// <summary>A ratio of two rates, which must be at least <paramref name="gate"/>.</summary>
    internal GateFigure Over(GateFigure denominator, string key, string name, double gate, double? stretch = null) =>
        new(key, name, "x", IsRate: true, gate, stretch)
        {
            Quotient = (this, denominator),
            IsRingOnly = IsRingOnly || denominator.IsRingOnly,
            Digits = 2,
        };

    /// <summary>Does the value reach the wanted one?</summary>
    internal bool Reaches(double value, double wanted) => IsRate ? value >= wanted : value <= wanted;
}

/// <summary>The figures of the table, in its order.</summary>
internal static class GateFigures
{
    internal static readonly GateFigure AppendLatency = Ratio(
        "append_p50_ratio", "durable append p50 / raw write, one writer", isRate: false, 1.20, 1.10);

    internal static readonly GateFigure AppendRate = Ratio(
        "append_rate_ratio", "durable append rate / raw, 4 in flight", isRate: true, 0.85, 0.95);

    internal static readonly GateFigure AppendBandwidth = Ratio(
        "append_bandwidth_ratio", "durable bandwidth / raw, 256 KiB batches", isRate: true, 0.85, 0.95);

    /// <summary>No old file can be reused, so the file system must allocate every block.</summary>
    internal static readonly GateFigure GrowthBandwidth = Ratio(
        "growth_bandwidth_ratio", "the same while the log only grows", isRate: true, 0.65, 0.8);

    internal static readonly GateFigure LatencyRatio = new(
        "p50_ratio", "p50 at one / (round trip + write of three files)", "x", IsRate: false, 1.4, 1.15, Digits: 2)
    {
        PortableGate = 1.7,
        PortableStretch = 1.4,
    };

    internal static readonly GateFigure InlineLatencyRatio = new(
        "p50_ratio_inline", "the same, resumed on the shard's thread", "x", IsRate: false, 1.4, 1.15, Digits: 2)
    {
        PortableGate = 1.7,
        PortableStretch = 1.4,
    };

    internal static readonly GateFigure Awaited64 = new(
        "awaited_16_64", "16 B awaited, 64 outstanding", "/s", IsRate: true);

    internal static readonly GateFigure Awaited1024 = new(
        "awaited_16_1024", "16 B awaited, 1,024 outstanding", "/s", IsRate: true);

    internal static readonly GateFigure Tail1024 = new(
        "awaited_16_1024_p99", "16 B awaited, 1,024 outstanding: p99", "ms", IsRate: false, Digits: 2);

    internal static readonly GateFigure Awaited16384 = new(
        "awaited_16_16384", "16 B awaited, 16,384 outstanding", "/s", IsRate: true);

    internal static readonly GateFigure Tickets16384 = new(
        "tickets_16_16384", "16 B tickets, 16,384 outstanding", "/s", IsRate: true);

    internal static readonly GateFigure Large1024 = new(
        "awaited_256_1024", "256 B awaited, 1,024 outstanding", "/s", IsRate: true);

    internal static readonly GateFigure Large16384 = new(
        "awaited_256_16384", "256 B awaited, 16,384 outstanding", "/s", IsRate: true);

    internal static readonly GateFigure Memory1024 = new(
        "memory_awaited_16_1024", "in memory: 16 B awaited, 1,024 outstanding", "/s", IsRate: true);

    internal static readonly GateFigure MemoryTickets = new(
        "memory_tickets_16_16384", "in memory: 16 B tickets, 16,384 outstanding", "/s", IsRate: true);

    internal static readonly GateFigure MemoryLatency = new(
        "memory_p50", "in memory: p50 at one outstanding", "us", IsRate: false, Digits: 1);

    internal static readonly GateFigure InlineMemoryLatency = new(
        "memory_p50_inline", "the same, resumed on the shard's thread", "us", IsRate: false, Digits: 1);

    internal static readonly GateFigure MachineCpu = new(
        "machine_ns_per_op", "CPU of the machine per durable 16 B, 16,384 awaited", "ns", IsRate: false);

    /// <summary>The stretch is none at all, to the digits shown: the runtime's own threads are in it.</summary>
    internal static readonly GateFigure Allocated = new(
        "bytes_per_op", "bytes allocated per proposal, worst process", "B", IsRate: false, 1, 0.0005, Digits: 4);

    internal static readonly GateFigure Collections = new(
        "collections", "collections of all processes in the steady row", "", IsRate: false, 0);

    internal static readonly GateFigure Reads = new(
        "linearizable_reads", "linearizable reads, 1,024 outstanding", "/s", IsRate: true);

    internal static readonly GateFigure RoundTrip = new(
        "transport_trip_ratio", "ring transport 64 B round trip / blocking sockets", "x", IsRate: false, 1.35)
    {
        IsRingOnly = true,
        Digits = 2,
    };

    /// <summary>No hand-over between threads is in it: one drives both ends.</summary>
    internal static readonly GateFigure FabricTrip = new(
        "fabric_trip", "fabric transport over shm, 64 B round trip", "us", IsRate: false, Digits: 2)
    {
        IsRingOnly = true,
    };

    internal static readonly GateFigure Scan = new(
        "scan_gb_per_core", "recovery scan per core", "GB/s", IsRate: true, Digits: 2);

    internal static readonly GateFigure Idle = new(
        "idle_cpu_percent", "idle cluster, CPU of a core per replica", "%", IsRate: false, 1, Digits: 2);

    /// <summary>A write takes at least a round trip and an fsync, which bounds the rate.</summary>
    internal static readonly GateFigure BoundShare = Ratio(
        "awaited_16_64_ratio", "64 outstanding / (64 per round trip + write)", isRate: true, 0.35, 0.6);

    internal static readonly GateFigure TailRatio = Ratio(
        "awaited_16_1024_p99_ratio", "1,024 outstanding: p99 / p50", isRate: false, 3, 2);

    internal static readonly GateFigure DurableRatio = Awaited1024.Over(
        Memory1024, "durable_ratio", "durable / in memory, 1,024 outstanding", 0.4, 0.7);

    internal static readonly GateFigure DepthRatio = Awaited16384.Over(
        Awaited1024, "depth_ratio", "16,384 / 1,024 outstanding", 1, 1.5);

    internal static readonly GateFigure TicketRatio = Tickets16384.Over(
        Awaited16384, "tickets_ratio", "tickets / awaited, 16,384 outstanding", 1.5, 2);

    internal static readonly GateFigure LargeRatio = Large1024.Over(
        Awaited1024, "payload_ratio", "256 B / 16 B, 1,024 outstanding", 0.5, 0.67);

    internal static readonly GateFigure ReadRatio = Reads.Over(
        Awaited1024, "reads_ratio", "linearizable reads / writes, 1,024 outstanding", 1.25, 1.67);

    internal static readonly GateFigure TlsRate = RingRatio(
        "tls_rate_ratio", "TLS / plaintext rate, 256 B, 1,024 outstanding", isRate: true, 0.9, 0.95);

    internal static readonly GateFigure TlsTail = RingRatio(
        "tls_p99_ratio", "TLS / plaintext p99, the same row", isRate: false, 1.5, 1.1);

    internal static readonly GateFigure TlsLatency = RingRatio(
        "tls_p50_ratio", "TLS / plaintext p50, one outstanding", isRate: false, 1.15, 1.05);

    internal static readonly GateFigure GroupsRate = RingRatio(
        "groups_1000_ratio", "1,000 groups / one group, 16 B, 1,024 outstanding", isRate: true, 0.2, 0.5);

    internal static readonly GateFigure GroupsElections = new(
        "groups_1000_elections", "elections in that row", "", IsRate: false, 0)
    {
        IsRingOnly = true,
    };

    internal static readonly GateFigure GroupsAllocated = new(
        "groups_1000_bytes_per_op", "bytes allocated per proposal in that row", "B", IsRate: false, 1, Digits: 2)
    {
        IsRingOnly = true,
    };

    internal static readonly GateFigure MostGroupsRate = RingRatio(
        "groups_10000_ratio", "10,000 groups / 1,000 groups", isRate: true, 0.5, 0.9);

    /// <summary>The figures that are judged, then those that are only reported.</summary>
    internal static readonly IReadOnlyList<GateFigure> All =
    [
        AppendLatency, AppendRate, AppendBandwidth, GrowthBandwidth, LatencyRatio, InlineLatencyRatio, RoundTrip,
        BoundShare, TailRatio, DurableRatio, DepthRatio, TicketRatio, LargeRatio, ReadRatio,
        TlsRate, TlsTail, TlsLatency, GroupsRate, GroupsElections, GroupsAllocated, MostGroupsRate,
        Allocated, Collections, Idle,
        Awaited64, Awaited1024, Tail1024, Awaited16384, Tickets16384, Large1024, Large16384, Memory1024, MemoryTickets,
        MemoryLatency, InlineMemoryLatency, MachineCpu, Reads, FabricTrip, Scan,
    ];

    private static GateFigure RingRatio(string key, string name, bool isRate, double gate, double stretch) =>
        Ratio(key, name, isRate, gate, stretch) with { IsRingOnly = true };

    private static GateFigure Ratio(string key, string name, bool isRate, double gate, double stretch) =>
        new(key, name, "x", isRate, gate, stretch, Digits: 2);
}
