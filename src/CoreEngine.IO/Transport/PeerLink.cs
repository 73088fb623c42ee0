using System;
using System.Diagnostics;
using System.Threading;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>Both lanes of one life of a link.</summary>
internal sealed class LinkLanes(IConnection control, IConnection bulk)
{
    /// <summary>The connection of a lane.</summary>
    internal IConnection this[Lane lane] => lane == Lane.Control ? control : bulk;

    /// <summary>The peer's incarnation, alike on both.</summary>
    internal ulong Incarnation => control.Identity.Incarnation;

    /// <summary>The shard uses them, and lets go of them. Under the link's gate.</summary>
    internal bool IsAdopted { get; set; }

    /// <summary>The shard will not touch them again.</summary>
    internal void LetGo()
    {
        control.LetGo();
        bulk.LetGo();
    }
}

/// <summary>The link to one peer: pairs its two connections, and takes both down when either ends.</summary>
/// <remarks>
/// Lanes pair only when session and incarnation agree, so a connection of an earlier life can never stand beside one
/// of this
/// life. The shard sees a life of the link only between the two events that it takes with <see cref="TryTakeEvent"/>.
/// </remarks>
internal sealed class PeerLink
{
    private readonly TransportState _state;
    private readonly Lock _gate = new();
    private readonly IConnection?[] _lanes = new IConnection?[2];
    private ulong _session;
    private readonly ulong _firstSession;
    private TransportPeer _peer;
    private bool _isDialer;
    private bool _mustAsk;
    private int _isAsked;
    private bool _isPassing;
    private bool _isRetired;
    private bool _isReversed;

    /// <summary>When the peer first dialed out of turn since this side last reached it, or 0.</summary>
    private long _calledAt;

    /// <summary>Both lanes, or null when the link is down. Written under the gate.</summary>
    private LinkLanes? _current;

    /// <summary>A link that is down.</summary>
    /// <param name="firstSession">Number of the first session that this side dials.</param>
    internal PeerLink(TransportState state, TransportPeer peer, ulong firstSession, bool isDialer)
    {
        _state = state;
        _peer = peer;
        _firstSession = firstSession;
        _isDialer = isDialer;
        _session = isDialer ? firstSession : 0;
        Accepted = new ConnectionSlots(state.Options.ConnectionsPerPeerMax);
    }

    internal ConnectionSlots Accepted { get; }

    internal bool HasBeenUp { get; private set; }

    /// <summary>The other end. Set when it has moved: the next attempt to dial goes there.</summary>
    internal TransportPeer Peer
    {
        get => Volatile.Read(ref _peer);
        set => Volatile.Write(ref _peer, value);
    }

    /// <summary>True when this side dials: its id is the lower, or it joins and the other side may not know
    /// it.</summary>
    internal bool IsDialer => Volatile.Read(ref _isDialer);

    /// <summary>This side should dial, but accepts the peer's connections until the link ends.</summary>
    internal bool IsReversed => Volatile.Read(ref _isReversed);

    /// <summary>Counts the pairs of dialers that this link has had: one of an earlier pair ends.</summary>
    internal int Dialers { get; private set; }

    /// <summary>Nobody counts on the other side: a stranger that has dialled, or a member that has left. It is not
    /// dialled, and its place is free once the link is down.</summary>
    internal bool IsPassing
    {
        get => Volatile.Read(ref _isPassing);
        set => Volatile.Write(ref _isPassing, value);
    }

    /// <summary>
    /// What the shard uses: set and cleared by <see cref="TryTakeEvent"/> alone. Shard's thread only.
    /// </summary>
    internal LinkLanes? Adopted { get; private set; }

    /// <summary>Both lanes stand. Any thread.</summary>
    internal bool IsUp => Volatile.Read(ref _current) is not null;

    /// <summary>Who dials is to be asked to move. Set by the renewal, cleared by the shard when it has asked.</summary>
    internal bool MustAsk
    {
        get => Volatile.Read(ref _mustAsk);
        set => Volatile.Write(ref _mustAsk, value);
    }

    /// <summary>The other side has asked this one to move.</summary>
    internal void Asked() => Volatile.Write(ref _isAsked, 1);

    /// <summary>True once for what was <see cref="Asked"/>.</summary>
    internal bool TakeAsked() => Interlocked.Exchange(ref _isAsked, 0) != 0;

    /// <summary>The connection of a lane, from its hello on; null: none.</summary>
    internal IConnection? Standing(Lane lane)
    {
        lock (_gate)
        {
            return _lanes[(int)lane];
        }
    }

    /// <summary>The connection that a dialer means to move; null when it is another's.</summary>
    internal IConnection? Standing(in Hello hello)
    {
        IConnection? standing = IsDialer ? null : Standing(hello.Lane);
        return standing?.Identity.Session == hello.Session && standing.Identity.Incarnation == hello.Incarnation
            ? standing
            : null;
    }

    /// <summary>A lane shows older credentials.</summary>
    internal bool IsOlderThan(long generation) =>
        Standing(Lane.Control)?.Generation < generation || Standing(Lane.Bulk)?.Generation < generation;

    /// <summary>Takes the link down when a lane shows older credentials: who dials, dials again at once.</summary>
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

    /// <summary>The other side knows this one by now, and its id is the lower: it dials from here on.</summary>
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

    /// <summary>Stops dialing if the peer has been calling for longer than this side needs to connect. The peer is
    /// then running, but not at the address known here.</summary>
    /// <returns>Whether to accept the peer's connection.</returns>
    internal bool TryReverse()
    {
        lock (_gate)
        {
            if (_isDialer && _lanes[0] is null && _lanes[1] is null)
            {
                _calledAt = _calledAt == 0 ? Stopwatch.GetTimestamp() : _calledAt;
                if (Stopwatch.GetElapsedTime(_calledAt) > _state.Options.BackoffMax)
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

    /// <summary>This side knows the address of the other one by now, and dials from here on.</summary>
    /// <returns>False when it did already.</returns>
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
            Dialers++;
            _session = _firstSession;
            return true;
        }
    }

    /// <summary>A dialer asks before every attempt whether there is to be one.</summary>
    /// <param name="number">Of its pair.</param>
    internal bool MayDial(int number)
    {
        lock (_gate)
        {
            if (IsPassing && _isDialer)
            {
                // Ends the other lane's dialer too, and a lane that stands alone: they would wait for this one.
                TakeDown("the peer left the cluster");
                Volatile.Write(ref _isDialer, false);
            }

            return _isDialer && number == Dialers;
        }
    }

    /// <summary>Shard's thread: gives the link up for good, if nobody counts on it and nothing of it stands.</summary>
    internal bool TryRetire()
    {
        lock (_gate)
        {
            bool isIdle = IsPassing && Adopted is null && _lanes[0] is null && _lanes[1] is null;
            _isRetired |= isIdle;
            Volatile.Write(ref _isDialer, _isDialer && !isIdle);
            return isIdle;
        }
    }

    /// <summary>The session to dial next.</summary>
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

    /// <summary>Makes a connection a lane of this link. What stands in its way is closed: the newer one wins.</summary>
    /// <returns>False when it belongs to a life that is over; the caller lets go of it.</returns>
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
                connection.LetGo();
                return false;
            }

            MakeRoom(identity);
            _calledAt = isDialed ? 0 : _calledAt;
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

    /// <summary>Takes the whole link down when the connection is one of its lanes.</summary>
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

    /// <summary>The transport has ended: the shard takes no change any more.</summary>
    internal void LetGo()
    {
        Adopted?.LetGo();
        Adopted = null;
    }

    /// <summary>
    /// Takes the next change: down when the life that the shard knows is over, then up when there is a new one.
    /// </summary>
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
    /// A dialer knows its session; on the other side an older number of the same dialing process is stale.
    /// </summary>
    internal bool IsStale(ulong session)
    {
        lock (_gate)
        {
            // Judged only against a life that stands: a restarted dialer whose numbers begin anew is never locked out.
            bool stands = _lanes[0] is not null || _lanes[1] is not null;
            return IsDialer
                ? session != _session
                : stands && session >> 32 == _session >> 32 && session < _session;
        }
    }

    private void MakeRoom(in ConnectionIdentity identity)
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
                    lane.LetGo();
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
