using System;
using System.Threading;
using CoreEngine.IO.Ring;

namespace CoreEngine.IO.Fabric;

/// <summary>
/// A thread that wakes the shard when a write arrives. It waits on the completion queue's descriptor or, if there is
/// none, on a doorbell. Remote machines cannot ring that, so it then also wakes the shard every millisecond.
/// </summary>
/// <remarks>
/// The shard calls <see cref="Arm"/> and then polls once more. Each arming allows one wake-up, so a busy shard is not
/// disturbed.
/// </remarks>
internal sealed class FabricWatcher : IDisposable
{
    private const int StackBytes = 256 * 1024;
    private const int AttentionMs = 2;
    private const long PollNs = 1_000_000;

    private readonly FabricEndpoint _endpoint;
    private readonly Action _wake;
    private readonly Action<string> _log;
    private readonly Futex _armed = new();
    private readonly int _stopFile;
    private readonly Thread _thread;
    private volatile bool _stopping;
    private volatile bool _needsAttention;
    private bool _isDisposed;

    /// <exception cref="InvalidOperationException">The system has no descriptor left.</exception>
    internal FabricWatcher(FabricEndpoint endpoint, FabricOptions options, Action wake, Action<string> log)
    {
        _endpoint = endpoint;
        _wake = wake;
        _log = log;
        Bell = endpoint.HasWait && !options.ForcesPolling ? null : FabricDoorbell.Create();
        IsPolling = Bell is not null && !options.IsSharedMemory;
        _stopFile = NativeMethods.EventOpen();
        if (_stopFile < 0)
        {
            Bell?.Dispose();
            throw new InvalidOperationException(
                $"the fabric transport cannot create an eventfd ({Errno.Text(-_stopFile)}); raise the open file limit");
        }

        _thread = new Thread(Run, StackBytes)
        {
            IsBackground = true,
            Name = "coreengine-fabric",
        };
        _thread.Start();
    }

    /// <summary>The doorbell that peers ring, or null if the completion queue is waited on instead.</summary>
    internal FabricDoorbell? Bell { get; }

    /// <summary>Whether the shard is woken on a timer because nothing signals a peer's write.</summary>
    internal bool IsPolling { get; }

    /// <summary>
    /// Whether to wake the shard every two milliseconds for work that raises no event, such as a handshake or a blocked
    /// write.
    /// </summary>
    internal bool NeedsAttention
    {
        get => _needsAttention;
        set
        {
            bool begins = value && !_needsAttention;
            _needsAttention = value;
            if (begins)
            {
                Kick();
            }
        }
    }

    /// <summary>Enables the next wake-up. The shard must poll once more before it parks.</summary>
    internal void Arm()
    {
        if (Bell is not null)
        {
            Bell.Arm();
        }
        else if (Volatile.Read(ref _armed.Word) == 0 && Interlocked.Exchange(ref _armed.Word, 1) == 0)
        {
            _armed.Wake(1);
        }
    }

    /// <summary>Stops the thread. Leaves the endpoint open.</summary>
    public void Dispose()
    {
        if (_isDisposed)
        {
            return;
        }

        _isDisposed = true;
        _stopping = true;
        Kick();
        _thread.Join();
        Bell?.Dispose();
        _ = NativeMethods.Close(_stopFile);
    }

    /// <summary>Wakes the thread so that it recomputes its timeout.</summary>
    private void Kick()
    {
        if (Bell is not null)
        {
            Bell.Arm();
            _ = Bell.Ring();
            return;
        }

        _ = NativeMethods.EventSignal(_stopFile);
        Interlocked.Exchange(ref _armed.Word, 1);
        _armed.Wake(1);
    }

    private void Run()
    {
        try
        {
            Action watch = Bell is null ? WatchQueue : WatchBell;
            watch();
        }
        catch (Exception error)
        {
            // The outermost frame of a thread. The error is logged.
            _log($"the fabric's watcher thread failed, so frames are noticed only at the shard's timers: {error}");
        }
    }

    private void WatchBell()
    {
        uint seen = 0;
        while (!_stopping)
        {
            seen = Bell!.Wait(seen, IsPolling ? PollNs : _needsAttention ? AttentionMs * 1_000_000L : -1);
            if (!_stopping)
            {
                _wake();
            }
        }
    }

    private void WatchQueue()
    {
        while (!_stopping)
        {
            while (Volatile.Read(ref _armed.Word) == 0)
            {
                _armed.Wait(0, -1);
            }

            int result = _endpoint.Wait(_stopFile, _needsAttention ? AttentionMs : -1);
            _ = NativeMethods.EventClear(_stopFile);
            if (_stopping)
            {
                return;
            }

            // Disarm before waking, because the shard rearms after it has polled.
            Interlocked.Exchange(ref _armed.Word, 0);
            _wake();
            if (result < 0)
            {
                _log($"the fabric {_endpoint.Name} cannot be waited for: {FabricEndpoint.TextOf(result)}; its frames "
                    + "are found at the shard's timers only");
                return;
            }
        }
    }
}
