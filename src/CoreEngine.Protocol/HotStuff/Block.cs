using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>An encoded block.</summary>
/// <remarks>
/// Layout: <c>u64 height | u64 term | i64 timestamp | parent ID | u64 batch count | batch headers | batch bodies</c>.
/// The ID is the digest of the head, which is everything before the bodies, so each body is hashed only once.
/// </remarks>
internal readonly ref struct Block(ReadOnlySpan<byte> encoded)
{
    internal const int HeaderBytes = 64;
    internal const int MaxBytes = 480 * 1024;
    internal const int MaxBatches = 128;

    private const int CountOffset = 56;

    public readonly ReadOnlySpan<byte> Encoded = encoded;

    internal ulong Height => BinaryPrimitives.ReadUInt64LittleEndian(Encoded);

    /// <summary>The term in which the block was first proposed.</summary>
    internal ulong Term => BinaryPrimitives.ReadUInt64LittleEndian(Encoded[8..]);

    internal long TimestampNs => BinaryPrimitives.ReadInt64LittleEndian(Encoded[16..]);

    internal Digest ParentId => Digest.Read(Encoded[24..]);

    internal int BatchCount => BinaryPrimitives.ReadInt32LittleEndian(Encoded[CountOffset..]);

    internal int HeadBytes => HeaderBytes + (BatchCount * BatchHeader.Bytes);

    internal BatchHeader this[int index] => new(Encoded[(HeaderBytes + (index * BatchHeader.Bytes))..]);

    internal static void WriteHeader(
        ByteList target, ulong height, ulong term, long timestampNs, in Digest parentId, int batchCount)
    {
        target.Append(height);
        target.Append(term);
        target.Append((ulong)timestampNs);
        parentId.Write(target.Extend(Digest.Bytes));
        target.Append((ulong)batchCount);
    }

    internal Digest ComputeId() => Digest.Of(Encoded[..HeadBytes]);

    /// <summary>Checks all counts and lengths. The other members require this to hold.</summary>
    internal bool IsWellFormed(int members)
    {
        if (Encoded.Length is < HeaderBytes or > MaxBytes
            || BinaryPrimitives.ReadUInt64LittleEndian(Encoded[CountOffset..]) > MaxBatches
            || Encoded.Length < HeadBytes || Height > long.MaxValue || TimestampNs < 0)
        {
            return false;
        }

        int length = HeadBytes;
        for (int i = 0; i < BatchCount; i++)
        {
            if (!this[i].IsInRange(members))
            {
                return false;
            }

            length += this[i].Length;
        }

        return length == Encoded.Length;
    }

    internal bool BodiesMatchHead()
    {
        for (int i = 0, offset = HeadBytes; i < BatchCount; offset += this[i++].Length)
        {
            if (Digest.Of(Encoded.Slice(offset, this[i].Length)) != this[i].BodyDigest)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Updates each origin's last sequence.</summary>
    internal void Advance(Span<ulong> sequences)
    {
        for (int i = 0; i < BatchCount; i++)
        {
            sequences[this[i].Origin] = this[i].Sequence;
        }
    }
}
