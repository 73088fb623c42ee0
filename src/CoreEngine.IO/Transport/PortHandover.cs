using System;
using System.Threading;

namespace CoreEngine.IO.Transport;

/// <summary>The socket that a connection reads, and the one that replaces it when credentials change.</summary>
/// <remarks>
/// Each direction moves separately. The sender half-closes the old socket and starts the new one with a
/// <see cref="MovePoint"/>; the receiver drains the old socket and compares the byte count. The dialer's sender moves
/// first, and the peer's follows once it has verified that move point. Thread-safe.
/// </remarks>
/// <param name="state">Releases the ports.</param>
/// <param name="first">The port whose hellos opened the connection.</param>
/// <param name="lead">Moves the sending direction of a dialer. Called under the lock, so it must not block.</param>
internal sealed class PortHandover(TransportState state, SocketPort first, Action<SocketPort> lead)
{
    private readonly Lock _gate = new();
    private volatile SocketPort _port = first;
    private volatile SocketPort? _next;
    private bool _leads;
    private bool _isMoving;
    private bool _isClosed;

    /// <summary>The port being read.</summary>
    internal SocketPort Port => _port;

    /// <summary>The generation of the credentials presented on <see cref="Port"/>; 0 for plaintext.</summary>
    internal long Generation => _port.Tls?.Generation ?? 0;

    /// <summary>Whether the credentials changed since the handshake.</summary>
    internal bool IsOutdated => state.Options.Credentials is { } store && store.Current.Generation != Generation;

    /// <summary>Why <see cref="Port"/> has ended, for the log.</summary>
    internal string EndText =>
        _port.Tls?.Failure is { } failure ? $"TLS ended it: {failure}" : "the peer closed it or stopped responding";

    /// <summary>True from accepting a new port until <see cref="HasMoved"/>.</summary>
    internal bool IsMoving
    {
        get
        {
            lock (_gate)
            {
                return _isMoving && !_isClosed;
            }
        }
    }

    /// <inheritdoc cref="IConnection.TryMoveTo"/>
    internal bool TryMoveTo(SocketPort port, Func<bool>? reply)
    {
        SocketPort? abandoned;
        lock (_gate)
        {
            // Reply under the lock: the dialer moves as soon as it has the reply, and the port must be set by then.
            bool leads = reply is null;
            if (_isClosed || (leads ? _isMoving : !reply!()))
            {
                return false;
            }

            // The peer has abandoned an earlier port, or it would not have dialed again.
            abandoned = _next;
            _next = port;
            _leads = leads;
            _isMoving = true;
            if (leads)
            {
                lead(port);
            }
        }

        if (abandoned is not null)
        {
            state.Release(abandoned);
        }

        return true;
    }

    /// <summary>Makes the next port the one being read, after <see cref="Port"/> has ended.</summary>
    /// <param name="leads">Whether the sending direction has been told to move already.</param>
    /// <returns>False if there is none, so the connection has ended.</returns>
    internal bool TryFollow(out bool leads)
    {
        lock (_gate)
        {
            leads = _leads;
            if (_isClosed || _next is null)
            {
                return false;
            }

            _port = _next;
            _next = null;
            return true;
        }
    }

    /// <summary>The move point on the new port was correct.</summary>
    internal void HasMoved()
    {
        lock (_gate)
        {
            // The accepting side may have been given another port already.
            _isMoving = _next is not null;
        }
    }

    /// <summary>Shuts the ports down and accepts no more.</summary>
    internal void Close()
    {
        lock (_gate)
        {
            _isClosed = true;
            _port.Shutdown();
            _next?.Shutdown();
        }
    }

    /// <summary>Releases the ports, after <see cref="Close"/> and when nothing uses them.</summary>
    internal void Release()
    {
        state.Release(_port);
        if (_next is { } next)
        {
            state.Release(next);
        }
    }
}
