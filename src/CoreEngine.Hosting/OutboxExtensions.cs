using System;
using System.Collections.Concurrent;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Net.Http;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Configuration;
using CoreEngine.Recipes.Outbox;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Hosting;

// Adds groups whose effects are delivered while the host runs.
[SuppressMessage("ApiDesign", "RS0026", Justification = "the overloads differ in a required parameter")]
public static partial class CoreEngineExtensions
{
    private const DynamicallyAccessedMemberTypes Constructors = DynamicallyAccessedMemberTypes.PublicConstructors;

    /// <summary>Adds a group, unless it was added before, and delivers its effects to a sink. Inject its
    /// <see cref="OutboxDispatcher"/>, with the name as the service key if there are several.</summary>
    /// <param name="builder">The hosted engine.</param>
    /// <param name="name">The group's permanent name, equal on all replicas.</param>
    /// <param name="createSink">Creates the sink, which the container disposes.</param>
    /// <param name="options">The options, or null for the defaults. The logger defaults to the host's.</param>
    /// <exception cref="ArgumentException">The name is empty, or has an outbox already.</exception>
    public static CoreEngineBuilder AddOutbox<[DynamicallyAccessedMembers(Constructors)] TMachine>(
        this CoreEngineBuilder builder,
        string name,
        Func<IServiceProvider, IEffectSink> createSink,
        OutboxOptions? options = null)
        where TMachine : class, IOutboxMachine
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        ArgumentNullException.ThrowIfNull(createSink);
        if (builder.Services.Any(item => item.ServiceType == typeof(OutboxDispatcher) && name.Equals(item.ServiceKey)))
        {
            throw new ArgumentException(
                $"Group '{name}' has an outbox already. To reach several systems, route by key in one sink.",
                nameof(name));
        }

        if (!builder.Groups.ContainsKey(name))
        {
            _ = builder.AddGroup<TMachine>(name);
        }

        options ??= new();
        builder.Services.AddKeyedSingleton(name, (provider, _) => createSink(provider));
        builder.Add(name, provider => new OutboxDispatcher(
            provider.GetRequiredService<Engine>(),
            provider.GetRequiredKeyedService<Group>(name),
            provider.GetRequiredService<HostSettings>().IsUnderTool
                ? new DiscardingSink()
                : provider.GetRequiredKeyedService<IEffectSink>(name),
            options with { Logger = options.Logger ?? provider.GetService<ILogger<OutboxDispatcher>>() }));
        builder.Services.TryAddSingleton(static _ => new StartedDispatchers());
        builder.Services.AddReplicaService(provider => new DispatcherService(provider, name));
        return builder;
    }

    /// <summary>Calls <see cref="AddOutbox"/> with an <see cref="HttpEffectSink"/>.</summary>
    /// <exception cref="ArgumentException">The name or the endpoint is invalid.</exception>
    public static CoreEngineBuilder AddHttpOutbox<[DynamicallyAccessedMembers(Constructors)] TMachine>(
        this CoreEngineBuilder builder, string name, Uri endpoint, OutboxOptions? options = null)
        where TMachine : class, IOutboxMachine
    {
        var sink = new HttpEffectSink(endpoint);
        return builder.AddOutbox<TMachine>(name, _ => sink, options);
    }

    /// <summary>Calls <see cref="AddOutbox"/> with an <see cref="HttpEffectSink"/> that has these properties.</summary>
    /// <remarks><paramref name="client"/> runs for each request, as <see cref="IHttpClientFactory"/> expects. Null
    /// stands for the shared client. The endpoint and the content type are checked when the host starts.</remarks>
    public static CoreEngineBuilder AddHttpOutbox<[DynamicallyAccessedMembers(Constructors)] TMachine>(
        this CoreEngineBuilder builder,
        string name,
        Uri endpoint,
        Func<IServiceProvider, HttpClient>? client,
        OutboxOptions? options = null,
        string contentType = "application/json",
        Action<HttpRequestMessage, CertifiedEffect>? prepare = null,
        int? maxConcurrency = null)
        where TMachine : class, IOutboxMachine => builder.AddOutbox<TMachine>(
            name,
            provider =>
            {
                Func<HttpClient>? get = client is null ? null : () => client(provider);
                return maxConcurrency is { } max
                    ? new HttpEffectSink(endpoint)
                    { GetClient = get, ContentType = contentType, Prepare = prepare, MaxConcurrency = max }
                    : new HttpEffectSink(endpoint) { GetClient = get, ContentType = contentType, Prepare = prepare };
            },
            options);

    /// <summary>Calls <see cref="AddOutbox"/> with a <see cref="SqlEffectSink"/> that accepts only this group, and that
    /// verifies proofs if the group has keys.</summary>
    /// <exception cref="ArgumentException">The name is empty, or has an outbox already.</exception>
    public static CoreEngineBuilder AddSqlOutbox<[DynamicallyAccessedMembers(Constructors)] TMachine>(
        this CoreEngineBuilder builder,
        string name,
        Func<DbConnection> connect,
        Func<CertifiedEffect, DbTransaction, CancellationToken, Task> apply,
        OutboxOptions? options = null)
        where TMachine : class, IOutboxMachine
    {
        ArgumentNullException.ThrowIfNull(connect);
        ArgumentNullException.ThrowIfNull(apply);
        return builder.AddSqlOutbox<TMachine>(
            name, _ => connect(), (_, effect, transaction, token) => apply(effect, transaction, token), options);
    }

    /// <summary>The same with services, and with the properties of the <see cref="SqlEffectSink"/>.</summary>
    /// <remarks><paramref name="connect"/> gets the root provider, and <paramref name="apply"/> a new scope for each
    /// effect. The scope ends before the transaction does.</remarks>
    public static CoreEngineBuilder AddSqlOutbox<[DynamicallyAccessedMembers(Constructors)] TMachine>(
        this CoreEngineBuilder builder,
        string name,
        Func<IServiceProvider, DbConnection> connect,
        Func<IServiceProvider, CertifiedEffect, DbTransaction, CancellationToken, Task> apply,
        OutboxOptions? options = null,
        int maxBatchSize = 256,
        bool createsTables = true)
        where TMachine : class, IOutboxMachine
    {
        ArgumentNullException.ThrowIfNull(connect);
        ArgumentNullException.ThrowIfNull(apply);
        return builder.AddOutbox<TMachine>(name, CreateSink, options);

        IEffectSink CreateSink(IServiceProvider provider)
        {
            GroupOptions group = provider.GetRequiredService<HostSettings>().Groups[name];
            Engine engine = provider.GetRequiredService<Engine>();
            return new SqlEffectSink(engine.Cluster, group.Group, () => connect(provider), ApplyAsync)
            {
                Keys = group.Keys?.Trusted,
                MaxBatchSize = maxBatchSize,
                CreatesTables = createsTables,
            };

            async Task ApplyAsync(CertifiedEffect effect, DbTransaction transaction, CancellationToken token)
            {
                AsyncServiceScope scope = provider.CreateAsyncScope();
                await using (scope.ConfigureAwait(false))
                {
                    await apply(scope.ServiceProvider, effect, transaction, token).ConfigureAwait(false);
                }
            }
        }
    }

    /// <summary>Under a tool, the effects of commands that the application proposes at startup go nowhere.</summary>
    private sealed class DiscardingSink : IEffectSink
    {
        public ValueTask<DeliveryResult> DeliverAsync(EffectBatch batch, CancellationToken cancellationToken) =>
            new(DeliveryResult.Applied);
    }

    private sealed class StartedDispatchers : ConcurrentQueue<OutboxDispatcher>;

    /// <summary>Hosted services stop before the engine does, so the dispatcher can record its last deliveries. They
    /// stop one after another, so the first drains all outboxes.</summary>
    private sealed class DispatcherService(IServiceProvider services, string name) : IHostedService
    {
        private readonly StartedDispatchers _started = services.GetRequiredService<StartedDispatchers>();

        public Task StartAsync(CancellationToken cancellationToken)
        {
            _started.Enqueue(services.GetRequiredKeyedService<OutboxDispatcher>(name));
            return Task.CompletedTask;
        }

        public Task StopAsync(CancellationToken cancellationToken) =>
            Task.WhenAll(_started.Select(static dispatcher => dispatcher.DisposeAsync().AsTask()));
    }
}
