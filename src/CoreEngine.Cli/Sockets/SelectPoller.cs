using System;
using System.Collections.Generic;
using System.Net;
using System.Net.Sockets;

namespace CoreEngine.Cli.Sockets;

/// <summary>The portable poller. Each poll takes time in proportion to the number of sockets.</summary>
internal sealed class SelectPoller : IPoller
{
    private readonly Dictionary<Socket, (LoopSocket Owner, Readiness Wanted)> _watched = [];
    private readonly List<Socket> _readable = [];
    private readonly List<Socket> _writable = [];

    /// <summary>Connected to itself, so it receives only its own wake-ups.</summary>
    private readonly Socket _signal = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);

    internal SelectPoller()
    {
        _signal.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        _signal.Connect(_signal.LocalEndPoint!);
        _signal.Blocking = false;
    }

    public void Watch(LoopSocket socket, Readiness before, Readiness after)
    {
        if (after == Readiness.None)
        {
            _ = _watched.Remove(socket.Socket);
        }
        else
        {
            _watched[socket.Socket] = (socket, after);
        }
    }

    public void Poll(bool mayBlock, List<(LoopSocket Socket, Readiness Ready)> ready)
    {
        List(Readiness.Read, _readable);
        List(Readiness.Write, _writable);
        _readable.Add(_signal);
        Socket.Select(_readable, _writable, null, mayBlock ? -1 : 0);
        if (_readable.Remove(_signal))
        {
            _ = _signal.Receive(stackalloc byte[1], SocketFlags.None, out _);
        }

        foreach (Socket socket in _readable)
        {
            ready.Add((_watched[socket].Owner, Readiness.Read));
        }

        foreach (Socket socket in _writable)
        {
            ready.Add((_watched[socket].Owner, Readiness.Write));
        }
    }

    /// <remarks>The send fails only while earlier wake-ups fill the buffer, and those end the wait.</remarks>
    public void Wake() => _signal.Send((ReadOnlySpan<byte>)[0], SocketFlags.None, out _);

    public void Dispose() => _signal.Dispose();

    private void List(Readiness operation, List<Socket> sockets)
    {
        sockets.Clear();
        foreach ((Socket socket, (_, Readiness wanted)) in _watched)
        {
            if ((wanted & operation) != 0)
            {
                sockets.Add(socket);
            }
        }
    }
}
