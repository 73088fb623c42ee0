using System;

namespace CoreEngine.Hosting;

/// <summary>The settings of a token bucket that all instances share. Each request uses its own instance's.</summary>
public sealed record RateLimitOptions
{
    /// <summary>The most tokens in a partition's bucket, which starts full.</summary>
    public required int TokenLimit { get; init; }

    /// <summary>The tokens that are added at the end of each period.</summary>
    public required int TokensPerPeriod { get; init; }

    /// <summary>From a millisecond to 366 days.</summary>
    public required TimeSpan ReplenishmentPeriod { get; init; }

    /// <summary>Whether an instance without a quorum grants its share of the limit, which the cluster then exceeds by
    /// that much. By default it rejects every request.</summary>
    public bool UseLocalShareWithoutQuorum { get; init; }

    /// <summary>How long a quorum may take before it counts as lost. At most a minute; two seconds by default.
    /// </summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(2);
}
