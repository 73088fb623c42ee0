using System;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.RateLimiting;
using System.Threading.Tasks;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using CoreEngine.Generated;
using CoreEngine.Hosting;
using CoreEngine.Hosting.Caching;
using CoreEngine.Hosting.Configuration;
using CoreEngine.Hosting.Farm;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Recipes.Locks;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Clients.Serving;

/// <summary>Serves clients on a replica that has a ClientAddress, from when its host starts until it stops.</summary>
internal sealed class ClientPort(IServiceProvider services, CoreEngineBuilder builder, ServiceMonitor monitor)
    : IHostedLifecycleService, IAsyncDisposable
{
    private readonly IPEndPoint? _address =
        ClientSettings.ReadListen(builder.Section, services.GetRequiredService<HostSettings>());

    private CredentialStore? _credentials;
    private IAsyncDisposable? _listener;
    private Task _draining = Task.CompletedTask;

    /// <summary>Null unless the port has been opened.</summary>
    internal CallServer? Server { get; private set; }

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        if (_address is null)
        {
            return;
        }

        Engine engine = services.GetRequiredService<Engine>();
        ILoggerFactory loggers = services.GetRequiredService<ILoggerFactory>();

        // The engine reads the same files, and logs what there is to say of them.
        _credentials = ClientSettings.OpenCredentials(
            engine.Host.Options.TransportSecurity, engine.Cluster, engine.Replica, static (_, _) => { });
        Server = new(engine, builder.Shared.ToDictionary(Call.NameOf, Serve), monitor);
        var options = new PortOptions(
            _address, engine.Cluster, _credentials, loggers, text => monitor.Warn(text, affectsHealth: false))
        {
            IsTrusted = engine.Host.Options.TrustedNetwork,
        };
        _listener = await services.GetRequiredService<IClientNetwork>().ListenAsync(options, Server)
            .ConfigureAwait(false);
        loggers.CreateLogger(ClientLog.Category).ClientPortOpened(_address);
    }

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        _draining = _listener is null ? _draining : Server!.DrainAsync();
        return Task.CompletedTask;
    }

    /// <summary>The engine closes only after all hosted services have stopped.</summary>
    public Task StopAsync(CancellationToken cancellationToken) => DisposeAsync().AsTask();

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _draining.ConfigureAwait(false);
        if (Interlocked.Exchange(ref _listener, null) is { } listener)
        {
            await listener.DisposeAsync().ConfigureAwait(false);
        }

        Server?.Dispose();
        _credentials?.Dispose();
    }

    private IServedService Serve(SharedService service)
    {
        string name = service.Name;
        Group group = Get<Group>(service.Kind == ServiceKind.RateLimit ? CoreEngineExtensions.RateLimitGroup : name);
        return service.Kind switch
        {
            ServiceKind.Cache => new ServedCache(group, Get<CacheClient>(name), Get<IBufferDistributedCache>(name)),
            ServiceKind.HybridCache => new ServedHybridCache(Get<HybridStore>(name)),
            ServiceKind.OutputCache =>
                new ServedOutputCache(group, ((SharedOutputCache)Get<IOutputCacheStore>(name)).Store),
            ServiceKind.RateLimit => new ServedLimit(group, Get<PartitionedRateLimiter<string>>(name)),
            ServiceKind.Keys => new ServedGroup(group, KeyRingMethod.All()),
            ServiceKind.Locks => new ServedLocks(Get<LockProvider>(name).Local!),
            _ => new ServedGroup(group, ReplicatedModel.Of(group)!.Callable),
        };
    }

    private T Get<T>(string name)
        where T : notnull => services.GetRequiredKeyedService<T>(name);
}
