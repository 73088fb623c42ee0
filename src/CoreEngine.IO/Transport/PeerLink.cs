using System;
using System.Threading;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>The two connections of one link session.</summary>
internal sealed class LinkLanes(IConnection control, IConnection bulk)
{
    internal IConnection this[Lane lane] => lane == Lane.Control ? control : bulk;

    /// <summary>The peer's incarnation, which is the same on both lanes.</summary>
    internal ulong Incarnation => control.Identity.Incarnation;

    /// <summary>Whether the shard has adopted these lanes, and so must release them. Under the link's gate.</summary>
    internal bool IsAdopted { get; set; }

    /// <summary>Releases the shard's reference to both connections.</summary>
    internal void Release()
    {
        control.Release();
        bulk.Release();
    }
}

/// <summary>The link to one peer: pairs its two connections, and closes both when either ends.</summary>
/// <remarks>
/// A session is one period of being connected. Lanes pair only if their session ID and incarnation match, so old and
/// new connections never mix. The shard sees a session only between its up and down events from
/// <see cref="TryTakeEvent"/>.
/// </remarks>
internal sealed class PeerLink(TransportState state, TransportPeer peer, ulong firstSession, bool isDialer)
{
    private readonly TransportState _state = state;
    private readonly Lock _gate = new();

    /// <summary>The installed connections by lane; all have one session ID and incarnation. Under the gate.</summary>
    private readonly IConnection?[] _lanes = new IConnection?[2];

    /// <summary>
    /// On the dialer, the session ID to dial, incremented whenever the lanes are taken down. On the accepting side, the
    /// ID last installed, or 0. Under the gate.
    /// </summary>
    private ulong _session = isDialer ? firstSession : 0;

    /// <summary>The session ID at which this side starts whenever it becomes the dialer.</summary>
    private readonly ulong _firstSession = firstSession;

    private TransportPeer _peer = peer;
    private bool _isDialer = isDialer;
    private bool _mustRequestMove;
    private int _isMoveRequested;
    private bool _isNonMember;

    /// <summary>Set permanently when the link leaves the table; no lane is installed afterwards.</summary>
    private bool _isRetired;

    private bool _isReversed;

    /// <summary>The timestamp of the peer's first wrong-direction dial since this side last reached it, or 0.</summary>
    private long _peerDialedAt;

    /// <summary>Both lanes, or null when the link is down. Written under the gate.</summary>
    private LinkLanes? _current;

    internal ConnectionSlots Accepted { get; } = new ConnectionSlots(state.Options.ConnectionsPerPeerMax);

    /// <summary>Whether both lanes have ever been connected at once.</summary>
    internal bool HasBeenUp { get; private set; }

    /// <summary>The peer's ID and address. A new address takes effect at the next dial.</summary>
    internal TransportPeer Peer
    {
        get => Volatile.Read(ref _peer);
        set => Volatile.Write(ref _peer, value);
    }

    /// <summary>Whether this side dials: it has the lower ID, or the peer may not know this replica.</summary>
    internal bool IsDialer => Volatile.Read(ref _isDialer);

    /// <summary>This side should dial, but accepts the peer's connections until the link ends.</summary>
    internal bool IsReversed => Volatile.Read(ref _isReversed);

    /// <summary>The generation of the current pair of dialers. Dialers of an earlier generation exit.</summary>
    internal int DialerGeneration { get; private set; }

    /// <summary>
    /// Whether the peer is a non-member that dialed in, or a removed member. Such a peer is not dialed, and its link
    /// may be removed once it is down.
    /// </summary>
    internal bool IsNonMember
    {
        get => Volatile.Read(ref _isNonMember);
        set => Volatile.Write(ref _isNonMember, value);
    }

    /// <summary>The lanes that the shard uses; <see cref="TryTakeEvent"/> changes them. Shard's thread only.</summary>
    internal LinkLanes? Adopted { get; private set; }

    /// <summary>Whether both lanes are connected. Any thread.</summary>
    internal bool IsUp => Volatile.Read(ref _current) is not null;

    /// <summary>Whether the shard must send a move request to the dialer. Cleared once it is queued.</summary>
    internal bool MustRequestMove
    {
        get => Volatile.Read(ref _mustRequestMove);
        set => Volatile.Write(ref _mustRequestMove, value);
    }

    /// <summary>Records a move request from the peer.</summary>
    internal void RecordMoveRequest() => Volatile.Write(ref _isMoveRequested, 1);

    /// <summary>Returns and clears the peer's pending move request.</summary>
    internal bool TakeMoveRequest() => Interlocked.Exchange(ref _isMoveRequested, 0) != 0;

    /// <summary>The connection installed for a lane, or null.</summary>
    internal IConnection? ConnectionOf(Lane lane)
    {
        lock (_gate)
        {
            return _lanes[(int)lane];
        }
    }

    /// <summary>
    /// The connection that a dialer's hello wants to move; null unless session and incarnation match.
    /// </summary>
    internal IConnection? ConnectionOf(in Hello hello)
    {
        IConnection? connection = IsDialer ? null : ConnectionOf(hello.Lane);
        return connection?.Identity.Session == hello.Session && connection.Identity.Incarnation == hello.Incarnation
            ? connection
            : null;
    }

    /// <summary>Whether either lane uses credentials older than this generation.</summary>
    internal bool IsOlderThan(long generation) =>
        ConnectionOf(Lane.Control)?.Generation < generation || ConnectionOf(Lane.Bulk)?.Generation < generation;

    /// <summary>Takes the link down, to be redialed, if it uses credentials older than this generation.</summary>
    internal bool TryRenew(long generation)
    {
        lock (_gate)
        {
            bool isOld = IsOlderThan(generation);
            if (isOld)
            {
                TakeDown("the credentials were renewed");
            }

            return isOld;
        }
    }

    /// <summary>Stops dialing and closes the dialed lanes, so that the peer can connect instead.</summary>
    internal void Yield()
    {
        lock (_gate)
        {
            if (_isDialer)
            {
                TakeDown("the peer is connecting instead");
                Volatile.Write(ref _isDialer, false);
                _session = 0;
            }
        }
    }

    /// <summary>
    /// Stops dialing if the peer has been dialing in for longer than this side needs to connect. The peer is then
    /// running, but not at the address known here.
    /// </summary>
    /// <returns>Whether to accept the peer's connection.</returns>
    internal bool TryReverse()
    {
        lock (_gate)
        {
            if (_isDialer && _lanes[0] is null && _lanes[1] is null)
            {
                _peerDialedAt = _peerDialedAt == 0 ? Ambient.Time.GetTimestamp() : _peerDialedAt;
                if (Ambient.Time.GetElapsedTime(_peerDialedAt) > _state.Options.BackoffMax)
                {
                    Volatile.Write(ref _isReversed, true);
                    Yield();
                    _state.Log(
                        LogEvent.PeerUnreachable,
                        $"replica {Peer.Replica} is running but cannot be reached at {Peer.Address}; accepting "
                        + "its connections instead. If it has moved, update its address");
                }
            }

            return !_isDialer;
        }
    }

    /// <summary>Shard's thread: keeps a working link that the peer dialed, as a joining replica does.</summary>
    /// <returns>Whether the link is reversed, so that this side must not dial yet.</returns>
    internal bool TryKeepReversed()
    {
        lock (_gate)
        {
            Volatile.Write(ref _isReversed, _isReversed || (!_isDialer && Adopted is not null));
            return _isReversed;
        }
    }

    /// <summary>Makes this side the dialer; false if it already is.</summary>
    internal bool TryBecomeDialer()
    {
        lock (_gate)
        {
            if (_isDialer)
            {
                return false;
            }

            TakeDown("this replica is connecting instead");
            Volatile.Write(ref _isDialer, true);
            Volatile.Write(ref _isReversed, false);
            DialerGeneration++;
            _session = _firstSession;
            return true;
        }
    }

    /// <summary>Whether a dialer of this generation should make another attempt.</summary>
    internal bool MayDial(int generation)
    {
        lock (_gate)
        {
            if (IsNonMember && _isDialer)
            {
                // Also stop the other lane's dialer and close a lone lane, which would wait for this one forever.
                TakeDown("the peer left the cluster");
                Volatile.Write(ref _isDialer, false);
            }

            return _isDialer && generation == DialerGeneration;
        }
    }

    /// <summary>Shard's thread: permanently retires a non-member's link if it has no connections.</summary>
    internal bool TryRetire()
    {
        lock (_gate)
        {
            bool isIdle = IsNonMember && Adopted is null && _lanes[0] is null && _lanes[1] is null;
            _isRetired |= isIdle;
            Volatile.Write(ref _isDialer, _isDialer && !isIdle);
            return isIdle;
        }
    }

    /// <summary>The session ID to dial next.</summary>
    internal ulong Session
    {
        get
        {
            lock (_gate)
            {
                return _session;
            }
        }
    }

    /// <summary>Installs a connection as a lane, closing any older connections that conflict with it.</summary>
    /// <returns>False if it is stale or the link is closing; the caller must still release its own reference.</returns>
    internal bool TryInstall(IConnection connection, bool isDialed)
    {
        ConnectionIdentity identity = connection.Identity;
        bool up = false;
        bool again = false;
        lock (_gate)
        {
            // After a change of direction during the handshake, nobody would connect this session's other lane.
            if (_state.Stopping || _isRetired || connection.IsClosed || isDialed != _isDialer
                || IsStale(identity.Session))
            {
                connection.Release();
                return false;
            }

            CloseConflicting(identity);
            _peerDialedAt = isDialed ? 0 : _peerDialedAt;
            _session = identity.Session;
            _lanes[(int)identity.Lane] = connection;
            if (_lanes[0] is { } control && _lanes[1] is { } bulk)
            {
                Invariant.Holds(control.Identity.Session == bulk.Identity.Session);
                Invariant.Holds(control.Identity.Incarnation == bulk.Identity.Incarnation);
                Volatile.Write(ref _current, new LinkLanes(control, bulk));
                up = true;
                again = HasBeenUp;
                HasBeenUp = true;
            }
        }

        Interlocked.Increment(ref _state.Counters.ConnectionsOpened);
        if (up)
        {
            Interlocked.Add(ref _state.Counters.Reconnects, again ? 1 : 0);
            _state.Log(
                LogEvent.PeerConnected,
                $"link to replica {Peer.Replica} is up, incarnation {identity.Incarnation:x16}");
            _state.Options.Wake();
        }

        return true;
    }

    /// <summary>Takes the link down if the closed connection is one of its lanes.</summary>
    internal void Closed(IConnection connection)
    {
        lock (_gate)
        {
            if (_lanes[(int)connection.Identity.Lane] != connection)
            {
                return;
            }

            TakeDown("the link's other connection closed");
        }

        _state.Options.Wake();
    }

    /// <summary>Releases the adopted lanes when the transport is disposed.</summary>
    internal void Release()
    {
        Adopted?.Release();
        Adopted = null;
    }

    /// <summary>Returns the next event: down if the adopted session has ended, then up if there is a new one.</summary>
    internal bool TryTakeEvent(out LinkEvent change)
    {
        LinkLanes? current = Volatile.Read(ref _current);
        change = default;
        if (current == Adopted)
        {
            return false;
        }

        if (Adopted is LinkLanes old)
        {
            Adopted = null;
            change = new LinkEvent(Peer.Replica, Connected: false, old.Incarnation);
            return true;
        }

        lock (_gate)
        {
            current = _current;
            if (current is null)
            {
                return false;
            }

            current.IsAdopted = true;
        }

        Adopted = current;
        change = new LinkEvent(Peer.Replica, Connected: true, current.Incarnation);
        return true;
    }

    /// <summary>
    /// Whether a session ID is outdated. The dialer accepts only its current ID. The accepting side rejects lower IDs
    /// from the same dialing process, which the high 32 bits identify.
    /// </summary>
    internal bool IsStale(ulong session)
    {
        lock (_gate)
        {
            // Compare only with a connected session, so that a restarted dialer is never locked out.
            bool isConnected = _lanes[0] is not null || _lanes[1] is not null;
            return IsDialer
                ? session != _session
                : isConnected && session >> 32 == _session >> 32 && session < _session;
        }
    }

    private void CloseConflicting(in ConnectionIdentity identity)
    {
        bool fits = _lanes[(int)identity.Lane] is null;
        foreach (IConnection? lane in _lanes)
        {
            fits &= lane is null
                || (lane.Identity.Session == identity.Session && lane.Identity.Incarnation == identity.Incarnation);
        }

        if (!fits)
        {
            TakeDown("replaced by a newer connection", ref _state.Counters.ConnectionsReplaced);
        }
    }

    private void TakeDown(string reason)
    {
        long ignored = 0;
        TakeDown(reason, ref ignored);
    }

    private void TakeDown(string reason, ref long counter)
    {
        Invariant.Holds(_gate.IsHeldByCurrentThread);
        IConnection? control = _lanes[0];
        IConnection? bulk = _lanes[1];
        Array.Clear(_lanes);
        bool wasUp = _current is not null;
        bool isAdopted = _current is { IsAdopted: true };
        Volatile.Write(ref _current, null);
        _session += IsDialer ? 1UL : 0UL;
        foreach (IConnection? lane in new[] { control, bulk })
        {
            if (lane is not null)
            {
                Interlocked.Increment(ref counter);
                lane.Close(reason);
                if (!isAdopted)
                {
                    lane.Release();
                }
            }
        }

        if (wasUp)
        {
            LogEvent kind = _state.Stopping ? LogEvent.ConnectionClosed : LogEvent.LinkDown;
            _state.Log(kind, $"link to replica {Peer.Replica} is down");
        }
    }
}
