using System;
using System.Globalization;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Sizes and names of the on-disk format, version 1 (little endian, 8-byte aligned).</summary>
/// <remarks>
/// The log is one byte stream, addressed by LSN and divided into pages of <see cref="StreamBytes"/>. A segment holds
/// two header pages and then consecutive pages. A batch consists of whole pages in one segment.
/// </remarks>
internal static class LogFormat
{
    internal const ushort Version = 1;
    internal const int PageBytes = AlignedSlab.Alignment;
    internal const int SectorBytes = 512;
    internal const int SectorsPerPage = PageBytes / SectorBytes;

    /// <summary>The size of the tag at the start of each <see cref="Page"/>.</summary>
    internal const int TagBytes = 32;

    /// <summary>Bytes of the stream that a page holds.</summary>
    internal const int StreamBytes = PageBytes - TagBytes;

    /// <summary>A segment's header is one page, stored twice.</summary>
    internal const int HeaderPages = 2;

    /// <summary>The LSN of the first batch; LSN zero means none.</summary>
    internal const ulong FirstLsn = StreamBytes;

    internal const ulong FirstSegment = 1;

    internal const int BatchPagesMax = Limits.BatchBytesMax / PageBytes;

    /// <summary>The most runs in one batch.</summary>
    internal const int RunsMax = 512;

    /// <summary>Smallest segment: every legal batch fits into an empty one.</summary>
    internal const long SegmentBytesMin = 1024 * 1024;

    internal const string SuperblockFile = "superblock";
    internal const string SuperblockTemporary = "superblock.tmp";
    internal const string SegmentTemporary = "segment.tmp";
    internal const string CompressionTemporary = "compressed.tmp";

    /// <summary>Segment files may be recycled, so stale pages may follow the end of the log.</summary>
    internal const uint RecycledSegments = 1;

    /// <summary>Small entries may be stored in an <see cref="EntryPack"/>.</summary>
    internal const uint PackedEntries = 2;

    /// <summary>Segments may hold <see cref="CompressedBlock"/>s.</summary>
    internal const uint CompressedSegments = 4;

    /// <summary>The feature bits that this build sets in every directory that it opens.</summary>
    internal const uint IncompatibleKnown = RecycledSegments | PackedEntries | CompressedSegments;

    /// <summary>
    /// The log may hold relocated entries (<see cref="EntryRelocation"/>) or short segments. Set in the superblock on
    /// first use, so that older builds can open the directory until then.
    /// </summary>
    internal const uint ReclaimedSpace = 8;

    /// <summary>The log may hold document commands that older builds would replay wrongly. Set in the superblock
    /// when a document opens.</summary>
    internal const uint TimedDocuments = 16;

    /// <summary>The log holds a HotStuff group. Set in the superblock when the first one opens.</summary>
    internal const uint HotStuffGroups = 32;

    /// <summary>The log may hold a tombstone. An older build would reopen that group without its votes.</summary>
    internal const uint DeletedGroups = 256;

    /// <summary>
    /// A snapshot may have a release section or over 512 MiB of sessions. An older build would take it for corrupt,
    /// record a state loss and discard the entries after it.
    /// </summary>
    internal const uint ExtendedSnapshots = 512;

    /// <summary>The log may hold document commands with two prefix bytes, which 0.2.0 would skip as malformed. Set in
    /// the superblock when a document opens.</summary>
    internal const uint RevisedDocuments = 1024;

    /// <summary>A HotStuff group's log may start a new chain of signers, which 0.2.0 would ignore.</summary>
    internal const uint RestartedSigners = 16384;

    /// <summary>0.6.0 would replay a group's commands differently: it has a SQLite database, or uses HotStuff and has a
    /// secret.</summary>
    internal const uint RevisedCommands = 65536;

    /// <summary>Entries may be stored as <see cref="BlockReferences"/>. Durable before the first one is.</summary>
    internal const uint ReferringEntries = 4096;

    /// <summary>The features that are marked only once they are used.</summary>
    internal const uint IncompatibleOnUse =
        ReclaimedSpace | TimedDocuments | HotStuffGroups | DeletedGroups | ExtendedSnapshots | RevisedDocuments
        | RestartedSigners | ReferringEntries | RevisedCommands;

    private const string SegmentPrefix = "seg-";

    /// <summary>Set in a header page's tag, so that it cannot be mistaken for a stream page.</summary>
    private const ulong HeaderMark = 1UL << 63;

    /// <summary>The features that must be durable before a snapshot gets its final name.</summary>
    internal static uint FeaturesOfSnapshot(bool hasReleases, long sessionsBytes) =>
        hasReleases || sessionsBytes > 512 * 1024 * 1024 ? ExtendedSnapshots : 0;

    /// <summary>The LSN field in the tag of a segment's header pages.</summary>
    internal static ulong HeaderLsn(ulong segment) => HeaderMark | segment;

    internal static string SegmentName(ulong segment) =>
        string.Create(CultureInfo.InvariantCulture, $"{SegmentPrefix}{segment:x16}");

    internal static bool TryParseSegment(string name, out ulong segment)
    {
        segment = 0;
        return name.Length == SegmentPrefix.Length + 16
            && name.StartsWith(SegmentPrefix, StringComparison.Ordinal)
            && ulong.TryParse(
                name.AsSpan(SegmentPrefix.Length),
                NumberStyles.AllowHexSpecifier,
                CultureInfo.InvariantCulture,
                out segment);
    }

    /// <summary>The offset of a page in its segment file.</summary>
    internal static long FileOffset(ulong baseLsn, ulong lsn)
    {
        Invariant.Holds(lsn >= baseLsn);
        Invariant.Holds((lsn - baseLsn) % StreamBytes == 0);
        return ((long)((lsn - baseLsn) / StreamBytes) + HeaderPages) * PageBytes;
    }

    internal static int PagesFor(int streamBytes) => (streamBytes + StreamBytes - 1) / StreamBytes;
}
