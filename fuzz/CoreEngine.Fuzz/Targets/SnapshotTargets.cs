using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;

namespace CoreEngine.Fuzz.Targets;

/// <summary>Snapshots, from a medium or from another replica.</summary>
internal static class SnapshotTargets
{
    internal static IReadOnlyList<Target> List { get; } =
    [
        new("snapshot-manifest", Manifest, [ManifestBytes()], SealManifest),
        new("snapshot-chunk", Chunk, [ChunkBytes(40)], SealChunk),
        new("lz4", Lz4, [[8, 0, 0x40, 1, 2, 3, 4, 4, 0], [4, 0, 0x40, 1, 2, 3, 4]]),
    ];

    private static bool Manifest(ReadOnlySpan<byte> bytes) => SnapshotManifest.TryRead(bytes, out _);

    private static bool Chunk(ReadOnlySpan<byte> bytes) => SnapshotChunk.TryRead(bytes, out _, out _);

    /// <summary>How long the restored block is stands in the first two bytes.</summary>
    private static bool Lz4(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < 2)
        {
            return false;
        }

        byte[] raw = new byte[BinaryPrimitives.ReadUInt16LittleEndian(bytes)];
        return Lz4Block.TryRestore(bytes[2..], raw);
    }

    private static byte[] ManifestBytes()
    {
        byte[] bytes = new byte[SnapshotManifest.Bytes];
        new SnapshotManifest(5, 2, 9, default, 1, 1, 8192, 64, 64, 64, 3).Write(bytes);
        return bytes;
    }

    private static byte[] ChunkBytes(int length)
    {
        byte[] bytes = new byte[SnapshotChunk.HeaderBytes + length];
        _ = SnapshotChunk.Seal(bytes, SnapshotSection.Machine, SnapshotCodec.None, 1, length, length);
        return bytes;
    }

    private static void SealManifest(Span<byte> bytes)
    {
        if (bytes.Length >= SnapshotManifest.Bytes)
        {
            uint checksum = Crc32C.Compute(bytes[..SnapshotManifest.ChecksumOffset]);
            BinaryPrimitives.WriteUInt32LittleEndian(bytes[SnapshotManifest.ChecksumOffset..], checksum);
        }
    }

    private static void SealChunk(Span<byte> bytes)
    {
        if (SnapshotChunk.TryReadHeader(bytes, out SnapshotChunk chunk) && chunk.Size <= bytes.Length)
        {
            BinaryPrimitives.WriteUInt32LittleEndian(bytes[SnapshotChunk.ChecksumOffset..], 0);
            uint checksum = Crc32C.Compute(bytes[..(SnapshotChunk.HeaderBytes + chunk.Stored)]);
            BinaryPrimitives.WriteUInt32LittleEndian(bytes[SnapshotChunk.ChecksumOffset..], checksum);
        }
    }
}
