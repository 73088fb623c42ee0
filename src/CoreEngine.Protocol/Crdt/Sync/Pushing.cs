namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>
/// Pushes local events to every peer once they are durable, within a window of unacknowledged messages (Almeida,
/// Shoker, Baquero: delta-intervals, Algorithm 2).
/// </summary>
/// <remarks>New events accumulate while the window is full, so batches grow with the load.</remarks>
internal static class Pushing
{
    /// <summary>Sends a peer what it lacks of our own events, as far as the window allows.</summary>
    internal static void Push(SyncState sync, SyncPeer peer)
    {
        DocumentState document = sync.Document;
        int actor = document.Actor;
        if (actor == 0 || !peer.HasSentDigest || peer.IsForked || document.IsRetired)
        {
            return;
        }

        if (peer.PushActor != actor)
        {
            peer.BeginPush(actor);
        }

        Resend(sync, peer);
        while (peer.Sent < document.Vector[actor] && peer.PushedCount < sync.Options.PushMessagesMax
            && peer.PushedBytes < sync.Options.PushBytesMax)
        {
            ulong first = peer.Sent + 1;
            sync.Body.Clear();
            int count = document.WriteInterval(actor, first, sync.Options.MessageBytesMax, sync.Body);
            if (count == 0)
            {
                // The events are no longer retained. Our digest makes the peer request what it lacks.
                Digests.RequestSoon(sync, peer);
                return;
            }

            if (!sync.TrySend(peer, SyncMessage.Interval))
            {
                return;
            }

            if (peer.PushedCount == 0)
            {
                peer.ResendNs = long.Max(peer.ResendNs, sync.Options.ResendNs);
                peer.ResendAtNs = sync.NowNs + peer.ResendNs;
            }

            peer.RecordPushed(first + (ulong)count - 1, sync.Body.Length);
        }

        sync.Wake(peer.ResendAtNs);
    }

    /// <summary>Advances the window after the peer has reported its vector.</summary>
    internal static void OnKnown(SyncState sync, SyncPeer peer)
    {
        if (peer.PushActor != 0 && peer.DropAcknowledged())
        {
            peer.ResendNs = 0;
            peer.ResendAtNs = peer.PushedCount > 0 ? sync.NowNs + sync.Options.ResendNs : long.MaxValue;
        }
    }

    /// <summary>Rewinds to the last acknowledged event after a timeout, with exponential backoff.</summary>
    private static void Resend(SyncState sync, SyncPeer peer)
    {
        if (peer.PushedCount > 0 && sync.NowNs >= peer.ResendAtNs)
        {
            peer.BeginPush(peer.PushActor);
            peer.ResendNs = long.Min(2 * peer.ResendNs, sync.Options.ResendNsMax);
        }
    }
}
