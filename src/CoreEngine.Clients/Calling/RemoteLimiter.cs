using System;
using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.RateLimiting;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.Hosting;
using CoreEngine.Hosting.Farm;
using CoreEngine.Hosting.RateLimits;
using CoreEngine.IO;
using Microsoft.AspNetCore.Http;

namespace CoreEngine.Clients.Calling;

/// <summary>A rate limit on a client. A replica grants each permit.</summary>
/// <remarks>Only time adds tokens, so a rejection holds until its RetryAfter, and a flood stays on this client.
/// </remarks>
[SuppressMessage("Reliability", "CA2000", Justification = "a permit holds nothing, and goes to the caller")]
internal sealed class RemoteLimiter(Caller caller, string name, RateLimitOptions options, ServiceMonitor monitor)
    : PartitionedRateLimiter<string>
{
    private const int RejectionsMax = 16_384;

    /// <summary>A new release may raise the limit, so a long wait is confirmed again.</summary>
    private const long RememberMsMax = 10_000;

    private static readonly Permit NoReplica =
        new(StatusCodes.Status503ServiceUnavailable, "The rate limit has no replica.", 1000);

    private readonly string _service = Call.NameOf(new(ServiceKind.RateLimit, name));
    private readonly BucketRule _rule = SharedLimiter.RuleOf(name, options);
    private readonly ConcurrentDictionary<UInt128, Rejection> _rejections = new();
    private int _remembered;

    /// <summary>Only a replica knows the tokens that are left.</summary>
    public override RateLimiterStatistics? GetStatistics(string resource) => null;

    protected override RateLimitLease AttemptAcquireCore(string resource, int permitCount) =>
        Recall(SharedLimiter.KeyOf(_rule, resource, permitCount), permitCount) ?? Permit.NotAsked;

    protected override async ValueTask<RateLimitLease> AcquireAsyncCore(
        string resource, int permitCount, CancellationToken cancellationToken)
    {
        UInt128 key = SharedLimiter.KeyOf(_rule, resource, permitCount);
        return Recall(key, permitCount) is { } rejection
            ? Counted(rejection)
            : await AskAsync(key, resource, permitCount, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>The replica counts the requests that reach it.</summary>
    private Permit Counted(Permit permit)
    {
        monitor.Count(permit.Result);
        return permit;
    }

    private Permit? Recall(UInt128 key, int permits)
    {
        long now = Ambient.TickCount;
        return _rejections.TryGetValue(key, out Rejection? it) && permits >= it.Permits
            && now < long.Min(it.UntilMs, it.AtMs + RememberMsMax) ? Permit.Of(it.UntilMs - now) : null;
    }

    /// <summary>A repeat may take the tokens twice, but never grants twice.</summary>
    private async Task<Permit> AskAsync(UInt128 key, string resource, int permits, CancellationToken token)
    {
        long start = Ambient.TickCount;
        var call = new Call { Service = _service, Permit = new() { Key = Bytes.OfText(resource), Permits = permits } };
        Answer answer = await caller.CallAsync(call, new(options.Timeout, MayRepeat: true) { FailsFast = true }, token)
            .ConfigureAwait(false);
        if (answer.Checked?.Permit is not { } reply)
        {
            monitor.Warn($"rejects all requests: {answer.Cause}");
            return Counted(answer.IsOverloaded ? Permit.Overloaded : NoReplica);
        }

        if (reply.Status == StatusCodes.Status429TooManyRequests)
        {
            if (Interlocked.Increment(ref _remembered) % RejectionsMax == 0)
            {
                _rejections.Clear();
            }

            _rejections[key] = new(permits, start, start + reply.WaitMs);
        }

        return new(reply.Status, reply.Status == StatusCodes.Status200OK ? null : reply.Reason, reply.WaitMs);
    }

    private sealed record Rejection(int Permits, long AtMs, long UntilMs);
}
