using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.RateLimiting;
using System.Threading.Tasks;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using CoreEngine.Hosting;
using CoreEngine.Hosting.Caching;
using CoreEngine.Hosting.Configuration;
using CoreEngine.Hosting.DataProtection;
using CoreEngine.Hosting.Farm;
using CoreEngine.IO;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using CoreEngine.Recipes.Locks;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Clients.Calling;

/// <summary>Takes the place of the engine on a client, and ties its connection to the host's lifetime.</summary>
/// <remarks>It connects when it is first resolved, so a tool can call without starting its host.</remarks>
internal sealed class ClientHost : IClientHost, IHostedLifecycleService, IDisposable
{
    private readonly IServiceProvider _services;
    private readonly ClientSettings _settings;
    private readonly CredentialStore? _credentials;
    private readonly CallTelemetry _telemetry;
    private readonly Caller _caller;
    private readonly IHostApplicationLifetime? _lifetime;
    private readonly RemoteKeys? _keys;
    private readonly List<LockProvider> _locks = [];
    private volatile bool _isRunning;
    private volatile bool _hasBeenReady;

    internal ClientHost(IServiceProvider services, CoreEngineBuilder builder)
    {
        var binder = new SettingsBinder(services.GetService<IHostEnvironment>()?.ContentRootPath);
        _settings = ClientSettings.Read(binder, builder, Dns.GetHostName());
        (_services, _lifetime) = (services, services.GetService<IHostApplicationLifetime>());
        ILogger logger = services.GetRequiredService<ILoggerFactory>().CreateLogger(ClientLog.Category);
        _credentials = ClientSettings.OpenCredentials(_settings.Tls, Cluster, PeerName.Client, (kind, text) =>
            logger.ClientCertificate(
                kind == LogEvent.CredentialsLoaded ? LogLevel.Information : LogLevel.Warning, text));
        IClientNetwork network = services.GetRequiredService<IClientNetwork>();
        var slow = new SlowCalls();
        Link = new(_settings.Replicas, [.. builder.Shared.Select(Call.NameOf)], Connect, logger);
        _telemetry = new("none", () => Link.Current is null ? 0 : 1);
        _caller = new(Link, _telemetry);
        logger.RunsAsClient();
        PoolRelief.IsNeeded |= !Ambient.IsSimulated;
        _keys = builder.Shared.Find(static it => it.Kind == ServiceKind.Keys) is { } ring ? new(_caller, ring.Name)
            : null;

        // The loops must not carry the span or the logging scopes of whichever request came first.
        using (ExecutionContext.SuppressFlow())
        {
            Link.Start();
            _ = _keys is null ? null : Task.Run(_keys.WatchAsync);
        }

        Connection Connect(EndPoint address) => new(
            address,
            network.Connect(address, Cluster, _credentials?.Current, _settings.IsTrusted),
            $"{Cluster}",
            slow,
            Ambient.Time);
    }

    public ClusterId Cluster => _settings.Cluster;

    internal ReplicaLink Link { get; }

    /// <summary>An outage makes it only Degraded. Every client has the same one, and each can still serve the rest of
    /// the application.</summary>
    public HealthCheckResult CheckReadiness()
    {
        _hasBeenReady |= Link.HasBeenServed && _keys?.HasLoaded != false;
        string[] causes =
        [
            .. new[]
            {
                _isRunning ? null : HostFindings.NotRunning, Link.Problem, _credentials?.Problem, _keys?.Problem,
            }.OfType<string>(),
            .. _services.GetKeyedServices<ServiceMonitor>(KeyedService.AnyKey).Select(static it => it.Problem)
                .OfType<string>(),
        ];
        return new(
            !_isRunning || !_hasBeenReady ? HealthStatus.Unhealthy
                : causes is [] ? HealthStatus.Healthy : HealthStatus.Degraded,
            string.Join("; ", causes),
            data: new Dictionary<string, object>
            {
                ["standing"] = "client",
                ["replica"] = Link.Current?.State!.Replica ?? 0,
            });
    }

    public IGroup<TMachine> Group<TMachine>(string name) => new RemoteGroup<TMachine>(
        _caller, Call.NameOf(new(ServiceKind.Group, name)), _settings, _lifetime?.ApplicationStopping ?? default);

    public ICacheAccess Cache(string name, CacheOptions options) =>
        new RemoteCache(CallerOf(ServiceKind.Cache, name, options));

    public IHybridStore HybridStore(string name, CacheOptions options, ServiceMonitor monitor) =>
        new RemoteHybridStore(CallerOf(ServiceKind.HybridCache, name, options), monitor);

    public IResponseStore OutputCache(string name, CacheOptions options, ServiceMonitor monitor) =>
        new RemoteOutputCache(CallerOf(ServiceKind.OutputCache, name, options), monitor);

    public PartitionedRateLimiter<string> Limiter(string name, RateLimitOptions options, ServiceMonitor monitor) =>
        new RemoteLimiter(_caller, name, options, monitor);

    public IKeyStore Keys(string name) => _keys!;

    public LockProvider Locks(string name, LockOptions? options)
    {
        lock (_locks)
        {
            _locks.Add(new(new RemoteLocks(_caller, Call.NameOf(new(ServiceKind.Locks, name))), options ?? new()));
            return _locks[^1];
        }
    }

    public Task StartingAsync(CancellationToken cancellationToken)
    {
        _isRunning = true;
        return Task.CompletedTask;
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        _isRunning = false;
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Requests have drained by now. Locks are freed while there is still a connection.</summary>
    public async Task StoppedAsync(CancellationToken cancellationToken)
    {
        Task freeing;
        lock (_locks)
        {
            freeing = Task.WhenAll(_locks.ConvertAll(locks => locks.StopAsync(cancellationToken)));
        }

        await freeing.ConfigureAwait(false);
        Dispose();
    }

    public void Dispose()
    {
        Link.Dispose();
        _telemetry.Dispose();
        _credentials?.Dispose();
    }

    private CacheCaller CallerOf(ServiceKind kind, string name, CacheOptions options) =>
        new(_caller, new(kind, name), options, _lifetime?.ApplicationStarted ?? default);
}
