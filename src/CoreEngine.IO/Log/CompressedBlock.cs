using System;
using System.Buffers.Binary;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Sixteen pages of a sealed segment's file, compressed where they stand.</summary>
/// <remarks>
/// <c>u64 magic | u32 stored bytes | u32 zero | one LZ4 block</c>, at the place of the first page; what the pages took
/// beyond that is never written, so the file has a hole there and every page keeps its place. A block tells by itself
/// that it is one: whoever reads whole blocks need not know which file holds them. It has no checksum, for each of its
/// pages has one. The first block of a file, with the header pages, and the last one are never compressed, nor are
/// those that would not become a page shorter.
/// </remarks>
internal static class CompressedBlock
{
    internal const int Pages = 16;

    internal const int Bytes = Pages * LogFormat.PageBytes;

    private const ulong Magic = 0x31_4B_4C_42_34_5A_4C_43;
    private const int HeaderBytes = 16;

    /// <summary>Stands in the place of pages that cannot be restored, so that they show as damaged and not as never
    /// written.</summary>
    private const byte Lost = 0xDB;

    /// <summary>Compresses a whole block.</summary>
    /// <param name="compressor">Makes the LZ4 block.</param>
    /// <param name="target">As long as a block; holds anything when nothing is gained.</param>
    /// <returns>Bytes to be written at the block's place, whole pages; 0: it stays as it is.</returns>
    internal static int Compress(BlockCompressor compressor, ReadOnlySpan<byte> pages, Span<byte> target)
    {
        Invariant.Holds(pages.Length == Bytes);
        Span<byte> room = target[HeaderBytes..(Bytes - LogFormat.PageBytes)];
        int stored = compressor(pages, room);
        if (stored == 0)
        {
            return 0;
        }

        BinaryPrimitives.WriteUInt64LittleEndian(target, Magic);
        BinaryPrimitives.WriteInt32LittleEndian(target[8..], stored);
        BinaryPrimitives.WriteInt32LittleEndian(target[12..], 0);
        int written = (HeaderBytes + stored + LogFormat.PageBytes - 1) / LogFormat.PageBytes * LogFormat.PageBytes;
        target[(HeaderBytes + stored)..written].Clear();
        return written;
    }

    /// <summary>Puts the pages back into what was read of a file; blocks that are none stay as they are.</summary>
    /// <param name="read">Pages, from a block's first one or within the file's first block.</param>
    /// <param name="offset">Where in the file they stand.</param>
    /// <param name="scratch">As long as a block; made when it is needed first.</param>
    internal static void RestoreAll(Span<byte> read, long offset, ref byte[]? scratch)
    {
        int place = (int)((Bytes - (offset % Bytes)) % Bytes);
        for (; read.Length - place >= Bytes; place += Bytes)
        {
            Span<byte> block = read.Slice(place, Bytes);
            if (offset + place > 0 && IsOne(block))
            {
                scratch ??= new byte[Bytes];
                Restore(block, scratch);
            }
        }
    }

    /// <summary>A compressed block begins here.</summary>
    internal static bool IsOne(ReadOnlySpan<byte> page) => BinaryPrimitives.ReadUInt64LittleEndian(page) == Magic;

    private static void Restore(Span<byte> block, Span<byte> scratch)
    {
        int length = BinaryPrimitives.ReadInt32LittleEndian(block[8..]);
        bool isPlausible = length > 0 && length <= Bytes - HeaderBytes;
        Span<byte> stored = scratch[..(isPlausible ? length : 0)];
        block.Slice(HeaderBytes, stored.Length).CopyTo(stored);
        if (!Lz4Block.TryRestore(stored, block))
        {
            // Pages before the damaged place may be whole: their own checksums tell.
            block.Fill(Lost);
            _ = Lz4Block.TryRestore(stored, block);
        }
    }
}
