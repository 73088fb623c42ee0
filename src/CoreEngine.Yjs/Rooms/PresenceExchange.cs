using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Keeps a room's presence in step with the other replicas. Thread-safe.</summary>
/// <remarks>States travel only in replies, and one call to a peer is in flight at a time. So they arrive in order,
/// changes coalesce, and a slow peer holds nothing up. A request says whether the caller's own states changed.
/// </remarks>
internal sealed class PresenceExchange(Engine engine, string room, Presence presence, TimeSpan timeout)
{
    internal const string Handler = "coreengine.yjs.presence";

    // A request is one of these bytes, and then the room's name.
    internal const byte Unchanged = 0;
    internal const byte Changed = 1;


    private readonly Lock _gate = new();
    private readonly Dictionary<uint, Peer> _peers = [];

    /// <summary>Calls every other replica.</summary>
    internal void Notify(bool hasChanged)
    {
        foreach (uint replica in engine.Replicas.Where(replica => replica != engine.Replica))
        {
            Schedule(replica, hasChanged);
        }
    }

    internal byte[] Answer(uint caller, bool hasChanged)
    {
        if (hasChanged)
        {
            Schedule(caller, hasChanged: false);
        }

        return presence.EncodeLocal();
    }

    /// <summary>Expires silent clients, checks that peers with clients are alive, and repeats failed calls.</summary>
    internal void Tick()
    {
        if (presence.Expire())
        {
            Notify(hasChanged: true);
        }

        lock (_gate)
        {
            foreach (Peer peer in _peers.Values.Where(static peer => peer.IsPolled))
            {
                Schedule(peer.Replica, hasChanged: false);
            }
        }
    }

    private void Schedule(uint replica, bool hasChanged)
    {
        lock (_gate)
        {
            if (!_peers.TryGetValue(replica, out Peer? peer))
            {
                peer = new Peer(replica);
                _peers.Add(replica, peer);
            }

            peer.IsDue = true;
            peer.HasChanged |= hasChanged;
            peer.Calling ??= Task.Run(() => CallAsync(peer));
        }
    }

    private async Task CallAsync(Peer peer)
    {
        while (NextRequest(peer) is { } request)
        {
            CallResult result = await engine.Calls.CallAsync(peer.Replica, Handler, request, timeout)
                .ConfigureAwait(false);
            bool hasFailed = result.Status != CallStatus.Replied;
            if (presence.Replace(peer, hasFailed ? Presence.NoStates : result.Reply.Span) && hasFailed)
            {
                // Its clients may have moved, and their new replica's report was ignored while this one owned them.
                Notify(hasChanged: false);
            }

            lock (_gate)
            {
                // A peer that cannot be reached has dropped this replica's states too.
                peer.HasChanged |= hasFailed;
                peer.IsPolled = hasFailed || !result.Reply.Span.SequenceEqual(Presence.NoStates);
            }
        }
    }

    private byte[]? NextRequest(Peer peer)
    {
        lock (_gate)
        {
            if (!peer.IsDue)
            {
                peer.Calling = null;
                return null;
            }

            byte[] request = [peer.HasChanged ? Changed : Unchanged, .. Encoding.UTF8.GetBytes(room)];
            peer.IsDue = false;
            peer.HasChanged = false;
            return request;
        }
    }

    private sealed class Peer(uint replica)
    {
        internal uint Replica => replica;

        internal Task? Calling { get; set; }

        internal bool IsDue { get; set; }

        /// <summary>Whether local states changed since the peer was last told so.</summary>
        internal bool HasChanged { get; set; }

        internal bool IsPolled { get; set; }
    }
}
