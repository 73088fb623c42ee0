using System;
using System.Diagnostics;
using System.Threading;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>
/// Moves links to new sockets, one at a time, after the credentials change. Frames keep flowing. The dialer performs
/// the move; an accepting side requests it. A failed move is retried while the link stays up, unless a trusted root was
/// removed or the peer does not support moves: then the link is closed.
/// </summary>
/// <remarks>Any thread may request a renewal. A temporary transport thread performs it.</remarks>
internal sealed class LinkRenewal(TransportState state, LinkTable links)
{
    private const int Idle = 0;
    private const int Running = 1;
    private const int Requested = 2;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(5);

    private int _phase;

    /// <summary>Requests renewal of all links that use older credentials.</summary>
    internal void Request()
    {
        if (Interlocked.Exchange(ref _phase, Requested) == Idle)
        {
            state.StartOrDeferThread("coreengine-renew", Run);
        }
    }

    /// <summary>Handles the move request of a peer that this side dials.</summary>
    internal void OnMoveRequest(uint replica)
    {
        if (links.Find(replica) is { IsDialer: true } link)
        {
            link.RecordMoveRequest();
            Request();
        }
    }

    private void Run()
    {
        do
        {
            Interlocked.Exchange(ref _phase, Running);
            if (!TryRenewAll())
            {
                // Retry after a pause, or at once on a new request.
                _ = Wait(() => Volatile.Read(ref _phase) == Requested);
                Interlocked.Exchange(ref _phase, Requested);
            }
        }
        while (Interlocked.CompareExchange(ref _phase, Idle, Running) != Running);
    }

    /// <returns>False if a link still uses older credentials.</returns>
    private bool TryRenewAll()
    {
        bool isDone = true;
        foreach (PeerLink link in links.All)
        {
            if (state.Stopping || state.Options.Credentials is not { } store)
            {
                return true;
            }

            Credentials current = store.Current;
            long generation = current.Generation;
            if (!link.TakeMoveRequest() && !link.IsOlderThan(generation))
            {
                continue;
            }

            if (link.IsDialer ? TryMove(link) : TryRequestMove(link, generation))
            {
                Interlocked.Increment(ref state.Counters.LinksRenewed);
            }
            else if (link.TryRenew(CanMove(link) ? current.RootsKeptSince : generation))
            {
                // The link was closed instead, so that a peer that is no longer trusted cannot stay connected.
                Interlocked.Increment(ref state.Counters.LinksRenewed);
                _ = Wait(() => link.IsUp);
            }
            else if (link.IsOlderThan(generation))
            {
                isDone = false;
                state.Throttled.Write(
                    LogEvent.CredentialsInvalid,
                    "renewal",
                    $"the link to replica {link.Peer.Replica} keeps the previous certificate because a handshake with "
                    + "the new one did not succeed; check that replica's log, trust file and clock");
            }
        }

        return isDone;
    }

    private static bool CanMove(PeerLink link) =>
        link.ConnectionOf(Lane.Control) is { Identity.CanMove: true, IsMoving: false }
        && link.ConnectionOf(Lane.Bulk) is { IsMoving: false };

    /// <summary>Dials a new socket for each lane and moves the lane to it.</summary>
    private bool TryMove(PeerLink link)
    {
        for (Lane lane = Lane.Control; lane <= Lane.Bulk; lane++)
        {
            bool isMoved = link.ConnectionOf(lane) is { Identity.CanMove: true } connection
                && new Dialer(state, link, lane, generation: 0, seed: 0).TryMove(connection)
                && Wait(() => !connection.IsMoving);
            if (!isMoved)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Asks the dialing peer to move the link, and waits for that.</summary>
    private bool TryRequestMove(PeerLink link, long generation)
    {
        if (link.ConnectionOf(Lane.Control) is not { Identity.CanMove: true })
        {
            return false;
        }

        link.MustRequestMove = true;
        state.Options.Wake();
        bool isMoved = Wait(() => !link.IsOlderThan(generation));
        link.MustRequestMove = false;
        return isMoved;
    }

    /// <summary>Polls a condition, but times out so that one failed peer does not delay the others.</summary>
    private bool Wait(Func<bool> condition)
    {
        long start = Stopwatch.GetTimestamp();
        while (!condition())
        {
            if (Stopwatch.GetElapsedTime(start) > state.Options.HandshakeTimeout || state.WaitStopping(PollInterval))
            {
                return false;
            }
        }

        return true;
    }
}
