using System;
using System.Threading;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>One transport's links, which change with membership. Thread-safe; reads take no lock.</summary>
internal sealed class LinkTable(TransportState state)
{
    private readonly Lock _gate = new();
    private readonly Prng _random = new(state.Options.Seed);
    private PeerLink[] _links = [];

    /// <summary>An immutable snapshot of the links.</summary>
    internal PeerLink[] All => Volatile.Read(ref _links);

    internal PeerLink? Find(uint replica)
    {
        foreach (PeerLink link in All)
        {
            if (link.Peer.Replica == replica)
            {
                return link;
            }
        }

        return null;
    }

    /// <summary>Finds or creates the link to a peer; null if the table is full.</summary>
    internal PeerLink? FindOrAdd(TransportPeer peer, bool isDialer, bool isNonMember = false)
    {
        lock (_gate)
        {
            if (Find(peer.Replica) is { } known)
            {
                return known;
            }

            if (_links.Length == Limits.ReplicasMax - 1)
            {
                return null;
            }

            // The high half identifies the dialing process, even if seeds repeat; the low half counts sessions.
            ulong process = new Prng(_random.Next() ^ (ulong)Ambient.Time.GetTimestamp()).Next();
            ulong firstSession = (process & 0xFFFF_FFFF_0000_0000) | 1;
            var link = new PeerLink(state, peer, firstSession, isDialer) { IsNonMember = isNonMember };
            Volatile.Write(ref _links, [.. _links, link]);
            return link;
        }
    }

    /// <summary>Shard's thread: adds a link after evicting an idle non-member's link; null if there is none.</summary>
    internal PeerLink? EvictAndAdd(TransportPeer peer, bool isDialer)
    {
        foreach (PeerLink link in All)
        {
            if (TryRemove(link))
            {
                return FindOrAdd(peer, isDialer);
            }
        }

        return null;
    }

    /// <summary>Shard's thread: removes the link if it is down and its peer is not a member.</summary>
    internal bool TryRemove(PeerLink link)
    {
        lock (_gate)
        {
            if (!link.TryRetire())
            {
                return false;
            }

            Volatile.Write(ref _links, Array.FindAll(_links, other => other != link));
            return true;
        }
    }
}
