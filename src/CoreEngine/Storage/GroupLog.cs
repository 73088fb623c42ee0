using System;
using CoreEngine.Context;
using CoreEngine.Protocol;

namespace CoreEngine.Storage;

/// <summary>One group's pending writes to the shard's log, and its reads from it. Shard's thread only.</summary>
internal sealed class GroupLog(ShardContext shard, GroupContext group)
{
    private readonly PeerSlots _places = new();
    private LogWindow?[] _peerWindows = [];

    /// <summary>What waits to be staged to the log.</summary>
    internal PersistBacklog Backlog { get; } = new();

    /// <summary>Replies that wait for their ticket to be durable.</summary>
    internal HeldMessages Held { get; } = new();

    /// <summary>Entries read back from the log for the machine, when they left memory.</summary>
    internal LogWindow ApplyWindow { get; } = new(shard, group, peer: 0);

    /// <summary>Entries read back from the log for followers that lag, by peer.</summary>
    internal ReadOnlySpan<LogWindow?> PeerWindows => _peerWindows;

    /// <summary>Some window is being read.</summary>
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

    /// <summary>The loop's count of writes when this group staged last.</summary>
    internal long SubmissionsSeen { get; set; }

    /// <summary>Where we keep what is a replica's; stays, whoever comes and goes.</summary>
    internal int PlaceOf(uint replica)
    {
        int place = _places.PlaceOf(replica, group.Configuration, out bool isReused);
        if (isReused && place < _peerWindows.Length)
        {
            _peerWindows[place] = null;
        }

        return place;
    }

    /// <summary>The window for a peer that lags; made on first use.</summary>
    internal LogWindow WindowOf(uint peer)
    {
        int place = PlaceOf(peer);
        if (place >= _peerWindows.Length)
        {
            Array.Resize(ref _peerWindows, place + 1);
        }

        return _peerWindows[place] ??= new LogWindow(shard, group, peer);
    }

    /// <summary>Starts what the core asked for in this turn.</summary>
    internal void StartAsked()
    {
        foreach (ref readonly LoadRequest load in group.Outputs.Loads)
        {
            WindowOf(load.Peer).Start(load.First, load.Last, load.BytesMax);
        }
    }

    /// <summary>Goes on with the group's loads, and tells the core which have ended.</summary>
    /// <returns>True when one has.</returns>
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
        Backlog.Rest();
        Held.Rest();
        ApplyWindow.Rest();
        group.Suffix.Rest();
        foreach (LogWindow? window in _peerWindows)
        {
            window?.Rest();
        }
    }
}
