using System;
using System.Collections.Generic;
using System.Threading.RateLimiting;

namespace CoreEngine.Hosting.RateLimits;

/// <summary>The answer to a request for permits, with its HTTP status.</summary>
internal sealed class Permit(int status, string? reason = null, long waitMs = 0) : RateLimitLease
{
    internal static readonly Permit Granted = new(200);
    internal static readonly Permit NotAsked = new(503, "A shared limit grants permits only through AcquireAsync.");
    internal static readonly Permit NoQuorum = new(503, "The rate limit has no quorum.", 1000);
    internal static readonly Permit Overloaded = new(503, "Too many requests wait for the rate limit.", 1000);

    public override bool IsAcquired => reason is null;

    public override IEnumerable<string> MetadataNames => [MetadataName.RetryAfter.Name, MetadataName.ReasonPhrase.Name];

    internal int Status => status;

    internal string? Reason => reason;

    internal long WaitMs => waitMs;

    /// <summary>For the counter.</summary>
    internal string Result => status switch { 200 => "granted", 429 => "rejected", _ => "unavailable" };

    /// <summary>Turns a result of <see cref="BucketRule.Take"/> into an answer.</summary>
    internal static Permit Of(long waitMs) => waitMs == 0 ? Granted : new(429, "The rate limit is used up.", waitMs);

    public override bool TryGetMetadata(string metadataName, out object? metadata)
    {
        metadata = metadataName == MetadataName.ReasonPhrase.Name ? reason : null;
        if (metadataName == MetadataName.RetryAfter.Name && waitMs > 0)
        {
            metadata = TimeSpan.FromMilliseconds(waitMs);
        }

        return metadata is not null;
    }
}
