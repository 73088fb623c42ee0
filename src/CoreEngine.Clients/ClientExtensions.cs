using System;
using CoreEngine.Clients.Calling;
using CoreEngine.Clients.Serving;
using CoreEngine.Clients.Transport;
using CoreEngine.Hosting;
using CoreEngine.Hosting.Farm;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;

namespace CoreEngine.Clients;

/// <summary>Lets an application also run as clients: instances that have neither an ID nor a disk.</summary>
public static class ClientExtensions
{
    /// <summary>Makes this instance a client if the setting <c>Replica</c> is <c>none</c>. It then sends its calls to
    /// the replicas at <c>ClientAddress</c>. A replica listens at that address, and opens no port without it.</summary>
    /// <remarks>Call it before or after adding groups and services. Starting a client throws an
    /// <see cref="Microsoft.Extensions.Options.OptionsValidationException"/> that lists those which it cannot use.
    /// </remarks>
    public static CoreEngineBuilder AllowClients(this CoreEngineBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        if (!builder.AllowsClients)
        {
            builder.AllowsClients = true;
            var monitor = ServiceMonitor.Register(builder.Services, "clients", metric: null);
            builder.Services.TryAddSingleton<IClientNetwork>(static _ => new GrpcNetwork());
            builder.Services.AddSingleton<IClientHost>(all => new ClientHost(all, builder))
                .AddSingleton(all => new ClientPort(all, builder, monitor(all)))
                .AddSingleton(static all => all.Client() as IHostedService ?? all.GetRequiredService<ClientPort>());
        }

        return builder;
    }
}
