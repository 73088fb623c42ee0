using System;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using CoreEngine.IO.Transport.Tls;

namespace CoreEngine.IO.Transport;

/// <summary>
/// Accepts connections, reads each hello, and passes the port to its shard's <see cref="InboundConnections"/>.
/// </summary>
/// <remarks>
/// Handshakes are limited in number and duration. Stopping one shard does not affect the others. Accepting on a thread
/// or on io_uring costs about the same (30.6 and 32.1 us of CPU, of 1,547 us with the hello), and a shard's ring could
/// not know which shard a new connection is for.
/// </remarks>
internal sealed class Acceptor : IDisposable
{
    private static readonly TimeSpan FailurePause = TimeSpan.FromMilliseconds(100);

    /// <summary>How long a refused peer's input is drained, so that the peer can read the TLS alert.</summary>
    private static readonly TimeSpan LingerTime = TimeSpan.FromMilliseconds(500);
    private const int LingerBytes = 16 * 1024;
    private const int LingerRounds = 8;

    private readonly TransportState _state;
    private readonly Socket _listener;
    private readonly InboundConnections?[] _shards;
    private int _handshakes;

    /// <summary>Binds the listen address, without accepting yet.</summary>
    /// <exception cref="InvalidOperationException">The address cannot be bound.</exception>
    internal Acceptor(TransportState state)
    {
        _state = state;
        _shards = new InboundConnections?[state.Options.Shards];
        IPEndPoint listen = state.Options.Listen;
        _listener = PeerAddress.CreateSocket(listen);
        try
        {
            _listener.Bind(listen);
            _listener.Listen(state.Options.HandshakesMax);
            BoundEndpoint = (IPEndPoint)_listener.LocalEndPoint!;
        }
        catch (SocketException error)
        {
            _listener.Dispose();
            throw new InvalidOperationException(Explain(listen, error), error);
        }
    }

    /// <summary>The listen address, with the actual port.</summary>
    internal IPEndPoint BoundEndpoint { get; }

    /// <summary>Connections refused before they reached a shard. Any thread.</summary>
    internal long Refused => _state.Counters.RefusedHellosInAll;

    /// <summary>Starts the accept thread.</summary>
    /// <exception cref="InvalidOperationException">The process cannot create a thread.</exception>
    internal void Start()
    {
        if (!_state.TryStartThread("coreengine-accept", Run) && !_state.Stopping)
        {
            throw new InvalidOperationException(
                $"cannot start a thread to listen on {BoundEndpoint}; raise the limits on open files and threads");
        }
    }

    /// <summary>Registers a shard's handler for new connections. Any thread.</summary>
    internal void Open(InboundConnections inbound) => Volatile.Write(ref _shards[inbound.State.Options.Shard], inbound);

    /// <summary>Unregisters a shard, whose new connections are then refused. Any thread.</summary>
    internal void Close(byte shard) => Volatile.Write(ref _shards[shard], null);

    /// <summary>Stops listening; the accepting thread ends.</summary>
    public void Dispose() => _listener.Dispose();

    /// <summary>Counts a refusal, and logs it unless it is transient.</summary>
    internal static void Refuse(TransportState state, HelloRefusal refusal, string remote, string detail)
    {
        if (state.Stopping)
        {
            return;
        }

        state.Counters.Count(refusal);
        if (!refusal.IsTransient())
        {
            string line = $"connection from {remote} refused: {refusal}{detail}";
            state.Throttled.Write(LogEvent.ConnectionRejected, refusal.ToString(), line);
        }
    }

    private void Run()
    {
        while (!_state.Stopping)
        {
            Socket? socket = null;
            try
            {
                socket = _listener.Accept();
                Take(socket);
            }
            catch (Exception error)
            {
                // The accept loop must outlast any shortage. The error is logged.
                socket?.Dispose();
                if (_state.Stopping)
                {
                    return;
                }

                // For example no file descriptors left: the next attempt may succeed, but not at once.
                Interlocked.Increment(ref _state.Counters.AcceptsFailed);
                _state.LogFailure("accepting a peer connection", error);
                _state.WaitStopping(FailurePause);
            }
        }
    }

    private static string Explain(IPEndPoint listen, SocketException error) => error.SocketErrorCode switch
    {
        SocketError.AddressAlreadyInUse =>
            $"cannot listen on {listen}: the port is in use; stop the process that holds it or choose another port",
        SocketError.AddressNotAvailable =>
            $"cannot listen on {listen}: this machine has no such address; choose one of its own",
        SocketError.AccessDenied =>
            $"cannot listen on {listen}: not permitted; choose a port above 1023",
        _ => $"cannot listen on {listen}: {error.Message}; choose another address",
    };

    private void Take(Socket socket)
    {
        string remote = socket.RemoteEndPoint?.ToString() ?? "an unknown address";
        if (socket.RemoteEndPoint is not IPEndPoint address || !_state.Options.Allows(address.Address))
        {
            socket.Dispose();
            Refuse(HelloRefusal.NotLoopback, remote, $" ({LoopbackRule.Explain(_state.Options.LoopbackCause)})");
            return;
        }

        if (_state.Options.CheckUser(socket, out string detail) is not HelloRefusal.None and var refusal)
        {
            socket.Dispose();
            Refuse(refusal, remote, detail);
            return;
        }

        if (Interlocked.Increment(ref _handshakes) > _state.Options.HandshakesMax)
        {
            Interlocked.Decrement(ref _handshakes);
            socket.Dispose();
            Refuse(HelloRefusal.HandshakeLimit, remote, string.Empty);
            return;
        }

        if (!_state.TryStartThread($"coreengine-accepted-{remote}", () => Serve(socket, remote)))
        {
            Interlocked.Decrement(ref _handshakes);
            socket.Dispose();
        }
    }

    /// <summary>The thread of one accepted connection, until its hello has been received.</summary>
    private void Serve(Socket socket, string remote)
    {
#pragma warning disable CA2000 // Disposed below, unless a shard has taken it over.
        SocketPort port = new(socket);
#pragma warning restore CA2000
        Hello hello = default;
        bool hasHello = false;
        try
        {
            hasHello = _state.TryAdd(port) && TryReceiveHello(port, remote, out hello);
        }
        catch (SocketException error)
        {
            Refuse(HelloRefusal.Closed, remote, $" ({error.Message})");
        }
        catch (Exception error)
        {
            // A failed handshake closes only its socket. The error is logged.
            _state.LogFailure("a handshake", error);
        }
        finally
        {
            _state.Remove(port);
            Interlocked.Decrement(ref _handshakes);
        }

        if (!hasHello || !TryHandOver(port, hello, remote))
        {
            port.Dispose();
        }
    }

    /// <summary>Performs the TLS handshake, if configured, and receives the dialer's hello.</summary>
    /// <exception cref="SocketException">The socket broke at once.</exception>
    private bool TryReceiveHello(SocketPort port, string remote, out Hello hello)
    {
        hello = default;
        port.Tune();
        long start = Stopwatch.GetTimestamp();
        if (!TryEncrypt(port, remote))
        {
            return false;
        }

        TimeSpan remaining = _state.Options.HandshakeTimeout - Stopwatch.GetElapsedTime(start);
        HelloRefusal refusal = HelloExchange.Receive(port, remaining, out hello, out FrameFault fault);
        string detail = fault == FrameFault.None ? string.Empty : $" ({fault})";
        if (refusal == HelloRefusal.SpeaksTls)
        {
            detail = " (configure TransportSecurity here as on the other replicas)";
        }

        if (refusal == HelloRefusal.None && port.Tls is { } tls && tls.Replica != hello.Replica)
        {
            refusal = HelloRefusal.CertificateClaim;
            detail = $" (it claims to be replica {hello.Replica}, but its certificate is for {tls.Replica})";
            _ = HelloExchange.TrySend(port, InboundConnections.ReplyTo(hello, refusal, _state.Options));
        }

        if (refusal == HelloRefusal.None)
        {
            port.SetLane(hello.Lane);
            return true;
        }

        Refuse(refusal, remote, detail);
        return false;
    }

    private bool TryEncrypt(SocketPort port, string remote)
    {
        if (_state.Options.Credentials?.Current is not { } own)
        {
            return true;
        }

        try
        {
            port.Tls = TlsHandshake.Accept(port, own, _state.Options.Cluster, _state.Options.HandshakeTimeout);
            return true;
        }
        catch (TlsRefusedException refused)
        {
            Refuse(refused.Refusal, remote, $" ({refused.Message})");
            Linger(port);
            return false;
        }
    }

    /// <summary>Drains input briefly: closing with unread bytes would reset the socket and discard the alert.</summary>
    private static void Linger(SocketPort port)
    {
        port.EndSending();
        byte[] sink = new byte[LingerBytes];
        long start = Stopwatch.GetTimestamp();
        for (int round = 0; round < LingerRounds; round++)
        {
            TimeSpan remaining = LingerTime - Stopwatch.GetElapsedTime(start);
            if (remaining <= TimeSpan.Zero || !port.WaitRawReadable(remaining) || port.ReceiveRaw(sink) == 0)
            {
                return;
            }
        }
    }

    /// <summary>Passes the port to the requested shard, or replies with a refusal if that is unavailable.</summary>
    private bool TryHandOver(SocketPort port, in Hello hello, string remote)
    {
        bool isAlike = hello.Shards == _shards.Length && hello.Shard < hello.Shards;
        InboundConnections? inbound = isAlike ? Volatile.Read(ref _shards[hello.Shard]) : null;
        if (inbound is not null)
        {
            return inbound.TryTake(port, hello, remote);
        }

        HelloRefusal refusal = isAlike ? HelloRefusal.ShardAbsent : HelloRefusal.Shards;
        _ = HelloExchange.TrySend(port, InboundConnections.ReplyTo(hello, refusal, _state.Options));
        Refuse(
            refusal,
            remote,
            $" (replica {hello.Replica} wants shard {hello.Shard} of {hello.Shards}; there are {_shards.Length} here)");
        return false;
    }

    private void Refuse(HelloRefusal refusal, string remote, string detail) =>
        Refuse(_state, refusal, remote, detail);
}
