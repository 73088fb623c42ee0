using System;
using System.Threading;

namespace CoreEngine.IO.Fabric;

/// <summary>A thread that wakes the shard when a peer on this machine rings the doorbell, or on a timer.</summary>
/// <remarks>The shard arms the doorbell and then polls once more. Each arming allows one wake-up, so a busy shard is
/// not disturbed.</remarks>
internal sealed class FabricWatcher : IDisposable
{
    private const int StackBytes = 256 * 1024;
    private const long AttentionNs = 2_000_000;
    private const long PollNs = 1_000_000;

    private readonly Action _wake;
    private readonly Thread _thread;
    private volatile bool _stopping;
    private volatile bool _needsAttention;

    /// <exception cref="InvalidOperationException">The system has no descriptor left.</exception>
    internal FabricWatcher(bool isPolling, Action wake)
    {
        _wake = wake;
        IsPolling = isPolling;
        _thread = new Thread(Run, StackBytes) { IsBackground = true, Name = "coreengine-fabric" };
        _thread.Start();
    }

    internal FabricDoorbell Bell { get; } = FabricDoorbell.Create();

    /// <summary>Whether the shard is woken every millisecond because nothing signals a peer's write.</summary>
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

    public void Dispose()
    {
        _stopping = true;
        Kick();
        _thread.Join();
        Bell.Dispose();
    }

    /// <summary>Wakes the thread so that it recomputes its timeout.</summary>
    private void Kick()
    {
        Bell.Arm();
        _ = Bell.Ring();
    }

    private void Run()
    {
        uint seen = 0;
        while (!_stopping)
        {
            seen = Bell.Wait(seen, IsPolling ? PollNs : _needsAttention ? AttentionNs : -1);
            if (!_stopping)
            {
                _wake();
            }
        }
    }
}
