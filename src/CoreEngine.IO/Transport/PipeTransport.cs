using System;
using System.Collections.Generic;
using System.Net;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>The portable TCP transport, built on System.IO.Pipelines, with two connections per peer.</summary>
/// <remarks>
/// Call <see cref="Start"/> once. The shard can use a link only between its up and down events from
/// <see cref="TryReceiveEvent"/>. The members of <see cref="ITransport"/> belong to the shard's thread and allocate
/// nothing per frame. Any thread may use <see cref="Counters"/> and <see cref="IDisposable.Dispose"/>.
/// </remarks>
internal sealed class PipeTransport : ITransport
{
    /// <summary>After this many control frames a bulk frame goes first, so that a flood cannot starve it.</summary>
    private const int ControlStreakMax = 16;

    private readonly TransportState _state;
    private readonly LinkTable _links;
    private readonly LinkRenewal _renewal;
    private Prng _random = new(0);
    private readonly int[] _cursors = new int[2];

    /// <summary>Ended sessions, kept until the shard can no longer be using their last frame body.</summary>
    private readonly List<LinkLanes> _ended = [];
    private readonly Acceptor? _shared;
    private Acceptor? _acceptor;

    /// <summary>Replaces the acceptor in a simulation.</summary>
    private IDisposable? _listening;
    private bool _disposed;
    private int _controlStreak;

    /// <summary>Validates the options. Opens nothing.</summary>
    /// <param name="shared">The listener shared between shards, which outlives them, or null to create one.</param>
    /// <param name="maker">Creates the connections; null selects threads and pipes.</param>
    /// <exception cref="ArgumentException">A setting is invalid.</exception>
    internal PipeTransport(TransportOptions options, Acceptor? shared = null, IConnectionMaker? maker = null)
    {
        _shared = shared;
        options.Validate();
        _state = new TransportState(options, maker);
        _links = new LinkTable(_state);
        _renewal = new LinkRenewal(_state, _links);
        foreach (TransportPeer peer in options.Peers)
        {
            _ = _links.FindOrAdd(peer, options.DialsAll || options.Replica < peer.Replica);
        }
    }

    /// <inheritdoc/>
    public string Description =>
        $"pipes over TCP at {BoundEndpoint}, {_links.All.Length} peers, control and bulk connection each, "
        + (_state.Options.Credentials is { } store ? $"TLS 1.3 as {store.Current.Text}" : "plaintext");

    /// <inheritdoc/>
    /// <remarks>Refusals made before the shard was known count towards shard 0.</remarks>
    public long HandshakesRefused =>
        Counters.RefusedHellosInAll + (_state.Options.Shard == 0 ? _shared?.Refused ?? 0 : 0);

    /// <summary>The listen address, with the actual port once <see cref="Start"/> has run.</summary>
    internal IPEndPoint BoundEndpoint => _acceptor?.BoundEndpoint ?? _state.Options.Listen;

    internal TransportCounters Counters => _state.Counters;

    internal ConnectionMemory Memory => _state.Memory;

    /// <summary>Bytes queued for a peer and not yet taken by the socket. Shard's thread only.</summary>
    internal long QueuedBytes(uint peer, Lane lane) => Find(peer)?.Adopted?[lane].QueuedBytes ?? 0;

    /// <summary>Whether this lane has unread input. Shard's thread only.</summary>
    internal bool HasArrived(uint peer, Lane lane) => Find(peer)?.Adopted?[lane].Waiting ?? false;

    /// <summary>Closes the link's adopted session, so that it reconnects. Shard's thread only.</summary>
    internal void Reset(uint peer, string reason) => Find(peer)?.Adopted?[Lane.Control].Close(reason);

    /// <summary>Whether a link to the peer exists, up or down. Shard's thread only.</summary>
    internal bool Knows(uint peer) => Find(peer) is not null;

    /// <summary>Logs a line; never throws. Any thread.</summary>
    internal void Log(LogEvent kind, string line) => _state.Log(kind, line);

    /// <summary>Counts a bad frame detected by the fabric transport. Any thread.</summary>
    internal void Count(FrameFault fault) => _state.Counters.Count(fault);

    /// <summary>Binds the listen address and starts accepting and dialing.</summary>
    /// <exception cref="InvalidOperationException">The address cannot be bound, for example a port in use.</exception>
    internal void Start()
    {
        Invariant.Holds(_acceptor is null);
        Invariant.Holds(!_disposed);
        Listen(new InboundConnections(_state, _links));
        _state.Options.Credentials?.Changed += _renewal.Request;
        _random = new Prng(unchecked(_state.Options.Seed + 1));
        foreach (PeerLink link in _links.All)
        {
            if (link.IsDialer)
            {
                StartDialers(link);
            }
        }
    }

    /// <inheritdoc/>
    public void SetPeer(uint peer, EndPoint address)
    {
        bool dials = _state.Options.Replica < peer;
        if (peer == _state.Options.Replica || !_state.Options.Allows(address)
            || (dials && address is IPEndPoint { Port: 0 }))
        {
            return;
        }

        bool isNew = _links.Find(peer) is null;
        var where = new TransportPeer(peer, address);
        PeerLink? link = _links.FindOrAdd(where, dials) ?? _links.EvictAndAdd(where, dials);
        if (link is null)
        {
            _state.Log(
                LogEvent.ResourcesExhausted,
                $"cannot connect to replica {peer} at {address}: the limit is {Limits.ReplicasMax - 1} peers");
            return;
        }

        link.Peer = where;
        link.IsNonMember = false;
        if (dials && (isNew || (!link.TryKeepReversed() && link.TryBecomeDialer())))
        {
            StartDialers(link);
        }
    }

    /// <inheritdoc/>
    public void ForgetPeer(uint peer)
    {
        if (_links.Find(peer) is { } link)
        {
            link.IsNonMember = true;
            _ = _links.TryRemove(link);
        }
    }

    /// <inheritdoc/>
    public void DialPeer(uint peer)
    {
        PeerLink? link = _links.Find(peer);

        // If one lane is connected, the peer is dialing the other: taking over would close the first again.
        if (link is { IsNonMember: false, Peer.Address: not IPEndPoint { Port: 0 } }
            && (link.ConnectionOf(Lane.Control) ?? link.ConnectionOf(Lane.Bulk)) is null
            && link.TryBecomeDialer())
        {
            StartDialers(link);
        }
    }

    /// <inheritdoc/>
    public ulong BulkBytesFrom(uint peer) => Find(peer)?.Adopted?[Lane.Bulk].ReceivedBytes ?? 0;

    /// <inheritdoc/>
    public bool TrySend(
        uint peer, Lane lane, in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records)
    {
        Invariant.Holds(header.Type >= FrameCodec.MessageTypeMin);
        Invariant.Holds(header.From == _state.Options.Replica);
        Invariant.Holds(header.To == peer);
        ref TransportCounters counters = ref _state.Counters;
        IConnection? connection = Find(peer)?.Adopted?[lane];
        if (connection is null || connection.IsClosed)
        {
            counters.DroppedLinkDown++;
            return false;
        }

        FrameWriter frame = new(body, records);
        if (!connection.TryWrite(frame, header, _state.ClusterHash))
        {
            counters.DroppedQueueFull++;
            return false;
        }

        counters.FramesOut++;
        counters.BytesOut += frame.FrameBytes;
        return true;
    }

    /// <inheritdoc/>
    public void Flush()
    {
        // Flush control lanes first, so that their small frames do not wait behind large bulk sends.
        for (Lane lane = Lane.Control; lane <= Lane.Bulk; lane++)
        {
            foreach (PeerLink link in _links.All)
            {
                IConnection? connection = link.Adopted?[lane];
                if (connection is not null && !connection.Flush())
                {
                    connection.Close("send failed");
                }
            }
        }
    }

    /// <inheritdoc/>
    public bool TryReceive(out FrameHeader header, out ReadOnlySpan<byte> body)
    {
        ReleaseEnded();
        PeerLink[] links = _links.All;
        int firstLane = _controlStreak < ControlStreakMax ? 0 : 1;
        for (int i = 0; i < _cursors.Length; i++)
        {
            var lane = (Lane)(i ^ firstLane);
            ref int cursor = ref _cursors[(int)lane];
            cursor = cursor < links.Length ? cursor : 0;
            for (int step = 0; step < links.Length; step++)
            {
                int at = cursor + step;
                at -= at >= links.Length ? links.Length : 0;
                IConnection? connection = links[at].Adopted?[lane];
                if (connection is not null
                    && connection.Waiting
                    && TryTake(connection, out header, out body))
                {
                    cursor = at + 1 == links.Length ? 0 : at + 1;
                    _controlStreak = lane == Lane.Control && firstLane == 0 ? _controlStreak + 1 : 0;
                    return true;
                }
            }
        }

        header = default;
        body = default;
        return false;
    }

    /// <inheritdoc/>
    public bool TryReceiveEvent(out LinkEvent change)
    {
        _state.RetryDeferredThreads();
        foreach (PeerLink link in _links.All)
        {
            LinkLanes? before = link.Adopted;
            if (link.TryTakeEvent(out change))
            {
                if (before is not null)
                {
                    _ended.Add(before);
                }

                if (!change.Connected && link.IsReversed)
                {
                    DialPeer(change.Peer);
                }

                _ = !change.Connected && link.IsNonMember && _links.TryRemove(link);
                return true;
            }

            if (link.MustRequestMove)
            {
                RequestMove(link);
            }
        }

        change = default;
        return false;
    }

    /// <summary>Closes every connection and joins the threads, up to the close timeout.</summary>
    public void Dispose()
    {
        if (_disposed)
        {
            return;
        }

        _disposed = true;
        _state.Options.Credentials?.Changed -= _renewal.Request;
        _acceptor?.Close(_state.Options.Shard);
        _listening?.Dispose();
        int left = _state.Stop(_state.Options.CloseTimeout, _shared is null ? _acceptor : null);
        if (left != 0)
        {
            _state.Log(
                LogEvent.ShutdownIncomplete,
                $"{left} threads of the transport did not end within {_state.Options.CloseTimeout}");
            return;
        }

        ReleaseEnded();
        Array.ForEach(_links.All, static link => link.Release());
        _state.Dispose();
    }

    private void Listen(InboundConnections inbound)
    {
        if (Ambient.Network is { } network)
        {
            _listening = network.Listen(inbound);
            return;
        }

        _acceptor = _shared ?? new Acceptor(_state);
        _acceptor.Open(inbound);
        if (_shared is null)
        {
            _acceptor.Start();
        }
    }

    private void ReleaseEnded()
    {
        if (_ended.Count > 0)
        {
            _ended.ForEach(static lanes => lanes.Release());
            _ended.Clear();
        }
    }

    private void StartDialers(PeerLink link)
    {
        StartDialer(link, Lane.Control, _random.Next());
        StartDialer(link, Lane.Bulk, _random.Next());
    }

    private void StartDialer(PeerLink link, Lane lane, ulong seed)
    {
        Dialer dialer = new(_state, link, lane, link.DialerGeneration, seed);
        if (Ambient.Network is { } network)
        {
            network.Dial(dialer);
            return;
        }

        _state.StartOrDeferThread($"coreengine-link-{link.Peer.Replica}-{lane}", dialer.Run);
    }

    private PeerLink? Find(uint peer) => _links.Find(peer);

    /// <summary>Sends a move request to the dialer. If the queue is full, the next turn retries.</summary>
    private void RequestMove(PeerLink link)
    {
        var header = new FrameHeader(FrameCodec.MoveType, 0, 0, _state.Options.Replica, link.Peer.Replica, 0, 0, 0);
        if (link.Adopted?[Lane.Control] is { } connection
            && connection.TryWrite(new FrameWriter(default, default), header, _state.ClusterHash))
        {
            link.MustRequestMove = false;
            _ = connection.Flush();
        }
    }

    private bool TryTake(IConnection connection, out FrameHeader header, out ReadOnlySpan<byte> body)
    {
        FrameStatus status = connection.TryRead(out header, out body, out FrameFault fault);
        while (status == FrameStatus.Frame && header.Type == FrameCodec.MoveType && connection.Identity.CanMove)
        {
            _renewal.OnMoveRequest(connection.Identity.Replica);
            status = connection.TryRead(out header, out body, out fault);
        }

        if (status == FrameStatus.NeedMore)
        {
            return false;
        }

        bool ours = header.From == connection.Identity.Replica && header.To == _state.Options.Replica;
        if (status == FrameStatus.Bad || !ours)
        {
            fault = status == FrameStatus.Bad ? fault : FrameFault.Address;
            _state.Counters.Count(fault);
            connection.Poison();
            connection.Close($"bad frame: {fault}");
            body = default;
            return false;
        }

        _state.Counters.FramesIn++;
        _state.Counters.BytesIn += FrameCodec.HeaderBytes + body.Length;
        return true;
    }
}
