using System;
using System.Buffers.Binary;
using System.Numerics;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>The file that names a log's owner and its live segments. It holds four copies of one page.</summary>
/// <remarks>
/// A version is valid if two copies agree. An update makes copies 0 and 1 durable before it writes 2 and 3, so the disk
/// always has two intact copies of one version.
/// </remarks>
/// <param name="Version">Increases by one with each update.</param>
/// <param name="Shards">The number of shards that the directory was formatted for.</param>
/// <param name="SegmentBytes">The size of a full segment file.</param>
/// <param name="OldestSegment">Earlier segments were deleted, not lost.</param>
/// <param name="NewestSegment">A lower bound on the newest segment; updated after a new one starts.</param>
/// <param name="DurableLsn">Everything below was durable at the update.</param>
/// <param name="Features">The feature bits that a reader must support.</param>
internal readonly record struct Superblock(
    ulong Version,
    LogIdentity Identity,
    uint Shard,
    uint Shards,
    long SegmentBytes,
    ulong OldestSegment,
    ulong NewestSegment,
    ulong DurableLsn,
    uint Features = LogFormat.IncompatibleKnown)
{
    internal const int Copies = 4;
    internal const int CopiesNeeded = 2;
    internal const int FileBytes = Copies * LogFormat.PageBytes;

    private const ulong Magic = 0x31_52_45_50_55_53_45_43;
    private const uint Salt = 0x53504552;
    private const ulong CopyMark = 1UL << 62;

    /// <summary>Fills and seals all four pages.</summary>
    internal void Write(Span<byte> file)
    {
        Invariant.Holds(file.Length == FileBytes);
        file.Clear();
        for (int copy = 0; copy < Copies; copy++)
        {
            Span<byte> page = file.Slice(copy * LogFormat.PageBytes, LogFormat.PageBytes);
            Span<byte> body = page[LogFormat.TagBytes..];
            new FilePrefix(Magic, Shard, Identity, Features).Write(body);
            BinaryPrimitives.WriteUInt32LittleEndian(body[FilePrefix.Bytes..], Shards);
            BinaryPrimitives.WriteUInt64LittleEndian(body[64..], Version);
            BinaryPrimitives.WriteInt64LittleEndian(body[72..], SegmentBytes);
            BinaryPrimitives.WriteUInt64LittleEndian(body[80..], OldestSegment);
            BinaryPrimitives.WriteUInt64LittleEndian(body[88..], NewestSegment);
            BinaryPrimitives.WriteUInt64LittleEndian(body[96..], DurableLsn);
            SealCopy(page, copy);
        }
    }

    /// <summary>Adds valid tags and a checksum to a copy, without checking its contents.</summary>
    internal static void SealCopy(Span<byte> page, int copy) =>
        Page.Seal(page, new SegmentGeneration(Salt), CopyMark + (ulong)copy);

    /// <summary>Validates and parses one copy.</summary>
    /// <param name="reason">Set if the copy is intact but its format is unsupported.</param>
    internal static PageFinding ReadCopy(
        ReadOnlySpan<byte> page, int copy, out Superblock superblock, out string reason)
    {
        superblock = default;
        reason = string.Empty;
        PageFinding finding = Page.Check(page, new SegmentGeneration(Salt), CopyMark + (ulong)copy);
        if (finding != PageFinding.Sound)
        {
            return finding;
        }

        ReadOnlySpan<byte> body = page[LogFormat.TagBytes..];
        FilePrefix prefix = FilePrefix.Read(body, out string refused);
        if (prefix.Magic != Magic)
        {
            return PageFinding.Inconsistent;
        }

        reason = refused;
        superblock = new Superblock(
            BinaryPrimitives.ReadUInt64LittleEndian(body[64..]),
            prefix.Identity,
            prefix.Shard,
            BinaryPrimitives.ReadUInt32LittleEndian(body[FilePrefix.Bytes..]),
            BinaryPrimitives.ReadInt64LittleEndian(body[72..]),
            BinaryPrimitives.ReadUInt64LittleEndian(body[80..]),
            BinaryPrimitives.ReadUInt64LittleEndian(body[88..]),
            BinaryPrimitives.ReadUInt64LittleEndian(body[96..]),
            prefix.Features);
        return PageFinding.Sound;
    }

    /// <summary>Chooses the newest version on which two copies agree; false if there is none.</summary>
    /// <param name="agreeing">A bit mask of the copies with that version.</param>
    /// <param name="reason">Set if its format is unsupported.</param>
    internal static bool TryChoose(
        ReadOnlySpan<byte> file, out Superblock chosen, out uint agreeing, out string reason)
    {
        Invariant.Holds(file.Length == FileBytes);
        chosen = default;
        agreeing = 0;
        reason = string.Empty;
        for (int copy = 0; copy < Copies; copy++)
        {
            if (ReadAt(file, copy, out Superblock candidate, out string candidateReason) != PageFinding.Sound
                || (agreeing != 0 && candidate.Version <= chosen.Version))
            {
                continue;
            }

            uint same = 0;
            for (int other = 0; other < Copies; other++)
            {
                if (ReadAt(file, other, out Superblock also, out _) == PageFinding.Sound && also == candidate)
                {
                    same |= 1u << other;
                }
            }

            if (BitOperations.PopCount(same) >= CopiesNeeded)
            {
                chosen = candidate;
                agreeing = same;
                reason = candidateReason;
            }
        }

        return agreeing != 0;
    }

    private static PageFinding ReadAt(
        ReadOnlySpan<byte> file, int copy, out Superblock superblock, out string reason) =>
        ReadCopy(file.Slice(copy * LogFormat.PageBytes, LogFormat.PageBytes), copy, out superblock, out reason);
}
