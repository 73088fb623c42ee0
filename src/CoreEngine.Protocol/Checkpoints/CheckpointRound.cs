using System;
using System.Numerics;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Checkpoints;

/// <summary>One member's signature of a checkpoint.</summary>
/// <param name="StateDigest">For divergence checks only. It is too weak to certify anything, so it is not signed.
/// </param>
internal sealed record CheckpointVote(Checkpoint Checkpoint, ulong? StateDigest, byte[] Signed)
{
    internal static CheckpointVote Read(ref FieldReader reader) => new(
        Checkpoint.Read(ref reader), reader.Flag() ? reader.Number() : null, reader.Fixed(Signature.Bytes).ToArray());

    internal void Write(ByteBuffer target)
    {
        target.Raw(Checkpoint.ToBytes());
        target.Varint(StateDigest is null ? 0 : 1UL);
        if (StateDigest is { } digest)
        {
            target.Varint(digest);
        }

        target.Raw(Signed);
    }
}

/// <summary>Counts the votes for the checkpoint at one index.</summary>
internal sealed class CheckpointRound(SignerChain chain, KeyRing ring, Checkpoint own, TreeVersion version)
{
    private readonly CheckpointVote?[] _votes = new CheckpointVote?[ring.Count];

    /// <summary>The members that used their one attempt, which limits the signature checks a liar can cause.</summary>
    private ulong _attempted;

    /// <summary>The checkpoint according to this replica's log, without a snapshot.</summary>
    internal Checkpoint Own => own;

    internal TreeVersion Version => version;

    internal KeyRing Ring => ring;

    internal CheckpointCertificate? Certificate { get; private set; }

    /// <summary>A state digest that a quorum reported.</summary>
    internal ulong? AgreedDigest { get; private set; }

    /// <summary>The votes differ so much that the missing ones cannot make a quorum.</summary>
    internal bool IsSplit
    {
        get
        {
            int most = 0;
            foreach (CheckpointVote? vote in _votes)
            {
                most = int.Max(most, BitOperations.PopCount(Matching(other => other.Checkpoint == vote?.Checkpoint)));
            }

            return most + ring.Count - Votes < own.QuorumOf(ring);
        }
    }

    internal int Votes => BitOperations.PopCount(_attempted);

    internal static CheckpointRound Read(ref FieldReader reader, SignerChain chain, KeyRing ring)
    {
        var round = new CheckpointRound(
            chain, ring, Checkpoint.Read(ref reader), new TreeVersion(reader.Number(), reader.Digest()))
        {
            _attempted = reader.Number(),
        };
        for (int member = 0; member < ring.Count; member++)
        {
            if (reader.Flag())
            {
                round.Count(member, CheckpointVote.Read(ref reader));
            }
        }

        return round;
    }

    internal void Write(ByteBuffer target)
    {
        target.Raw(own.ToBytes());
        target.Varint(version.Leaves);
        version.Tail.Write(target.Take(Model.Digest.Bytes));
        target.Varint(_attempted);
        foreach (CheckpointVote? vote in _votes)
        {
            target.Varint(vote is null ? 0 : 1UL);
            vote?.Write(target);
        }
    }

    internal bool HasVoted(int member) => (_attempted & (1UL << member)) != 0;

    /// <summary>Counts a member's first vote. Returns false if its signature is invalid.</summary>
    internal bool Add(int member, CheckpointVote vote)
    {
        _attempted |= 1UL << member;
        bool isValid = ring.Verify(member, SignatureDomain.Checkpoint, vote.Checkpoint.ToBytes(), vote.Signed);
        if (isValid)
        {
            Count(member, vote);
        }

        return isValid;
    }

    private void Count(int member, CheckpointVote vote)
    {
        _votes[member] = vote;
        int quorum = own.QuorumOf(ring);
        ulong signers = Matching(other => other.Checkpoint == vote.Checkpoint);
        if (BitOperations.PopCount(signers) == quorum)
        {
            Certificate = new CheckpointCertificate(
                chain, vote.Checkpoint, SignatureSet.Collect(signers, index => _votes[index]!.Signed));
        }

        if (BitOperations.PopCount(Matching(other => other.StateDigest == vote.StateDigest)) == quorum)
        {
            AgreedDigest = vote.StateDigest;
        }
    }

    private ulong Matching(Predicate<CheckpointVote> matches)
    {
        ulong members = 0;
        for (int member = 0; member < _votes.Length; member++)
        {
            members |= _votes[member] is { } vote && matches(vote) ? 1UL << member : 0;
        }

        return members;
    }
}
