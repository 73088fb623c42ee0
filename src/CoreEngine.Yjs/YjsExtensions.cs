using System;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Yjs.Rooms;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Routing.Patterns;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace CoreEngine.Yjs;

/// <summary>Serves Yjs documents to <c>y-websocket</c> clients from any replica.</summary>
public static class YjsExtensions
{
    /// <summary>A room is stored in the <see cref="Engine.Documents">named document</see> whose name is this prefix and
    /// the room's name. List and delete rooms there, but do not write to them.</summary>
    public const string DocumentPrefix = "yjs/";

    /// <summary>Maps the WebSocket endpoint. Call it once, on every replica. It needs no <c>UseWebSockets</c>.
    /// </summary>
    /// <param name="endpoints">An application whose services include an <see cref="Engine"/>.</param>
    /// <param name="pattern">A route with the parameter <c>{room}</c>, or <c>{*room}</c> to allow slashes.</param>
    /// <param name="options">Authorization and limits.</param>
    /// <exception cref="ArgumentException">The pattern or an option is invalid.</exception>
    /// <exception cref="InvalidOperationException">No engine is registered, or this is the second call.</exception>
    [SuppressMessage("Reliability", "CA2000", Justification = "the server is disposed when the application stops")]
    public static IEndpointConventionBuilder MapYjs(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string pattern, YjsOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        options ??= new();
        options.Validate();
        if (RoutePatternFactory.Parse(pattern).GetParameter("room") is null)
        {
            throw new ArgumentException("The route needs a room parameter, as in /yjs/{room}.", nameof(pattern));
        }

        IServiceProvider services = endpoints.ServiceProvider;
        Engine engine = services.GetService<Engine>() ?? throw new InvalidOperationException(
            "MapYjs needs an engine. Call services.AddCoreEngine, or register an open Engine as a singleton.");
        var server = new RoomServer(engine, options, services);
        _ = services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.Register(server.Dispose);
        IApplicationBuilder pipeline = endpoints.CreateApplicationBuilder().UseWebSockets();
        pipeline.Run(server.ServeAsync);
        return endpoints.Map(pattern, pipeline.Build()).WithDisplayName("Yjs");
    }

    /// <summary>Reads a room at this replica as one update, which <c>Y.applyUpdate</c> accepts.</summary>
    /// <returns>Null if the room does not exist.</returns>
    /// <exception cref="ArgumentException">The name is invalid.</exception>
    /// <exception cref="EngineOpenException">The replica has not joined the cluster in time.</exception>
    /// <exception cref="System.IO.IOException">The room was deleted meanwhile, or cannot be read.</exception>
    public static async Task<byte[]?> ReadYjsRoomAsync(
        this Engine engine, string room, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(engine);
        ArgumentException.ThrowIfNullOrEmpty(room);
        if (!await engine.Documents.ExistsAsync(DocumentPrefix + room, cancellationToken).ConfigureAwait(false))
        {
            // A slash that the client encoded stays encoded in the document's name.
            string encoded = room.Replace("/", "%2F", StringComparison.Ordinal);
            return encoded == room || Encoding.UTF8.GetByteCount(encoded) > RoomServer.NameBytesMax
                ? null
                : await engine.ReadYjsRoomAsync(encoded, cancellationToken).ConfigureAwait(false);
        }

        Document document = await engine.Documents.OpenAsync(DocumentPrefix + room, cancellationToken)
            .ConfigureAwait(false);
        var store = new RoomStore(document);
        _ = await store.LoadAsync(default, cancellationToken).ConfigureAwait(false);
        return store.Read(static content => content.Encode());
    }
}
