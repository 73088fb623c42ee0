using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Threading;

namespace CoreEngine.Cli.Sockets;

/// <summary>One thread that serves many sockets in rounds. Code that awaits on it continues on it.</summary>
/// <remarks>A round completes the operations of the ready sockets, and then runs the work posted so far. Work that is
/// posted meanwhile waits for the next round, so no connection can keep the thread. The queue is bounded by its users:
/// a connection has at most a few continuations.</remarks>
internal sealed class SocketLoop : SynchronizationContext, IBatchThread, IAsyncDisposable
{
    /// <summary>The pause after a failed poll, which would otherwise be repeated at once.</summary>
    private const int RetryMs = 100;

    [SuppressMessage("Usage", "CA2213", Justification = "The thread disposes of it when it ends.")]
    private readonly IPoller _poller;
    private readonly Action _endRound;
    private readonly Action<Exception> _log;
    private readonly SendOrPostCallback _resumeNext;
    private readonly List<(LoopSocket Socket, Readiness Ready)> _ready = [];
    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Thread _thread;

    /// <summary>Guards <see cref="_posted"/>.</summary>
    private readonly Lock _queueLock = new();

    /// <summary>Keeps a late wake-up from using the poller while it closes.</summary>
    private readonly Lock _pollerLock = new();
    private List<(SendOrPostCallback Work, object? State)> _posted = [];
    private List<(SendOrPostCallback Work, object? State)> _running = [];

    /// <summary>Set before the thread may block, and cleared by the first to wake it.</summary>
    private bool _isAsleep;
    private bool _isStopping;

    /// <summary>The shard that waits for the end of this round.</summary>
    private Completions? _waiting;

    /// <param name="isPortable">Polls as on Windows and macOS, also on Linux.</param>
    /// <param name="endRound">Runs after the work of each round.</param>
    /// <param name="log">Gets the exceptions that reach the loop. It must not throw.</param>
    internal SocketLoop(bool isPortable, Action endRound, Action<Exception> log)
    {
        _poller = OperatingSystem.IsLinux() && !isPortable ? new EpollPoller() : new SelectPoller();
        (_endRound, _log) = (endRound, log);

        // Most clients write again after a reply. One more round lets those writes join the waiting ones.
        SendOrPostCallback resume = waiting => _waiting = (Completions?)waiting;
        _resumeNext = waiting => Post(resume, waiting);
        _thread = new Thread(Run) { IsBackground = true, Name = "coreengine-clients" };
        _thread.UnsafeStart();
    }

    /// <summary>Loop's thread only. The number of the current round.</summary>
    internal long Round { get; private set; }

    /// <summary>Loop's thread only.</summary>
    internal IPoller Poller => _poller;

    internal bool IsCurrent => Thread.CurrentThread == _thread;

    /// <summary>Any thread: queues work for the loop. Work that is posted after its end never runs.</summary>
    public override void Post(SendOrPostCallback d, object? state)
    {
        lock (_queueLock)
        {
            _posted.Add((d, state));
        }

        if (!Completions.TryWakeLater(this))
        {
            Wake();
        }
    }

    void IBatchThread.Wake(Completions? waiting)
    {
        if (waiting is null)
        {
            Wake();
        }
        else
        {
            Post(_resumeNext, waiting);
        }
    }

    /// <summary>Any thread: await the result to continue on the loop, after the work that is already queued.</summary>
    internal RoundAwaiter NextRound() => new(this);

    /// <summary>Ends the thread. All sockets must be closed.</summary>
    public async ValueTask DisposeAsync()
    {
        Post(_ => _isStopping = true, null);
        await _stopped.Task;
    }

    private void Run()
    {
        SetSynchronizationContext(this);
        while (!_isStopping)
        {
            Round++;
            Poll();
            RunPosted();
        }

        lock (_pollerLock)
        {
            _poller.Dispose();
            _stopped.SetResult();
        }
    }

    private void Poll()
    {
        bool mayBlock;
        lock (_queueLock)
        {
            _isAsleep = mayBlock = _posted.Count == 0;
        }

        try
        {
            _ready.Clear();
            _poller.Poll(mayBlock, _ready);
            Volatile.Write(ref _isAsleep, false);
            foreach ((LoopSocket socket, Readiness ready) in _ready)
            {
                socket.OnReady(ready);
            }
        }
        catch (Exception error)
        {
            // The loop must outlast a shortage of memory. The next poll reports the remaining sockets again.
            _log(error);
            Thread.Sleep(RetryMs);
        }
    }

    private void RunPosted()
    {
        lock (_queueLock)
        {
            (_running, _posted) = (_posted, _running);
        }

        foreach ((SendOrPostCallback work, object? state) in _running)
        {
            Run(work, state);
        }

        _running.Clear();
        Run(static loop => ((SocketLoop)loop!).EndRound(), this);
    }

    private void EndRound()
    {
        _endRound();
        _waiting?.BatchResumed();
        _waiting = null;
    }

    private void Run(SendOrPostCallback work, object? state)
    {
        try
        {
            work(state);
        }
        catch (Exception error)
        {
            // The loop's outermost frame: one connection's error must not end the others.
            _log(error);
        }
    }

    private void Wake()
    {
        if (Volatile.Read(ref _isAsleep) && Interlocked.Exchange(ref _isAsleep, false))
        {
            lock (_pollerLock)
            {
                if (!_stopped.Task.IsCompleted)
                {
                    _poller.Wake();
                }
            }
        }
    }

    internal readonly struct RoundAwaiter(SocketLoop loop) : INotifyCompletion
    {
        public bool IsCompleted => false;

        public RoundAwaiter GetAwaiter() => this;

        public void OnCompleted(Action continuation) => loop.Post(static action => ((Action)action!)(), continuation);

        public void GetResult() => Model.Invariant.Holds(loop.IsCurrent);
    }
}
