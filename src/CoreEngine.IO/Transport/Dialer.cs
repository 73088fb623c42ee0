using System;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>Keeps one lane to one peer connected: dials, handshakes, runs the connection and redials.</summary>
/// <remarks>Uses one thread, which also runs the connection while that is up.</remarks>
/// <param name="generation">This dialer's generation; see <see cref="PeerLink.MayDial"/>.</param>
/// <param name="seed">Seeds the backoff jitter.</param>
internal sealed class Dialer(TransportState state, PeerLink link, Lane lane, int generation, ulong seed)
{
    /// <summary>A machine that refuses connections runs, so its replica is probably starting. For this long, the
    /// backoff is at most a tenth of the usual limit, because that replica cannot serve until it is dialed.</summary>
    private static readonly TimeSpan StartTime = TimeSpan.FromSeconds(10);

    private readonly Prng _random = new(seed);
    private TimeSpan _pause = state.Options.BackoffMin;
    private HelloRefusal _lastRefusal;

    /// <summary>When the current series of refused handshakes began, or 0.</summary>
    private long _refusedSince;

    /// <summary>When the current series of failed attempts began, or 0.</summary>
    private long _failingSince;

    /// <summary>When the current series of attempts that found the port closed began, or 0.</summary>
    private long _closedSince;
    private (LogEvent Kind, string? LookupProblem) _logged;

    internal TransportState State => state;

    internal PeerLink Link => link;

    internal bool MayDial => !state.Stopping && link.MayDial(generation);

    internal void Run()
    {
        while (MayDial)
        {
            long start = Ambient.Time.GetTimestamp();
            if (state.WaitStopping(PauseAfter(start, TryEachAddress(DialOnce))))
            {
                return;
            }
        }
    }

    /// <summary>The backoff after an attempt, or after the connection that it made has ended.</summary>
    /// <param name="start">The timestamp at which the attempt began.</param>
    internal TimeSpan PauseAfter(long start, bool wasConnected)
    {
        TransportOptions options = state.Options;
        bool wasLong = Ambient.Time.GetElapsedTime(start) >= options.BackoffMax;

        // Only a lasting connection resets the backoff, or a peer that accepts and drops would be hammered.
        TimeSpan pause = wasLong && wasConnected ? options.BackoffMin : _pause;
        if (_closedSince != 0 && Ambient.Time.GetElapsedTime(_closedSince) < StartTime)
        {
            pause = new(long.Min(pause.Ticks, long.Max(options.BackoffMin.Ticks, options.BackoffMax.Ticks / 10)));
        }

        _pause = TimeSpan.FromTicks(long.Min(2 * pause.Ticks, options.BackoffMax.Ticks));

        // An attempt that timed out has waited long enough already.
        return Jittered(wasLong ? options.BackoffMin : pause);
    }

    /// <param name="session">The session ID; null uses the link's.</param>
    /// <param name="features">Feature bits to send in addition to the usual ones.</param>
    internal Hello CreateHello(ulong? session = null, ulong features = 0) => new(
        Hello.OwnVersionMin,
        Hello.OwnVersionMax,
        lane,
        HelloRefusal.None,
        state.Options.Replica,
        link.Peer.Replica,
        state.Options.Incarnation,
        state.Options.Cluster,
        Hello.FeaturesOf(state.Options) | features,
        session ?? link.Session,
        state.Options.Shard,
        state.Options.Shards);

    /// <summary>Validates the reply to a hello, and reports a refusal.</summary>
    internal bool Accepts(in Hello reply, in Hello sent)
    {
        HelloRefusal refusal = reply.ValidateReply(state.Options, sent);
        if (refusal != HelloRefusal.None)
        {
            Refuse(refusal, DetailOf(refusal, reply, FrameFault.None, null), reply.Verdict);
        }

        return refusal == HelloRefusal.None;
    }

    /// <summary>Makes a handshaken connection the link's lane. The caller releases it either way.</summary>
    internal bool TryInstall(IConnection connection)
    {
        if (!link.TryInstall(connection, isDialed: true))
        {
            // Not the peer's fault: the other lane closed meanwhile, so this session has ended.
            state.Counters.Count(HelloRefusal.Stale);
            return false;
        }

        (_failingSince, _closedSince, _logged) = (0, 0, default);
        (_lastRefusal, _refusedSince) = (HelloRefusal.None, 0);
        return true;
    }

    internal void Failed(Exception error)
    {
        bool isClosed = error is SocketException { SocketErrorCode: SocketError.ConnectionRefused };
        _closedSince = !isClosed ? 0 : _closedSince == 0 ? Ambient.Time.GetTimestamp() : _closedSince;
        _refusedSince = 0;
        Interlocked.Increment(ref state.Counters.DialsFailed);
        if (error is SocketException or ObjectDisposedException)
        {
            LogUnreachable(error.Message, isLookup: false);
        }
        else
        {
            state.LogFailure("connecting to a replica", error);
        }
    }

    /// <summary>Tries to move an established connection to a new socket with the current credentials.</summary>
    internal bool TryMove(IConnection connection) => TryEachAddress(address => TryMove(connection, address));

    /// <summary>Resolves the peer's address and tries the results in order, until an attempt returns true.</summary>
    private bool TryEachAddress(Func<IPEndPoint, bool> attempt)
    {
        try
        {
            IPEndPoint[] addresses = Resolve();
            for (int i = 0; i < addresses.Length; i++)
            {
                try
                {
                    if (attempt(addresses[i]))
                    {
                        return true;
                    }
                }
                catch (SocketException) when (i < addresses.Length - 1)
                {
                    // A name often has addresses on which the peer does not listen. Only the last failure counts.
                }
            }
        }
        catch (Exception error)
        {
            // No other thread dials this lane, so this one must survive every failure.
            Failed(error);
        }

        return false;
    }

    private IPEndPoint[] Resolve()
    {
        IPEndPoint[] addresses = PeerResolver.Resolve(state, link.Peer.Address, out string problem);
        if (addresses.Length == 0)
        {
            (_refusedSince, _closedSince) = (0, 0);
            Interlocked.Increment(ref state.Counters.DialsFailed);
            LogUnreachable(problem, isLookup: true);
        }

        return addresses;
    }

    private bool TryMove(IConnection connection, IPEndPoint address)
    {
        bool isTaken = false;
        SocketPort? port = null;
        try
        {
#pragma warning disable CA2000 // Released below, unless the connection takes it.
            port = NewPort(address);
#pragma warning restore CA2000
            if (state.TryAdd(port))
            {
                port.Connect(address, lane);
                isTaken = TryHandshake(port, connection.Identity.Session, Hello.Continues, out Hello reply)
                    && (reply.Features & Hello.Continues) != 0
                    && reply.Incarnation == connection.Identity.Incarnation
                    && connection.TryMoveTo(port, reply: null);
            }
        }
        finally
        {
            if (!isTaken && port is not null)
            {
                state.Release(port);
            }
        }

        return isTaken;
    }

    private TimeSpan Jittered(TimeSpan pause) => TimeSpan.FromTicks(_random.Between(pause.Ticks / 2, pause.Ticks + 1));

#pragma warning disable CA2000 // The port owns the socket.
    private static SocketPort NewPort(IPEndPoint address) =>
        new(PeerAddress.CreateSocket(address));
#pragma warning restore CA2000

    private bool DialOnce(IPEndPoint address)
    {
        using SocketPort port = NewPort(address);
        try
        {
            if (!state.TryAdd(port))
            {
                return false;
            }

            port.Connect(address, lane);

            // The link may have been reversed meanwhile, and a hello would make the peer close it.
            return link.MayDial(generation) && RunConnection(port);
        }
        finally
        {
            state.Remove(port);
        }
    }

    private bool RunConnection(SocketPort port)
    {
        if (!TryHandshake(port, null, 0, out Hello reply))
        {
            return false;
        }

        bool moves = (reply.Features & Hello.CanMove) != 0;
        ConnectionIdentity identity = new(reply.Replica, lane, reply.Incarnation, reply.Session, moves);
        IConnection connection = state.Maker.Make(state, link, port, identity);
        bool isInstalled = TryInstall(connection);
        if (isInstalled)
        {
            connection.Run();
        }

        connection.Release();
        return isInstalled;
    }

    /// <summary>Performs the TLS handshake and exchanges hellos.</summary>
    /// <param name="session">The session ID; null uses the link's, read after the TLS handshake.</param>
    /// <param name="features">Feature bits to send in addition to the usual ones.</param>
    private bool TryHandshake(SocketPort port, ulong? session, ulong features, out Hello reply)
    {
        reply = default;
        TransportOptions options = state.Options;
        long start = Ambient.Time.GetTimestamp();
        if (!TryEncrypt(port))
        {
            return false;
        }

        Hello sent = CreateHello(session, features);
        HelloRefusal refusal = HelloRefusal.Closed;
        FrameFault fault = FrameFault.None;
        if (HelloExchange.TrySend(port, sent))
        {
            refusal = HelloExchange.Receive(
                port, options.HandshakeTimeout - Ambient.Time.GetElapsedTime(start), out reply, out fault);
        }

        if (refusal != HelloRefusal.None)
        {
            Refuse(refusal, DetailOf(refusal, reply, fault, port), reply.Verdict);
        }
        else if ((refusal = port.CheckUser(options, out string detail)) != HelloRefusal.None)
        {
            // Anyone can listen on a stopped peer's port. Only a socket that has been accepted has an owner.
            Refuse(refusal, detail);
        }

        return refusal == HelloRefusal.None && Accepts(reply, sent);
    }

    /// <summary>Performs the TLS handshake if credentials are configured.</summary>
    private bool TryEncrypt(SocketPort port)
    {
        TransportOptions options = state.Options;
        if (options.Credentials?.Current is not { } own)
        {
            return true;
        }

        try
        {
            port.Tls = TlsHandshake.Dial(
                port, own, options.Cluster, link.Peer.Replica, options.HandshakeTimeout);
            return true;
        }
        catch (TlsRefusedException refused)
        {
            Refuse(refused.Refusal, $" ({refused.Message})");
            return false;
        }
    }

    private string DetailOf(HelloRefusal refusal, in Hello reply, FrameFault fault, SocketPort? port) => refusal switch
    {
        HelloRefusal.NotAHello => $" ({fault})",
        HelloRefusal.RefusedByPeer when reply.Verdict == HelloRefusal.ShardAbsent =>
            $" (its shard {reply.Shard} has stopped; its log says why)",
        HelloRefusal.RefusedByPeer when reply.Verdict == HelloRefusal.WrongDirection =>
            $" (it is connected to another replica {state.Options.Replica}; check that replica IDs are unique)",
        HelloRefusal.RefusedByPeer => $" ({reply.Verdict})",
        HelloRefusal.Version when Hello.IsTooOld(reply.Features) => $" (it {Hello.TooOld})",
        HelloRefusal.Shards => $" (it has {reply.Shards} shards and this replica has {state.Options.Shards}; format "
            + "all replicas with the same number)",
        HelloRefusal.SpeaksTls => " (configure TransportSecurity here as on the other replicas)",
        HelloRefusal.CredentialsRefused =>
            $" ({port?.Tls?.Failure}; the peer's log says why it rejects this replica's certificate)",
        HelloRefusal.Closed when port?.Tls is not null =>
            " (it may have refused this replica's certificate: its log says why)",
        _ => string.Empty,
    };

    private void Refuse(HelloRefusal refusal, string detail, HelloRefusal verdict = HelloRefusal.None)
    {
        state.Counters.Count(refusal);
        HelloRefusal cause = refusal == HelloRefusal.RefusedByPeer ? verdict : refusal;
        _refusedSince = _refusedSince == 0 ? Ambient.Time.GetTimestamp() : _refusedSince;
        bool persists = Ambient.Time.GetElapsedTime(_refusedSince) >= state.Options.HandshakeTimeout;
        if (cause == _lastRefusal || (cause.IsTransient() && !persists))
        {
            return;
        }

        _lastRefusal = cause;
        state.Throttled.Write(
            LogEvent.ConnectionRejected,
            $"dial {refusal}",
            $"handshake with replica {link.Peer.Replica} ({lane}) at {link.Peer.Address} refused: {refusal}{detail}");
    }

    /// <summary>Logs an outage when it begins, and as a warning once it has lasted longer than a restart.</summary>
    private void LogUnreachable(string reason, bool isLookup)
    {
        _failingSince = _failingSince == 0 ? Ambient.Time.GetTimestamp() : _failingSince;
        bool isLong = Ambient.Time.GetElapsedTime(_failingSince) >= state.Options.WarningAfter;
        LogEvent kind = !isLong ? LogEvent.ConnectFailed
            : link.HasBeenUp ? LogEvent.PeerDisconnected : LogEvent.PeerUnreachable;
        if (_logged != (kind, isLookup ? reason : null) && !state.Stopping)
        {
            _logged = (kind, isLookup ? reason : null);
            state.Log(kind, $"replica {link.Peer.Replica} ({lane}) cannot be reached at {link.Peer.Address}: {reason}");
        }
    }
}
