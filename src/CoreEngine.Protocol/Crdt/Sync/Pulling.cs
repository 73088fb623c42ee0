using System;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>
/// Requests missing events from a peer, by actor and sequence. Any replica that has them serves them, so two replicas
/// without a link converge through a third.
/// </summary>
/// <remarks>
/// Request: <c>varint actors, each varint actor | varint first | varint last</c>. The reply is intervals, then
/// <see cref="SyncMessage.Served"/> with each actor's first requested sequence that is no longer retained.
/// </remarks>
internal static class Pulling
{
    /// <summary>Schedules a pull, because the peer may have events that we lack.</summary>
    internal static void Consider(SyncState sync, SyncPeer peer)
    {
        if (peer.PullAtNs == long.MaxValue)
        {
            peer.PullAtNs = sync.NowNs + sync.Options.PullDelayNs;
        }
    }

    /// <summary>Sends a pull request if one is due.</summary>
    internal static void Pull(SyncState sync, SyncPeer peer)
    {
        if (sync.IsReplacing)
        {
            return;
        }

        if (peer.ServedByNs != 0 && sync.NowNs < peer.ServedByNs)
        {
            sync.Wake(peer.ServedByNs);
            return;
        }

        if (peer.ServedByNs != 0 && !Probing.HasDrained(sync, peer, peer.ServedByNs))
        {
            return;
        }

        if (sync.NowNs < peer.PullAtNs)
        {
            sync.Wake(peer.PullAtNs);
            return;
        }

        peer.ServedByNs = 0;
        peer.PullAtNs = long.MaxValue;
        if (NeedsFencedEvents(sync, peer))
        {
            StateFetching.Start(sync, peer);
        }

        if (TryWrite(sync, peer, out bool isWaiting))
        {
            if (sync.TrySend(peer, SyncMessage.Pull))
            {
                peer.ServedByNs = sync.NowNs + sync.Options.PullNs;
                peer.PulledAt = sync.Taken;
                sync.Wake(peer.ServedByNs);
            }

            peer.PullAtNs = sync.NowNs;
        }
        else if (isWaiting)
        {
            peer.PullAtNs = sync.NowNs + sync.Options.PullDelayNs;
            sync.Wake(peer.PullAtNs);
        }
    }

    internal static void OnPull(SyncState sync, SyncPeer peer, ReadOnlySpan<byte> body)
    {
        var reader = new ByteReader(body);
        if (!reader.TryCount(sync.Options.PullActorsMax, 3, out int count))
        {
            sync.Counters.Malformed++;
            return;
        }

        VersionVector gone = sync.Gone;
        gone.Clear();
        for (int i = 0; i < count; i++)
        {
            if (!reader.TryVarint(out ulong actor) || actor > CrdtLimits.ActorsMax
                || !reader.TryVarint(out ulong first) || first is 0 or > Model.Dot.SequenceMax
                || !reader.TryVarint(out ulong last))
            {
                sync.Counters.Malformed++;
                return;
            }

            // Serve some events of every actor: any of them may be the dependency that all others wait for.
            last = ulong.Min(last, sync.Document.Vector[(int)actor]);
            int budget = Pushing.Covers(sync, peer, (int)actor, first) ? 0 : sync.Options.PullBytesMax / count;
            Serve(sync, peer, (int)actor, first, last, budget);
        }

        sync.Body.Clear();
        gone.Write(sync.Body);
        _ = sync.TrySend(peer, SyncMessage.Served);
    }

    /// <summary>Handles the end of a pull reply, and starts a state transfer if needed events are gone.</summary>
    internal static void OnServed(SyncState sync, SyncPeer peer, ReadOnlySpan<byte> body)
    {
        var reader = new ByteReader(body);
        if (!sync.Gone.TryRead(ref reader) || !reader.IsAtEnd)
        {
            sync.Counters.Malformed++;
            return;
        }

        // Back off if the reply brought no progress: its dependencies may be on other peers.
        bool isMoving = sync.Taken != peer.PulledAt;
        peer.PullNs = isMoving ? 0 : long.Clamp(2 * peer.PullNs, sync.Options.PullDelayNs, sync.Options.DigestNsMax);
        peer.ServedByNs = 0;
        peer.PullAtNs = sync.NowNs + peer.PullNs;
        for (int actor = 0; actor < sync.Gone.Length; actor++)
        {
            if (sync.Gone[actor] > sync.Proposed[actor])
            {
                StateFetching.Start(sync, peer);
                return;
            }
        }
    }

    /// <summary>Whether the peer has events of a retired actor whose end waits for an absent member. Until then they
    /// are refused as events, with all that depends on them, but are accepted within a member's state.</summary>
    /// <remarks>A replica whose own actor is retired must wait: its state decides which of its changes it reapplies.
    /// The safety argument is in docs/internals/lifecycle.md.</remarks>
    private static bool NeedsFencedEvents(SyncState sync, SyncPeer peer)
    {
        DocumentState document = sync.Document;
        if (document.HasOrphans || document.Ends.ContainsKey(document.Actor) || peer.HasSecondWriter)
        {
            return false;
        }

        for (int actor = 1; actor < peer.Known.Length; actor++)
        {
            if (peer.Known[actor] > sync.Proposed[actor]
                && document.Ends.TryGetValue(actor, out ActorEnd end) && !end.IsFinal)
            {
                return sync.Peers.Exists(static it => !it.IsUp || !it.HasSentDigest);
            }
        }

        return false;
    }

    private static void Serve(SyncState sync, SyncPeer peer, int actor, ulong first, ulong last, int budget)
    {
        while (first <= last && budget > 0)
        {
            sync.Body.Clear();
            int count = sync.Document.WriteInterval(actor, first, sync.Options.MessageBytesMax, sync.Body);
            if (count == 0)
            {
                // Report the first sequence that is no longer retained.
                sync.Gone[actor] = first;
                return;
            }

            if (!sync.TrySend(peer, SyncMessage.Interval))
            {
                return;
            }

            budget -= sync.Body.Length;
            first += (ulong)count;
        }
    }

    /// <summary>Writes a request for the events that the peer has and we lack; false if there are none.</summary>
    /// <param name="isWaiting">Some were left out because another peer is sending them.</param>
    private static bool TryWrite(SyncState sync, SyncPeer peer, out bool isWaiting)
    {
        isWaiting = false;
        int count = 0;
        ByteBuffer ranges = sync.Ranges;
        ranges.Clear();
        int actors = peer.Known.Length;
        for (int i = 0; i < actors && count < sync.Options.PullActorsMax; i++)
        {
            int actor = (peer.PullFrom + i) % actors;
            ulong first = sync.Proposed[actor] + 1;
            ulong last = ulong.Min(peer.Known[actor], sync.EndOf(actor));
            if (first <= last)
            {
                sync.Early.Narrow(actor, ref first, ref last);
            }

            if (sync.Document.IsOwn(actor) || first > last)
            {
                continue;
            }

            if (IsPulledElsewhere(sync, peer, actor))
            {
                isWaiting = true;
                continue;
            }

            ranges.Varint((ulong)actor);
            ranges.Varint(first);
            ranges.Varint(last);
            count++;
            peer.PullFrom = count == sync.Options.PullActorsMax ? actor + 1 : peer.PullFrom;
        }

        sync.Body.Clear();
        sync.Body.Varint((ulong)count);
        sync.Body.Raw(ranges.Written);
        return count > 0;
    }

    private static bool IsPulledElsewhere(SyncState sync, SyncPeer peer, int actor)
    {
        foreach (SyncPeer other in sync.Peers)
        {
            // A reply may be overdue on a slow link, but then the peer is still heard.
            bool isServing = other.ServedByNs != 0 && other.Known[actor] > sync.Proposed[actor]
                && sync.NowNs < long.Max(other.ServedByNs, other.HeardNs + (2 * sync.Options.PullNs));
            if (other != peer && other.IsUp && (isServing || (other.Actor == actor && MayPush(sync, other))))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Events come from their writer, unless it has pushed none for longer than a thin link explains.
    /// </summary>
    private static bool MayPush(SyncState sync, SyncPeer writer) =>
        sync.NowNs - (writer.AwaitedNs ??= sync.NowNs) < sync.Options.PushPauseNsMax;
}
