using System;

namespace CoreEngine.Hosting;

/// <summary>The settings of a distributed cache. Replicas may differ in all of them.</summary>
public sealed record CacheOptions
{
    /// <summary>The size in bytes above which this replica's writes evict entries, on all replicas. An entry counts
    /// with its value, two bytes per character of its key, and 256 bytes. At least 64 KiB; 256 MiB by
    /// default.</summary>
    public long SizeLimit { get; init; } = 256L * 1024 * 1024;

    /// <summary>How fresh reads are: linearizable, which is the default and which sessions need, stale or
    /// local.</summary>
    public Read Read { get; init; }

    /// <summary>How long a read or write is retried before it throws <see cref="TimeoutException"/>. At most a minute;
    /// five seconds by default.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(5);
}
