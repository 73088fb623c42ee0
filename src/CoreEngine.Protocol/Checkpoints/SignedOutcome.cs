using System;
using System.Buffers.Binary;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Checkpoints;

/// <summary>A command's encoded outcome, and the signatures of the members that had the same one.</summary>
internal sealed record SignedOutcome(byte[] Outcome, SignatureSet Votes)
{
    /// <summary>A reply and the four numbers before it.</summary>
    private const int BytesMax = Limits.ReplyBytesMax + (4 * Varint.BytesMax);

    /// <summary>Returns the bytes that members sign. A checkpoint of the same signers says which command is at the
    /// index.</summary>
    /// <param name="command">For a private proof, which has no path to the checkpoint: the hash of its leaf.</param>
    internal static byte[] Statement(ulong index, ReadOnlySpan<byte> outcome, Digest? command = null)
    {
        byte[] payload = new byte[sizeof(ulong) + ((command is null ? 1 : 2) * Digest.Bytes)];
        command?.Write(payload.AsSpan(^Digest.Bytes..));
        BinaryPrimitives.WriteUInt64LittleEndian(payload, index);
        Digest.Of(outcome).Write(payload.AsSpan(sizeof(ulong)));
        return payload;
    }

    internal static SignedOutcome Read(ref FieldReader reader) =>
        new(reader.Bytes(BytesMax).ToArray(), SignatureSet.Read(ref reader));

    internal void Write(ByteBuffer target)
    {
        target.Bytes(Outcome);
        Votes.Write(target);
    }
}
