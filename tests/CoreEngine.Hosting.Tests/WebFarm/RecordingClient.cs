using System;
using System.Collections.Concurrent;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.Logging.Abstractions;

namespace CoreEngine.Hosting.Tests.WebFarm;

internal sealed class ChatHub : Hub;

/// <summary>A hub's connection that records each message's method and first argument, a number.</summary>
internal sealed class RecordingClient(string id)
    : HubConnectionContext(new DefaultConnectionContext(id), new(), NullLoggerFactory.Instance)
{
    public override IHubProtocol Protocol { get; set; } = new JsonHubProtocol();

    internal ConcurrentQueue<(string Method, int Number)> Received { get; } = new();

    /// <summary>What each write waits for.</summary>
    internal Func<Task> Flush { get; init; } = static () => Task.CompletedTask;

    internal CloseMessage? Close { get; private set; }

    internal bool IsAborted { get; private set; }

    public override void Abort() => IsAborted = true;

    public override ValueTask WriteAsync(HubMessage message, CancellationToken cancellationToken = default)
    {
        Close ??= message as CloseMessage;
        return message is CloseMessage
            ? new(Flush())
            : WriteAsync(new SerializedHubMessage(message), cancellationToken);
    }

    public override ValueTask WriteAsync(SerializedHubMessage message, CancellationToken cancellationToken = default)
    {
        JsonElement json = JsonElement.Parse(message.GetSerializedMessage(Protocol).Span[..^1]);
        Received.Enqueue((json.GetProperty("target").GetString()!, json.GetProperty("arguments")[0].GetInt32()));
        return new(Flush());
    }
}
