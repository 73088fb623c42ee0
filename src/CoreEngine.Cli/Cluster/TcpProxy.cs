using System;
using System.Collections.Generic;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Cli.Cluster;

/// <summary>Stands before a replica's port and carries what others send there, until it is shut: a partition for which
/// nobody needs to be root.</summary>
/// <remarks>Either replica can open a link, so a partition needs one in each direction.</remarks>
internal sealed class TcpProxy : IDisposable
{
    private const int CarriedBytes = 64 * 1024;

    private readonly IPEndPoint _behind;
    private readonly Socket _listener;
    private readonly Lock _lock = new();
    private readonly List<Socket> _open = [];
    private readonly Task _accepting;
    private bool _isShut;

    private TcpProxy(IPEndPoint behind, Socket listener)
    {
        _behind = behind;
        _listener = listener;
        Port = ((IPEndPoint)listener.LocalEndPoint!).Port;
        _accepting = AcceptAsync();
    }

    /// <summary>Where the others dial.</summary>
    internal int Port { get; }

    /// <summary>Begins to carry.</summary>
    internal static TcpProxy Build(IPEndPoint behind)
    {
        var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen();
        return new TcpProxy(behind, listener);
    }

    /// <summary>Cuts what is open, with all that is under way, and lets nobody in.</summary>
    internal void Shut()
    {
        lock (_lock)
        {
            _isShut = true;
            _open.ForEach(static socket => socket.Dispose());
            _open.Clear();
        }
    }

    /// <summary>Whoever dials gets through again.</summary>
    internal void Open()
    {
        lock (_lock)
        {
            _isShut = false;
        }
    }

    public void Dispose()
    {
        Shut();
        _listener.Dispose();
        _accepting.Wait();
    }

    private async Task AcceptAsync()
    {
        while (true)
        {
            try
            {
                _ = CarryAsync(await _listener.AcceptAsync());
            }
            catch (Exception error) when (error is SocketException or ObjectDisposedException)
            {
                // The door is taken away.
                return;
            }
        }
    }

    private async Task CarryAsync(Socket visitor)
    {
        var inside = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        if (TryAdmit(visitor, inside))
        {
            try
            {
                visitor.NoDelay = true;
                inside.NoDelay = true;
                await inside.ConnectAsync(_behind);
                await Task.WhenAny(CarryAsync(visitor, inside), CarryAsync(inside, visitor));
            }
            catch (Exception error) when (error is SocketException or ObjectDisposedException)
            {
                // The replica is not there yet, or the door was shut: the others dial again.
            }
        }

        visitor.Dispose();
        inside.Dispose();
        lock (_lock)
        {
            _ = _open.Remove(visitor);
            _ = _open.Remove(inside);
        }
    }

    private bool TryAdmit(Socket visitor, Socket inside)
    {
        lock (_lock)
        {
            if (!_isShut)
            {
                _open.Add(visitor);
                _open.Add(inside);
            }

            return !_isShut;
        }
    }

    private static async Task CarryAsync(Socket from, Socket to)
    {
        byte[] buffer = new byte[CarriedBytes];
        try
        {
            int received;
            while ((received = await from.ReceiveAsync(buffer)) > 0)
            {
                for (int sent = 0; sent < received;)
                {
                    sent += await to.SendAsync(buffer.AsMemory(sent, received - sent));
                }
            }
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // One end is gone: the other one is closed by the caller.
        }
    }
}
