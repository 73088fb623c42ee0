using System;
using System.Globalization;
using System.Threading;
using System.Threading.RateLimiting;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.RateLimiting;

namespace CoreEngine.Hosting.RateLimits;

/// <summary>Offers a <see cref="SharedLimiter"/> to the rate-limiting middleware.</summary>
internal sealed class SharedPolicy(
    PartitionedRateLimiter<string> limiter, Func<HttpContext, string?> keyOf, RateLimiterOptions middleware)
    : IRateLimiterPolicy<string>
{
    private static readonly Permit KeyTooLong =
        new(400, $"The rate limit's key has more than {SharedLimiter.KeyLengthMax} characters.");

    public Func<OnRejectedContext, CancellationToken, ValueTask> OnRejected => RejectAsync;

    public RateLimitPartition<string> GetPartition(HttpContext httpContext) =>
        new(keyOf(httpContext) ?? "", key => new Partition(limiter, key));

    /// <summary>The application's own status code and handler still apply. That code is for a limit that is used
    /// up, and must not hide an outage.</summary>
    private ValueTask RejectAsync(OnRejectedContext context, CancellationToken token)
    {
        HttpResponse response = context.HttpContext.Response;
        bool isDefault = response.StatusCode == StatusCodes.Status503ServiceUnavailable;
        if (context.Lease is Permit permit && (isDefault || permit.Status != StatusCodes.Status429TooManyRequests))
        {
            response.StatusCode = permit.Status;
        }

        if (context.Lease.TryGetMetadata(MetadataName.RetryAfter, out TimeSpan wait))
        {
            response.Headers.RetryAfter = Math.Ceiling(wait.TotalSeconds).ToString(CultureInfo.InvariantCulture);
        }

        if (middleware.OnRejected is { } own)
        {
            return own(context, token);
        }

        _ = context.Lease.TryGetMetadata(MetadataName.ReasonPhrase, out string? reason);
        return new(new ProblemResult(response.StatusCode, reason).ExecuteAsync(context.HttpContext));
    }

    private sealed class Partition(PartitionedRateLimiter<string> limiter, string key) : RateLimiter
    {
        /// <summary>It has no state, so the middleware may drop it at once.</summary>
        public override TimeSpan? IdleDuration => TimeSpan.MaxValue;

        public override RateLimiterStatistics? GetStatistics() => limiter.GetStatistics(key);

        protected override RateLimitLease AttemptAcquireCore(int permitCount) => Permit.NotAsked;

        protected override ValueTask<RateLimitLease> AcquireAsyncCore(
            int permitCount, CancellationToken cancellationToken) => key.Length > SharedLimiter.KeyLengthMax
            ? new(KeyTooLong)
            : limiter.AcquireAsync(key, permitCount, cancellationToken);
    }
}
