using System;
using System.Linq;
using System.Threading.RateLimiting;
using CoreEngine.Hosting.Farm;
using CoreEngine.Hosting.RateLimits;
using CoreEngine.Hosting.SignalR;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.RateLimiting;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Hosting;

// Registers a SignalR backplane and rate limits that span all instances.
public static partial class CoreEngineExtensions
{
    internal const string RateLimitGroup = "rate-limits";

    /// <summary>Sends the messages of all hubs to the clients of all instances, at most once and in each instance's
    /// order. A send completes once the reachable instances have accepted it. The backplane stores nothing and needs no
    /// quorum. Call <c>AddSignalR</c> too, before or after this.</summary>
    public static CoreEngineBuilder AddSignalRBackplane(this CoreEngineBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        if (builder.Services.All(static it => it.ServiceType != typeof(Backplane)))
        {
            builder.ReplicaOnly.Add("the SignalR backplane, because the replicas would have to wait for clients");
            var monitor = ServiceMonitor.Register(builder.Services, "signalr", "coreengine.signalr.messages");
            builder.Services.AddSingleton(all => new Backplane(all.GetRequiredService<Engine>(), monitor(all)))
                .AddReplicaService(static all => all.GetRequiredService<Backplane>())
                .AddSingleton(typeof(HubLifetimeManager<>), typeof(BackplaneHubManager<>));
        }

        return builder;
    }

    /// <summary>Adds a policy for <c>RequireRateLimiting</c>, whose token buckets all instances share. It is also a
    /// <see cref="PartitionedRateLimiter{TResource}"/> of strings, with its name as the service key.</summary>
    /// <remarks>Only <c>AcquireAsync</c> grants permits. All policies use the group <c>rate-limits</c>.</remarks>
    /// <param name="builder">The hosted engine.</param>
    /// <param name="policyName">The policy's name, equal on all replicas.</param>
    /// <param name="options">The size and refill of each bucket.</param>
    /// <param name="partitionKey">Chooses a request's bucket. Requests without a key share one.</param>
    /// <exception cref="ArgumentException">The name is empty or taken, or a setting is out of range.</exception>
    public static CoreEngineBuilder AddRateLimit(
        this CoreEngineBuilder builder,
        string policyName,
        RateLimitOptions options,
        Func<HttpContext, string?>? partitionKey = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(policyName);
        Check(options);
        IServiceCollection services = builder.Services;
        if (services.Any(it => it.ServiceType == typeof(PartitionedRateLimiter<string>)
            && policyName.Equals(it.ServiceKey)))
        {
            throw new ArgumentException($"A rate limit named '{policyName}' was already added.", nameof(policyName));
        }

        if (services.All(static it => it.ServiceType != typeof(BucketMachine)))
        {
            builder.AddOwnGroup(RateLimitGroup, static () => new BucketMachine());
            services.AddReplicaService(static all => new PoolAnswer(all.GetRequiredService<Engine>()));
        }

        var monitor = ServiceMonitor.Register(services, policyName, "coreengine.ratelimit.requests");
        builder.Shared.Add(new(ServiceKind.RateLimit, policyName));
        services.AddKeyedSingleton(policyName, (all, _) => all.Client()?.Limiter(policyName, options, monitor(all))
            ?? new SharedLimiter(all.GetRequiredService<Engine>(), BucketsOf(all), policyName, options, monitor(all)));
        services.AddRateLimiter().AddOptions<RateLimiterOptions>().Configure<IServiceProvider>((middleware, all) =>
        {
            var limiter = all.GetRequiredKeyedService<PartitionedRateLimiter<string>>(policyName);
            middleware.AddPolicy(policyName, new SharedPolicy(limiter, partitionKey ?? (static _ => null), middleware));
        });
        services.PostConfigure<RateLimiterOptions>(middleware =>
            middleware.GlobalLimiter = middleware.GlobalLimiter is { } own ? new GlobalOnce(own, policyName) : null);
        return builder;
    }

    private static IGroup<BucketMachine> BucketsOf(IServiceProvider services) =>
        services.GetRequiredKeyedService<Group>(RateLimitGroup).As<BucketMachine>();

    private static void Check(RateLimitOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(options.TokenLimit);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(options.TokensPerPeriod);
        ArgumentOutOfRangeException.ThrowIfLessThan(options.ReplenishmentPeriod, TimeSpan.FromMilliseconds(1));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(
            options.ReplenishmentPeriod, TimeSpan.FromMilliseconds(BucketRule.PeriodMsMax));
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(options.Timeout, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(options.Timeout, TimeSpan.FromMinutes(1));
    }
}
