using System;
using System.Collections.Generic;
using System.IO;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Sockets;
using CoreEngine.IO.Pools;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Threading;

namespace CoreEngine.Cli.Server;

/// <summary>Serves a group over RESP: accepts connections up to a bound and runs a session for each.</summary>
/// <remarks>All sessions run on one <see cref="SocketLoop"/>. The calls of each round reach the shard together.
/// </remarks>
internal sealed class RespServer : IAsyncDisposable
{
    /// <summary>At shutdown, how long commands that have arrived are still started.</summary>
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Then, how long started commands may take before the engine is closed under them.</summary>
    private static readonly TimeSpan CompletionTimeout = TimeSpan.FromSeconds(3);

    /// <summary>Then, how long clients have to read the last replies.</summary>
    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Clients never get the highest quarter of the file descriptors, up to this many.</summary>
    private const int ReservedDescriptorsMax = 1024;

    /// <summary>This many clients may use the reserve all the same, so that an operator can always connect.</summary>
    private const int ConnectionsMin = 4;

    /// <summary>The maximum number of pooled session buffer sets.</summary>
    private const int PartsKeptMax = 64;

    /// <summary>The retry delay when the process has run out of file descriptors.</summary>
    private static readonly TimeSpan FullPause = TimeSpan.FromMilliseconds(100);

    private readonly ServerState _state;
    private readonly Socket _listener;
    private readonly SocketLoop _loop;
    private readonly PauseWatch _pauses;
    private readonly ColdPool<SessionParts> _parts;
    private readonly Lock _lock = new();
    private readonly Dictionary<RespSession, Task> _sessions = [];
    private readonly Task _accepting;
    private readonly CancellationTokenSource _stopTicking = new();
    private readonly Task _ticking;
    private bool _isStopping;

    private RespServer(ServerState state, Socket listener, bool isPortable)
    {
        _state = state;
        _listener = listener;
        CallBatch calls = state.Group.Runtime.Inbox.CreateBatch();
        _loop = new SocketLoop(isPortable, calls.Submit, error => state.LogFailure("serving clients", error));
        _parts = new ColdPool<SessionParts>(
            () => new SessionParts(state, _loop, calls), static parts => parts.TryReset(), PartsKeptMax);
        (_pauses, Task checks) = LateInput.Watch(
            state.Engine.Host,
            () => _loop.Post(_ => ForEachSession(static session => session.NoticePause()), null),
            _stopTicking.Token);

        // No command waits for the level. It only keeps releases that would misread the log from opening it.
        state.Group.Runtime.Inbox.Post(
            () => state.Group.Runtime.Driver.RequestLevel(FeatureLevels.Releases), static _ => { });
        var capacities = new PeerCapacities(state);
        _accepting = AcceptAsync();
        _ticking = Task.WhenAll(
            checks,
            capacities.RunAsync(_stopTicking.Token),
            CheckPasswordsAsync(_stopTicking.Token),
            ExpiryTicker.RunAsync(state, _stopTicking.Token),
            LockCommands.ExpireSessionsAsync(state, _stopTicking.Token));
    }

    /// <summary>Where clients connect.</summary>
    internal IPEndPoint Endpoint => _state.Endpoint;

    /// <summary>The pool of session buffers. All have been returned once the server has stopped.</summary>
    internal ColdPool<SessionParts> Parts => _parts;

    /// <summary>The thread that serves all clients.</summary>
    internal SocketLoop Loop => _loop;

    /// <summary>Begins to listen.</summary>
    /// <param name="endpoint">Port 0 takes a free one.</param>
    /// <param name="state">The state shared by all sessions.</param>
    /// <param name="isPortable">Polls as on Windows and macOS, also on Linux.</param>
    /// <exception cref="BadInputException">The address cannot be listened on.</exception>
    internal static RespServer Start(IPEndPoint endpoint, ServerState state, bool isPortable = false)
    {
        state.DeclareHistories();
        Socket listener = IO.Transport.PeerAddress.CreateSocket(endpoint);
        try
        {
            listener.Bind(endpoint);
            listener.Listen(512);
            state.Endpoint = (IPEndPoint)listener.LocalEndPoint!;
            return new RespServer(state, listener, isPortable);
        }
        catch (SocketException error)
        {
            listener.Dispose();
            throw new BadInputException(
                $"client: cannot listen on {endpoint} ({error.Message}); is another replica or server running there? "
                    + $"choose another port",
                error);
        }
    }

    /// <summary>Takes no more connections, lets every session answer what it has received, and ends them.</summary>
    public async ValueTask DisposeAsync()
    {
        lock (_lock)
        {
            _isStopping = true;
        }

        _listener.Dispose();
        await _accepting;
        if (!_stopTicking.IsCancellationRequested)
        {
            await _stopTicking.CancelAsync();
            await _ticking;
            _stopTicking.Dispose();
        }

        Task all;
        lock (_lock)
        {
            all = Task.WhenAll(_sessions.Values);
        }

        ForEachSession(static session => session.Stop());
        await all.WaitAsync(DrainTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        ForEachSession(static session => session.RefuseRest());
        await all.WaitAsync(CompletionTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!all.IsCompleted)
        {
            // Closing the engine completes the calls that wait for a quorum, so their clients get replies too.
            await _state.Engine.Host.DisposeAsync();
            await all.WaitAsync(ReplyTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            ForEachSession(static session => session.Abort());
        }

        await all;
        await _loop.DisposeAsync();
        _parts.Dispose();
    }

    private void ForEachSession(Action<RespSession> action)
    {
        RespSession[] sessions;
        lock (_lock)
        {
            sessions = [.. _sessions.Keys];
        }

        Array.ForEach(sessions, action);
    }

    private async Task CheckPasswordsAsync(CancellationToken stop)
    {
        ClientSecurity security = _state.Security;
        while (security.Anonymous != Access.Admin && !stop.IsCancellationRequested)
        {
            await security.RefreshAsync();
            _loop.Post(_ => ForEachSession(static session => session.CheckPassword()), null);
            await Task.Delay(security.RevocationPeriod, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task AcceptAsync()
    {
        while (!IsStopping())
        {
            Socket? socket = null;
            try
            {
                socket = await _listener.AcceptAsync();
                _state.Counters.AddAccepted();
                await WelcomeAsync(socket);
            }
            catch (Exception error)
            {
                // The accept loop must outlast any shortage. The error is logged.
                socket?.Dispose();
                bool clientLeft = error is SocketException failure
                    && (socket is not null || IsPassing(failure.SocketErrorCode));
                if (!clientLeft && !IsStopping())
                {
                    // Clients wait in the listen queue until descriptors or memory are available again.
                    _state.LogFailure("accepting a client", error);
                    await Task.Delay(FullPause);
                }
            }
        }
    }

    /// <summary>Whether the error only means that the client disconnected before it was accepted.</summary>
    private static bool IsPassing(SocketError code) =>
        code is SocketError.ConnectionReset or SocketError.ConnectionAborted
            or SocketError.NetworkReset or SocketError.TimedOut;

    private async Task WelcomeAsync(Socket socket)
    {
        socket.NoDelay = true;
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);

        // The kernel assigns the lowest free descriptor, so all lower ones are in use.
        int limit = ProcessLimits.OpenFiles;
        bool isReserved = _state.Connections >= ConnectionsMin
            && socket.SafeHandle.DangerousGetHandle() >= limit - int.Min(limit / 4, ReservedDescriptorsMax);
        if (!isReserved && _state.TryEnter())
        {
            Enter(socket);
            return;
        }

        _state.Counters.AddRejected();
        _state.Log("clients", isReserved
            ? $"rejecting clients to keep file descriptors for the log and peers; raise the limit of {limit} open files"
            : $"rejecting clients at the limit of {_state.ConnectionsMax}; raise connectionsMax or the heap limit");
        await socket.SendAsync("-ERR max number of clients reached\r\n"u8.ToArray());
        socket.Dispose();
    }

    private void Enter(Socket socket)
    {
        RespSession session;
        try
        {
            session = new RespSession(new LoopSocket(socket, _loop), _state, _parts, _pauses);
        }
        catch
        {
            _state.Leave();
            throw;
        }

        lock (_lock)
        {
            _sessions.Add(session, ServeAsync(session));
        }
    }

    private async Task ServeAsync(RespSession session)
    {
        await _loop.NextRound();
        try
        {
            using (session)
            {
                await session.RunAsync();
            }
        }
        catch (Exception error) when (error is IOException or SocketException or ObjectDisposedException)
        {
            // The client has gone away; its writes complete without it.
        }
        catch (Exception error)
        {
            // An error ends only its connection. The error is logged.
            _state.LogFailure("a client connection", error);
        }

        _state.Leave();
        lock (_lock)
        {
            _sessions.Remove(session);
        }
    }

    private bool IsStopping()
    {
        lock (_lock)
        {
            return _isStopping;
        }
    }
}
