using System;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting;
using CoreEngine.IO;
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

    private const int UserLengthMax = 1024;

    /// <summary>Keeps a burst of reads from filling the heap with copies that none of them can decode.</summary>
    private static readonly PerProcess<SemaphoreSlim> Reads = new(static () => new(2));

    /// <summary>Maps the WebSocket endpoint. Call it once, on every replica. It needs no <c>UseWebSockets</c>.
    /// </summary>
    /// <param name="endpoints">An application whose services include an <see cref="Engine"/>.</param>
    /// <param name="pattern">A route with the parameter <c>{room}</c>, or <c>{*room}</c> to allow slashes.</param>
    /// <param name="options">Authorization and limits.</param>
    /// <returns>A builder on which to call <c>RequireAuthorization</c> with a policy that asks for more than a login,
    /// or <c>AllowAnonymous</c>. Without either, or <see cref="YjsOptions.Authorize"/>, the host does not start.
    /// </returns>
    /// <exception cref="ArgumentException">The pattern or an option is invalid.</exception>
    /// <exception cref="InvalidOperationException">No engine is registered, or this is the second call.</exception>
    [SuppressMessage("Reliability", "CA2000", Justification = "the server is disposed when the application stops")]
    public static IEndpointConventionBuilder MapYjs(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string pattern, YjsOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        options ??= new();
        options.Validate();
        if (RoutePatternFactory.Parse(pattern).GetParameter("room") is not { } parameter)
        {
            throw new ArgumentException("The route needs a room parameter, as in /yjs/{room}.", nameof(pattern));
        }

        IServiceProvider services = endpoints.ServiceProvider;
        Engine engine = services.GetService<Engine>() ?? throw new InvalidOperationException(
            "MapYjs needs an engine. Call services.AddCoreEngine, or register an open Engine as a singleton.");
        var server = new RoomServer(engine, options, services) { AllowsSlashes = parameter.IsCatchAll };
        CancellationToken stopping = services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        _ = stopping.Register(server.Dispose);
        _ = Task.Run(() => server.Sweeper.RunAsync(stopping));
        _ = Task.Run(() => server.Repeater?.RunAsync(stopping) ?? Task.CompletedTask);
        IApplicationBuilder pipeline = endpoints.CreateApplicationBuilder().UseWebSockets();
        pipeline.Run(new Admission(server, options).ServeAsync);
        IEndpointConventionBuilder builder = endpoints.Map(pattern, pipeline.Build());
        builder.RequireChosenAccess(services, nameof(MapYjs), mayBePublic: true, () => options.Authorize is null
            ? "Set YjsOptions.Authorize to decide who may use each room. Or call RequireAuthorization on its result "
                + "with a policy for those who may edit every room, or AllowAnonymous to let everyone do so."
            : null);
        return builder.WithDisplayName("Yjs");
    }

    /// <summary>Reads a room at this replica as one update, which <c>Y.applyUpdate</c> accepts.</summary>
    /// <returns>Null if the room does not exist.</returns>
    /// <exception cref="ArgumentException">The name is invalid.</exception>
    /// <exception cref="EngineOpenException">The replica has not joined the cluster in time.</exception>
    /// <exception cref="System.IO.IOException">The room was deleted meanwhile, does not fit in the free memory, or
    /// cannot be read.</exception>
    public static async Task<byte[]?> ReadYjsRoomAsync(
        this Engine engine, string room, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(engine);
        ArgumentException.ThrowIfNullOrEmpty(room);
        if (await FindAsync(engine, room, cancellationToken).ConfigureAwait(false) is not { } document)
        {
            return null;
        }

        bool keeps = await RoomStore.KeepsDeletedAsync(document, false, cancellationToken).ConfigureAwait(false);
        var store = new RoomStore(document, keepsDeleted: keeps);
        await Reads.Value.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            _ = await store.LoadAsync(default, cancellationToken).ConfigureAwait(false);
            return store.Read(content =>
            {
                // A snapshot that a client took names the mark, and cannot be restored from a document without it.
                _ = keeps && content.Add(new RoomMark(store).Update);
                return content.Encode();
            });
        }
        finally
        {
            _ = Reads.Value.Release();
        }
    }

    /// <summary>Stores an update and sends it to the room's clients, as if a client had made it. Creates the room if
    /// it does not exist, also after a deletion. Repeating the call is harmless.</summary>
    /// <returns>A task that succeeds once a majority has the update on disk.</returns>
    /// <param name="engine">An engine for which <see cref="MapYjs"/> was called.</param>
    /// <param name="room">The room's name.</param>
    /// <param name="update">As from <c>Y.encodeStateAsUpdate</c>. It is copied before the call returns.</param>
    /// <param name="user">The author that <see cref="YjsOptions.OnChange"/> reports.</param>
    /// <param name="cancellationToken">Cancels the wait. The update may still be stored.</param>
    /// <exception cref="ArgumentException">The name or update is invalid or too large, or the update reuses a client
    /// ID for other content than the room has.</exception>
    /// <exception cref="InvalidOperationException"><see cref="MapYjs"/> was not called.</exception>
    /// <exception cref="EngineOpenException">The replica has not joined the cluster in time.</exception>
    /// <exception cref="System.IO.IOException">The room is full or was deleted meanwhile, or the write failed or has
    /// too few copies so far. Without a majority that is thrown at once, and the update still takes effect.</exception>
    public static async Task ApplyYjsUpdateAsync(
        this Engine engine,
        string room,
        ReadOnlyMemory<byte> update,
        string? user = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(room);
        RoomServer server = ServerFor(engine, room);
        byte[] copy = server.CopyValid(update.Span);
        Document? found = await FindAsync(engine, room, cancellationToken).ConfigureAwait(false);
        string name = found?.Name[DocumentPrefix.Length..]
            ?? (server.AllowsSlashes ? room : Checked(room.Replace("/", "%2F", StringComparison.Ordinal)));
        await server.ApplyAsync(name, copy, user).WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Closes a user's connections at every replica, with code 4403. Change what
    /// <see cref="YjsOptions.Authorize"/> answers first, or the user can connect again.</summary>
    /// <param name="engine">An engine for which <see cref="MapYjs"/> was called.</param>
    /// <param name="user">As from <see cref="YjsOptions.IdentifyUser"/>; 1 to 1,024 characters.</param>
    /// <param name="room">Null for all rooms.</param>
    /// <param name="cancellationToken">Cancels the wait. Connections may still be closed.</param>
    /// <returns>The number of connections that were closed.</returns>
    /// <exception cref="ArgumentException">The user or the name is invalid.</exception>
    /// <exception cref="InvalidOperationException"><see cref="MapYjs"/> was not called.</exception>
    /// <exception cref="System.IO.IOException">A replica did not confirm. The others have closed theirs.</exception>
    public static Task<int> CloseYjsConnectionsAsync(
        this Engine engine, string user, string? room = null, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(user);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(user.Length, UserLengthMax);
        return ServerFor(engine, room).CloseAsync(user, room, cancellationToken);
    }

    private static RoomServer ServerFor(Engine engine, string? room)
    {
        ArgumentNullException.ThrowIfNull(engine);
        _ = room is null ? null : Checked(room);
        return RoomServer.Of(engine);
    }

    private static string Checked(string room) =>
        Admission.CheckName(room) is { } error ? throw new ArgumentException(error, nameof(room)) : room;

    /// <summary>The document of a room, or null. A slash that the client encoded stays encoded.</summary>
    private static async Task<Document?> FindAsync(Engine engine, string room, CancellationToken token)
    {
        string encoded = room.Replace("/", "%2F", StringComparison.Ordinal);
        Document? found = await engine.Documents.FindAsync(DocumentPrefix + room, token).ConfigureAwait(false);
        return found is not null || encoded == room || Encoding.UTF8.GetByteCount(encoded) > RoomServer.NameBytesMax
            ? found
            : await FindAsync(engine, encoded, token).ConfigureAwait(false);
    }
}
