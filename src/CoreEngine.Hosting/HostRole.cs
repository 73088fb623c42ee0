using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Configuration;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace CoreEngine.Hosting;

/// <summary>Whether this instance is a replica or a client.</summary>
/// <remarks>The configuration can change until the host is built, so registrations ask only when they are resolved.
/// </remarks>
internal static class HostRole
{
    internal const string ClientAddress = nameof(ClientAddress);

    internal const string MissingPackage =
        "needs the package CoreEngine.Clients, and a call of AllowClients() on the result of AddCoreEngine";

    internal static bool IsClient(IConfigurationSection section) =>
        "none".Equals(section["Replica"]?.Trim(), StringComparison.OrdinalIgnoreCase);

    internal static IServiceCollection AddRole(this IServiceCollection services, IConfigurationSection section) =>
        services.AddSingleton(all => new Role(FindClient(all, section)));

    /// <returns>Null on a replica, which includes the in-memory one of a test or a tool.</returns>
    internal static IClientHost? Client(this IServiceProvider services) => services.GetService<Role>()?.Client;

    internal static InvalidOperationException NoEngine() => new(
        "This instance is a client, because its Replica is 'none', and so it has no engine. Engine, Group, feeds, "
        + "queries with a lambda and Yjs rooms need a replica's own state. Call a [Command] or [Query] method instead, "
        + "or use them only where Replica is not 'none'.");

    /// <summary>For the endpoints that show or change a replica.</summary>
    internal static Task AnswerNotFoundAsync(HttpContext context) =>
        new ProblemResult(404, "This instance is a client. Ask a replica.").ExecuteAsync(context);

    /// <summary>Adds a hosted service that a client does without.</summary>
    internal static IServiceCollection AddReplicaService(
        this IServiceCollection services, Func<IServiceProvider, IHostedService> create) =>
        services.AddSingleton(all => all.Client() is null ? create(all) : new NoService());

    private static IClientHost? FindClient(IServiceProvider services, IConfigurationSection section)
    {
        if (!IsClient(section) || services.GetService<TestReplica>() is not null)
        {
            return null;
        }

        IClientHost? client = services.GetService<IClientHost>();
        var binder = new SettingsBinder(null);
        binder.Require(client is not null, section, "Replica", $"is 'none', which {MissingPackage}");
        binder.ThrowIfFailed(section);
        return client;
    }

    private sealed record Role(IClientHost? Client);

    private sealed class NoService : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
