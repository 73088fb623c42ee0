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
        while (peer.Sent < document.Vector[actor] && HasSpace(sync, peer))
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

        sync.Wake(peer.ResendAtNs > sync.NowNs ? peer.ResendAtNs : long.MaxValue);
    }

    /// <summary>Advances the window after the peer has reported its vector.</summary>
    internal static void OnKnown(SyncState sync, SyncPeer peer)
    {
        int before = peer.PushedBytes;
        if (peer.PushActor != 0 && peer.DropAcknowledged())
        {
            sync.Measure(peer.PushPath, before - peer.PushedBytes);
            peer.UnreportedBytes += before - peer.PushedBytes;
            peer.ResendNs = 0;
            peer.ResendAtNs = peer.PushedCount > 0 ? sync.NowNs + sync.Options.ResendNs : long.MaxValue;
        }
    }

    /// <summary>Whether an actor's events from a sequence on reach the peer without a pull. Once a push has been
    /// lost or refused, the next may be many seconds away.</summary>
    internal static bool Covers(SyncState sync, SyncPeer peer, int actor, ulong first) => peer.PushedCount > 0
        && actor == peer.PushActor && first > peer.Known[actor] && peer.ResendNs <= sync.Options.ResendNs;

    /// <summary>Only the bytes limit full messages, so that they can fill a long link.</summary>
    private static bool HasSpace(SyncState sync, SyncPeer peer)
    {
        SyncOptions options = sync.Options;
        int messagesMax = options.PushMessagesMax + (2 * peer.PushedBytes / options.MessageBytesMax);
        return peer.PushedCount < int.Min(messagesMax, SyncPeer.PushSlots)
            && peer.PushedBytes < SyncState.WindowOf(peer.PushPath, options.PushBytesMax);
    }

    /// <summary>Rewinds to the last acknowledged event once a probe shows a loss, with exponential backoff.</summary>
    private static void Resend(SyncState sync, SyncPeer peer)
    {
        if (peer.PushedCount == 0 || sync.NowNs < peer.ResendAtNs || !Probing.HasDrained(sync, peer, peer.ResendAtNs))
        {
            return;
        }

        if (peer.Arrived > peer.Known[peer.PushActor])
        {
            // The next events wait for the peer's disk, or for their dependencies.
            (peer.Arrived, peer.ResendAtNs) = (0, sync.NowNs + sync.Options.ResendNs);
            return;
        }

        peer.BeginPush(peer.PushActor);
        peer.ResendNs = long.Min(2 * peer.ResendNs, sync.Options.ResendNsMax);
    }
}
