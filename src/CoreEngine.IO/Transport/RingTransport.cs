using System;
using System.Collections.Generic;
using System.Net;
using System.Threading;
using CoreEngine.IO.Ring;

namespace CoreEngine.IO.Transport;

/// <summary>
/// The transport over TCP whose connections the shard's own io_uring carries: frames and log writes leave with one
/// system call, and a frame that comes wakes the shard by the ring.
/// </summary>
/// <remarks>
/// Listening, dialling, hellos and the pairing of lanes are those of <see cref="PipeTransport"/>; a connection changes
/// hands when its hello is done. The ring is turned by its owner (<see cref="IIoRing.SubmitAndReap"/>): nothing moves
/// between two turns. Threads as there, but for <see cref="Dispose"/>, which belongs to the thread that turned the
/// ring.
/// </remarks>
internal sealed class RingTransport : ITransport, IConnectionMaker
{
    private const int ControlBuffers = 64;
    private const int ControlBufferBytes = 8 * 1024;
    private const int BulkBuffers = 64;
    private const int BulkBufferBytes = 64 * 1024;

    private readonly PipeTransport _links;
    private readonly Lock _gate = new();

    /// <summary>Connections that the shard must look at. Under the gate.</summary>
    private readonly List<RingConnection> _called = [];

    /// <summary>Those that are looked at now. Shard's thread.</summary>
    private readonly List<RingConnection> _looked = [];
    private readonly Action _wake;
    private bool _isCalled;

    /// <summary>Checks the options; opens nothing.</summary>
    /// <param name="options">What it is to do.</param>
    /// <param name="network">The sockets of the shard's ring.</param>
    /// <param name="shared">Listens for this transport and others; null: it listens itself.</param>
    /// <exception cref="ArgumentException">A setting makes no sense.</exception>
    internal RingTransport(TransportOptions options, UringNetwork network, Acceptor? shared = null)
    {
        Network = network;
        _wake = options.Wake;
        _links = new PipeTransport(options, shared, this);
    }

    /// <inheritdoc/>
    public string Description => $"io_uring over TCP (registered sockets, buffer rings) of: {_links.Description}";

    /// <inheritdoc/>
    public long HandshakesRefused => _links.HandshakesRefused;

    /// <summary>The sockets of the ring.</summary>
    internal UringNetwork Network { get; }

    /// <summary>True: what a socket takes at once is sent by a call of its own when it is flushed, and only the rest by
    /// the ring. False: all of a turn's sends leave with the turn's writes, in one system call.</summary>
    /// <remarks>The call of its own is quicker and cheaper: frames leave before the turn's other
    /// work, and no completion is to be taken for them.</remarks>
    internal bool SendsFirst { get; init; } = true;

    /// <summary>Where peers reach this replica.</summary>
    internal IPEndPoint BoundEndpoint => _links.BoundEndpoint;

    /// <summary>What happened so far.</summary>
    internal TransportCounters Counters => _links.Counters;

    /// <summary>What connections leave to the next ones.</summary>
    internal ConnectionMemory Memory => _links.Memory;

    /// <summary>No socket is taken in any more. Shard's thread only.</summary>
    internal bool IsClosing { get; private set; }

    /// <summary>Whose body was handed out last. Shard's thread only.</summary>
    internal RingConnection? LastRead { get; set; }

    /// <summary>The buffers that a ring needs for this transport: one group per lane, so that entries never take those
    /// of votes.</summary>
#pragma warning disable CA2000 // The ring takes them over.
    internal static UringBuffers[] NewBuffers() =>
    [
        new UringBuffers((ushort)Lane.Control, ControlBuffers, ControlBufferBytes),
        new UringBuffers((ushort)Lane.Bulk, BulkBuffers, BulkBufferBytes),
    ];
#pragma warning restore CA2000

    /// <summary>Binds the listen address, begins to accept and to dial.</summary>
    /// <exception cref="InvalidOperationException">The address cannot be bound, for example a port in use.</exception>
    internal void Start() => _links.Start();

    /// <summary>Bytes queued for a peer and not yet taken by the socket. Shard's thread only.</summary>
    internal long QueuedBytes(uint peer, Lane lane) => _links.QueuedBytes(peer, lane);

    /// <summary>True when bytes of this lane wait to be received. Shard's thread only.</summary>
    internal bool HasArrived(uint peer, Lane lane) => _links.HasArrived(peer, lane);

    IConnection IConnectionMaker.Make(
        TransportState state, PeerLink link, SocketPort port, ConnectionIdentity identity) =>
        new RingConnection(this, state, link, port, identity);

    /// <inheritdoc/>
    public void SetPeer(uint peer, EndPoint address) => _links.SetPeer(peer, address);

    /// <inheritdoc/>
    public void ForgetPeer(uint peer) => _links.ForgetPeer(peer);

    /// <inheritdoc/>
    public void CallPeer(uint peer) => _links.CallPeer(peer);

    /// <inheritdoc/>
    public bool TrySend(
        uint peer, Lane lane, in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records) =>
        _links.TrySend(peer, lane, header, body, records);

    /// <inheritdoc/>
    public void Flush() => _links.Flush();

    /// <inheritdoc/>
    public bool TryReceive(out FrameHeader header, out ReadOnlySpan<byte> body)
    {
        LastRead?.GiveBackSpent();
        LastRead = null;
        return _links.TryReceive(out header, out body);
    }

    /// <inheritdoc/>
    public bool TryReceiveEvent(out LinkEvent change)
    {
        LookAtCalled();
        return _links.TryReceiveEvent(out change);
    }

    /// <summary>Lets go of every socket, then closes as <see cref="PipeTransport.Dispose"/> does.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            IsClosing = true;
        }

        // Whoever came before the gate closed is seen here; later ones see it closed.
        LookAtAll();
        Network.Close();
        _links.Dispose();
    }

    /// <summary>Takes in sockets that are new, and lets go of those that have ended. Shard's thread only.</summary>
    internal void LookAtCalled()
    {
        if (Volatile.Read(ref _isCalled))
        {
            LookAtAll();
        }
    }

    /// <summary>Any thread: the shard looks at the connection in its next turn.</summary>
    /// <returns>False when it will not any more.</returns>
    internal bool TryCall(RingConnection connection)
    {
        lock (_gate)
        {
            if (IsClosing)
            {
                return false;
            }

            _called.Add(connection);
            Volatile.Write(ref _isCalled, true);
        }

        _wake();
        return true;
    }

    private void LookAtAll()
    {
        lock (_gate)
        {
            _looked.AddRange(_called);
            _called.Clear();
            Volatile.Write(ref _isCalled, false);
        }

        foreach (RingConnection connection in _looked)
        {
            if (connection.Look())
            {
                // Frames of it are to be read first, in this turn; then it is looked at again.
                _ = TryCall(connection);
            }
        }

        _looked.Clear();
    }
}
