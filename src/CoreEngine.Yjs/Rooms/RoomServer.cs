using System;
using System.Collections.Generic;
using System.Linq;
using System.Net.WebSockets;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Admits requests, and keeps each room in memory while it has connections. Thread-safe.</summary>
internal sealed class RoomServer : IDisposable
{
    internal const int NameBytesMax = Limits.GroupNameBytesMax - 4;
    private const int RoomConnectionsMax = 1024;

    private readonly Lock _gate = new();
    private readonly Dictionary<string, Room> _rooms = [];
    private readonly IDisposable _handler;
    private int _connections;
    private bool _isStopping;

    internal RoomServer(Engine engine, YjsOptions options, IServiceProvider services)
    {
        Engine = engine;
        Options = options;
        try
        {
            _handler = engine.Calls.Register(PresenceExchange.Handler, AnswerPeerAsync);
        }
        catch (ArgumentException error)
        {
            throw new InvalidOperationException("Call MapYjs once. Use Authorize to treat rooms differently.", error);
        }

        Telemetry = new(
            services.GetRequiredService<ILoggerFactory>(), engine.Replica, () => _rooms.Count, () => _connections);

        // The cluster's first document needs every member to join, including those that no client has reached.
        // Joining continues after this call times out, and a lasting failure is reported to each request.
        _ = engine.Documents.ExistsAsync(YjsExtensions.DocumentPrefix).AsTask()
            .ContinueWith(static joining => joining.Exception, TaskScheduler.Default);
    }

    internal Engine Engine { get; }

    internal YjsOptions Options { get; }

    internal RoomTelemetry Telemetry { get; }

    /// <summary>Closes all connections, which would otherwise delay the host's shutdown.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _isStopping = true;
            foreach (Room room in _rooms.Values)
            {
                room.Close(CloseReason.Stopping, "The replica is stopping.");
            }
        }

        _handler.Dispose();
        Telemetry.Dispose();
    }

    internal async Task ServeAsync(HttpContext context)
    {
        (int Status, string Detail)? rejection;
        string name = context.Request.RouteValues["room"] as string ?? "";
        try
        {
            rejection = CheckRequest(context, name) ?? await AdmitAsync(context, name).ConfigureAwait(false);
        }
        catch (Exception error) when (error is EngineOpenException or ObjectDisposedException)
        {
            Telemetry.RoomFailed(error, name);
            rejection = (503, "This replica cannot open the room now. Its log has the cause.");
        }

        if (rejection is (int status, string detail))
        {
            Telemetry.Rejected(status, detail);
            context.Response.StatusCode = status;
            context.Response.ContentType = "text/plain; charset=utf-8";
            await context.Response.WriteAsync(detail).ConfigureAwait(false);
        }
    }

    private static bool IsPrintable(string text) => !text.Any(c => char.IsControl(c) || c is '\u2028' or '\u2029');

    private (int, string)? CheckRequest(HttpContext context, string name)
    {
        if (!context.WebSockets.IsWebSocketRequest)
        {
            return (400, "This endpoint accepts only WebSocket requests. Connect with y-websocket.");
        }

        if (Encoding.UTF8.GetByteCount(name) is 0 or > NameBytesMax || !IsPrintable(name))
        {
            return (400, $"A room name has 1 to {NameBytesMax} bytes of UTF-8 and no control characters.");
        }

        // Behind a proxy that ends TLS, a page of the same origin has https while its request has http.
        HttpRequest request = context.Request;
        string[] allowed = [$"https://{request.Host}", $"{request.Scheme}://{request.Host}", .. Options.AllowedOrigins];
        string? origin = request.Headers.Origin;
        return origin is null || allowed.Contains(origin, StringComparer.OrdinalIgnoreCase)
            ? null
            : (403, $"The origin '{(IsPrintable(origin) ? origin : "?")}' is not in YjsOptions.AllowedOrigins.");
    }

    /// <summary>Serves a connection until it ends, or returns why it is rejected.</summary>
    private async Task<(int, string)?> AdmitAsync(HttpContext context, string name)
    {
        YjsAccess access = await Options.Authorize(context, name).ConfigureAwait(false);
        if (access is not (YjsAccess.ReadOnly or YjsAccess.ReadWrite))
        {
            return (403, $"Access to room '{name}' is denied.");
        }

        string path = YjsExtensions.DocumentPrefix + name;
        if (access == YjsAccess.ReadOnly
            && !await Engine.Documents.ExistsAsync(path, context.RequestAborted).ConfigureAwait(false))
        {
            return (404, $"Room '{name}' does not exist, and a read-only client cannot create it.");
        }

        Document document = await Engine.Documents.OpenAsync(path, context.RequestAborted).ConfigureAwait(false);
        using var outbox = new SendQueue(Options.MaxQueuedBytes, Options.Timeouts.Close);
        if (Join(name, document, outbox) is not { } room)
        {
            return (503, $"The replica is stopping, or room '{name}' has {RoomConnectionsMax} connections here.");
        }

        try
        {
            using WebSocket socket = await context.WebSockets.AcceptWebSocketAsync(new WebSocketAcceptContext
            {
                KeepAliveInterval = TimeSpan.FromSeconds(15),
                KeepAliveTimeout = TimeSpan.FromSeconds(60),
            }).ConfigureAwait(false);
            await Task.WhenAll(outbox.SendAsync(socket), new Connection(socket, outbox, room, access).ReceiveAsync())
                .ConfigureAwait(false);
            Telemetry.Closed(name, outbox.Closure!.Reason, outbox.Closure.Message);
            return null;
        }
        finally
        {
            Leave(room, outbox);
        }
    }

    private Room? Join(string name, Document document, SendQueue outbox)
    {
        lock (_gate)
        {
            if (_isStopping || _rooms.GetValueOrDefault(name)?.Count >= RoomConnectionsMax)
            {
                return null;
            }

            if (!_rooms.TryGetValue(name, out Room? room) || !room.TryAdd(outbox))
            {
                room = new Room(this, name, document, outbox);
                _rooms[name] = room;
            }

            _connections++;
            return room;
        }
    }

    private void Leave(Room room, SendQueue outbox)
    {
        lock (_gate)
        {
            _connections--;
            int remaining = room.Remove(outbox);
            if (remaining == 0 && _rooms.GetValueOrDefault(room.Name) == room)
            {
                _ = _rooms.Remove(room.Name);
            }
        }
    }

    private ValueTask<ReadOnlyMemory<byte>> AnswerPeerAsync(
        uint caller, ReadOnlyMemory<byte> request, CancellationToken cancellationToken)
    {
        Room? room;
        lock (_gate)
        {
            room = _rooms.GetValueOrDefault(Encoding.UTF8.GetString(request.Span[1..]));
        }

        bool hasChanged = request.Span[0] == PresenceExchange.Changed;
        return new(room?.Exchange.Answer(caller, hasChanged) ?? Presence.NoStates.ToArray());
    }
}
