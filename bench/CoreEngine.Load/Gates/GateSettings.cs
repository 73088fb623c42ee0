using System.Collections.Generic;

namespace CoreEngine.Load.Gates;

/// <summary>What a run of the table is to do.</summary>
internal sealed record GateSettings
{
    internal required int Repetitions { get; init; }

    /// <summary>Measured seconds of a row.</summary>
    internal required double Seconds { get; init; }

    /// <summary>Measured seconds of the row that must not collect.</summary>
    internal required double SteadySeconds { get; init; }

    /// <summary>Bytes of log that are scanned.</summary>
    internal required long ScanBytes { get; init; }

    /// <summary>The rings, side by side in the table.</summary>
    internal required IReadOnlyList<DiskRing> Rings { get; init; }

    /// <summary>What carries the connections of replicas on io_uring; on the portable ring it is always
    /// pipes.</summary>
    internal required PeerTransport Transport { get; init; }

    /// <summary>Only what compares the log with the disk.</summary>
    internal bool IsLogOnly { get; init; }

    /// <summary>Seconds of a raw row beside a cluster's.</summary>
    internal double RawSeconds => double.Max(0.3, Seconds / 5);

    /// <summary>Seconds of a row of the log alone, and of the raw one beside it. A log that is new has to zero files,
    /// and to find how many writes pay: a short row shows little else.</summary>
    internal double LogSeconds => Seconds;

    /// <summary>Seconds of heavy load before the first row of a cluster.</summary>
    internal double WarmSeconds => double.Min(2, Seconds);
}
