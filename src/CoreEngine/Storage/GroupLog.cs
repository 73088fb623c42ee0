using System;
using CoreEngine.Context;
using CoreEngine.Protocol;

namespace CoreEngine.Storage;

/// <summary>One group's pending writes to the shard's log, and its reads from it. Shard's thread only.</summary>
internal sealed class GroupLog(ShardContext shard, GroupContext group)
{
    private readonly PeerSlots _slots = new();
    private LogWindow?[] _peerWindows = [];

    /// <summary>The records that wait to be staged or to become durable.</summary>
    internal PersistBacklog Backlog { get; } = new();

    /// <summary>The messages that wait for an fsync.</summary>
    internal HeldMessages Held { get; } = new();

    /// <summary>Entries read back from disk for the state machine, after they were evicted from memory.</summary>
    internal LogWindow ApplyWindow { get; } = new(shard, group, peer: 0);

    /// <summary>Entries read back from disk for lagging followers, by peer slot.</summary>
    internal ReadOnlySpan<LogWindow?> PeerWindows => _peerWindows;

    internal bool IsLoading
    {
        get
        {
            bool any = ApplyWindow.IsLoading;
            foreach (LogWindow? window in PeerWindows)
            {
                any |= window is not null && window.IsLoading;
            }

            return any;
        }
    }

    /// <summary>The shard's count of log writes when this group last staged a record.</summary>
    internal long SubmissionsSeen { get; set; }

    /// <summary>A replica's peer slot, which is stable across membership changes.</summary>
    internal int SlotOf(uint replica)
    {
        int slot = _slots.SlotOf(replica, group.Configuration, out bool isReused);
        if (isReused && slot < _peerWindows.Length)
        {
            _peerWindows[slot] = null;
        }

        return slot;
    }

    /// <summary>A lagging peer's window, created on first use.</summary>
    internal LogWindow WindowOf(uint peer)
    {
        int slot = SlotOf(peer);
        if (slot >= _peerWindows.Length)
        {
            Array.Resize(ref _peerWindows, slot + 1);
        }

        return _peerWindows[slot] ??= new LogWindow(shard, group, peer);
    }

    /// <summary>Starts the log reads that the core requested in this turn.</summary>
    internal void StartLoads()
    {
        foreach (ref readonly LoadRequest load in group.Outputs.Loads)
        {
            WindowOf(load.Peer).Start(load.First, load.Last, load.BytesMax);
        }
    }

    /// <summary>Continues the log reads and reports finished ones to the core. Returns true if any finished.</summary>
    internal bool FinishLoaded()
    {
        bool any = ApplyWindow.TryFinish();
        foreach (LogWindow? window in PeerWindows)
        {
            bool ended = window is not null && window.TryFinish();
            any |= ended;
            if (ended && group.Fault is null)
            {
                group.Core.Loaded(window!.Peer, window.First, window.Last, group.Outputs);
            }
        }

        return any;
    }

    /// <summary>Aborts all reads and returns their cursors to the shard.</summary>
    internal void Close()
    {
        ApplyWindow.Close();
        Array.ForEach(_peerWindows, static window => window?.Close());
    }

    /// <summary>Releases the buffers of a quiescent group.</summary>
    internal void ReleaseBuffers()
    {
        Backlog.ReleaseBuffers();
        Held.ReleaseBuffers();
        ApplyWindow.ReleaseBuffers();
        group.Suffix.ReleaseBuffers();
        foreach (LogWindow? window in _peerWindows)
        {
            window?.ReleaseBuffers();
        }
    }
}
