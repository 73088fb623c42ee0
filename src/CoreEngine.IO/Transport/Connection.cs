using System;
using System.Threading;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>The peer and session of a connection, as agreed in the hellos.</summary>
/// <param name="Session">The dialer's ID for this session of the link.</param>
/// <param name="CanMove">Whether the peer can move an established connection to another socket.</param>
internal readonly record struct ConnectionIdentity(
    uint Replica, Lane Lane, ulong Incarnation, ulong Session, bool CanMove = false);

/// <summary>The portable <see cref="IConnection"/>, built on blocking threads and pipes.</summary>
/// <remarks>
/// The creating thread receives in <see cref="Run"/>; a second thread sends when the socket is full. The connection
/// keeps its pipes until both threads have ended and the shard, which may still be reading, has released it. When
/// credentials change, it moves to a new socket (<see cref="PortHandover"/>) without affecting link or shard.
/// </remarks>
internal sealed class Connection : IConnection
{
    private readonly TransportState _state;
    private readonly PeerLink _link;
    private readonly LanePipes _pipes;
    private readonly Outbound _outbound;
    private readonly Inbound _inbound;
    private readonly PortHandover _ports;
    private int _closed;

    /// <summary>The outstanding <see cref="Release"/> calls; zero returns the pipes to their pool.</summary>
    private int _users = 2;

    internal Connection(TransportState state, PeerLink link, SocketPort port, ConnectionIdentity identity)
    {
        _state = state;
        _link = link;
        Identity = identity;
        _pipes = state.Memory.Pipes[(int)identity.Lane].Rent();
        _outbound = new Outbound(state, port, state.Options.QueueBytesMax(identity.Lane), _pipes.Out);
        _inbound = new Inbound(state, _pipes.In);
        _ports = new PortHandover(state, port, _outbound.MoveTo);
    }

    /// <inheritdoc/>
    public ConnectionIdentity Identity { get; }

    /// <inheritdoc/>
    public bool IsClosed => Volatile.Read(ref _closed) != 0;

    /// <inheritdoc/>
    public long Generation => _ports.Generation;

    /// <inheritdoc/>
    public bool IsMoving => _ports.IsMoving;

    /// <inheritdoc/>
    public long QueuedBytes => _outbound.QueuedBytes;

    /// <inheritdoc/>
    public ulong ReceivedBytes => _inbound.Received;

    /// <inheritdoc/>
    public bool Waiting => _inbound.Waiting;

    /// <inheritdoc/>
    public bool TryWrite(in FrameWriter frame, in FrameHeader header, ulong clusterHash) =>
        _outbound.TryWrite(frame, header, clusterHash);

    /// <inheritdoc/>
    public bool Flush() => _outbound.Flush();

    /// <inheritdoc/>
    public FrameStatus TryRead(out FrameHeader header, out ReadOnlySpan<byte> body, out FrameFault fault) =>
        _inbound.TryRead(out header, out body, out fault);

    /// <inheritdoc/>
    public void Poison() => _inbound.Poison();

    /// <inheritdoc/>
    public void Run()
    {
        Thread? sender = _state.StartThread($"coreengine-send-{Identity.Replica}-{Identity.Lane}", RunSender);
        if (sender is null)
        {
            Close(_state.Stopping ? "the transport is closing" : "its send thread could not be started");

            // The shard may be sending: this returns once it has left the socket.
            RunSender();
        }

        if (_ports.IsOutdated)
        {
            // The credentials changed after the handshake, but before the renewal could find this connection.
            Close("the credentials were renewed");
        }

        try
        {
            do
            {
                _inbound.RunReceiver(_ports.Port);
            }
            while (TryFollow());

            Close(_state.Stopping ? "the transport is closing" : _ports.EndText);
        }
        catch (Exception error)
        {
            // A failure here or in the application's callback must end only this connection.
            _state.LogFailure("receive thread", error);
            Close("receive failed");
        }

        sender?.Join();
        _state.Release(_outbound.Port);
        _ports.Release();
        Interlocked.Increment(ref _state.Counters.ConnectionsClosed);
    }

    /// <inheritdoc/>
    public void Release()
    {
        int left = Interlocked.Decrement(ref _users);
        Invariant.Holds(left >= 0);
        if (left == 0)
        {
            _state.Memory.Pipes[(int)Identity.Lane].Return(_pipes);
        }
    }

    /// <inheritdoc/>
    public void Close(string reason)
    {
        if (Interlocked.Exchange(ref _closed, 1) != 0)
        {
            return;
        }

        _ports.Close();
        _outbound.Port.Shutdown();
        _inbound.Close();
        _outbound.Close();
        _state.Log(
            LogEvent.ConnectionClosed, $"connection to replica {Identity.Replica} ({Identity.Lane}) closed: {reason}");
        _link.Closed(this);
    }

    /// <inheritdoc/>
    public bool TryMoveTo(SocketPort port, Func<bool>? reply) => _ports.TryMoveTo(port, reply);

    /// <summary>Continues on the next socket after the current one has ended; false if no valid move follows.</summary>
    private bool TryFollow()
    {
        SocketPort old = _ports.Port;
        if (!_ports.TryFollow(out bool leads))
        {
            return false;
        }

        _state.Leave(old);
        if (!MovePoint.TryVerify(_ports.Port, _inbound.Received, _state.Options.HandshakeTimeout))
        {
            return false;
        }

        _ports.HasMoved();
        if (!leads)
        {
            _outbound.MoveTo(_ports.Port);
        }

        return true;
    }

    private void RunSender()
    {
        try
        {
            _outbound.RunSender(() => Close(_ports.Port.Tls?.Failure ?? "send failed"));
        }
        catch (Exception error)
        {
            // As in Run.
            _state.LogFailure("send thread", error);
            Close("send failed");
        }
    }
}
