using CoreEngine.Cli.Workload;

namespace CoreEngine.Cli.Bench;

/// <summary>Names a row of the table.</summary>
/// <param name="Layer">disk, tcp, tcp-ring, tcp-pipes, log, engine, cluster, cluster-inline,
/// cluster-ticket or cluster-resp.</param>
/// <param name="Payload">Bytes of one operation's payload.</param>
/// <param name="Outstanding">Operations under way at a time.</param>
internal readonly record struct RowKey(string Layer, int Payload, int Outstanding)
{
    /// <summary>As <c>--only</c> takes it.</summary>
    public override string ToString() => $"{Layer}/{Payload}/{Outstanding}";
}

/// <summary>One repetition of one row.</summary>
internal sealed record Measurement
{
    /// <summary>A hundredth of the operations met a pause: the 99th percentile is the pause's.</summary>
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

    /// <summary>The same in the follower that allocates most; negative where there is none.</summary>
    internal double FollowerBytesPerOp { get; init; } = -1;

    /// <summary>The same in the process that allocates most.</summary>
    internal double WorstBytesPerOp => double.Max(BytesPerOp, FollowerBytesPerOp);

    /// <summary>Collections during the measured time, in all processes that can be asked.</summary>
    internal int Collections { get; init; }

    /// <summary>CPU microseconds per operation, summed over all processes that do the work.</summary>
    internal required double CpuUsPerOp { get; init; }

    /// <summary>Durable writes per second, summed over all replicas.</summary>
    internal required double WritesPerSecond { get; init; }

    /// <summary>What the whole machine used meanwhile, the kernel's own threads included.</summary>
    internal MachineRates Machine { get; init; } = MachineRates.Unknown;

    /// <summary>The log has added segments to itself meanwhile, full of zeroes: every byte was written twice.</summary>
    internal bool HasLogGrown { get; init; }

    /// <summary>What else was going on, for people: the machine was stopped by its host, the log grew. Empty when
    /// neither was.</summary>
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

    /// <summary>What must be known to read the row, such as the number of connections.</summary>
    internal string Remark { get; init; } = "";

    /// <summary>A broken promise that the load has noticed; null when all held.</summary>
    internal string? Violation { get; init; }

    /// <summary>
    /// Operations under way by Little's law: rate times mean latency. Far from the stated number, the row lies.
    /// </summary>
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
