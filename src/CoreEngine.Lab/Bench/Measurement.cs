using CoreEngine.Cli.Workload;

namespace CoreEngine.Cli.Bench;

/// <summary>Names a row of the table.</summary>
/// <param name="Layer">disk, tcp, tcp-ring, tcp-pipes, log, engine, cluster, cluster-inline,
/// cluster-ticket or cluster-resp.</param>
/// <param name="Payload">Bytes of one operation's payload.</param>
/// <param name="Outstanding">Operations in flight at a time.</param>
internal readonly record struct RowKey(string Layer, int Payload, int Outstanding)
{
    /// <summary>As <c>--only</c> takes it.</summary>
    public override string ToString() => $"{Layer}/{Payload}/{Outstanding}";
}

/// <summary>One repetition of one row.</summary>
internal sealed record Measurement
{
    /// <summary>If pauses affect 1% of operations, they determine the 99th percentile.</summary>
    private const double StoppedShareMax = 0.01;

    internal required RowKey Key { get; init; }

    /// <summary>Operations per second.</summary>
    internal required double Rate { get; init; }

    /// <summary>HotStuff blocks committed per second.</summary>
    internal double BlockRate { get; init; }

    internal required double P50Us { get; init; }

    internal required double P99Us { get; init; }

    internal required double MeanUs { get; init; }

    /// <summary>
    /// Managed bytes per operation in the process that drives the load; negative when it cannot be known.
    /// </summary>
    internal required double BytesPerOp { get; init; }

    /// <summary>Bytes per operation in the follower that allocates most; negative where there is none.</summary>
    internal double FollowerBytesPerOp { get; init; } = -1;

    /// <summary>Bytes per operation in the process that allocates most.</summary>
    internal double WorstBytesPerOp => double.Max(BytesPerOp, FollowerBytesPerOp);

    /// <summary>Garbage collections during the measurement, in all processes that report them.</summary>
    internal int Collections { get; init; }

    /// <summary>CPU microseconds per operation, summed over all processes that do the work.</summary>
    internal required double CpuUsPerOp { get; init; }

    /// <summary>Durable writes per second, summed over all replicas.</summary>
    internal required double WritesPerSecond { get; init; }

    /// <summary>Machine-wide usage during the measurement, including kernel threads.</summary>
    internal MachineRates Machine { get; init; } = MachineRates.Unknown;

    /// <summary>Whether the log added zero-filled segments, so that every byte was written twice.</summary>
    internal bool HasLogGrown { get; init; }

    /// <summary>Describes disturbances: hypervisor pauses or log growth. Empty if there were none.</summary>
    internal string Circumstances
    {
        get
        {
            string stopped = Machine.StoppedShare > StoppedShareMax
                ? $"steal time {Machine.StoppedShare:P0}"
                : "";
            string grown = HasLogGrown ? "the log still grew" : "";
            return stopped.Length > 0 && grown.Length > 0 ? $"{stopped}, {grown}" : stopped + grown;
        }
    }

    /// <summary>What an acknowledged operation survives.</summary>
    internal required string Durability { get; init; }

    /// <summary>By how much the terms of all groups rose under the load.</summary>
    internal long Elections { get; init; }

    internal long Refused { get; init; }

    internal long Unknown { get; init; }

    /// <summary>Context needed to interpret the row, such as the number of connections.</summary>
    internal string Remark { get; init; } = "";

    /// <summary>A violated guarantee that the load detected, or null.</summary>
    internal string? Violation { get; init; }

    /// <summary>Operations in flight by Little's law: rate times mean latency. A large deviation from the stated number
    /// invalidates the row.</summary>
    internal double ConcurrencySeen => Rate * MeanUs / 1e6;

    /// <summary>True when the measured numbers contradict each other by more than 5 %.</summary>
    internal bool ContradictsItself =>
        double.Abs(Key.Outstanding - ConcurrencySeen) > 0.05 * Key.Outstanding;

    /// <summary>A row without disk writes. Costs are per recorded latency, or unknown without a usage.</summary>
    internal static Measurement Of(RowKey key, double rate, Latencies latencies, Usage? usage = null) => new()
    {
        Key = key,
        Rate = rate,
        P50Us = latencies.PercentileUs(0.5),
        P99Us = latencies.PercentileUs(0.99),
        MeanUs = latencies.MeanUs,
        BytesPerOp = (usage?.AllocatedBytes / (double)latencies.Count) ?? -1,
        Collections = usage?.Collections ?? 0,
        CpuUsPerOp = (usage?.CpuUs / latencies.Count) ?? -1,
        WritesPerSecond = 0,
        Durability = "none",
    };
}
