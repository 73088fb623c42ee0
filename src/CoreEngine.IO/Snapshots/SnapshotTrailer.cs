using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.IO.Snapshots;

/// <summary>Describes optional bytes after a snapshot's last chunk, which stay on this replica.</summary>
/// <remarks><c>u32 length | u32 crc</c> follow the manifest in the first page. Older builds write zeroes there and
/// ignore both them and the trailer. It is not transferred, signed or backed up.</remarks>
internal readonly record struct SnapshotTrailer(int Length, uint Checksum)
{
    private const int BytesMax = 16 * 1024 * 1024;

    /// <summary>A length that is out of range reads as no trailer.</summary>
    internal static SnapshotTrailer Read(ReadOnlySpan<byte> firstPage)
    {
        ReadOnlySpan<byte> fields = firstPage[SnapshotManifest.Bytes..];
        return fields.Length >= 8 && BinaryPrimitives.ReadInt32LittleEndian(fields) is > 0 and <= BytesMax and var bytes
            ? new SnapshotTrailer(bytes, BinaryPrimitives.ReadUInt32LittleEndian(fields[4..]))
            : default;
    }

    internal static void Write(Span<byte> firstPage, ReadOnlySpan<byte> trailer)
    {
        Invariant.Holds(trailer.Length <= BytesMax);
        Span<byte> fields = firstPage[SnapshotManifest.Bytes..];
        BinaryPrimitives.WriteInt32LittleEndian(fields, trailer.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(fields[4..], trailer.IsEmpty ? 0 : Crc32C.Compute(trailer));
    }
}
