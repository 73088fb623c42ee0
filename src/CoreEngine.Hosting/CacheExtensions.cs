using System;
using CoreEngine.Hosting.Caching;
using CoreEngine.Hosting.Farm;
using CoreEngine.Hosting.Sessions;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace CoreEngine.Hosting;

// Registers caches.
public static partial class CoreEngineExtensions
{
    private const long SizeLimitMin = 64 * 1024;

    /// <summary>Adds a replicated cache, which sessions and <c>HybridCache</c> then use. Inject it as
    /// <see cref="IDistributedCache"/> or <see cref="IBufferDistributedCache"/>, with its name as the service key if
    /// there are several.</summary>
    /// <param name="builder">The hosted engine.</param>
    /// <param name="name">The group's permanent name, equal on all replicas.</param>
    /// <param name="options">The settings, or null for the defaults.</param>
    /// <param name="configure">Changes the group's options read from <c>Groups:name</c>, in which
    /// <see cref="GroupOptions.NotifyFollowersEagerly"/> has been turned on.</param>
    /// <exception cref="ArgumentException">The name is empty or taken, or a setting is out of range.</exception>
    public static CoreEngineBuilder AddDistributedCache(
        this CoreEngineBuilder builder,
        string name = "cache",
        CacheOptions? options = null,
        Func<GroupOptions, GroupOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        options ??= new CacheOptions();
        Func<IServiceProvider, CacheClient> client = AddClient(builder, name, Checked(options));
        configure ??= static group => group;
        builder.AddGroup<CacheMachine>(
            name, group => configure(group with { NotifyFollowersEagerly = true }), ServiceKind.Cache);
        builder.Add<IBufferDistributedCache>(
            name, all => new ReplicatedCache(all.Client()?.Cache(name, options) ?? client(all), options));
        builder.Add<IDistributedCache>(
            name, services => services.GetRequiredKeyedService<IBufferDistributedCache>(name));
        SessionStore.Register(builder.Services);
        return builder;
    }

    /// <summary>Adds a <see cref="HybridCache"/> whose writes and removals hold on all instances once they return.
    /// It takes the place of the framework's. Use its name as the service key if there are several.</summary>
    /// <param name="builder">The hosted engine.</param>
    /// <param name="name">The group's permanent name, equal on all replicas, which no distributed cache has had.
    /// </param>
    /// <param name="options">The settings, or null for the defaults.</param>
    /// <param name="defaultEntryOptions">For what a call does not set. What this leaves unset comes from
    /// <c>HybridCacheOptions</c>. Without either, entries expire after five minutes.</param>
    /// <exception cref="ArgumentException">The name is empty or taken, or a setting is out of range.</exception>
    public static CoreEngineBuilder AddHybridCache(
        this CoreEngineBuilder builder,
        string name = "hybrid-cache",
        CacheOptions? options = null,
        HybridCacheEntryOptions? defaultEntryOptions = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        options ??= new();
        Func<IServiceProvider, ServiceMonitor> monitor = AddStore(builder, name, Checked(options));
        builder.Shared.Add(new(ServiceKind.HybridCache, name));
        builder.Add<HybridCache>(name, all => new ReplicatedHybridCache(
            all.Client()?.HybridStore(name, options, monitor(all)) ?? all.GetRequiredKeyedService<HybridStore>(name),
            HybridSettings.Read(all, defaultEntryOptions),
            monitor(all),
            all));
        return builder;
    }

    /// <summary>Adds output caching with a store that all instances share. Once <c>EvictByTagAsync</c> has returned, no
    /// instance serves a response with that tag from before it. Call <c>UseOutputCache</c> as usual.</summary>
    /// <param name="builder">The hosted engine.</param>
    /// <param name="name">The group's permanent name, equal on all replicas, which no other cache has had.</param>
    /// <param name="options">The settings, or null for the defaults with <see cref="OutputCacheOptions.SizeLimit"/>.
    /// </param>
    /// <exception cref="ArgumentException">The name is empty or taken, or a setting is out of range.</exception>
    public static CoreEngineBuilder AddOutputCache(
        this CoreEngineBuilder builder, string name = "output-cache", CacheOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        Func<IServiceProvider, ServiceMonitor> monitor =
            AddStore(builder, name, options is null ? OfFramework : Checked(options));
        builder.Services.AddOutputCache().AddOptions<OutputCacheOptions>()
            .Configure<IServiceProvider>((it, all) => it.AddBasePolicy(new SharedOutputCache.Policy(all, name)));
        builder.Shared.Add(new(ServiceKind.OutputCache, name));
        builder.Add<IOutputCacheStore>(name, all => new SharedOutputCache(
            all.Client()?.OutputCache(name, options ?? OfFramework(all), monitor(all))
            ?? new ReplicatedOutputCache(
                all.GetRequiredKeyedService<HybridStore>(name),
                new(all.GetRequiredService<Engine>(), all.GetRequiredKeyedService<Group>(name)),
                monitor(all))));
        return builder;

        static CacheOptions OfFramework(IServiceProvider all) => new()
        {
            SizeLimit = long.Max(all.GetRequiredService<IOptions<OutputCacheOptions>>().Value.SizeLimit, SizeLimitMin),
        };
    }

    private static Func<IServiceProvider, CacheOptions> Checked(CacheOptions options)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(options.SizeLimit, SizeLimitMin);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(options.Timeout, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(options.Timeout, TimeSpan.FromMinutes(1));
        if (options.Read.Level is ReadLevel.Lease or ReadLevel.AtLeast or ReadLevel.AsOf)
        {
            throw new ArgumentException(
                $"A cache cannot read at {options.Read}. Use a linearizable, stale or local read.", nameof(options));
        }

        return _ => options;
    }

    private static Func<IServiceProvider, ServiceMonitor> AddStore(
        CoreEngineBuilder builder, string name, Func<IServiceProvider, CacheOptions> options)
    {
        Func<IServiceProvider, CacheClient> client = AddClient(builder, name, options);
        builder.AddOwnGroup(name, static () => new CacheMachine(isHybrid: true));
        var monitor = ServiceMonitor.Register(builder.Services, name, "coreengine.cache.requests");
        builder.Add(name, all => new HybridStore(
            all.GetRequiredService<Engine>(),
            all.GetRequiredKeyedService<Group>(name),
            all.GetRequiredKeyedService<CacheMachine>(name),
            client(all),
            all.GetRequiredKeyedService<Formation>(name),
            options(all),
            monitor(all)));
        return monitor;
    }

    private static Func<IServiceProvider, CacheClient> AddClient(
        CoreEngineBuilder builder, string name, Func<IServiceProvider, CacheOptions> options)
    {
        builder.RequireUnused(name);
        builder.Add(name, services => new Formation(services, services.GetRequiredKeyedService<Group>(name)));
        builder.Add(name, services => new CacheClient(
            services.GetRequiredKeyedService<Group>(name),
            services.GetRequiredKeyedService<CacheMachine>(name),
            options(services),
            services.GetRequiredKeyedService<Formation>(name)));
        builder.Services.AddReplicaService(Client);
        return Client;

        CacheClient Client(IServiceProvider services) => services.GetRequiredKeyedService<CacheClient>(name);
    }
}
