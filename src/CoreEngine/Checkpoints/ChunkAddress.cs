using System;
using System.Buffers.Binary;

namespace CoreEngine.Checkpoints;

/// <summary>Starts a chunk request and a chunk: the snapshot's index and an offset in the source's file.</summary>
internal readonly record struct ChunkAddress(ulong Index, long Offset)
{
    internal const int Bytes = 16;

    /// <summary>The chunks that a request asks for when it starts at a new offset, and the smallest window.</summary>
    internal const int Window = 8;

    /// <summary>The most chunks that are in flight or wait for the receiver's disk.</summary>
    internal const int WindowMax = 64;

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
