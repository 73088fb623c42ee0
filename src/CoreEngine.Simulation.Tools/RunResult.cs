using System;
using System.Collections.Generic;

namespace CoreEngine.Simulation;

/// <summary>The result of one Byzantine or real-link seed. <paramref name="Failure"/> is null if no check failed.
/// </summary>
internal sealed record RunResult(
    ulong Seed, string? Failure, ulong Hash, long Events, IReadOnlyDictionary<string, long> Counts)
{
    internal IReadOnlyList<TimeRatio> Ratios { get; init; } = [];
}

/// <summary>A time that a monitor measured, divided by the hardware's bound and by the limit with all allowances.
/// </summary>
internal sealed record TimeRatio(string Monitor, double OfHardware, double OfLimit)
{
    public override string ToString() =>
        FormattableString.Invariant($"{OfHardware:F2} times the hardware's bound, {OfLimit:F2} times the limit");
}
