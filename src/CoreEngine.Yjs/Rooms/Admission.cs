using System;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Net.WebSockets;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting;
using CoreEngine.IO;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Checks and authorizes requests, and connects them to their rooms. Thread-safe.</summary>
internal sealed class Admission(RoomServer server, YjsOptions options)
{
    private const int RenewalMs = 30_000;
    private const int BrokenSlots = 1024;

    /// <summary>A JWT is accepted for minutes after it has expired. Its page would reconnect without a pause.</summary>
    private const int ExpiredGraceMs = 5000;

    /// <summary>Requests whose connection broke, as by <c>Abort</c> when a token expired. If they are denied, their
    /// pages keep retrying for a while, because pages renew a token without calling <c>connect</c>.</summary>
    private readonly Broken?[] _broken = new Broken?[BrokenSlots];

    internal static string? CheckName(string name) =>
        Encoding.UTF8.GetByteCount(name) is 0 or > RoomServer.NameBytesMax || !IsPrintable(name)
            ? $"A room name has 1 to {RoomServer.NameBytesMax} bytes of UTF-8 and no control characters."
            : null;

    internal async Task ServeAsync(HttpContext context)
    {
        (int Status, string Detail)? rejection;
        string name = context.Request.RouteValues["room"] as string ?? "";
        try
        {
            rejection = CheckRequest(context) ?? await AdmitAsync(context, name).ConfigureAwait(false);
        }
        catch (CloseException closure)
        {
            rejection = (503, closure.Message);
        }
        catch (Exception error) when (error is EngineOpenException or ObjectDisposedException)
        {
            server.Telemetry.RoomFailed(error, name);
            rejection = (503, "This replica cannot open the room now. Its log has the cause.");
        }

        if (rejection is (int status, string detail))
        {
            server.Telemetry.Rejected(status, detail);
            await new ProblemResult(status, detail).ExecuteAsync(context).ConfigureAwait(false);
        }
    }

    private static bool IsPrintable(string text) => !text.Any(c => char.IsControl(c) || c is '\u2028' or '\u2029');

    private static int HashOf(HttpRequest request) => int.MaxValue & HashCode.Combine(
        request.Path, request.QueryString, request.Headers.Cookie, request.Headers.SecWebSocketProtocol);

    private static Task<WebSocket> AcceptAsync(HttpContext context)
    {
        // A browser that offers subprotocols gives up unless one is chosen. Authorize may have chosen.
        if (context.Response.Headers.SecWebSocketProtocol.Count == 0)
        {
            context.Response.Headers.SecWebSocketProtocol = context.WebSockets.WebSocketRequestedProtocols
                .FirstOrDefault(static protocol => protocol.All(static c => c is > ' ' and <= '~'));
        }

        return context.WebSockets.AcceptWebSocketAsync(new WebSocketAcceptContext
        {
            KeepAliveInterval = TimeSpan.FromSeconds(15),
            KeepAliveTimeout = TimeSpan.FromSeconds(60),
        });
    }

    /// <summary>The request's own services would answer from what they have loaded, as a DbContext does.</summary>
    private static async Task<YjsAccess> AskAgainAsync(
        Func<HttpContext, string, ValueTask<YjsAccess>> authorize, HttpContext context, string name)
    {
        IServiceProvider own = context.RequestServices;
        AsyncServiceScope scope = own.CreateAsyncScope();
        try
        {
            context.RequestServices = scope.ServiceProvider;
            return await authorize(context, name).ConfigureAwait(false);
        }
        finally
        {
            context.RequestServices = own;
            await scope.DisposeAsync().ConfigureAwait(false);
        }
    }

    private (int, string)? CheckRequest(HttpContext context)
    {
        if (!context.WebSockets.IsWebSocketRequest)
        {
            return (400, "This endpoint accepts only WebSocket requests. Connect with y-websocket.");
        }

        // Behind a proxy that ends TLS, a page of the same origin has https while its request has http.
        HttpRequest request = context.Request;
        string[] allowed = [$"https://{request.Host}", $"{request.Scheme}://{request.Host}", .. options.AllowedOrigins];
        string? origin = request.Headers.Origin;
        return origin is null || allowed.Contains(origin, StringComparer.OrdinalIgnoreCase)
            ? null
            : (403, $"The origin '{(IsPrintable(origin) ? origin : "?")}' is not in YjsOptions.AllowedOrigins.");
    }

    /// <summary>Serves a connection until it ends, or returns why it is rejected.</summary>
    private async Task<(int, string)?> AdmitAsync(HttpContext context, string name)
    {
        if (CheckName(name) is { } error)
        {
            return await RefuseNameAsync(context, error).ConfigureAwait(false);
        }

        long authorized = Ambient.Time.GetTimestamp();
        int hash = HashOf(context.Request);
        YjsAccess access = options.Authorize is { } authorize
            ? await authorize(context, name).ConfigureAwait(false)
            : YjsAccess.ReadWrite;
        if (access is not (YjsAccess.ReadOnly or YjsAccess.ReadWrite))
        {
            return await DenyAsync(context, hash, $"Access to room '{name}' is denied.").ConfigureAwait(false);
        }

        // A name that may be refused must not create its room.
        CancellationToken aborted = context.RequestAborted;
        bool isLiteral = EncodedSlashes.AreLiteral(context, name);
        RoomStore? store = await server
            .OpenAsync(name, isLiteral ? YjsAccess.ReadOnly : access, revives: false, aborted).ConfigureAwait(false);
        if (isLiteral && (store is null
            || !await EncodedSlashes.MayBeLiteralAsync(store.Document, aborted).ConfigureAwait(false)))
        {
            return await RefuseNameAsync(context, EncodedSlashes.Refusal).ConfigureAwait(false);
        }

        if (store is null)
        {
            string path = YjsExtensions.DocumentPrefix + name;
            if (!await server.Engine.Documents.IsDeletedAsync(path, aborted).ConfigureAwait(false))
            {
                return (404, $"Room '{name}' does not exist, and a read-only client cannot create it.");
            }

            server.Telemetry.Rejected(404, $"Room '{name}' was deleted.");
            return await CloseAsync(context, CloseReason.RoomDeleted, "The room was deleted.").ConfigureAwait(false);
        }

        await ConnectAsync(context, name, store, access, authorized, hash).ConfigureAwait(false);
        return null;
    }

    [SuppressMessage("Reliability", "CA2025", Justification = "the finally block awaits the watch")]
    private async Task ConnectAsync(
        HttpContext context, string name, RoomStore store, YjsAccess access, long authorized, int hash)
    {
        string? user = options.IdentifyUser(context);
        using var outbox = new SendQueue(options.MaxQueuedBytes, options.Timeouts.Close) { User = user };
        Room room = server.Join(name, store, outbox, authorized);
        room.HadConnection = true;
        using var ended = new CancellationTokenSource();
        Task watch = Task.CompletedTask;
        try
        {
            using WebSocket socket = await AcceptAsync(context).ConfigureAwait(false);
            using ITimer? expiry = CloseAtExpiry(context, outbox, hash);
            watch = WatchAccessAsync(context, name, access, outbox, hash, ended.Token);
            var confirmation = new Confirmation(room, outbox);
            await using (confirmation.ConfigureAwait(false))
            {
                var connection = new Connection(socket, outbox, room, access, confirmation);
                await Task.WhenAll(outbox.SendAsync(socket), connection.ReceiveAsync()).ConfigureAwait(false);
            }

            if (socket.CloseStatus is null && outbox.Closure!.Reason == CloseReason.ClientLeft)
            {
                AwaitRenewal(hash);
            }

            server.Telemetry.Closed(name, outbox.Closure!.Reason, outbox.Closure.Message);
        }
        finally
        {
            server.Leave(room, outbox);

            // The application must not use the request after it has ended.
            await ended.CancelAsync().ConfigureAwait(false);
            await watch.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Only Authorize knows when a token that it checks itself has expired, or a right has ended.</summary>
    private async Task WatchAccessAsync(
        HttpContext context, string name, YjsAccess access, SendQueue outbox, int hash, CancellationToken ended)
    {
        if (options.Authorize is not { } authorize)
        {
            return;
        }

        Task<YjsAccess> answer = Task.FromResult(access);
        try
        {
            while (access == await answer.WaitAsync(options.Timeouts.Callback, Ambient.Time, CancellationToken.None)
                .ConfigureAwait(false))
            {
                await Ambient.Delay(options.Timeouts.Access, ended).ConfigureAwait(false);
                answer = AskAgainAsync(authorize, context, name);
            }
        }
        catch (Exception error) when (!ended.IsCancellationRequested)
        {
            // The application's code. Access that it does not confirm ends.
            server.Telemetry.AuthorizeFailed(error, name);
        }

        AwaitRenewal(hash);
        outbox.Close(new(CloseReason.Unavailable, "Access has changed. Connect again."));
        _ = await answer.ConfigureAwait(false);
    }

    /// <summary>A connection must not outlive its login. The page reconnects, and is then authorized again.</summary>
    private ITimer? CloseAtExpiry(HttpContext context, SendQueue outbox, int hash)
    {
        AuthenticateResult? login = context.Features.Get<IAuthenticateResultFeature>()?.AuthenticateResult;
        return login?.Properties?.ExpiresUtc - Ambient.UtcNow is not { } left ? null : Ambient.Time.CreateTimer(
            _ =>
            {
                AwaitRenewal(hash);
                outbox.Close(new(CloseReason.Unavailable, "The login has expired. Connect again."));
            },
            state: null,
            TimeSpan.FromMilliseconds(double.Clamp(left.TotalMilliseconds, ExpiredGraceMs, int.MaxValue)),
            Timeout.InfiniteTimeSpan);
    }

    private void AwaitRenewal(int hash) => _broken[hash % BrokenSlots] = new(hash, Ambient.TickCount + RenewalMs);

    private Task<(int, string)?> RefuseNameAsync(HttpContext context, string detail)
    {
        server.Telemetry.Rejected(400, detail);
        return CloseAsync(context, CloseReason.Invalid, detail);
    }

    private async Task<(int, string)?> DenyAsync(HttpContext context, int hash, string detail)
    {
        if (_broken[hash % BrokenSlots] is { } last && last.Hash == hash && Ambient.TickCount < last.UntilMs)
        {
            return (403, detail);
        }

        server.Telemetry.Rejected(403, detail);
        return await CloseAsync(context, CloseReason.Denied, "Access is denied.").ConfigureAwait(false);
    }

    /// <summary>Accepts only to send a close code, because a browser hides the status of a failed handshake.</summary>
    private async Task<(int, string)?> CloseAsync(HttpContext context, CloseReason reason, string text)
    {
        using WebSocket socket = await AcceptAsync(context).ConfigureAwait(false);
        using var timeout = new CancellationTokenSource(options.Timeouts.Close, Ambient.Time);
        await socket.CloseAsync((WebSocketCloseStatus)reason, text, timeout.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return null;
    }

    private sealed record Broken(int Hash, long UntilMs);
}
