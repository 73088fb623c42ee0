using System;
using System.Collections.Generic;
using System.IO;
using System.Net;
using System.Net.Sockets;
using System.Threading.Tasks;

namespace CoreEngine.IO.Tests.Transport.Tls;

/// <summary>A TCP relay in which each connection waits until the test admits it.</summary>
internal sealed class GatedRelay : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly List<TcpClient> _open = [];
    private readonly IPEndPoint _target;

    internal GatedRelay(IPEndPoint target)
    {
        _target = target;
        _listener.Start();
    }

    internal IPEndPoint Endpoint => (IPEndPoint)_listener.LocalEndpoint;

    internal bool HasWaiting() => _listener.Pending();

    internal void Admit()
    {
        TcpClient dialer = _listener.AcceptTcpClient();
        dialer.NoDelay = true;
        TcpClient target = new() { NoDelay = true };
        _open.AddRange(dialer, target);
        target.Connect(_target);
        _ = ForwardAsync(dialer.GetStream(), target.GetStream());
        _ = ForwardAsync(target.GetStream(), dialer.GetStream());
    }

    public void Dispose()
    {
        _listener.Dispose();
        _open.ForEach(static client => client.Dispose());
    }

    private static async Task ForwardAsync(NetworkStream from, NetworkStream to)
    {
        try
        {
            await from.CopyToAsync(to).ConfigureAwait(false);
            to.Socket.Shutdown(SocketShutdown.Send);
        }
        catch (Exception error) when (error is IOException or SocketException or ObjectDisposedException)
        {
            to.Socket.Dispose();
        }
    }
}
