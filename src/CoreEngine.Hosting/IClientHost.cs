using System.Threading.RateLimiting;
using CoreEngine.Hosting.Caching;
using CoreEngine.Hosting.DataProtection;
using CoreEngine.Hosting.Farm;
using CoreEngine.Model;
using CoreEngine.Recipes.Locks;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace CoreEngine.Hosting;

/// <summary>The services of an instance without an engine, which run their calls on a replica. The package
/// CoreEngine.Clients implements it.</summary>
internal interface IClientHost
{
    ClusterId Cluster { get; }

    HealthCheckResult CheckReadiness();

    IGroup<TMachine> Group<TMachine>(string name);

    ICacheAccess Cache(string name, CacheOptions options);

    IHybridStore HybridStore(string name, CacheOptions options, ServiceMonitor monitor);

    IResponseStore OutputCache(string name, CacheOptions options, ServiceMonitor monitor);

    PartitionedRateLimiter<string> Limiter(string name, RateLimitOptions options, ServiceMonitor monitor);

    IKeyStore Keys(string name);

    LockProvider Locks(string name, LockOptions? options);
}

/// <summary>Something that an application has added, and that its clients can use.</summary>
internal sealed record SharedService(ServiceKind Kind, string Name);

/// <summary>The names are part of the clients' protocol.</summary>
internal enum ServiceKind
{
    /// <summary>A replicated class.</summary>
    Group,
    Cache,
    HybridCache,
    OutputCache,
    RateLimit,
    Keys,
    Locks,
}
