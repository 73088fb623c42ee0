using System;
using System.Threading;
using CoreEngine.IO.Ring;

namespace CoreEngine.IO.Fabric;

/// <summary>Wakes the shard when something has come while it looked away: a thread that waits for the completion
/// queue's descriptor, or for the bell where the provider has none. A peer on another machine cannot ring the bell, so
/// the thread then also wakes the shard every millisecond.</summary>
/// <remarks>
/// <see cref="Arm"/> belongs to the shard, which looks once more afterwards. One wake per arming: a busy shard is not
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
        Bell = endpoint.HasWait && !options.ForcesPolling ? null : FabricBell.Create();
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

    /// <summary>What peers ring; null: the provider's queue can be waited for.</summary>
    internal FabricBell? Bell { get; }

    /// <summary>Nothing announces a peer's write.</summary>
    internal bool IsPolling { get; }

    /// <summary>Something is under way that may not announce itself: a link that begins, a write that did not fit. The
    /// shard is woken every two milliseconds.</summary>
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

    /// <summary>The shard may park after one more look.</summary>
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

    /// <summary>Ends the thread; the endpoint is still there.</summary>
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

    /// <summary>The thread looks at how long to wait.</summary>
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

            // First the word, then the call: the shard arms anew when it has looked.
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
