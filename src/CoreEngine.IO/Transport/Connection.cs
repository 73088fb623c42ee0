using System;
using System.Threading;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>Who is at the other end, as the hellos agreed.</summary>
/// <param name="Replica">The peer.</param>
/// <param name="Incarnation">The peer's incarnation.</param>
/// <param name="Session">The dialer's number for this life of the link.</param>
/// <param name="Moves">The peer can move a standing connection to another socket.</param>
internal readonly record struct ConnectionIdentity(
    uint Replica, Lane Lane, ulong Incarnation, ulong Session, bool Moves = false);

/// <summary>One established connection: one lane to one peer, from hello to end. Never reused.</summary>
/// <remarks>
/// The thread that made it calls <see cref="Run"/> and stays until the end; a second thread waits for the case that
/// the socket is
/// full. Pipes and blocks belong to this connection until both have left and the shard has let go, which may still read
/// bytes of a connection that has ended.
/// When credentials change it moves to another socket (<see cref="PortHandover"/>); link and shard notice nothing.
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
    private int _users = 2;

    /// <summary>Takes over a port whose hellos are done.</summary>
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
            // They changed between the handshake and the moment at which this connection could be found.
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
            // The outermost frame of the thread: a fault of one connection, or of the host's callback, ends that
            // connection only.
            _state.LogFailure("receive thread", error);
            Close("receive failed");
        }

        sender?.Join();
        _state.Release(_outbound.Port);
        _ports.Release();
        Interlocked.Increment(ref _state.Counters.ConnectionsClosed);
    }

    /// <inheritdoc/>
    public void LetGo()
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
    public bool TryMoveTo(SocketPort port, Func<bool>? answer) => _ports.TryMoveTo(port, answer);

    /// <summary>The socket has ended: for good, or since the other side goes on at the next.</summary>
    private bool TryFollow()
    {
        SocketPort old = _ports.Port;
        if (!_ports.TryFollow(out bool leads))
        {
            return false;
        }

        _state.Leave(old);
        if (!MovePoint.TryHear(_ports.Port, _inbound.Received, _state.Options.HandshakeTimeout))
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
