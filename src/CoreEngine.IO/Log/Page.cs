using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>The result of validating a page or a batch. The names appear in messages.</summary>
internal enum PageFinding : byte
{
    /// <summary>Intact: the page tag, sector tags and checksum are correct.</summary>
    Sound,

    /// <summary>All zero, or left from the file's previous generation.</summary>
    Unwritten,

    /// <summary>The write did not complete: at least one sector is unwritten.</summary>
    Torn,

    /// <summary>Corrupt: every sector was written, but the checksum is wrong.</summary>
    Damaged,

    /// <summary>An intact page with the wrong LSN or salt.</summary>
    Misdirected,

    /// <summary>The disk returned a read error.</summary>
    Unreadable,

    /// <summary>Intact pages that form no valid batch, or a batch that does not follow its predecessor.</summary>
    Inconsistent,
}

/// <summary>
/// A 4 KiB page, which starts with the tag <c>u32 crc of the rest | u32 salt | u64 lsn | 16 B saved sector ends</c>.
/// </summary>
/// <remarks>
/// The last two bytes of each sector hold a sector tag derived from the salt and LSN (like the NTFS update sequence);
/// the displaced bytes are saved in the page tag. A sector that is all zero or has the previous generation's tag was
/// never written. This is how recovery distinguishes a torn write from corruption.
/// </remarks>
internal static class Page
{
    private const int SaltOffset = 4;
    private const int LsnOffset = 8;
    private const int EndsOffset = 16;
    private const int SectorTagBytes = 2;

    /// <summary>Adds the sector tags and page tag to a filled page, and returns its checksum.</summary>
    internal static uint Seal(Span<byte> page, in SegmentGeneration generation, ulong lsn)
    {
        Invariant.Holds(page.Length == LogFormat.PageBytes);
        Invariant.Holds(generation.Salt != 0);
        BinaryPrimitives.WriteUInt32LittleEndian(page[SaltOffset..], generation.Salt);
        BinaryPrimitives.WriteUInt64LittleEndian(page[LsnOffset..], lsn);
        ushort sectorTag = generation.SectorTagOf(lsn);
        for (int sector = 0; sector < LogFormat.SectorsPerPage; sector++)
        {
            Span<byte> end = page.Slice(SectorEnd(sector), SectorTagBytes);
            end.CopyTo(page[(EndsOffset + (sector * SectorTagBytes))..]);
            BinaryPrimitives.WriteUInt16LittleEndian(end, sectorTag);
        }

        uint checksum = Crc32C.Compute(page[SaltOffset..]);
        BinaryPrimitives.WriteUInt32LittleEndian(page, checksum);
        return checksum;
    }

    /// <summary>Validates a page that was read from the position of <paramref name="lsn"/>.</summary>
    internal static PageFinding Check(ReadOnlySpan<byte> page, in SegmentGeneration generation, ulong lsn)
    {
        if (page.IsEmpty)
        {
            return PageFinding.Unreadable;
        }

        Invariant.Holds(page.Length == LogFormat.PageBytes);

        // A shortcut for pages after the end of the log. A zero page never has a valid checksum.
        if (BinaryPrimitives.ReadUInt64LittleEndian(page) == 0 && IsZero(page))
        {
            return PageFinding.Unwritten;
        }

        if (Crc32C.Compute(page[SaltOffset..]) == ChecksumOf(page))
        {
            (uint salt, ulong at) = OriginOf(page);
            return salt == generation.Salt && at == lsn ? PageFinding.Sound
                : generation.IsStalePage(salt, at, lsn) ? PageFinding.Unwritten
                : PageFinding.Misdirected;
        }

        int unwritten = 0;
        ushort staleTag = generation.StaleTagOf(lsn);
        for (int sector = 0; sector < LogFormat.SectorsPerPage; sector++)
        {
            ushort sectorTag = BinaryPrimitives.ReadUInt16LittleEndian(page[SectorEnd(sector)..]);
            bool isZero = IsZero(page.Slice(sector * LogFormat.SectorBytes, LogFormat.SectorBytes));
            unwritten += isZero || (staleTag != 0 && sectorTag == staleTag) ? 1 : 0;
        }

        return unwritten switch
        {
            0 => PageFinding.Damaged,
            LogFormat.SectorsPerPage => PageFinding.Unwritten,
            _ => PageFinding.Torn,
        };
    }

    /// <summary>Validates a segment header page, using the salt in its own tag.</summary>
    internal static PageFinding CheckHeader(ReadOnlySpan<byte> page, ulong lsn, out uint salt)
    {
        salt = page.IsEmpty ? 0 : BinaryPrimitives.ReadUInt32LittleEndian(page[SaltOffset..]);
        return Check(page, new SegmentGeneration(salt), lsn);
    }

    /// <summary>
    /// Reads a file's generation from its first data page; false unless that is an intact stream page.
    /// </summary>
    internal static bool TryReadGeneration(ReadOnlySpan<byte> page, out PreviousGeneration use)
    {
        use = default;
        if (page.IsEmpty || IsZero(page) || Crc32C.Compute(page[SaltOffset..]) != ChecksumOf(page))
        {
            return false;
        }

        (uint salt, ulong lsn) = OriginOf(page);
        use = new PreviousGeneration(salt, lsn, (page[SectorEnd(0)] & 1) == 0);
        return salt != 0 && lsn > 0 && lsn % LogFormat.StreamBytes == 0;
    }

    /// <summary>The salt and LSN in the tag, not validated.</summary>
    internal static (uint Salt, ulong Lsn) OriginOf(ReadOnlySpan<byte> page) => (
        BinaryPrimitives.ReadUInt32LittleEndian(page[SaltOffset..]),
        BinaryPrimitives.ReadUInt64LittleEndian(page[LsnOffset..]));

    /// <summary>The stored checksum.</summary>
    internal static uint ChecksumOf(ReadOnlySpan<byte> page) => BinaryPrimitives.ReadUInt32LittleEndian(page);

    /// <summary>Copies an intact page's stream bytes and restores the bytes under the sector tags.</summary>
    /// <param name="target">At least <see cref="LogFormat.StreamBytes"/> bytes.</param>
    internal static void CopyStream(ReadOnlySpan<byte> page, Span<byte> target)
    {
        page[LogFormat.TagBytes..].CopyTo(target);
        for (int sector = 0; sector < LogFormat.SectorsPerPage; sector++)
        {
            page.Slice(EndsOffset + (sector * SectorTagBytes), SectorTagBytes)
                .CopyTo(target[(SectorEnd(sector) - LogFormat.TagBytes)..]);
        }
    }

    internal static bool IsZero(ReadOnlySpan<byte> bytes) => bytes.IndexOfAnyExcept((byte)0) < 0;

    private static int SectorEnd(int sector) => ((sector + 1) * LogFormat.SectorBytes) - SectorTagBytes;
}
