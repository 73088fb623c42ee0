using System;
using CoreEngine.Model;

namespace CoreEngine;

/// <summary>The settings for lease reads.</summary>
/// <remarks>
/// A leader serves <see cref="Read.Lease"/> locally for <see cref="Duration"/> after appending an entry that has since
/// committed. A new leader waits for that lease to expire before acknowledging writes, so keep the duration near the
/// minimum election timeout. If clocks exceed their bound, only lease reads can be stale, and only until the
/// replicas detect it.
/// </remarks>
public sealed record LeaseOptions
{
    /// <summary>The lease duration, from 10 ms to 10 seconds. The default is 300 ms.</summary>
    public TimeSpan Duration { get; init; } = TimeSpan.FromMilliseconds(300);

    /// <summary>The maximum error of the replicas' monotonic clocks.</summary>
    public ClockBound Clock { get; init; } = ClockBound.Default;
}
