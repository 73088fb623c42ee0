using System;
using System.Runtime.InteropServices;
using System.Threading;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>One established connection that the shard's ring carries: no thread stands between the socket and the
/// shard.</summary>
/// <remarks>
/// The thread that said hello waits in <see cref="Run"/> and owns the port throughout; the ring holds a reference of
/// its own to the open socket, and the port is released only when ring and closer are through with it, so that neither
/// can meet another file under the same number. Members belong to the shard's thread but for <see cref="Run"/>,
/// <see cref="Close"/> and <see cref="IsClosed"/>.
/// </remarks>
internal sealed class RingConnection : IConnection, IUringSocket
{
    /// <summary>One send at most: others have their turn between two of them.</summary>
    private const int SendBytesMax = 1024 * 1024;

    private readonly RingTransport _transport;
    private readonly TransportState _state;
    private readonly PeerLink _link;
    private readonly SocketPort _port;
    private readonly RingOutbound _outbound;
    private readonly RingInbound _inbound;

    /// <summary>Set when the ring has released the socket and the closer is through with it.</summary>
    private readonly Signal _released = new();
    private readonly int _group;
    private int _slot = -1;

    /// <summary>Bytes that waited when the shard looked last after the end.</summary>
    private int _pendingSeen = int.MaxValue;
    private int _closed;
    private int _uses = 2;
    private int _users = 2;
    private bool _isSending;
    private bool _isPaused;

    /// <summary>1 when the ring is through with the socket.</summary>
    private int _left;

    internal RingConnection(
        RingTransport transport, TransportState state, PeerLink link, SocketPort port, ConnectionIdentity identity)
    {
        _transport = transport;
        _state = state;
        _link = link;
        _port = port;
        Identity = identity;
        _group = (int)identity.Lane;
        _outbound = state.Memory.Queues[_group].Rent();
        _inbound = new RingInbound(transport.Network, _group, state.ClusterHash);
    }

    /// <inheritdoc/>
    public ConnectionIdentity Identity { get; }

    /// <inheritdoc/>
    public bool IsClosed => Volatile.Read(ref _closed) != 0;

    /// <inheritdoc/>
    public long QueuedBytes => _outbound.QueuedBytes;

    /// <inheritdoc/>
    public bool Waiting => _inbound.Waiting;

    /// <summary>The other side has ended, and what it sent before may wait to be read.</summary>
    internal bool HasEnded { get; private set; }

    private bool IsAttached => _slot >= 0;

    /// <inheritdoc/>
    public void Run()
    {
        if (!_transport.TryCall(this))
        {
            // The transport is closing: the shard will not look at it, nor has the ring seen it.
            Leave();
        }

        _released.Wait();
        Interlocked.Increment(ref _state.Counters.ConnectionsClosed);
    }

    /// <inheritdoc/>
    public void LetGo()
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

        _port.Shutdown();
        _state.Log(
            LogEvent.ConnectionClosed, $"connection to replica {Identity.Replica} ({Identity.Lane}) closed: {reason}");
        _link.Closed(this);

        // What is under way ends by itself; a connection that is not read at the moment would not notice.
        _ = _transport.TryCall(this);
        DropUse();
    }

    /// <inheritdoc/>
    public bool TryWrite(in FrameWriter frame, in FrameHeader header, ulong clusterHash) =>
        !IsClosed && _outbound.TryWrite(frame, header, clusterHash);

    /// <inheritdoc/>
    public bool Flush()
    {
        if (IsClosed || !IsAttached)
        {
            return !IsClosed;
        }

        if (_isSending)
        {
            // Its end sends what has come since.
            Interlocked.Increment(ref _state.Counters.SendsDeferred);
            return true;
        }

        if (_transport.SendsFirst && !TrySendNow())
        {
            return false;
        }

        SendNext();
        return true;
    }

    /// <inheritdoc/>
    public FrameStatus TryRead(out FrameHeader header, out ReadOnlySpan<byte> body, out FrameFault fault)
    {
        _transport.LastRead = this;
        FrameStatus status = _inbound.TryRead(out header, out body, out fault);
        ReceiveAgain();
        return status;
    }

    /// <inheritdoc/>
    public void Poison() => _inbound.Poison();

    /// <summary>The body that was read last is not used any more.</summary>
    internal void GiveBackSpent()
    {
        _inbound.GiveBackSpent();
        ReceiveAgain();
    }

    /// <summary>Something has changed that only this thread may act upon: the ring takes the socket in, or lets go of
    /// it.</summary>
    /// <returns>True when it must be looked at again.</returns>
    internal bool Look()
    {
        if (HasEnded && !IsClosed)
        {
            // What arrived before the end is delivered, as long as somebody takes it.
            int pending = _inbound.Waiting && _link.Adopted?[Identity.Lane] == this ? _inbound.PendingBytes : 0;
            bool isRead = pending > 0 && pending < _pendingSeen;
            _pendingSeen = pending;
            if (isRead)
            {
                return true;
            }

            Close("the peer closed it or stopped responding");
        }

        if (!IsClosed && !_transport.IsClosing)
        {
            Attach();
        }
        else if (IsAttached)
        {
            _transport.Network.Detach(_slot);
        }
        else
        {
            Leave();
        }

        return false;
    }

    /// <inheritdoc/>
    public void Received(int buffer, int length)
    {
        _inbound.Add(buffer, length);
        if (!_isPaused && IsTooMuch(1))
        {
            _isPaused = true;
            Interlocked.Increment(ref _state.Counters.ReceivesPaused);
            _transport.Network.StopReceiving(_slot);
        }
    }

    /// <inheritdoc/>
    public void Starved() => Interlocked.Increment(ref _state.Counters.ReceivesPaused);

    /// <inheritdoc/>
    public void ReceiveEnded(int result)
    {
        HasEnded = true;
        _ = _transport.TryCall(this);
    }

    /// <inheritdoc/>
    public void Sent(int result)
    {
        _isSending = false;
        if (IsClosed)
        {
            return;
        }

        if (result is 0 or (< 0 and not (-Errno.WouldBlock or -Errno.Interrupted or -Errno.Cancelled)))
        {
            Close("send failed");
            return;
        }

        if (result > 0)
        {
            _outbound.Consume(result);
        }

        SendNext();
    }

    /// <inheritdoc/>
    public void Released()
    {
        _slot = -1;
        _inbound.Clear();
        Leave();
    }

    /// <summary>The ring is through with the socket, or will never see it.</summary>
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
        if (_isPaused && IsAttached && !IsTooMuch(2))
        {
            _isPaused = false;
            _transport.Network.Receive(_slot);
        }
    }

    private void Attach()
    {
        if (IsAttached)
        {
            return;
        }

        if (!_transport.Network.TryAttach(_port.Descriptor, _group, this, out _slot))
        {
            Close($"the io_uring limit of {UringNetwork.SlotsMax} connections was reached");
            return;
        }

        if (!Flush())
        {
            Close("send failed");
        }
    }

    /// <summary>Too much has come that nobody took: half of the buffers, or the bound.</summary>
    /// <param name="part">2: also too much to begin again.</param>
    private bool IsTooMuch(int part) =>
        _inbound.HeldBuffers * part >= _transport.Network.BuffersOf(_group) / 2
        || _inbound.PendingBytes >= _state.Options.InboundBytesMax / part;

    /// <summary>Sends as much as the socket takes at once, without the ring.</summary>
    /// <returns>False when the connection has ended.</returns>
    private bool TrySendNow()
    {
        for (int sent = 0; sent < SendBytesMax && _outbound.TryPeek(SendBytesMax, out nint address, out int length);)
        {
            nint count = Ring.NativeMethods.SendNow(_port.Descriptor, address, length);
            if (count < 0)
            {
                int error = Marshal.GetLastPInvokeError();
                if (error == Errno.Interrupted)
                {
                    continue;
                }

                Interlocked.Increment(ref _state.Counters.SendsDeferred);
                return error == Errno.WouldBlock;
            }

            _outbound.Consume((int)count);
            sent += (int)count;
        }

        return true;
    }

    /// <summary>Gives the ring what is queued; the socket's being full is the kernel's to wait for.</summary>
    private void SendNext()
    {
        if (IsClosed || !_outbound.TryPeek(SendBytesMax, out nint address, out int length))
        {
            return;
        }

        _isSending = true;
        _transport.Network.Send(_slot, address, length);
    }
}
