using System;
using System.Linq;
using System.Threading;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Session;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Hosting.Sessions;

/// <summary>Takes the place of the framework's store, whose sessions only log a failed load or commit.</summary>
internal sealed class SessionStore(IDistributedCache cache, IHttpContextAccessor requests, ILoggerFactory logs)
    : ISessionStore
{
    private readonly SessionRenewals _renewals = new(cache);

    public ISession Create(
        string sessionKey,
        TimeSpan idleTimeout,
        TimeSpan ioTimeout,
        Func<bool> tryEstablishSession,
        bool isNewSessionKey)
    {
        var entry = new SessionEntry(cache, sessionKey, ioTimeout, isNewSessionKey);
        TimeSpan lifetime = SessionRenewals.LifetimeOf(idleTimeout);
        var content = new DistributedSession(
            entry.Copy, sessionKey, lifetime, Timeout.InfiniteTimeSpan, tryEstablishSession, logs, isNewSessionKey);
        Action? renew = isNewSessionKey ? null : () => _renewals.Start(sessionKey, idleTimeout);
        return new StoredSession(content, entry, requests.HttpContext, renew);
    }

    /// <summary>Works before or after <c>AddSession</c>, and keeps a store of the application's own.</summary>
    internal static void Register(IServiceCollection services)
    {
        if (services.FirstOrDefault(static it => it.ImplementationType == typeof(DistributedSessionStore)) is { } usual)
        {
            _ = services.Remove(usual);
        }

        services.AddHttpContextAccessor().TryAddSingleton<ISessionStore>(static all => new SessionStore(
            all.GetRequiredService<IDistributedCache>(),
            all.GetRequiredService<IHttpContextAccessor>(),
            all.GetRequiredService<ILoggerFactory>()));
    }
}
