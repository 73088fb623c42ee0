using System.Collections.Generic;

namespace CoreEngine.Cli.Bench;

/// <summary>An open-loop load: proposals start on schedule, whether or not earlier ones have completed.</summary>
/// <param name="Payload">Bytes of a command.</param>
/// <param name="Rate">Arrivals per second.</param>
/// <param name="Run">Distinguishes this load from others on the same log.</param>
/// <param name="Quorum">Voters that a certificate must show.</param>
internal sealed record OpenShape(int Payload, double Rate, uint Run, int Quorum)
{
    /// <summary>The limit on proposals in flight. Later ones wait for a slot, and the wait counts toward their
    /// latency.</summary>
    internal const int PlacesMax = 16_384;

    /// <summary>Milliseconds of a bin of the timeline.</summary>
    internal const int BinMs = 20;
}

/// <summary>The results of an open loop. Latencies are from the intended start, in microseconds.</summary>
internal sealed record OpenRun
{
    /// <summary>Arrivals per second as scheduled.</summary>
    public double Offered { get; init; }

    /// <summary>Proposals committed per second of the measured time.</summary>
    public double Achieved { get; init; }

    public double P50Us { get; init; }

    public double P90Us { get; init; }

    public double P99Us { get; init; }

    public double P999Us { get; init; }

    public double MeanUs { get; init; }

    /// <summary>How late proposals were started, 99th percentile: part of the latencies.</summary>
    public double LateP99Us { get; init; }

    /// <summary>The sampled mean number of proposals in flight.</summary>
    public double UnderWay { get; init; }

    public long Refused { get; init; }

    public long Unknown { get; init; }

    /// <summary>A violated guarantee that the load detected, or null.</summary>
    public string? Violation { get; init; }

    /// <summary>Results binned by completion time, if a timeline was requested.</summary>
    public IReadOnlyList<OpenBin> Bins { get; init; } = [];

    /// <summary>By Little's law: rate times mean latency.</summary>
    internal double UnderWayByLaw => Offered * MeanUs / 1e6;

    /// <summary>Whether the offered load exceeded capacity, so that latencies keep growing.</summary>
    internal bool IsSaturated => Achieved < 0.97 * Offered;

    /// <summary>Whether the sampled concurrency contradicts Little's law, which indicates an unsteady run or wrong
    /// figures. Small samples get more tolerance.</summary>
    internal bool ContradictsItself
    {
        get
        {
            double difference = double.Abs(UnderWay - UnderWayByLaw);
            return difference > 0.1 * UnderWayByLaw && difference > 0.5;
        }
    }

    /// <summary>A one-line summary.</summary>
    internal string Line => $"  open {Offered,12:N0}/s offered {Achieved,12:N0}/s done  p50 {P50Us,9:N1} us  "
        + $"p99 {P99Us,9:N1} us  p99.9 {P999Us,9:N1} us  {Doubt}";

    /// <summary>Why the data point is unreliable; empty if it is not.</summary>
    internal string Doubt => Violation is not null ? $"BROKEN: {Violation}"
        : IsSaturated ? "saturated"
        : ContradictsItself ? $"LITTLE: {UnderWay:N1} counted, {UnderWayByLaw:N1} by Little's law"
        : Refused + Unknown > 0 ? $"{Refused} refused, {Unknown} unknown"
        : "";
}

/// <summary>One interval of the timeline.</summary>
/// <param name="Done">Proposals that were committed in it.</param>
/// <param name="Failed">Proposals that were refused, or whose outcome is not known.</param>
/// <param name="MaxUs">The longest latency of those committed.</param>
internal sealed record OpenBin(long Done, long Failed, double MaxUs);
