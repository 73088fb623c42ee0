using System;
using CoreEngine.Hosting.Caching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace CoreEngine.Hosting;

/// <summary>Registers a distributed cache.</summary>
public static class CacheExtensions
{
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
        ArgumentOutOfRangeException.ThrowIfLessThan(options.SizeLimit, 64 * 1024);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(options.Timeout, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(options.Timeout, TimeSpan.FromMinutes(1));
        if (options.Read.Level is ReadLevel.Lease or ReadLevel.AtLeast or ReadLevel.AsOf)
        {
            throw new ArgumentException(
                $"A cache cannot read at {options.Read}. Use a linearizable, stale or local read.", nameof(options));
        }

        configure ??= static group => group;
        builder.AddGroup<CacheMachine>(name, group => configure(group with { NotifyFollowersEagerly = true }));
        builder.Add(name, services => new CacheClient(
            services.GetRequiredKeyedService<Group>(name),
            services.GetRequiredKeyedService<CacheMachine>(name),
            options));
        builder.Add<IBufferDistributedCache>(name, services => new ReplicatedCache(Client(services), options));
        builder.Add<IDistributedCache>(
            name, services => services.GetRequiredKeyedService<IBufferDistributedCache>(name));
        builder.Services.AddSingleton<IHostedService>(Client);
        return builder;

        CacheClient Client(IServiceProvider services) => services.GetRequiredKeyedService<CacheClient>(name);
    }
}
