using System;
using System.Collections.Generic;
using System.Net;
using System.Net.Sockets;
using System.Threading.Tasks;

namespace CoreEngine.Cli.Cluster;

/// <summary>Forwards connections from a loopback port, and can delay or break them without root rights.</summary>
/// <remarks>Test projects compile this file too, so it uses only the base library.</remarks>
internal sealed class TcpProxy : IDisposable
{
    private const int BufferBytes = 64 * 1024;
    private const int DelayedChunksMax = 1024;

    private readonly IPEndPoint _target;
    private readonly Socket _listener = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    private readonly List<Socket> _open = [];
    private readonly Task _accepting;
    private bool _isBlocked;

    /// <param name="listen">Null takes a free port.</param>
    internal TcpProxy(IPEndPoint target, IPEndPoint? listen = null)
    {
        _target = target;
        _listener.Bind(listen ?? new IPEndPoint(IPAddress.Loopback, 0));
        _listener.Listen();
        Endpoint = (IPEndPoint)_listener.LocalEndPoint!;
        _accepting = Task.Run(AcceptAsync);
    }

    internal IPEndPoint Endpoint { get; }

    /// <summary>Connections end with a reset, which discards the bytes in flight, as when a machine dies.</summary>
    internal bool Resets { get; init; }

    /// <summary>How long bytes take in each direction.</summary>
    internal TimeSpan Delay { get; set; }

    /// <summary>Ends the open connections. New ones are still forwarded.</summary>
    internal void Cut()
    {
        lock (_open)
        {
            // Disposal can complete a pending receive on this thread, which removes its sockets from the list.
            Array.ForEach([.. _open], static socket => socket.Dispose());
        }
    }

    /// <summary>Ends the open connections, and closes new ones at once.</summary>
    internal void Block()
    {
        lock (_open)
        {
            _isBlocked = true;
            Cut();
        }
    }

    internal void Unblock()
    {
        lock (_open)
        {
            _isBlocked = false;
        }
    }

    public void Dispose()
    {
        Block();
        _listener.Dispose();
        _accepting.Wait();
    }

    private async Task AcceptAsync()
    {
        try
        {
            while (true)
            {
                _ = ForwardAsync(await _listener.AcceptAsync());
            }
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The proxy was disposed.
        }
    }

    private async Task ForwardAsync(Socket accepted)
    {
        using Socket client = accepted;
        using var server = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        lock (_open)
        {
            if (_isBlocked)
            {
                return;
            }

            _open.AddRange(client, server);
        }

        try
        {
            client.NoDelay = server.NoDelay = true;
            client.LingerState = server.LingerState = new LingerOption(Resets, 0);
            await server.ConnectAsync(_target);
            await await Task.WhenAny(CopyAsync(client, server), CopyAsync(server, client));
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The target is down, one end has gone, or the connection was cut. Both ends are closed.
        }

        lock (_open)
        {
            _ = _open.RemoveAll(socket => socket == client || socket == server);
        }
    }

    private async Task CopyAsync(Socket from, Socket to)
    {
        byte[] buffer = new byte[BufferBytes];
        Queue<Task> inFlight = [];
        Task last = Task.CompletedTask;
        int received;
        while ((received = await from.ReceiveAsync(buffer)) > 0)
        {
            inFlight.Enqueue(last = SendAsync(to, buffer[..received], last));
            while (inFlight.Count > (Delay == TimeSpan.Zero ? 0 : DelayedChunksMax)
                || (inFlight.Count > 0 && inFlight.Peek().IsCompleted))
            {
                await inFlight.Dequeue();
            }
        }

        await last;
    }

    private async Task SendAsync(Socket to, byte[] chunk, Task previous)
    {
        await Task.Delay(Delay);
        await previous;
        for (int sent = 0; sent < chunk.Length;)
        {
            sent += await to.SendAsync(chunk.AsMemory(sent));
        }
    }
}
