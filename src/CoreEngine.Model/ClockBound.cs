using System;

namespace CoreEngine.Model;

/// <summary>The maximum error of a monotonic clock when measuring a duration. Leases depend on this bound.</summary>
/// <remarks>A lease holder assumes the longest possible elapsed time, and its successor the shortest. The engine uses a
/// clock that keeps running while the system is suspended.</remarks>
/// <param name="DriftPartsPerMillion">The clock's rate is within this of the true one; at least 0, below
/// 100,000.</param>
/// <param name="GranularityNs">The fixed error of a reading, in nanoseconds. Not negative.</param>
public readonly record struct ClockBound(int DriftPartsPerMillion, long GranularityNs)
{
    /// <summary>The exclusive upper limit of the drift, in parts per million.</summary>
    internal const int DriftMax = 100_000;

    private const long Million = 1_000_000;

    /// <summary>84,334 ppm and one microsecond. Time synchronization slews the monotonic clock too: this covers
    /// chrony's default maximum slew rate (one twelfth) plus 1,000 ppm of oscillator error.</summary>
    public static ClockBound Default { get; } = new(84_334, 1_000);

    /// <summary>True when both numbers are within their ranges.</summary>
    internal bool IsSound => DriftPartsPerMillion is >= 0 and < DriftMax && GranularityNs >= 0;

    /// <summary>Returns the longest real duration for a measured one, in nanoseconds.</summary>
    internal long ElapsedMax(long measuredNs)
    {
        Invariant.Holds(IsSound);
        Int128 scaled = (Int128)long.Max(measuredNs, 0) * Million;
        return Saturate(DivideUp(scaled, Million - DriftPartsPerMillion) + GranularityNs);
    }

    /// <summary>Returns the shortest real duration for a measured one, in nanoseconds.</summary>
    internal long ElapsedMin(long measuredNs)
    {
        Invariant.Holds(IsSound);
        Int128 least = ((Int128)long.Max(measuredNs, 0) * Million / (Million + DriftPartsPerMillion)) - GranularityNs;
        return Saturate(Int128.Max(least, 0));
    }

    /// <summary>Returns the clock reading before which the duration has certainly not elapsed.</summary>
    internal long SurelyWithin(long fromNs, long durationNs)
    {
        Invariant.Holds(IsSound);
        Int128 measured = (Int128)long.Max(durationNs - GranularityNs, 0) * (Million - DriftPartsPerMillion) / Million;
        return Saturate(fromNs + measured);
    }

    /// <summary>Returns the clock reading at which the duration has certainly elapsed.</summary>
    internal long SurelyOver(long fromNs, long durationNs)
    {
        Invariant.Holds(IsSound);
        Int128 scaled = ((Int128)durationNs + GranularityNs) * (Million + DriftPartsPerMillion);
        return Saturate(fromNs + DivideUp(scaled, Million));
    }

    /// <summary>Formats the bound, for example <c>1000 ppm + 1000 ns</c>.</summary>
    public override string ToString() => $"{DriftPartsPerMillion} ppm + {GranularityNs} ns";

    private static Int128 DivideUp(Int128 value, long divisor) => (value + divisor - 1) / divisor;

    private static long Saturate(Int128 value) => value > long.MaxValue ? long.MaxValue : (long)value;
}
