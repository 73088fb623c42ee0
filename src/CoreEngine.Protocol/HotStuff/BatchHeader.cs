using System;
using System.Buffers.Binary;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>An origin's signature over a batch of commands.</summary>
/// <remarks>
/// Layout: <c>u32 origin's member index | u32 body length | u64 sequence | body digest | signature</c>. A sequence is
/// the origin's boot count followed by a 40-bit counter that starts at 1, so a restart never reuses one.
/// </remarks>
internal readonly ref struct BatchHeader(ReadOnlySpan<byte> source)
{
    internal const int Bytes = 112;
    internal const int MaxBodyBytes = 260 * 1024;
    internal const int CounterBits = 40;

    public readonly ReadOnlySpan<byte> Encoded = source[..Bytes];

    internal int Origin => BinaryPrimitives.ReadInt32LittleEndian(Encoded);

    internal int Length => BinaryPrimitives.ReadInt32LittleEndian(Encoded[4..]);

    internal ulong Sequence => BinaryPrimitives.ReadUInt64LittleEndian(Encoded[8..]);

    internal Digest BodyDigest => Digest.Read(Encoded[16..]);

    internal SignedStatement Signed => new(Statement.ForBatch(Sequence, BodyDigest), Encoded[48..]);

    /// <summary>Signs a body as this replica and appends the header and the body.</summary>
    internal static void Write(ByteList target, Committee committee, ulong sequence, ReadOnlySpan<byte> body)
    {
        Digest digest = Digest.Of(body);
        SignedStatement signed = committee.Sign(SignatureDomain.Batch, Statement.ForBatch(sequence, digest));
        target.Append((uint)committee.Self | ((ulong)body.Length << 32));
        target.Append(sequence);
        digest.Write(target.Extend(Digest.Bytes));
        target.Append(signed.Signature);
        target.Append(body);
    }

    internal bool IsInRange(int members) =>
        Origin >= 0 && Origin < members && Length is >= 0 and <= MaxBodyBytes && Sequence <= long.MaxValue;

    /// <summary>Whether this is the origin's next batch, or the first of a later boot.</summary>
    internal bool Follows(ulong previous) =>
        Sequence > previous && (Sequence - previous == 1 || (Sequence & ((1UL << CounterBits) - 1)) == 1);
}
