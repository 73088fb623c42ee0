using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using CoreEngine.IO;

namespace CoreEngine.Documents;

/// <summary>Decides whether a replica that lacks a peer's changes must be unready. Thread-safe.</summary>
/// <remarks>Of two replicas that differ, one is unready, so that an orchestrator destroys neither.</remarks>
internal sealed class DocumentLag(uint self)
{
    /// <summary>A burst of writes may keep a replica behind for this long, if nothing has interrupted it.</summary>
    private static readonly TimeSpan Tolerance = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();

    /// <summary>By peer, when this replica last had all of its changes, and since when it has not.</summary>
    private readonly Dictionary<uint, (DateTimeOffset CurrentAt, DateTimeOffset? BehindAt)> _peers = [];
    private volatile bool _wasReady;

    /// <summary>This replica has not caught up since it opened the document.</summary>
    internal bool IsStarting { get; private set; } = true;

    /// <summary>The last verdict, which stands while the document is too busy to be compared.</summary>
    internal bool WasReady => _wasReady;

    /// <summary>Records a probe's result, and returns whether the replica may be ready.</summary>
    /// <param name="isWaiting">It has yet to hear from a peer.</param>
    /// <param name="isFull">It cannot store what it lacks.</param>
    internal bool Record(Copies copies, bool isWaiting, bool isFull)
    {
        lock (_gate)
        {
            DateTimeOffset now = Ambient.UtcNow;
            foreach (PeerCopy peer in copies.Peers.Where(static it => it is { HasAnswered: true, Lacked: 0 }))
            {
                _peers[peer.Replica] = (now, null);
            }

            PeerCopy[] late = [.. copies.Ahead.Where(it => !it.IsRefused && (isFull || !IsTolerated(it, now)))];
            _wasReady = !isWaiting && !late.Any(it => (IsStarting && !isFull) || HasMore(it));
            IsStarting &= !_wasReady;
            return _wasReady;
        }
    }

    /// <summary>After a partition each side lacks the other's changes. The side with more stays ready.</summary>
    private bool HasMore(PeerCopy peer) => peer.Lacked > peer.Owed || (peer.Lacked == peer.Owed && peer.Replica < self);

    private bool IsTolerated(PeerCopy peer, DateTimeOffset now)
    {
        if (!_peers.TryGetValue(peer.Replica, out var last) || last.CurrentAt < peer.ConnectedAt || !_wasReady)
        {
            return false;
        }

        _peers[peer.Replica] = (last.CurrentAt, last.BehindAt ?? now);
        return now - (last.BehindAt ?? now) < Tolerance;
    }
}
