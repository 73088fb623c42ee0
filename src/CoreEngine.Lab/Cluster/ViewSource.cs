using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Threading.Tasks;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Cli.Cluster;

/// <summary>Queries replicas for INFO on its own connections, because concurrent tasks cannot share one.</summary>
internal sealed class ViewSource(
    IReadOnlyList<IPEndPoint> endpoints, TimeSpan? timeout = null, Func<Socket>? open = null) : IDisposable
{
    private readonly TimeSpan _timeout = timeout ?? TimeSpan.FromSeconds(1);
    private readonly RespConnection?[] _connections = new RespConnection?[endpoints.Count];

    /// <summary>Each replica's current status; null for one that does not reply.</summary>
    internal Task<ReplicaView?[]> LookAsync() =>
        Task.WhenAll(Enumerable.Range(0, _connections.Length).Select(LookAsync));

    public void Dispose()
    {
        foreach (RespConnection? connection in _connections)
        {
            connection?.Dispose();
        }
    }

    private async Task<ReplicaView?> LookAsync(int place)
    {
        try
        {
            RespConnection connection = _connections[place]
                ??= await RespConnection.ConnectAsync(endpoints[place], _timeout, default, open);
            RespReply reply = await connection.CallAsync("INFO");
            return ReplicaView.Parse((uint)(place + 1), reply.String ?? string.Empty);
        }
        catch (IOException)
        {
            // The replica is down, paused, partitioned or starting. The next query reconnects.
            _connections[place]?.Dispose();
            _connections[place] = null;
            return null;
        }
    }
}
