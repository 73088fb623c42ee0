using System.Collections.Generic;
using System.Linq;
using System.Threading;
using CoreEngine.IO.Ring;

namespace CoreEngine.Documents;

/// <summary>Decides whether a replica that lacks a peer's changes must be unready. Thread-safe.</summary>
/// <remarks>Of two replicas that differ, one is unready, so that an orchestrator destroys neither.</remarks>
internal sealed class DocumentLag(uint self)
{
    /// <summary>A replica may lag for this long after a probe found it up to date, if nothing has interrupted it. That
    /// covers one probe at the ten seconds that orchestrators usually leave between two.</summary>
    private const long ToleranceNs = 15_000_000_000;

    private readonly Lock _gate = new();

    /// <summary>By peer, when this replica last had all of its changes.</summary>
    private readonly Dictionary<uint, long> _currentNs = [];

    /// <summary>This replica has not caught up since it opened the document.</summary>
    internal bool IsStarting { get; private set; } = true;

    /// <summary>The last verdict, which stands while the document is too busy to be compared. Null before the first.
    /// </summary>
    internal bool? WasReady { get; private set; }

    /// <summary>Records a probe's result, and returns whether the replica may be ready.</summary>
    /// <param name="isWaiting">It has yet to hear from a peer.</param>
    /// <param name="isFull">It cannot store what it lacks.</param>
    internal bool Record(Copies copies, bool isWaiting, bool isFull)
    {
        lock (_gate)
        {
            long nowNs = MonotonicClock.Now();
            foreach (PeerCopy peer in copies.Peers.Where(static it => it is { HasAnswered: true, Lacked: 0 }))
            {
                _currentNs[peer.Replica] = nowNs;
            }

            PeerCopy[] late = [.. copies.Ahead.Where(it => !it.IsRefused && (isFull || !IsTolerated(it, nowNs)))];
            bool isReady = !isWaiting && !late.Any(it => (IsStarting && !isFull) || HasMore(it));
            (WasReady, IsStarting) = (isReady, IsStarting && !isReady);
            return isReady;
        }
    }

    /// <summary>After a partition each side lacks the other's changes. The side with more stays ready.</summary>
    private bool HasMore(PeerCopy peer) => peer.Lacked > peer.Owed || (peer.Lacked == peer.Owed && peer.Replica < self);

    private bool IsTolerated(PeerCopy peer, long nowNs) =>
        WasReady == true && _currentNs.TryGetValue(peer.Replica, out long currentNs)
        && currentNs >= peer.ConnectedNs && nowNs - currentNs < ToleranceNs;
}
