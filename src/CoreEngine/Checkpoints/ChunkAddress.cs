using System;
using System.Buffers.Binary;

namespace CoreEngine.Checkpoints;

/// <summary>Starts a chunk request and a chunk: the snapshot's index and an offset in the source's file.</summary>
internal readonly record struct ChunkAddress(ulong Index, long Offset)
{
    internal const int Bytes = 16;

    /// <summary>The number of chunks that one request asks for.</summary>
    internal const int Window = 8;

    internal static ChunkAddress? Read(ReadOnlySpan<byte> source) => source.Length < Bytes
        ? null
        : new(BinaryPrimitives.ReadUInt64LittleEndian(source), BinaryPrimitives.ReadInt64LittleEndian(source[8..]));

    internal byte[] ToBytes()
    {
        byte[] bytes = new byte[Bytes];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, Index);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(8), Offset);
        return bytes;
    }
}
