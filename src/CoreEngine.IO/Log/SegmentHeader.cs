using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Identifies a replica's data directory; written once, at formatting.</summary>
/// <param name="Incarnation">Chosen at random, so a reformatted directory has a different one.</param>
internal readonly record struct LogIdentity(ClusterId Cluster, uint Replica, ulong Incarnation);

/// <summary>A segment's first page, stored twice: its identity and where its predecessor ends.</summary>
/// <remarks>Written only once the predecessor is durable. It voids any data after <see cref="PreviousEnd"/>.</remarks>
/// <param name="Sequence">One more than the predecessor's.</param>
/// <param name="BaseLsn">The LSN of the first batch; equals <see cref="PreviousEnd"/>.</param>
/// <param name="PreviousEnd">The LSN after the predecessor's last valid batch.</param>
/// <param name="PreviousBatch">That batch's LSN; zero if there is none.</param>
/// <param name="PreviousChecksum">That batch's checksum.</param>
/// <param name="SegmentBytes">The file size before any compression.</param>
/// <param name="IsCompressed">The file may hold <see cref="CompressedBlock"/>s.</param>
internal readonly record struct SegmentHeader(
    LogIdentity Identity,
    uint Shard,
    ulong Sequence,
    ulong BaseLsn,
    ulong PreviousEnd,
    ulong PreviousBatch,
    uint PreviousChecksum,
    long SegmentBytes,
    bool IsCompressed = false)
{
    private const ulong Magic = 0x31_54_4D_47_45_53_45_43;

    /// <summary>Fills and seals both header pages.</summary>
    internal void Write(Span<byte> pages, in SegmentGeneration generation)
    {
        Invariant.Holds(pages.Length == LogFormat.HeaderPages * LogFormat.PageBytes);
        Invariant.Holds(BaseLsn == PreviousEnd);
        pages.Clear();
        Span<byte> body = pages[LogFormat.TagBytes..];
        new FilePrefix(Magic, Shard, Identity).Write(body);
        BinaryPrimitives.WriteUInt32LittleEndian(body[FilePrefix.Bytes..], PreviousChecksum);
        BinaryPrimitives.WriteUInt64LittleEndian(body[64..], Sequence);
        BinaryPrimitives.WriteUInt64LittleEndian(body[72..], BaseLsn);
        BinaryPrimitives.WriteUInt64LittleEndian(body[80..], PreviousEnd);
        BinaryPrimitives.WriteUInt64LittleEndian(body[88..], PreviousBatch);
        BinaryPrimitives.WriteInt64LittleEndian(body[96..], SegmentBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(body[104..], generation.PreviousSalt);
        BinaryPrimitives.WriteUInt32LittleEndian(body[108..], generation.HasEvenTags ? 1u : 0u);
        BinaryPrimitives.WriteUInt64LittleEndian(body[112..], generation.Distance);
        BinaryPrimitives.WriteUInt32LittleEndian(body[120..], IsCompressed ? 1u : 0u);

        // Recycling zeroes the header pages, so they use the sector tags of a first generation.
        var own = new SegmentGeneration(generation.Salt);
        pages[..LogFormat.PageBytes].CopyTo(pages[LogFormat.PageBytes..]);
        _ = Page.Seal(pages[..LogFormat.PageBytes], own, LogFormat.HeaderLsn(Sequence));
        _ = Page.Seal(pages[LogFormat.PageBytes..], own, LogFormat.HeaderLsn(Sequence));
    }

    /// <summary>Parses an intact page; false, with a reason, if it is not a supported segment header.</summary>
    internal static bool TryRead(
        ReadOnlySpan<byte> page, out SegmentHeader header, out SegmentGeneration generation, out string reason)
    {
        Span<byte> body = stackalloc byte[124];
        page.Slice(LogFormat.TagBytes, body.Length).CopyTo(body);
        FilePrefix prefix = FilePrefix.Read(body, out reason);
        header = new SegmentHeader(
            prefix.Identity,
            prefix.Shard,
            BinaryPrimitives.ReadUInt64LittleEndian(body[64..]),
            BinaryPrimitives.ReadUInt64LittleEndian(body[72..]),
            BinaryPrimitives.ReadUInt64LittleEndian(body[80..]),
            BinaryPrimitives.ReadUInt64LittleEndian(body[88..]),
            BinaryPrimitives.ReadUInt32LittleEndian(body[FilePrefix.Bytes..]),
            BinaryPrimitives.ReadInt64LittleEndian(body[96..]),
            BinaryPrimitives.ReadUInt32LittleEndian(body[120..]) != 0);
        generation = new SegmentGeneration(
            Page.OriginOf(page).Salt,
            BinaryPrimitives.ReadUInt32LittleEndian(body[108..]) != 0,
            BinaryPrimitives.ReadUInt32LittleEndian(body[104..]),
            BinaryPrimitives.ReadUInt64LittleEndian(body[112..]));
        reason = prefix.Magic != Magic ? "it is not a segment of this log" : reason;
        return reason.Length == 0;
    }
}
