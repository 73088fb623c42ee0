using System;
using System.Buffers.Binary;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>Replicas compare all that they have: whoever lacks something learns of it, and equal ones fall silent until
/// something changes.</summary>
/// <remarks>
/// <c>u8 1 when an answer is wanted | u128 digest of the state | vector | lives</c>: what the sender has, and in which
/// lives that was written. Two writers under one number are told apart by that (see <see
/// cref="DocumentState.Replace"/>), also where both sides have it from others. Of two replicas the one with the lower
/// number asks first, so that one question and one answer do for both.
/// </remarks>
internal static class Digests
{
    /// <summary>A link came up: what was under way may be lost, and the peer may be another one than before.</summary>
    internal static void Begin(SyncState sync, SyncPeer peer)
    {
        peer.BeginPush(peer.PushActor);
        peer.Told.Clear();
        peer.ServedByNs = 0;
        peer.EqualAt = ulong.MaxValue;
        peer.HasSpoken = false;
        peer.DigestNs = sync.Options.DigestNs;
        peer.DigestAtNs = sync.Self < peer.Id ? sync.NowNs : sync.NowNs + (peer.DigestNs / 2);
    }

    /// <summary>Answers a peer, and asks it when it is time.</summary>
    internal static void Exchange(SyncState sync, SyncPeer peer)
    {
        if (peer.OwesDigest && TrySend(sync, peer, isAsking: false))
        {
            peer.OwesDigest = false;
        }

        if (peer.EqualAt == sync.Changes && !IsLifeWanted(sync, peer))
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

        if (sync.NowNs >= peer.DigestAtNs && TrySend(sync, peer, isAsking: true))
        {
            bool isStill = peer.AskedAt == sync.Changes;
            peer.DigestNs = isStill ? long.Min(2 * peer.DigestNs, sync.Options.DigestNsMax) : sync.Options.DigestNs;
            peer.DigestAtNs = sync.NowNs + WaitOf(sync, peer);
            peer.AskedAt = sync.Changes;
        }

        if (peer.DigestAtNs > sync.NowNs)
        {
            sync.Wake(peer.DigestAtNs);
        }
    }

    /// <summary>The peer is asked in this turn, unless that was done since the last change.</summary>
    internal static void AskSoon(SyncState sync, SyncPeer peer)
    {
        if (peer.AskedAt != sync.Changes || peer.DigestAtNs == long.MaxValue)
        {
            peer.DigestAtNs = sync.NowNs;
            sync.Wake(sync.NowNs);
        }
    }

    /// <summary>A peer tells what it has.</summary>
    internal static void OnDigest(SyncState sync, SyncPeer peer, ReadOnlySpan<byte> body)
    {
        var reader = new ByteReader(body);
        VersionVector theirs = sync.Scratch;
        if (!reader.TryByte(out byte asks) || asks > 1 || !reader.TryTake(16, out ReadOnlySpan<byte> digest)
            || !theirs.TryRead(ref reader) || !sync.TheirLives.TryRead(ref reader) || !reader.IsAtEnd)
        {
            sync.Counters.Malformed++;
            return;
        }

        peer.OwesDigest |= asks != 0;
        peer.HasSpoken = true;

        // Not joined: a replica that has lost its medium has less than it had.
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
            // It may have been equal once, and have lost its medium since.
            peer.EqualAt = ulong.MaxValue;
            Pulling.Consider(sync, peer);
        }
        else if (BinaryPrimitives.ReadUInt128LittleEndian(digest) == document.Store.Digest)
        {
            peer.EqualAt = sync.Changes;
        }
        else
        {
            sync.Counters.Unequal++;
            sync.Port.Differs(peer.Id);
            StateFetching.Repair(sync, peer);
        }
    }

    /// <summary>The peer has all that we have written, and nobody has said yet that it knows our life.</summary>
    private static bool IsLifeWanted(SyncState sync, SyncPeer peer)
    {
        DocumentState document = sync.Document;
        return document.IsOpen && document.Life != sync.KnownLife
            && peer.Known[document.Actor] == document.Vector[document.Actor];
    }

    /// <summary>Two have written under one number, and the peer has taken it from another one than we; or the other one
    /// writes as us.</summary>
    /// <param name="theirs">What the peer has.</param>
    private static bool IsForked(SyncState sync, SyncPeer peer, VersionVector theirs)
    {
        DocumentState document = sync.Document;
        int apart = document.FindApart(theirs, sync.TheirLives);
        peer.IsApart = apart != 0;

        // Only what is durable here ever left: who has more of ours has it from another writer.
        int forked = apart == 0 && document.IsCopied(theirs) ? document.Actor : apart;
        peer.IsForked = forked != 0;
        if (peer.IsForked)
        {
            sync.Port.Refused(RejectReason.Forked, forked, peer.Id);
            return true;
        }

        // It may not have heard of our present life yet.
        ulong known = sync.TheirLives.At(document.Actor, theirs[document.Actor]);
        sync.KnownLife = known != 0 && known == document.Life ? known : sync.KnownLife;
        return false;
    }

    private static long WaitOf(SyncState sync, SyncPeer peer) =>
        sync.Self < peer.Id ? peer.DigestNs : peer.DigestNs + (sync.Options.DigestNs / 2);

    private static bool TrySend(SyncState sync, SyncPeer peer, bool isAsking)
    {
        ByteBuffer body = sync.Body;
        body.Clear();
        DocumentState document = sync.Document;
        body.Byte(isAsking || IsLifeWanted(sync, peer) ? (byte)1 : (byte)0);
        BinaryPrimitives.WriteUInt128LittleEndian(body.Take(16), document.Store.Digest);
        document.Vector.Write(body);
        document.Lives.Write(body, document.Stable);
        return sync.TrySend(peer, SyncMessage.Digest);
    }
}
