using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Wire;

/// <summary>Precedes a compressed command: <c>u32 bytes | u32 crc32c</c>, both of the uncompressed command.</summary>
/// <remarks>The checksum lets deduplication compare a compressed command with an uncompressed one.</remarks>
internal readonly record struct PackedHead(int Length, uint Checksum)
{
    internal const int Bytes = 8;

    /// <summary><see cref="RecordHeader.Codec"/> of a record whose command is one block of LZ4.</summary>
    internal const byte Codec = 1;

    internal void Write(Span<byte> target)
    {
        BinaryPrimitives.WriteInt32LittleEndian(target, Length);
        BinaryPrimitives.WriteUInt32LittleEndian(target[4..], Checksum);
    }

    /// <summary>Returns false if the payload is too short or the uncompressed length is impossible.</summary>
    internal static bool TryRead(ReadOnlySpan<byte> payload, out PackedHead head)
    {
        head = default;
        if (payload.Length <= Bytes)
        {
            return false;
        }

        head = new PackedHead(
            BinaryPrimitives.ReadInt32LittleEndian(payload), BinaryPrimitives.ReadUInt32LittleEndian(payload[4..]));
        return head.Length > payload.Length && head.Length <= Limits.EntryBytesMax;
    }
}
