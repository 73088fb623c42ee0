using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Net.WebSockets;
using System.Threading;
using System.Threading.Channels;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Load.Features;

/// <summary>SignalR clients on WebSockets, which count their messages without parsing them.</summary>
internal sealed class SocketClients : IAsyncDisposable
{
    private const byte Separator = 0x1e;

    /// <summary>A slow client takes this much ten times a second.</summary>
    private const int SlowReadBytes = 5000;

    private readonly List<(ClientWebSocket Socket, Task Reading)> _clients = [];

    public async ValueTask DisposeAsync()
    {
        _clients.ForEach(static it => it.Socket.Dispose());
        await Task.WhenAll(_clients.Select(static it => it.Reading))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Builds a web server on loopback that has the hub.</summary>
    internal static WebApplication Serve(string root, Action<WebApplicationBuilder> configure)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new() { ContentRootPath = root });
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");

        // A ping would count as a message.
        builder.Services.AddRouting().AddSingleton(Channel.CreateBounded<string>(1))
            .AddSignalR(static it => it.KeepAliveInterval = TimeSpan.FromDays(1));
        configure(builder);
        WebApplication app = builder.Build();
        app.MapHub<FeedHub>("/feed");
        return app;
    }

    /// <returns>The connection's ID, once the hub has it.</returns>
    internal async Task<string> ConnectAsync(WebApplication app, Action count, bool isSlow, CancellationToken stop)
    {
        var socket = new ClientWebSocket { Options = { Proxy = null } };
        _clients.Add((socket, Task.CompletedTask));
        await socket.ConnectAsync(new($"ws://{new Uri(app.Urls.Single()).Authority}/feed?slow={isSlow}"), stop);
        byte[] handshake = [.. """{"protocol":"json","version":1}"""u8, Separator];
        await socket.SendAsync(handshake, WebSocketMessageType.Text, endOfMessage: true, stop);
        _ = await socket.ReceiveAsync(handshake, stop);
        _clients[^1] = (socket, ReadAsync(socket, count, isSlow, stop));
        return await app.Services.GetRequiredService<Channel<string>>().Reader.ReadAsync(stop);
    }

    private static async Task ReadAsync(ClientWebSocket socket, Action count, bool isSlow, CancellationToken stop)
    {
        Memory<byte> buffer = new byte[isSlow ? SlowReadBytes : 64 * 1024];
        for (int unpaced = 0; socket.State == WebSocketState.Open;)
        {
            int bytes = (await socket.ReceiveAsync(buffer, stop)).Count;
            for (int left = buffer.Span[..bytes].Count(Separator); left > 0; left--)
            {
                count();
            }

            unpaced += isSlow ? bytes : 0;
            if (unpaced >= SlowReadBytes)
            {
                unpaced -= SlowReadBytes;
                await Task.Delay(100, stop);
            }
        }
    }

    [SuppressMessage("Performance", "CA1812", Justification = "the container creates it")]
    internal sealed class FeedHub(Channel<string> connected) : Hub
    {
        public override async Task OnConnectedAsync()
        {
            // On loopback the kernel would buffer megabytes for each client, which it does not on a slow line.
            if (Context.GetHttpContext() is { } http && http.Request.Query["slow"] == bool.TrueString)
            {
                http.Features.Get<IConnectionSocketFeature>()!.Socket.SendBufferSize = 32 * 1024;
            }

            await connected.Writer.WriteAsync(Context.ConnectionId);
        }
    }
}
