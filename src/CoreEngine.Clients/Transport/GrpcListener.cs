using System;
using System.IO;
using System.Net.Security;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.IO.Transport.Tls;
using Grpc.AspNetCore.Server;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Clients.Transport;

/// <summary>A Kestrel server of its own, so that no middleware or endpoint of the application is behind the port.
/// </summary>
/// <remarks>It runs without a host, which would take over the signals and count each stream as a slow request.
/// </remarks>
internal sealed class GrpcListener(WebApplication app, RequestDelegate pipeline, ICallServer server)
    : IHttpApplication<HttpContext>, IAsyncDisposable
{
    private static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(1);

    public HttpContext CreateContext(IFeatureCollection contextFeatures) =>
        new DefaultHttpContext(contextFeatures) { RequestServices = app.Services };

    public Task ProcessRequestAsync(HttpContext context) =>
        context.Features.Get<Denial>() is { } denial ? denial.ReplyAsync(context.Response)
        : context.Request.Path.Value == Replica.Connect.FullName ? pipeline(context)
        : UnaryTransfer.RunAsync(context, pipeline, server);

    public void DisposeContext(HttpContext context, Exception? exception)
    {
    }

    public async ValueTask DisposeAsync()
    {
        using var timeout = new CancellationTokenSource(StopTimeout, Ambient.Time);
        await app.Services.GetRequiredService<IServer>().StopAsync(timeout.Token).ConfigureAwait(false);
        await app.DisposeAsync().ConfigureAwait(false);
    }

    internal static async Task<IAsyncDisposable> StartAsync(PortOptions options, ICallServer server)
    {
        WebApplicationBuilder builder =
            WebApplication.CreateEmptyBuilder(new() { ContentRootPath = AppContext.BaseDirectory });
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => Configure(kestrel, options, server.Budget));
        var service = new GrpcService(server);
        builder.Services.AddSingleton(service).AddSingleton<IServiceMethodProvider<GrpcService>>(service)
            .AddGrpc(static grpc => grpc.MaxReceiveMessageSize = ClientLimits.MessageBytesMax);

        // A compressed message could have any size. gRPC fills an empty list with its defaults, so this comes last.
        builder.Services.PostConfigure<GrpcServiceOptions>(static grpc => grpc.CompressionProviders.Clear());
        builder.Logging.SetMinimumLevel(LogLevel.Warning).Services
            .AddSingleton<ILoggerProvider>(_ => new Warnings(options.Loggers));
        WebApplication app = builder.Build();
        IApplicationBuilder routes = new ApplicationBuilder(app.Services).UseRouting()
            .UseEndpoints(static endpoints => endpoints.MapGrpcService<GrpcService>());
        var listener = new GrpcListener(app, routes.Build(), server);
        try
        {
            await app.Services.GetRequiredService<IServer>().StartAsync(listener, default).ConfigureAwait(false);
            return listener;
        }
        catch (Exception error) when (error is IOException or SocketException)
        {
            await app.DisposeAsync().ConfigureAwait(false);
            throw new EngineOpenException(
                $"Cannot listen for clients at {options.Address}: {error.GetBaseException().Message}. Give "
                + "ClientAddress a port of this machine that nothing else uses.",
                error);
        }
    }

    private static void Configure(KestrelServerOptions kestrel, PortOptions options, ReplicaBudget budget)
    {
        kestrel.AddServerHeader = false;

        // A client that moves has two connections for a moment.
        kestrel.Limits.MaxConcurrentConnections = 2 * ClientLimits.ClientsMax;

        // Further calls wait in the caller's channel, so the queries that wait must not be able to take all streams.
        kestrel.Limits.Http2.MaxStreamsPerConnection = ClientLimits.WatchesMax + ClientLimits.CallsMax;
        kestrel.Limits.Http2.KeepAlivePingDelay = ClientLimits.SilenceMax;
        kestrel.Limits.Http2.KeepAlivePingTimeout = ClientLimits.SilenceMax;

        // The pings begin only after the caller's first bytes, with which a late command can arrive.
        kestrel.Limits.KeepAliveTimeout = 2 * ClientLimits.SilenceMax;
        kestrel.Listen(options.Address, listen =>
        {
            listen.Protocols = HttpProtocols.Http2;
            listen.Use(next => connection =>
            {
                connection.Features.Set(new ConnectionBudget(budget));
                connection.Features.Set(CheckUser(options, connection));
                return next(connection);
            });
            if (options.Credentials is not null)
            {
                listen.Use(LimitAge);
                listen.UseHttps(new TlsHandshakeCallbackOptions
                {
                    HandshakeTimeout = HandshakeTimeout,
                    OnConnection = context => new(OptionsOfHandshake(options, $"{context.Connection.RemoteEndPoint}")),
                });
            }
        });
    }

    internal static string ExplainUser(string cause) =>
        LocalUserRule.Explain(cause, "run the client as the replica's user")
        + ", or set TransportSecurity, or TrustedNetwork if you trust every user of this machine";

    private static Denial? CheckUser(PortOptions options, ConnectionContext connection)
    {
        if (options is not { Credentials: null, IsTrusted: false }
            || LocalUserRule.Check(connection.LocalEndPoint, connection.RemoteEndPoint) is not { } cause)
        {
            return null;
        }

        string text = $"refused a connection without TLS, because {ExplainUser(cause)}";
        if (cause != LocalUserRule.Closed)
        {
            options.Refused(text);
        }

        return new($"The replica {text}.");
    }

    private static SslServerAuthenticationOptions OptionsOfHandshake(PortOptions options, string peer)
    {
        var validator = new PeerCertificateValidator(options.Cluster, PeerName.Client);
        SslServerAuthenticationOptions tls = TlsHandshake.ServerOptions(options.Credentials!.Current, validator);
        tls.ApplicationProtocols = [SslApplicationProtocol.Http2];
        tls.RemoteCertificateValidationCallback = (sender, certificate, chain, errors) =>
        {
            bool isValid = validator.Validate(sender, certificate, chain, errors);
            if (!isValid)
            {
                options.Refused($"refused a connection from {peer}: {validator.Text}");
            }

            return isValid;
        };
        return tls;
    }

    /// <summary>Only a handshake finds that a certificate has expired, or that its root was removed.</summary>
    private static ConnectionDelegate LimitAge(ConnectionDelegate next) => async connection =>
    {
        using ITimer warning = After(
            1.5, connection.Features.GetRequiredFeature<IConnectionLifetimeNotificationFeature>().RequestClose);
        using ITimer end = After(2, connection.Abort);
        await next(connection).ConfigureAwait(false);

        static ITimer After(double intervals, Action action) => Ambient.Time.CreateTimer(
            _ => action(), null, intervals * ClientLimits.MoveInterval, Timeout.InfiniteTimeSpan);
    };

    /// <summary>Marks a connection whose calls all fail, so that its client learns why.</summary>
    private sealed class Denial(string text)
    {
        internal Task ReplyAsync(HttpResponse response)
        {
            response.ContentType = "application/grpc";
            response.Headers.GrpcStatus = $"{(int)StatusCode.PermissionDenied}";
            response.Headers.GrpcMessage = text;
            return Task.CompletedTask;
        }
    }

    /// <summary>Passes the server's warnings to the application's log.</summary>
    private sealed class Warnings(ILoggerFactory loggers) : ILoggerProvider
    {
        public ILogger CreateLogger(string categoryName) =>
            loggers.CreateLogger($"{ClientLog.Category}.{categoryName}");

        public void Dispose()
        {
        }
    }
}
