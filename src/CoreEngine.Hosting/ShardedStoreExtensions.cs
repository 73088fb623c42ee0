using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Configuration;
using CoreEngine.IO;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Sharding;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Hosting;

// Registers a sharded key-value store.
public static partial class CoreEngineExtensions
{
    /// <summary>Adds a store that opens with the host and closes before the engine. Inject it as
    /// <see cref="ShardedStore"/>, with its name as the service key if there are several.</summary>
    /// <param name="builder">The hosted engine.</param>
    /// <param name="name">The store's permanent name, equal on all replicas.</param>
    /// <param name="options">The settings, or null for the defaults. They are validated when the host starts.</param>
    /// <exception cref="ArgumentException">The name is empty or taken.</exception>
    public static CoreEngineBuilder AddShardedStore(
        this CoreEngineBuilder builder, string name = "store", ShardedStoreOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        if (builder.Services.Any(other => other.ServiceType == typeof(ShardedStore) && name.Equals(other.ServiceKey)))
        {
            throw new ArgumentException($"A store named '{name}' was already added.", nameof(name));
        }

        builder.ReplicaOnly.Add($"the sharded store '{name}', whose transactions need the caller to be a replica");
        builder.Stores.Add(name);
        builder.Add(name, services => Open(services, name, options ?? new()));
        builder.Services.AddReplicaService(services => new StoreService(services, name));
        return builder;
    }

    private static ShardedStore Open(IServiceProvider services, string name, ShardedStoreOptions options)
    {
        Engine engine = services.GetRequiredService<Engine>();
        options = options with { Logger = options.Logger ?? services.GetRequiredService<ILogger<ShardedStore>>() };
        if (services.GetService<TestReplica>() is not null)
        {
            InitialRange[] ranges = [.. options.InitialRanges.Select(static range => range with { Replicas = null })];
            options = options with { InitialRanges = ranges, ReplicasPerGroup = null, MapReplicas = null };
        }

        return Ambient.Block(Task.Run(() => ShardedStore.OpenAsync(engine, name, options)));
    }

    /// <summary>A replica must host its groups even if nothing in it asks for the store.</summary>
    private sealed class StoreService(IServiceProvider services, string name) : IHostedLifecycleService
    {
        private ShardedStore? _store;

        public Task StartingAsync(CancellationToken cancellationToken)
        {
            _store = services.GetRequiredKeyedService<ShardedStore>(name);
            return Task.CompletedTask;
        }

        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StoppedAsync(CancellationToken cancellationToken) =>
            _store?.DisposeAsync().AsTask() ?? Task.CompletedTask;
    }
}
