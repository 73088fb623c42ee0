using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Net.Sockets;
using System.Threading;

namespace CoreEngine.IO.Transport;

/// <summary>
/// What the parts of one transport share: options, counters, its threads and open ports, and the order to stop.
/// </summary>
/// <remarks>Thread-safe. Cold, but for the counters.</remarks>
internal sealed class TransportState : IDisposable
{
    private const int ThreadStackBytes = 256 * 1024;
    private const int StartRetryMs = 250;

    private readonly Lock _gate = new();
    private readonly HashSet<Thread> _threads = [];
    private readonly HashSet<SocketPort> _ports = [];
    private readonly ManualResetEventSlim _stopped = new();

    /// <summary>Threads that could not be started yet, by name. Under the gate.</summary>
    private readonly Dictionary<string, Action> _deferred = [];
    private volatile bool _hasDeferred;
    private long _nextRetryMs;

    /// <summary>State of a transport that has not started.</summary>
    internal TransportState(TransportOptions options, IConnectionMaker? maker = null)
    {
        Options = options;
        Throttled = new LogThrottle(Log, TimeProvider.System);
        Maker = maker ?? PipeConnections.Instance;
        ClusterHash = FrameCodec.HashOf(options.Cluster);
        Memory = new ConnectionMemory(options);
    }

    /// <summary>What the transport was told.</summary>
    internal TransportOptions Options { get; }

    /// <summary>The log for events that can repeat without limit.</summary>
    internal LogThrottle Throttled { get; }

    /// <summary>What carries the bytes of connections.</summary>
    internal IConnectionMaker Maker { get; }

    /// <summary>What connections leave to the next ones.</summary>
    internal ConnectionMemory Memory { get; }

    /// <summary>Stands for the cluster in every frame.</summary>
    internal ulong ClusterHash { get; }

    /// <summary>
    /// Fields of the shard's path are written by the shard alone, the others by interlocked calls. A field, to be
    /// counted up in place.
    /// </summary>
    internal TransportCounters Counters;

    /// <summary>True once the transport is being disposed.</summary>
    internal bool Stopping => _stopped.IsSet;

    /// <summary>Hands one line to the host. A host whose log throws loses the line, not the connection.</summary>
    internal void Log(LogEvent kind, string line)
    {
        try
        {
            Options.Log(kind, line);
        }
        catch (Exception error)
        {
            // There is no other place to tell it: the debugger's.
            Debug.WriteLine(error);
        }
    }

    /// <summary>Waits for a pause between two attempts.</summary>
    /// <returns>True when the transport is stopping.</returns>
    internal bool WaitStopping(TimeSpan pause) => _stopped.Wait(pause);

    /// <summary>Starts a thread that <see cref="Stop"/> will join.</summary>
    /// <returns>False if the transport is stopping or the process cannot create a thread.</returns>
    internal bool TryStartThread(string name, Action body) => StartThread(name, body) is not null;

    /// <summary>As <see cref="TryStartThread"/>, but returns the thread, or null.</summary>
    internal Thread? StartThread(string name, Action body)
    {
        try
        {
            Thread thread = new(() => RunThread(name, body), ThreadStackBytes) { IsBackground = true, Name = name };
            lock (_gate)
            {
                if (Stopping)
                {
                    return null;
                }

                _threads.EnsureCapacity(_threads.Count + 1);
                Options.StartThread(thread);
                _threads.Add(thread);
                return thread;
            }
        }
        catch (Exception error) when (error is OutOfMemoryException or ThreadStartException)
        {
            // The runtime reports a lack of descriptors or process IDs as a lack of memory.
            Throttled.Write(
                LogEvent.ResourcesExhausted,
                "start", $"cannot start thread {name}: the process is out of file descriptors, threads or memory");
            return null;
        }
    }

    /// <summary>Starts a thread now or, failing that, in a later <see cref="RetryDeferredThreads"/>.</summary>
    internal void StartOrDeferThread(string name, Action body)
    {
        if (!TryStartThread(name, body))
        {
            lock (_gate)
            {
                _deferred[name] = body;
                _hasDeferred = true;
            }
        }
    }

    /// <summary>Called by the shard in every turn.</summary>
    internal void RetryDeferredThreads()
    {
        if (!_hasDeferred || Environment.TickCount64 < _nextRetryMs)
        {
            return;
        }

        _nextRetryMs = Environment.TickCount64 + StartRetryMs;
        KeyValuePair<string, Action>[] due;
        lock (_gate)
        {
            due = [.. _deferred];
            _deferred.Clear();
            _hasDeferred = false;
        }

        foreach ((string name, Action body) in due)
        {
            StartOrDeferThread(name, body);
        }
    }

    /// <summary>Logs an unexpected exception. Never throws, so a thread's last handler may call it.</summary>
    internal void LogFailure(string what, Exception error)
    {
        if (Stopping && error is ObjectDisposedException)
        {
            // On Windows and macOS, Stop closes the sockets of handshakes in flight.
            return;
        }

        try
        {
            Throttled.Write(
                LogEvent.TransportFailed,
                "failure", $"{what} failed: {(error is SocketException ? error.Message : error)}");
        }
        catch (Exception)
        {
            Log(
                LogEvent.TransportFailed,
                "a transport thread failed, and the process lacks the resources to describe the error");
        }
    }

    /// <summary>Makes <see cref="Stop"/> end this port.</summary>
    /// <returns>False when the transport is stopping.</returns>
    internal bool TryAdd(SocketPort port)
    {
        lock (_gate)
        {
            return !Stopping && _ports.Add(port);
        }
    }

    /// <summary>Forgets a port that is about to be released.</summary>
    internal void Remove(SocketPort port)
    {
        lock (_gate)
        {
            _ports.Remove(port);
        }
    }

    /// <summary>One direction of a connection has left a port; the second releases it.</summary>
    internal void Leave(SocketPort port)
    {
        if (port.Leave())
        {
            Release(port);
        }
    }

    /// <summary>Forgets a port and releases it. A second call does nothing.</summary>
    internal void Release(SocketPort port)
    {
        Remove(port);
        port.Dispose();
    }

    /// <summary>Stops accepting, ends every port and waits for the threads, at most the time given.</summary>
    /// <returns>Threads that are still there.</returns>
    internal int Stop(TimeSpan timeout, IDisposable? acceptor)
    {
        Thread[] threads;
        lock (_gate)
        {
            _stopped.Set();
            foreach (SocketPort port in _ports)
            {
                port.Shutdown();
            }

            threads = [.. _threads];
        }

        acceptor?.Dispose();
        long start = Stopwatch.GetTimestamp();
        int left = 0;
        foreach (Thread thread in threads)
        {
            TimeSpan rest = timeout - Stopwatch.GetElapsedTime(start);
            bool self = thread == Thread.CurrentThread;
            left += !self && !thread.Join(rest > TimeSpan.Zero ? rest : TimeSpan.Zero) ? 1 : 0;
        }

        return left;
    }

    /// <summary>Releases what is shared; only when no thread is left.</summary>
    public void Dispose()
    {
        Memory.Dispose();
        _stopped.Dispose();
    }

    private void RunThread(string name, Action body)
    {
        try
        {
            body();
        }
        catch (Exception error)
        {
            // The outermost frame of the thread: never the host's process.
            LogFailure(name, error);
        }
        finally
        {
            lock (_gate)
            {
                _threads.Remove(Thread.CurrentThread);
            }
        }
    }
}
