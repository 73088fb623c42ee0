using System;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Checkpoints;

internal enum CheckpointAction : byte
{
    /// <summary>Starts a checkpoint at this entry, unless one is still collecting votes.</summary>
    Request = 1,

    /// <summary>The member is ready for a snapshot. It is taken once a quorum is.</summary>
    SnapshotRequest = 2,

    Vote = 3,
    Endorse = 4,

    /// <summary>Raft only: a replica's public key.</summary>
    Announce = 5,

    /// <summary>See <see cref="SignerSet.Replace"/>. With HotStuff it is a member's vote and has no body.</summary>
    ReplaceSigners = 6,

    /// <summary>Raft only: restarts the history here, for a replica whose snapshot was taken without keys.</summary>
    Reset = 7,
}

/// <summary>Encodes the payloads that <see cref="CheckpointLedger"/> reads.</summary>
internal static class CheckpointEntries
{
    /// <param name="basis">The round index or signer epoch that the sender saw. Outdated entries are ignored.</param>
    internal static byte[] Encode(CheckpointAction action, uint replica, ulong basis, ReadOnlySpan<byte> body = default)
    {
        var target = new ByteBuffer();
        target.Varint((ulong)action);
        target.Varint(replica);
        target.Varint(basis);
        target.Bytes(body);
        return target.Written.ToArray();
    }

    internal static byte[] Vote(uint replica, ISigner signer, KeyRing ring, in Checkpoint checkpoint, ulong? digest)
    {
        var vote = new CheckpointVote(checkpoint, digest, new byte[Signature.Bytes]);
        ring.Sign(signer, SignatureDomain.Checkpoint, checkpoint.ToBytes(), vote.Signed);
        var body = new ByteBuffer();
        vote.Write(body);
        return Encode(CheckpointAction.Vote, replica, checkpoint.Index, body.Written);
    }

    internal static byte[] Endorse(uint replica, ISigner signer, KeyRing ring, KeyRing next, bool isByzantine)
    {
        byte[] body = new byte[Signature.Bytes + next.EncodedBytes];
        ring.Sign(signer, SignatureDomain.Handover, SignerChain.Endorsement(next.Digest, isByzantine), body);
        next.Write(body.AsSpan(Signature.Bytes));
        return Encode(CheckpointAction.Endorse, replica, ring.Epoch, body);
    }

    internal static byte[] Announce(MemberKey key)
    {
        Span<byte> body = stackalloc byte[MemberKey.Bytes];
        key.Write(body);
        return Encode(CheckpointAction.Announce, key.Replica, 0, body);
    }
}
