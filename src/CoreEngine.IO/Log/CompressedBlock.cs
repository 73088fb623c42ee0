using System;
using System.Buffers.Binary;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Sixteen pages of a sealed segment, compressed in place.</summary>
/// <remarks>
/// <c>u64 magic | u32 stored bytes | u32 zero | one LZ4 block</c>, at the first page's offset. The rest is a hole in
/// the file, so every block keeps its offset. The magic number identifies a block, so a reader of whole blocks need not
/// know whether the file is compressed. Only the pages have checksums. A file's first and last blocks are never
/// compressed, nor is a block that would not shrink by a page.
/// </remarks>
internal static class CompressedBlock
{
    internal const int Pages = 16;

    internal const int Bytes = Pages * LogFormat.PageBytes;

    private const ulong Magic = 0x31_4B_4C_42_34_5A_4C_43;
    private const int HeaderBytes = 16;

    /// <summary>Fills pages that cannot be decompressed, so that they read as corrupt, not as unwritten.</summary>
    private const byte Lost = 0xDB;

    /// <param name="target">One block long; undefined if the result is 0.</param>
    /// <returns>The bytes to write, in whole pages; 0 if the block should stay uncompressed.</returns>
    internal static int Compress(BlockCompressor compressor, ReadOnlySpan<byte> pages, Span<byte> target)
    {
        Invariant.Holds(pages.Length == Bytes);
        Span<byte> space = target[HeaderBytes..(Bytes - LogFormat.PageBytes)];
        int stored = compressor(pages, space);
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

    /// <summary>Decompresses in place every compressed block in a buffer.</summary>
    /// <param name="read">Pages that start at a block boundary or within the file's first block.</param>
    /// <param name="offset">Their file offset.</param>
    /// <param name="scratch">One block long; allocated on first use.</param>
    internal static void RestoreAll(Span<byte> read, long offset, ref byte[]? scratch)
    {
        int start = (int)((Bytes - (offset % Bytes)) % Bytes);
        for (; read.Length - start >= Bytes; start += Bytes)
        {
            Span<byte> block = read.Slice(start, Bytes);
            if (offset + start > 0 && IsCompressed(block))
            {
                scratch ??= new byte[Bytes];
                Restore(block, scratch);
            }
        }
    }

    /// <summary>Whether a compressed block starts at this page.</summary>
    internal static bool IsCompressed(ReadOnlySpan<byte> page) =>
        BinaryPrimitives.ReadUInt64LittleEndian(page) == Magic;

    private static void Restore(Span<byte> block, Span<byte> scratch)
    {
        int length = BinaryPrimitives.ReadInt32LittleEndian(block[8..]);
        bool isPlausible = length > 0 && length <= Bytes - HeaderBytes;
        Span<byte> stored = scratch[..(isPlausible ? length : 0)];
        block.Slice(HeaderBytes, stored.Length).CopyTo(stored);
        if (!Lz4Block.TryRestore(stored, block))
        {
            // Pages before the corruption may be intact; their checksums decide.
            block.Fill(Lost);
            _ = Lz4Block.TryRestore(stored, block);
        }
    }
}
