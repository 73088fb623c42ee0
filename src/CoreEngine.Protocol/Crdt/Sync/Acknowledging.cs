using System;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>Acknowledges applied, and therefore durable, events: once per turn at most, and only new ones.</summary>
internal static class Acknowledging
{
    /// <summary>Sends an acknowledgement if the peer is owed one.</summary>
    internal static void Send(SyncState sync, SyncPeer peer)
    {
        if (!peer.OwesAcknowledgement)
        {
            return;
        }

        VersionVector applied = sync.Document.Vector;
        VersionVector newer = sync.Scratch;
        newer.Clear();
        for (int actor = 0; actor < applied.Length; actor++)
        {
            if (applied[actor] > peer.Acknowledged[actor])
            {
                newer[actor] = applied[actor];
            }
        }

        if (newer.Length > 0)
        {
            sync.Body.Clear();
            newer.Write(sync.Body);
            if (!sync.TrySend(peer, SyncMessage.Acknowledge))
            {
                return;
            }

            peer.Acknowledged.Join(newer);
        }

        // An interval that waits for its dependencies is not proposed yet, and they may come from anywhere.
        peer.OwesAcknowledgement = !applied.Includes(sync.Proposed) || !applied.Includes(peer.Known);
    }

    internal static void OnAcknowledge(SyncState sync, SyncPeer peer, ReadOnlySpan<byte> body)
    {
        var reader = new ByteReader(body);
        if (!sync.Scratch.TryRead(ref reader) || !reader.IsAtEnd)
        {
            sync.Counters.Malformed++;
            return;
        }

        peer.Known.Join(sync.Scratch);
        Pushing.OnKnown(sync, peer);
    }
}
