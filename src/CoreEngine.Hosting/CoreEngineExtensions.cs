using System;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Reflection;
using CoreEngine.Hosting.Admin;
using CoreEngine.Hosting.Backups;
using CoreEngine.Hosting.Configuration;
using CoreEngine.Hosting.OpenApi;
using CoreEngine.IO;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Mvc.ApiExplorer;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Hosting;

/// <summary>Runs a replica as part of a .NET host.</summary>
public static partial class CoreEngineExtensions
{
    /// <summary>Registers the <see cref="Engine"/>, its <see cref="EngineOptions"/> and two health checks. The engine
    /// opens before other hosted services start. It hands over leadership and closes after they have stopped.</summary>
    /// <remarks>Under build-time OpenAPI, <c>dotnet ef</c> and Swashbuckle's CLI, the engine is empty and in memory,
    /// and no leader service, outbox or backup runs.</remarks>
    /// <param name="services">The host's services.</param>
    /// <param name="configuration">A configuration with a <c>CoreEngine</c> section, or the section to use. Starting
    /// the host throws an <see cref="Microsoft.Extensions.Options.OptionsValidationException"/> that lists its
    /// mistakes.</param>
    /// <param name="configure">Changes the options after they are read and before they are validated.</param>
    /// <exception cref="InvalidOperationException">An engine is already registered.</exception>
    public static CoreEngineBuilder AddCoreEngine(
        this IServiceCollection services,
        IConfiguration configuration,
        Func<EngineOptions, EngineOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(configuration);
        if (services.Any(static service => service.ServiceType == typeof(HostSettings)))
        {
            throw new InvalidOperationException("Call AddCoreEngine once, and add all groups to its result.");
        }

        if (TestReplica.ToolOf(Assembly.GetEntryAssembly()?.GetName()) is { } tool)
        {
            services.AddSingleton(provider => TestReplica.ForTool(tool, provider.GetRequiredService<ILoggerFactory>()));
        }

        var builder = new CoreEngineBuilder(services, configuration, configure);
        services.AddLogging()
            .AddSingleton(builder)
            .AddRole(builder.Section)
            .AddSingleton(ReadSettings)
            .AddSingleton(static provider => provider.GetRequiredService<HostSettings>().Engine)
            .AddSingleton(static provider => EngineService.OpenEngine(
                provider.GetRequiredService<HostSettings>(), provider.GetRequiredService<ILoggerFactory>()))
            .AddSingleton(static provider => new EngineService(provider))
            .AddReplicaService(static provider => provider.GetRequiredService<EngineService>())
            .AddSingleton(static provider =>
                new BackupService(provider, provider.GetService<TimeProvider>() ?? Ambient.Time))
            .AddReplicaService(static provider => provider.GetRequiredService<BackupService>())
            .AddScoped(static provider =>
                new ConsistencyContext(provider.Client()?.Cluster ?? provider.GetRequiredService<Engine>().Cluster))
            .AddSingleton<ConsistencyMiddleware.CacheGuard>(static _ => new())
            .AddSingleton<IStartupFilter>(static all => all.GetRequiredService<ConsistencyMiddleware.CacheGuard>())
            .AddSingleton<IApiDescriptionProvider>(static _ => new ResponseDescriptions())
            .Configure<OutputCacheOptions>(ConsistencyMiddleware.CacheGuard.VaryByToken)
            .AddHealthChecks()
            .Add(new("coreengine-live", static provider => new LivenessCheck(provider), null, ["live"]))
            .Add(new("coreengine-ready", static provider => new ReadinessCheck(provider), null, ["ready"]));
        services.AddOptions<HealthCheckServiceOptions>().Configure<IServiceProvider>(static (health, all) =>
        {
            if (all.Client() is null && all.GetRequiredService<HostSettings>().Backups is not null)
            {
                health.Registrations.Add(
                    new("coreengine-backup", static it => it.GetRequiredService<BackupService>(), null, ["ready"]));
            }
        });
        return builder;
    }

    /// <summary>For tests: runs the engine as a single Raft replica in memory, in place of the configured deployment.
    /// It opens no port, and <see cref="EngineOptions.Directory"/> is a new temporary directory that is deleted with
    /// the host. Call it before or after <see cref="AddCoreEngine"/>. A registered <see cref="TimeProvider"/>, such as
    /// an <see cref="InMemoryClock"/>, gives the time of transactions and their alarms.</summary>
    /// <param name="services">The host's services.</param>
    /// <param name="restoreFrom">A backup to start from, without its Data Protection keys. Null starts empty.</param>
    [SuppressMessage("ApiDesign", "RS0026", Justification = "the overloads extend different types")]
    public static IServiceCollection UseInMemoryCoreEngine(
        this IServiceCollection services, string? restoreFrom = null) =>
        services.AddSingleton(all => new TestReplica(restoreFrom)
        {
            Time = all.GetService<TimeProvider>() ?? Ambient.Time,
        });

    /// <inheritdoc cref="UseInMemoryCoreEngine(IServiceCollection, string?)" path="/summary"/>
    /// <param name="builder">The builder of a <c>WebApplicationFactory</c>.</param>
    /// <param name="restoreFrom">A backup to start from, without its Data Protection keys. Null starts empty.</param>
    [SuppressMessage("ApiDesign", "RS0026", Justification = "the overloads extend different types")]
    public static IWebHostBuilder UseInMemoryCoreEngine(this IWebHostBuilder builder, string? restoreFrom = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.ConfigureServices(services => services.UseInMemoryCoreEngine(restoreFrom));
    }

    /// <summary>Fills each request's <see cref="ConsistencyContext"/> from its <c>CoreEngine-Token</c> header, and
    /// returns the new token in the same header. A request with an invalid token gets status 400.</summary>
    /// <remarks>Call it after <c>UseExceptionHandler</c> and <c>UseCors</c>.</remarks>
    /// <exception cref="InvalidOperationException"><see cref="AddCoreEngine"/> was not called.</exception>
    public static IApplicationBuilder UseCoreEngineConsistency(this IApplicationBuilder app)
    {
        ArgumentNullException.ThrowIfNull(app);
        _ = app.ApplicationServices.GetService<EngineService>()
            ?? throw new InvalidOperationException("Call services.AddCoreEngine before UseCoreEngineConsistency.");
        app.ApplicationServices.GetRequiredService<ConsistencyMiddleware.CacheGuard>().IsEnabled = true;
        return app.Use(next => new ConsistencyMiddleware(next).InvokeAsync);
    }

    /// <summary>Sends the current request's <see cref="ConsistencyContext"/> with each call of an HTTP client, and
    /// joins the token of each reply into it. A call outside a request is sent unchanged.</summary>
    /// <remarks>The called service must belong to this cluster. A call throws <see cref="InvalidOperationException"/>
    /// if the token of its reply does not.</remarks>
    public static IHttpClientBuilder AddCoreEngineConsistency(this IHttpClientBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        if (builder.Services.All(static it => it.ServiceType != typeof(ConsistencyHandler.Requests)))
        {
            var requests = new ConsistencyHandler.Requests();
            builder.Services.AddSingleton(requests).AddSingleton<IStartupFilter>(requests);
        }

        return builder.AddHttpMessageHandler(
            static all => new ConsistencyHandler(all.GetRequiredService<ConsistencyHandler.Requests>()));
    }

    /// <summary>Serves the endpoint through which <c>coreengine admin</c> and <c>coreengine backup</c> reach this
    /// replica. Its users can read all data and destroy it. Browsers are refused.</summary>
    /// <returns>A builder on which to call <c>RequireAuthorization</c> with a policy for operators. Without that, or
    /// the setting <c>AdminTokenFile</c>, starting the host throws an <see cref="InvalidOperationException"/>.
    /// </returns>
    /// <exception cref="InvalidOperationException"><see cref="AddCoreEngine"/> was not called.</exception>
    public static IEndpointConventionBuilder MapCoreEngineAdmin(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string prefix = "/coreengine/admin")
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        _ = endpoints.ServiceProvider.GetService<EngineService>()
            ?? throw new InvalidOperationException("Call services.AddCoreEngine before MapCoreEngineAdmin.");
        if (endpoints.ServiceProvider.Client() is not null)
        {
            return endpoints.MapGroup(prefix).MapMethods("/{command}", ["GET", "POST"], HostRole.AnswerNotFoundAsync);
        }

        var admin = new AdminEndpoint(endpoints.ServiceProvider);
        IEndpointConventionBuilder builder =
            endpoints.MapGroup(prefix).MapMethods("/{command}", ["GET", "POST"], admin.ServeAsync);
        builder.RequireChosenAccess(
            endpoints.ServiceProvider, nameof(MapCoreEngineAdmin), mayBePublic: false, admin.Remedy);
        builder.Finally(AdminEndpoint.SkipFallbackPolicy);
        return builder.WithDisplayName("CoreEngine administration");
    }

    /// <summary>Serves <c>/live</c> and <c>/ready</c> under a prefix. Each runs all health checks with that tag,
    /// including the application's own.</summary>
    public static IEndpointConventionBuilder MapCoreEngineHealthChecks(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string prefix = "/health")
    {
        RouteGroupBuilder routes = endpoints.MapGroup(prefix);
        routes.MapHealthChecks("/live", new() { Predicate = static check => check.Tags.Contains("live") });
        routes.MapHealthChecks("/ready", new() { Predicate = static check => check.Tags.Contains("ready") });
        return routes;
    }

    private static HostSettings ReadSettings(IServiceProvider services) => services.Client() is null
        ? HostSettings.Read(
            services.GetService<IHostEnvironment>(),
            services.GetRequiredService<CoreEngineBuilder>(),
            services.GetService<TestReplica>())
        : throw HostRole.NoEngine();
}
