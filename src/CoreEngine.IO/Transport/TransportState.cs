using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Net.Sockets;
using System.Threading;

namespace CoreEngine.IO.Transport;

/// <summary>State shared within one transport: options, counters, threads, open ports and the stop signal.</summary>
/// <remarks>Thread-safe. Only the counters are on the hot path.</remarks>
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

    internal TransportState(TransportOptions options, IConnectionMaker? maker = null)
    {
        Options = options;
        Throttled = new LogThrottle(Log, Ambient.Time);
        Maker = maker ?? PipeConnections.Instance;
        ClusterHash = FrameCodec.HashOf(options.Cluster);
        Memory = new ConnectionMemory(options);
    }

    internal TransportOptions Options { get; }

    /// <summary>The log for events that can repeat without limit.</summary>
    internal LogThrottle Throttled { get; }

    internal IConnectionMaker Maker { get; }

    internal ConnectionMemory Memory { get; }

    /// <summary>The hash of the cluster ID that every frame carries.</summary>
    internal ulong ClusterHash { get; }

    /// <summary>The shard alone writes the per-frame counters; all others use interlocked operations.</summary>
    internal TransportCounters Counters;

    /// <summary>True once the transport is being disposed.</summary>
    internal bool Stopping => _stopped.IsSet;

    /// <summary>Logs a line. If the application's log throws, only the line is lost.</summary>
    internal void Log(LogEvent kind, string line)
    {
        try
        {
            Options.Log(kind, line);
        }
        catch (Exception error)
        {
            // Only the debugger is left to report to.
            Debug.WriteLine(error);
        }
    }

    /// <summary>Sleeps for the given time; returns true early if the transport is stopping.</summary>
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
            // Formatting the error threw. This is the last handler, so it must not throw.
            Log(
                LogEvent.TransportFailed,
                "a transport thread failed, and the process lacks the resources to describe the error");
        }
    }

    /// <summary>Registers a port for <see cref="Stop"/> to shut down; false if already stopping.</summary>
    internal bool TryAdd(SocketPort port)
    {
        lock (_gate)
        {
            return !Stopping && _ports.Add(port);
        }
    }

    internal void Remove(SocketPort port)
    {
        lock (_gate)
        {
            _ports.Remove(port);
        }
    }

    /// <summary>Records that one direction has stopped using a port. The second call releases the port.</summary>
    internal void Leave(SocketPort port)
    {
        if (port.Leave())
        {
            Release(port);
        }
    }

    /// <summary>Unregisters and disposes a port. Idempotent.</summary>
    internal void Release(SocketPort port)
    {
        Remove(port);
        port.Dispose();
    }

    /// <summary>Stops accepting, shuts down every port and joins the threads.</summary>
    /// <returns>The number of threads still running after the timeout.</returns>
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
            TimeSpan remaining = timeout - Stopwatch.GetElapsedTime(start);
            bool self = thread == Thread.CurrentThread;
            left += !self && !thread.Join(remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero) ? 1 : 0;
        }

        return left;
    }

    /// <summary>Releases shared resources. Call only after all threads have ended.</summary>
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
            // An exception that escaped the thread would end the application's process.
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
