using System;
using System.Numerics;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Checkpoints;

/// <summary>The digest and size of a snapshot's uncompressed chunks.</summary>
internal readonly record struct SnapshotSummary(Digest Root, ulong Bytes, uint Chunks)
{
    /// <summary>Returns the summary after one more chunk.</summary>
    internal SnapshotSummary Add(byte section, ReadOnlySpan<byte> raw)
    {
        Span<byte> link = stackalloc byte[1 + (2 * Digest.Bytes)];
        link[0] = section;
        Root.Write(link[1..]);
        Digest.Of(raw).Write(link[(1 + Digest.Bytes)..]);
        return new SnapshotSummary(Digest.Of(link), Bytes + (ulong)raw.Length, Chunks + 1);
    }
}

/// <summary>The statement that members sign: the log up to an index has this Merkle root.</summary>
/// <param name="Snapshot">Default unless the checkpoint also certifies a snapshot at its index.</param>
internal readonly record struct Checkpoint(
    bool IsByzantine, ulong Index, ulong Term, ulong Stamp, Digest History, SnapshotSummary Snapshot = default)
{
    internal static Checkpoint Read(ref FieldReader reader)
    {
        var checkpoint = new Checkpoint(
            reader.Flag(), reader.Number(long.MaxValue), reader.Number(), reader.Number(), reader.Digest());
        uint chunks = (uint)reader.Number(int.MaxValue);
        return chunks == 0
            ? checkpoint
            : checkpoint with { Snapshot = new SnapshotSummary(reader.Digest(), reader.Number(long.MaxValue), chunks) };
    }

    internal byte[] ToBytes()
    {
        var target = new ByteBuffer();
        target.Varint(IsByzantine ? 1UL : 0);
        target.Varint(Index);
        target.Varint(Term);
        target.Varint(Stamp);
        History.Write(target.Take(Digest.Bytes));
        target.Varint(Snapshot.Chunks);
        if (Snapshot.Chunks != 0)
        {
            Snapshot.Root.Write(target.Take(Digest.Bytes));
            target.Varint(Snapshot.Bytes);
        }

        return target.Written.ToArray();
    }

    internal int QuorumOf(KeyRing ring) => QuorumOf(ring, IsByzantine);

    internal static int QuorumOf(KeyRing ring, bool isByzantine) => isByzantine ? ring.Quorum : (ring.Count / 2) + 1;
}

/// <summary>A bitmap of member indexes and their signatures in bit order.</summary>
internal sealed record SignatureSet(ulong Signers, byte[] Signatures)
{
    internal static SignatureSet Collect(ulong signers, Func<int, byte[]> signatureOf)
    {
        var signatures = new ByteBuffer();
        for (ulong left = signers; left != 0; left &= left - 1)
        {
            signatures.Raw(signatureOf(BitOperations.TrailingZeroCount(left)));
        }

        return new SignatureSet(signers, signatures.Written.ToArray());
    }

    internal static SignatureSet Read(ref FieldReader reader)
    {
        ulong signers = reader.Number();
        return new SignatureSet(signers, reader.Fixed(BitOperations.PopCount(signers) * Signature.Bytes).ToArray());
    }

    internal void Write(ByteBuffer target)
    {
        target.Varint(Signers);
        target.Raw(Signatures);
    }
}
