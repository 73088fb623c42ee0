using System;
using System.Buffers.Binary;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>Replicas exchange digests to learn what they lack. Equal replicas stop until something changes.</summary>
/// <remarks>
/// <c>u8 1 if a reply is wanted | u128 state digest | vector | boots</c>. The boots expose two writers with one actor
/// ID (see <see cref="DocumentState.Replace"/>), even if both sides got the events from third parties. The replica with
/// the lower ID sends first, so that one request and one reply serve both.
/// </remarks>
internal static class Digests
{
    /// <summary>Resets a peer when its link comes up: messages may have been lost, and its state may differ.</summary>
    internal static void Begin(SyncState sync, SyncPeer peer)
    {
        peer.BeginPush(peer.PushActor);
        peer.Acknowledged.Clear();
        peer.ServedByNs = 0;
        (peer.DrainedNs, peer.AwaitedNs) = (sync.NowNs, null);
        peer.EqualAt = ulong.MaxValue;
        peer.HasSentDigest = false;
        peer.DigestNs = sync.Options.DigestNs;
        peer.DigestAtNs = sync.Self < peer.Id ? sync.NowNs : sync.NowNs + (peer.DigestNs / 2);
    }

    /// <summary>Sends a peer the digest reply and the digest request that are due.</summary>
    internal static void Exchange(SyncState sync, SyncPeer peer)
    {
        if (peer.OwesDigest && TrySend(sync, peer, isRequest: false))
        {
            peer.OwesDigest = false;
        }

        if (peer.EqualAt == sync.Changes && !NeedsConfirmation(sync, peer))
        {
            peer.DigestAtNs = long.MaxValue;
            return;
        }

        if (peer.DigestAtNs == long.MaxValue)
        {
            // The document has changed since both were equal.
            peer.DigestNs = sync.Options.DigestNs;
            peer.DigestAtNs = sync.NowNs + WaitOf(sync, peer);
        }

        if (sync.NowNs >= peer.DigestAtNs && TrySend(sync, peer, isRequest: true))
        {
            bool isUnchanged = peer.RequestedAt == sync.Changes;
            peer.DigestNs = isUnchanged ? long.Min(2 * peer.DigestNs, sync.Options.DigestNsMax) : sync.Options.DigestNs;
            peer.DigestAtNs = sync.NowNs + WaitOf(sync, peer);
            peer.RequestedAt = sync.Changes;
        }

        if (peer.DigestAtNs > sync.NowNs)
        {
            sync.Wake(peer.DigestAtNs);
        }
    }

    /// <summary>Schedules a digest request now, unless one was sent since the last change.</summary>
    internal static void RequestSoon(SyncState sync, SyncPeer peer)
    {
        if (peer.RequestedAt != sync.Changes || peer.DigestAtNs == long.MaxValue)
        {
            peer.DigestAtNs = sync.NowNs;
            sync.Wake(sync.NowNs);
        }
    }

    internal static void OnDigest(SyncState sync, SyncPeer peer, ReadOnlySpan<byte> body)
    {
        var reader = new ByteReader(body);
        VersionVector theirs = sync.Scratch;
        if (!reader.TryByte(out byte wantsReply) || wantsReply > 1 || !reader.TryTake(16, out ReadOnlySpan<byte> digest)
            || !theirs.TryRead(ref reader) || !sync.TheirBoots.TryRead(ref reader) || !reader.IsAtEnd)
        {
            sync.Counters.Malformed++;
            return;
        }

        peer.OwesDigest |= wantsReply != 0;
        peer.HasSentDigest = true;

        // Overwrite rather than join: a replica that has lost its disk has less than before.
        if (theirs[peer.PushActor] < peer.Known[peer.PushActor])
        {
            peer.Known.CopyFrom(theirs);
            peer.BeginPush(peer.PushActor);
        }

        peer.Known.CopyFrom(theirs);
        Pushing.OnKnown(sync, peer);
        DocumentState document = sync.Document;
        if (IsForked(sync, peer, theirs))
        {
            return;
        }

        if (!theirs.Equals(document.Vector))
        {
            // The peer may have been equal once and lost its disk since.
            peer.EqualAt = ulong.MaxValue;
            Pulling.Consider(sync, peer);
        }
        else if (BinaryPrimitives.ReadUInt128LittleEndian(digest) == document.Store.Digest)
        {
            peer.EqualAt = sync.Changes;
        }
        else
        {
            sync.Port.Differs(peer.Id);
            StateFetching.Repair(sync, peer);
        }
    }

    /// <summary>Whether the peer has all our events and no peer has confirmed our boot yet.</summary>
    private static bool NeedsConfirmation(SyncState sync, SyncPeer peer)
    {
        DocumentState document = sync.Document;
        return document.IsUnconfirmed && document.BootId != sync.KnownBootId
            && peer.Known[document.Actor] == document.Vector[document.Actor];
    }

    /// <summary>Checks whether the peer has a second writer's events under some actor ID, possibly ours.</summary>
    private static bool IsForked(SyncState sync, SyncPeer peer, VersionVector theirs)
    {
        DocumentState document = sync.Document;
        int diverged = document.FindForked(theirs, sync.TheirBoots);
        peer.IsForked = diverged != 0;

        // We only send durable events, so a peer with more of ours got them from another writer.
        int forked = diverged == 0 && document.IsCopied(theirs) ? document.Actor : diverged;
        peer.HasSecondWriter = forked != 0;
        if (peer.HasSecondWriter)
        {
            sync.Port.Refused(RejectReason.Forked, forked, peer.Id);
            return true;
        }

        // The peer may not know our current boot yet.
        ulong known = sync.TheirBoots.At(document.Actor, theirs[document.Actor]);
        sync.KnownBootId = known != 0 && known == document.BootId ? known : sync.KnownBootId;
        return false;
    }

    private static long WaitOf(SyncState sync, SyncPeer peer) =>
        sync.Self < peer.Id ? peer.DigestNs : peer.DigestNs + (sync.Options.DigestNs / 2);

    private static bool TrySend(SyncState sync, SyncPeer peer, bool isRequest)
    {
        ByteBuffer body = sync.Body;
        body.Clear();
        DocumentState document = sync.Document;
        body.Byte(isRequest || NeedsConfirmation(sync, peer) ? (byte)1 : (byte)0);
        BinaryPrimitives.WriteUInt128LittleEndian(body.Take(16), document.Store.Digest);
        document.Vector.Write(body);
        document.Boots.Write(body, document.Stable);
        return sync.TrySend(peer, SyncMessage.Digest);
    }
}
