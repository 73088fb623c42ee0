using System;
using System.Threading;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>An established connection whose I/O runs on the shard's io_uring, without a thread between.</summary>
/// <remarks>
/// The handshake thread blocks in <see cref="Run"/>, and releases the ports once the ring and <see cref="Close"/> have
/// finished with them. The shard also encrypts, decrypts, and moves to a new socket when credentials change
/// (<see cref="PortHandover"/>). Members belong to the shard's thread unless <see cref="IConnection"/> says otherwise.
/// </remarks>
internal sealed class RingConnection : IConnection
{
    private const int Unclaimed = 0;
    private const int OnRing = 1;
    private const int Abandoned = 2;

    private readonly RingTransport _transport;
    private readonly TransportState _state;
    private readonly PeerLink _link;
    private readonly PortHandover _ports;
    private readonly RingOutbound _outbound;
    private readonly RingSender _sender;
    private readonly RingInbound _inbound;
    private readonly TlsInbound? _tls;

    /// <summary>Set when both the ring and <see cref="Close"/> have finished with the sockets.</summary>
    private readonly Signal _released = new();
    private readonly int _group;

    /// <summary>The socket being read.</summary>
    private RingSocket _reader;

    /// <summary>The socket that the first direction has moved to, and the second will.</summary>
    private RingSocket _newest;

    /// <summary>A port that this side has dialed and must start to send on. Set by the renewal's thread.</summary>
    private SocketPort? _dialed;

    /// <summary>Whether this side dialed the current move, and so moves its sender first.</summary>
    private bool _leads;

    /// <summary>The peer has ended the socket being read; what it sent before may still be unread.</summary>
    private bool _hasEnded;

    /// <summary>The shard has read since it last polled the ended socket.</summary>
    private bool _isBeingRead = true;

    /// <summary>Whether receiving is stopped for back-pressure.</summary>
    private bool _isPaused;

    /// <summary>The sockets that the ring has attached and not yet released.</summary>
    private int _attached;

    /// <summary>
    /// Decides, once, whether the shard attaches the first socket or <see cref="Run"/> abandons it. A move can make the
    /// shard attach before <see cref="Run"/>.
    /// </summary>
    private int _claim;

    /// <summary>1 once <see cref="Close"/> has begun. Any thread.</summary>
    private int _closed;

    /// <summary>Counts down as the ring and <see cref="Close"/> finish; zero sets <see cref="_released"/>.</summary>
    private int _uses = 2;

    /// <summary>The outstanding <see cref="Release"/> calls; zero returns the send queue to its pool.</summary>
    private int _users = 2;

    /// <summary>1 once the ring has finished with the sockets.</summary>
    private int _left;

    internal RingConnection(
        RingTransport transport, TransportState state, PeerLink link, SocketPort port, ConnectionIdentity identity)
    {
        _transport = transport;
        _state = state;
        _link = link;
        Identity = identity;
        _group = (int)identity.Lane;
        _ports = new PortHandover(state, port, Lead);
        _reader = _newest = new RingSocket(this, state, transport.Network, port);
        _outbound = state.Memory.Queues[_group].Rent();
        _sender = new RingSender(state, _outbound, _reader, transport.SendsFirst);
        _inbound = new RingInbound(transport.Network, _group, state.ClusterHash);
        _tls = port.Tls is null ? null : new TlsInbound(_inbound, identity.Lane, HasMoved);
    }

    /// <inheritdoc/>
    public ConnectionIdentity Identity { get; }

    /// <inheritdoc/>
    public bool IsClosed => Volatile.Read(ref _closed) != 0;

    /// <inheritdoc/>
    public long QueuedBytes => _outbound.QueuedBytes;

    /// <inheritdoc/>
    public long Generation => _ports.Generation;

    /// <inheritdoc/>
    public bool IsMoving => _ports.IsMoving;

    /// <inheritdoc/>
    public ulong ReceivedBytes { get; private set; }

    /// <inheritdoc/>
    public bool Waiting => _tls?.Waiting ?? _inbound.Waiting;

    /// <inheritdoc/>
    public void Run()
    {
        if (_ports.IsOutdated)
        {
            // The credentials changed after the handshake, but before the renewal could find this connection.
            Close("the credentials were renewed");
        }

        if (!_transport.TrySchedule(this))
        {
            // The transport is closing, so the shard will not poll this connection again.
            Close("the transport is closing");
            if (Interlocked.CompareExchange(ref _claim, Abandoned, Unclaimed) == Unclaimed)
            {
                Leave();
            }
        }

        _released.Wait();
        _state.Release(_sender.Socket.Port);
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
            _state.Memory.Queues[_group].Return(_outbound);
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
        _sender.Socket.Port.Shutdown();
        _state.Log(
            LogEvent.ConnectionClosed, $"connection to replica {Identity.Replica} ({Identity.Lane}) closed: {reason}");
        _link.Closed(this);

        // I/O in flight now ends by itself, but a paused connection has none and must be polled.
        _ = _transport.TrySchedule(this);
        DropUse();
    }

    /// <inheritdoc/>
    public bool TryWrite(in FrameWriter frame, in FrameHeader header, ulong clusterHash) =>
        !IsClosed && _outbound.TryWrite(frame, header, clusterHash);

    /// <inheritdoc/>
    public bool Flush()
    {
        if (IsClosed || _attached == 0)
        {
            return !IsClosed;
        }

        return _sender.Flush() || FailSend();
    }

    /// <inheritdoc/>
    public bool TryMoveTo(SocketPort port, Func<bool>? reply) => _tls is not null && _ports.TryMoveTo(port, reply);

    /// <inheritdoc/>
    public FrameStatus TryRead(out FrameHeader header, out ReadOnlySpan<byte> body, out FrameFault fault)
    {
        _transport.LastRead = this;
        _isBeingRead = true;
        FrameStatus status = _tls is null
            ? _inbound.TryRead(out header, out body, out fault)
            : _tls.TryRead(out header, out body, out fault);
        if (status == FrameStatus.NeedMore && _tls is { HasEnded: true })
        {
            Close(_ports.EndText);
        }

        ReceiveAgain();
        return status;
    }

    /// <inheritdoc/>
    public void Poison()
    {
        _inbound.Poison();
        _tls?.Stop();
    }

    /// <summary>Releases the buffer of the last body read, and resumes receiving if possible.</summary>
    internal void ReturnSpent()
    {
        _inbound.ReturnSpent();
        ReceiveAgain();
    }

    /// <summary>Attaches or detaches sockets after a state change, which only the shard may do.</summary>
    /// <returns>True if the connection must be polled again.</returns>
    internal bool Poll()
    {
        bool isUnread = !IsClosed && !_transport.IsClosing && Advance();
        if (!IsClosed && !_transport.IsClosing)
        {
            return isUnread;
        }

        if (_attached == 0)
        {
            Leave();
        }

        _reader.Detach();
        _sender.Socket.Detach();
        _newest.Detach();
        return false;
    }

    /// <inheritdoc cref="IUringSocket.Received"/>
    internal void Received(int buffer, int length)
    {
        _inbound.Add(buffer, length);
        ReceivedBytes += (ulong)length;
        if (!_isPaused && IsBacklogged(1))
        {
            _isPaused = true;
            Interlocked.Increment(ref _state.Counters.ReceivesPaused);
            _reader.StopReceiving();
        }
    }

    /// <inheritdoc cref="IUringSocket.Starved"/>
    internal void Starved() => Interlocked.Increment(ref _state.Counters.ReceivesPaused);

    /// <summary>Handles the end of input on the socket being read.</summary>
    internal void ReceiveEnded()
    {
        _hasEnded = true;
        _isBeingRead = true;
        _ = _transport.TrySchedule(this);
    }

    /// <inheritdoc cref="IUringSocket.Sent"/>
    internal void Sent(int result) => _ = IsClosed || _sender.Sent(result) || FailSend();

    /// <summary>Handles the ring's release of one socket.</summary>
    internal void Released(RingSocket socket)
    {
        if (!socket.IsRetired)
        {
            Close("the transport is closing");
        }

        if (--_attached == 0)
        {
            _inbound.Clear();
            _tls?.Stop();
            Leave();
        }
    }

    /// <summary>Starts the first socket, sends on one that was dialed, and handles the end of the one read.</summary>
    /// <returns>True if the ended socket has frames that must be read first.</returns>
    private bool Advance()
    {
        if (Interlocked.CompareExchange(ref _claim, OnRing, Unclaimed) == Unclaimed && TryAttach(_reader))
        {
            BeginReading(isMove: false);
            _ = Flush();
        }

        if (Interlocked.Exchange(ref _dialed, null) is { } dialed)
        {
            MoveSender(dialed);
        }

        return _hasEnded && !IsClosed && HandleEnd();
    }

    /// <returns>True if the ended socket has frames that must be read first.</returns>
    private bool HandleEnd()
    {
        // A peer that starts a move before the last one has ended in both directions is not followed.
        bool mayFollow = _tls is { HasEnded: false } && (_sender.Socket == _reader || _sender.Socket == _newest);
        if (mayFollow && !Waiting && _ports.TryFollow(out _leads))
        {
            Follow();
            return false;
        }

        // Deliver the remaining frames while the shard keeps reading them or a move is pending.
        bool isUnread = Waiting && _link.Adopted?[Identity.Lane] == this && (_isBeingRead || IsMoving);
        _isBeingRead = false;
        if (!isUnread)
        {
            Close(_ports.EndText);
        }

        return isUnread;
    }

    private void Follow()
    {
        RingSocket old = _reader;
        RingSocket? next = SocketOf(_ports.Port);
        if (next is not null)
        {
            _reader = next;
            BeginReading(isMove: true);
            old.Leave();
        }
    }

    private void BeginReading(bool isMove)
    {
        _hasEnded = false;
        _isPaused = false;
        _tls?.Begin(_reader.Port.Tls!, isMove);
        _reader.Receive();
    }

    /// <summary>Any thread: asks the shard to send on a port that this side has dialed.</summary>
    private void Lead(SocketPort port)
    {
        Volatile.Write(ref _dialed, port);
        _ = _transport.TrySchedule(this);
    }

    private void HasMoved()
    {
        _ports.HasMoved();
        if (!_leads)
        {
            MoveSender(_reader.Port);
        }
    }

    private void MoveSender(SocketPort port) =>
        _ = IsClosed || SocketOf(port) is not { } next || _sender.TryMoveTo(next) || FailSend();

    /// <returns>Null if the ring is full, which has closed the connection.</returns>
    private RingSocket? SocketOf(SocketPort port)
    {
        if (_newest.Port != port)
        {
            _newest = new RingSocket(this, _state, _transport.Network, port);
            return TryAttach(_newest) ? _newest : null;
        }

        return _newest;
    }

    private bool TryAttach(RingSocket socket)
    {
        if (!socket.TryAttach(_group))
        {
            Close($"the io_uring limit of {UringNetwork.SlotsMax} connections was reached");
            return false;
        }

        _attached++;
        return true;
    }

    /// <returns>False.</returns>
    private bool FailSend()
    {
        Close(_sender.Socket.Port.Tls?.Failure ?? "send failed");
        return false;
    }

    /// <summary>Records that the ring has released the sockets, or will never attach them.</summary>
    private void Leave()
    {
        Close("the transport is closing");
        if (Interlocked.Exchange(ref _left, 1) == 0)
        {
            DropUse();
        }
    }

    private void DropUse()
    {
        if (Interlocked.Decrement(ref _uses) == 0)
        {
            _released.Set();
        }
    }

    private void ReceiveAgain()
    {
        if (_isPaused && _reader.IsAttached && !_hasEnded && !IsBacklogged(2))
        {
            _isPaused = false;
            _reader.Receive();
        }
    }

    /// <summary>Whether unread input has reached half of the buffer group or the byte limit.</summary>
    /// <param name="divisor">Divides both thresholds: 1 to decide on pausing, 2 on resuming.</param>
    private bool IsBacklogged(int divisor) =>
        _inbound.HeldBuffers * divisor >= _transport.Network.BuffersOf(_group) / 2
        || _inbound.PendingBytes >= _state.Options.InboundBytesMax / divisor;
}
