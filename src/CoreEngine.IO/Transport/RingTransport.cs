using System;
using System.Collections.Generic;
using System.Net;
using System.Threading;
using CoreEngine.IO.Ring;

namespace CoreEngine.IO.Transport;

/// <summary>
/// The TCP transport whose I/O runs on the shard's io_uring. Frames and log writes can share one system call, and an
/// arriving frame wakes the shard through the ring.
/// </summary>
/// <remarks>
/// <see cref="PipeTransport"/> listens, dials, exchanges hellos and pairs lanes; the ring takes over after the hello.
/// I/O progresses only when the ring's owner calls <see cref="IIoRing.SubmitAndReap"/>. The threading rules are those
/// of <see cref="PipeTransport"/>, except that only the ring's thread may call <see cref="Dispose"/>.
/// </remarks>
internal sealed class RingTransport : ITransport, IConnectionMaker
{
    private const int ControlBuffers = 64;
    private const int ControlBufferBytes = 8 * 1024;
    private const int BulkBuffers = 64;
    private const int BulkBufferBytes = 64 * 1024;

    private readonly PipeTransport _links;
    private readonly Lock _gate = new();

    /// <summary>Connections scheduled for the shard to poll. Under the gate.</summary>
    private readonly List<RingConnection> _scheduled = [];

    /// <summary>The connections being polled. Shard's thread only.</summary>
    private readonly List<RingConnection> _polling = [];
    private readonly Action _wake;
    private bool _hasScheduled;

    /// <summary>Validates the options. Opens nothing.</summary>
    /// <param name="shared">The listener shared between shards, or null to create one.</param>
    /// <exception cref="ArgumentException">A setting is invalid.</exception>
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

    internal UringNetwork Network { get; }

    /// <summary>
    /// If true, a flush sends directly and leaves only the remainder to the ring. If false, all sends are submitted
    /// with the turn's writes, in one system call.
    /// </summary>
    /// <remarks>Direct sends are faster and cheaper: frames leave earlier and need no completion.</remarks>
    internal bool SendsFirst { get; init; } = true;

    internal IPEndPoint BoundEndpoint => _links.BoundEndpoint;

    internal TransportCounters Counters => _links.Counters;

    internal ConnectionMemory Memory => _links.Memory;

    /// <summary>True once disposal has begun; no more sockets are attached. Shard's thread only.</summary>
    internal bool IsClosing { get; private set; }

    /// <summary>The connection whose frame body the shard may still be using. Shard's thread only.</summary>
    internal RingConnection? LastRead { get; set; }

    /// <summary>
    /// Creates one receive buffer group per lane, so that bulk traffic cannot starve votes of buffers.
    /// </summary>
#pragma warning disable CA2000 // The ring takes them over.
    internal static UringBuffers[] NewBuffers() =>
    [
        new UringBuffers((ushort)Lane.Control, ControlBuffers, ControlBufferBytes),
        new UringBuffers((ushort)Lane.Bulk, BulkBuffers, BulkBufferBytes),
    ];
#pragma warning restore CA2000

    /// <summary>Binds the listen address and starts accepting and dialing.</summary>
    /// <exception cref="InvalidOperationException">The address cannot be bound, for example a port in use.</exception>
    internal void Start() => _links.Start();

    /// <summary>Bytes queued for a peer and not yet taken by the socket. Shard's thread only.</summary>
    internal long QueuedBytes(uint peer, Lane lane) => _links.QueuedBytes(peer, lane);

    /// <summary>Whether this lane has unread input. Shard's thread only.</summary>
    internal bool HasArrived(uint peer, Lane lane) => _links.HasArrived(peer, lane);

    IConnection IConnectionMaker.Make(
        TransportState state, PeerLink link, SocketPort port, ConnectionIdentity identity) =>
        new RingConnection(this, state, link, port, identity);

    /// <inheritdoc/>
    public void SetPeer(uint peer, EndPoint address) => _links.SetPeer(peer, address);

    /// <inheritdoc/>
    public void ForgetPeer(uint peer) => _links.ForgetPeer(peer);

    /// <inheritdoc/>
    public void DialPeer(uint peer) => _links.DialPeer(peer);

    /// <inheritdoc/>
    public ulong BulkBytesFrom(uint peer) => _links.BulkBytesFrom(peer);

    /// <inheritdoc/>
    public bool TrySend(
        uint peer, Lane lane, in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records) =>
        _links.TrySend(peer, lane, header, body, records);

    /// <inheritdoc/>
    public void Flush() => _links.Flush();

    /// <inheritdoc/>
    public bool TryReceive(out FrameHeader header, out ReadOnlySpan<byte> body)
    {
        LastRead?.ReturnSpent();
        LastRead = null;
        return _links.TryReceive(out header, out body);
    }

    /// <inheritdoc/>
    public bool TryReceiveEvent(out LinkEvent change)
    {
        PollScheduled();
        return _links.TryReceiveEvent(out change);
    }

    /// <summary>Detaches every socket from the ring, then calls <see cref="PipeTransport.Dispose"/>.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            IsClosing = true;
        }

        // Connections scheduled so far are polled here; later attempts see IsClosing and fail.
        PollAll();
        Network.Close();
        _links.Dispose();
    }

    /// <summary>Polls the scheduled connections, which attach or detach their sockets. Shard's thread only.</summary>
    internal void PollScheduled()
    {
        if (Volatile.Read(ref _hasScheduled))
        {
            PollAll();
        }
    }

    /// <summary>Schedules a connection to be polled in the next turn; false if closing. Any thread.</summary>
    internal bool TrySchedule(RingConnection connection)
    {
        lock (_gate)
        {
            if (IsClosing)
            {
                return false;
            }

            _scheduled.Add(connection);
            Volatile.Write(ref _hasScheduled, true);
        }

        _wake();
        return true;
    }

    private void PollAll()
    {
        lock (_gate)
        {
            _polling.AddRange(_scheduled);
            _scheduled.Clear();
            Volatile.Write(ref _hasScheduled, false);
        }

        foreach (RingConnection connection in _polling)
        {
            if (connection.Poll())
            {
                // Its remaining frames must be read in this turn before it is polled again.
                _ = TrySchedule(connection);
            }
        }

        _polling.Clear();
    }
}
