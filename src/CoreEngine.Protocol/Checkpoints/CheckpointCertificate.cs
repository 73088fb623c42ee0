using System;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Checkpoints;

/// <summary>A checkpoint with everything needed to verify it from an earlier membership's keys.</summary>
internal sealed record CheckpointCertificate(SignerChain Chain, Checkpoint Checkpoint, SignatureSet Votes)
{
    internal static CheckpointCertificate Read(ref FieldReader reader) =>
        new(SignerChain.Read(ref reader), Checkpoint.Read(ref reader), SignatureSet.Read(ref reader));

    internal static CheckpointCertificate? Read(ReadOnlySpan<byte> source)
    {
        var reader = new FieldReader(source);
        CheckpointCertificate certificate = Read(ref reader);
        return reader.IsComplete ? certificate : null;
    }

    internal byte[] ToBytes()
    {
        var target = new ByteBuffer();
        Chain.Write(target);
        target.Raw(Checkpoint.ToBytes());
        Votes.Write(target);
        return target.Written.ToArray();
    }

    /// <summary>Returns the exact bytes that the threshold signature covers.</summary>
    internal byte[] ThresholdMessage()
    {
        byte[] payload = Checkpoint.ToBytes();
        byte[] message = new byte[SigningScope.PrefixBytes + payload.Length];
        Chain.Scope.Encode(SignatureDomain.ThresholdCheckpoint, payload, message);
        return message;
    }

    /// <summary>Returns the membership that signed, or null with the reason. The caller checks the scope.</summary>
    internal KeyRing? Verify(KeyRing trusted, out string? error)
    {
        if (Chain.Verify(trusted, Checkpoint.IsByzantine, out error) is not [.., KeyRing ring])
        {
            return null;
        }

        int quorum = Checkpoint.QuorumOf(ring);
        if (!ring.VerifyAll(Votes.Signers, quorum, SignatureDomain.Checkpoint, Checkpoint.ToBytes(), Votes.Signatures))
        {
            error = $"The checkpoint lacks valid signatures from {quorum} of the {ring.Count} members.";
            return null;
        }

        return ring;
    }
}
