using System;
using System.IO;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Hosts;

/// <summary>Lines of JSON between the coordinator and another host.</summary>
internal sealed class HostConnection : IDisposable
{
    private readonly NetworkStream _stream;

    /// <summary>Takes over a connected socket.</summary>
    internal HostConnection(Socket socket)
    {
        // A host that loses power is noticed within half a minute.
        socket.NoDelay = true;
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, 10);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, 2);
        Remote = ((IPEndPoint)socket.RemoteEndPoint!).Address;
        _stream = new NetworkStream(socket, ownsSocket: true);
        Reader = new StreamReader(_stream, leaveOpen: true);
        Writer = new StreamWriter(_stream, leaveOpen: true) { AutoFlush = true };
    }

    internal IPAddress Remote { get; }

    internal TextReader Reader { get; }

    internal TextWriter Writer { get; }

    internal Task SendAsync<T>(T message) =>
        Writer.WriteLineAsync(JsonSerializer.Serialize(message, ReplicaJson.Options));

    /// <exception cref="IOException">The connection ended, or the message is of another kind.</exception>
    internal async Task<T> ReceiveAsync<T>(CancellationToken cancellationToken)
    {
        string line = await Reader.ReadLineAsync(cancellationToken)
            ?? throw new IOException($"{Remote} closed the connection; see its output");
        try
        {
            return JsonSerializer.Deserialize<T>(line, ReplicaJson.Options) ?? throw new JsonException();
        }
        catch (JsonException error)
        {
            throw new IOException($"{Remote} sent an unexpected message; run the same build on all hosts", error);
        }
    }

    /// <summary>Makes the reader see the end of the stream.</summary>
    internal void StopReading() => _stream.Socket.Shutdown(SocketShutdown.Receive);

    public void Dispose()
    {
        Reader.Dispose();
        Writer.Dispose();
        _stream.Dispose();
    }
}
