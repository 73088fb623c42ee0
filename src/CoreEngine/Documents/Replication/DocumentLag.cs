using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using CoreEngine.IO.Ring;

namespace CoreEngine.Documents;

/// <summary>Decides whether a replica that lacks a peer's changes must be unready. Thread-safe.</summary>
/// <remarks>Of two replicas that differ, one is unready, so that an orchestrator destroys neither.</remarks>
/// <param name="drift">Changes from a clock that is further ahead are refused.</param>
internal sealed class DocumentLag(uint self, TimeSpan drift)
{
    /// <summary>A replica may lag for this long after a probe found it up to date, if nothing has interrupted it. That
    /// covers one probe at the ten seconds that orchestrators usually leave between two.</summary>
    private const long ToleranceNs = 15_000_000_000;

    private readonly Lock _gate = new();

    /// <summary>By peer, when this replica last had all of its changes.</summary>
    private readonly Dictionary<uint, long> _currentNs = [];

    /// <summary>The last comparison's verdict. Null before the first.</summary>
    private bool? _wasReady;

    /// <summary>When a probe first found the document busy since that comparison, or null.</summary>
    private long? _busySinceNs;

    /// <summary>This replica has not caught up since it opened the document.</summary>
    internal bool IsStarting { get; private set; } = true;

    /// <summary>Records a probe that found the document busy throughout. The last verdict stands for a while.</summary>
    /// <param name="isReadyAtFirst">Applies if there is none.</param>
    internal bool RecordBusy(bool isReadyAtFirst)
    {
        lock (_gate)
        {
            _busySinceNs ??= MonotonicClock.Now();
            return (_wasReady ?? isReadyAtFirst) && MonotonicClock.Now() - _busySinceNs < ToleranceNs;
        }
    }

    /// <summary>Whether changes are refused because this replica's clock differs from all that it hears.</summary>
    /// <remarks>Two replicas cannot tell which is wrong, so the one with the higher ID takes the blame.</remarks>
    internal bool HasWrongClock(Copies copies)
    {
        PeerCopy[] heard = Array.FindAll(copies.Peers, static it => it.IsListening);
        return (heard.Length > 1 || heard.Any(it => it.Replica < self))
            && (heard.All(it => it.ClockSkew < -drift && it.Owed > 0)
                || (heard.All(it => it.ClockSkew > drift) && copies.Ahead.Any(static it => it.IsRefused)));
    }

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
            bool isReady = !isWaiting && !HasWrongClock(copies)
                && !late.Any(it => (IsStarting && !isFull) || HasMore(it));
            (_wasReady, IsStarting, _busySinceNs) = (isReady, IsStarting && !isReady, null);
            return isReady;
        }
    }

    /// <summary>After a partition each side lacks the other's changes. The side with more stays ready.</summary>
    private bool HasMore(PeerCopy peer) => peer.Lacked > peer.Owed || (peer.Lacked == peer.Owed && peer.Replica < self);

    private bool IsTolerated(PeerCopy peer, long nowNs) =>
        _wasReady == true && _currentNs.TryGetValue(peer.Replica, out long currentNs)
        && currentNs >= peer.ConnectedNs && nowNs - currentNs < ToleranceNs;
}
