using System;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Compresses a block, as <see cref="Lz4Block.Compress"/> does.</summary>
/// <returns>Bytes written; 0 when they do not fit.</returns>
internal delegate int BlockCompressor(ReadOnlySpan<byte> raw, Span<byte> target);

/// <summary>How a log is laid out and written.</summary>
internal sealed record LogOptions
{
    /// <summary>
    /// Bytes of a segment's file; a multiple of 4 KiB. Taken at format, read from the superblock later.
    /// </summary>
    internal long SegmentBytes { get; init; } = 64 * 1024 * 1024;

    /// <summary>Number of this log among those of the directory.</summary>
    internal uint Shard { get; init; }

    /// <summary>So many logs the directory holds; kept in the superblock, and does not change.</summary>
    internal uint Shards { get; init; } = 1;

    /// <summary>
    /// Stream bytes of a batch; one record above it still gets a batch of its own, up to
    /// <see cref="Limits.BatchBytesMax"/>.
    /// </summary>
    internal int BatchBytes { get; init; } = 256 * 1024;

    /// <summary>
    /// With a write in flight another one starts only when so many bytes wait (small writes cut the load
    /// into crumbs).
    /// </summary>
    internal int SubmitBytesMin { get; init; } = 64 * 1024;

    /// <summary>Writes in flight at most; between the two as many as pay (<see cref="WriteDepth"/>).</summary>
    internal int InFlightMax { get; init; } = SegmentedLog.InFlightLimit;

    /// <summary>Writes that may be in flight whatever they pay.</summary>
    internal int InFlightMin { get; init; } = 1;

    /// <summary>Segments kept ready; of used files up to <see cref="SpareSegments.ReadyMax"/>.</summary>
    internal int SparesWanted { get; init; } = 2;

    /// <summary>Bytes of zeroes written at once to a segment that is made ready; a multiple of 4 KiB.</summary>
    internal int ZeroBytes { get; init; } = 64 * 1024;

    /// <summary>Bytes that a cursor reads at once, and of a sealed segment a block at least; a multiple of 4
    /// KiB.</summary>
    internal int CursorBytes { get; init; } = 256 * 1024;

    /// <summary>Bytes that opening reads at once, with the next ones under way; a multiple of a
    /// <see cref="CompressedBlock"/>.</summary>
    internal int ScanBytes { get; init; } = 1024 * 1024;

    /// <summary>The newest part of the log that stays as it was written: sealed segments before it are
    /// compressed.</summary>
    internal long UncompressedBytes { get; init; } = long.MaxValue;

    /// <summary>Bytes per second that are read to be compressed.</summary>
    internal long CompressionBytesPerSecond { get; init; } = 16 * 1024 * 1024;

    /// <summary>Makes LZ4 blocks. Another one than the library's only where a run must not depend on it.</summary>
    internal BlockCompressor Compressor { get; init; } = Lz4Block.Compress;

    /// <summary>Where the memory of batches, windows and cursors comes from; null: the system.</summary>
    internal SlabPool? Slabs { get; init; }

    /// <summary>Seed of the segments' salts: random in production, fixed in a simulation.</summary>
    internal ulong Seed { get; init; } = 1;

    /// <summary>Asserts the relations between the values.</summary>
    internal void Verify()
    {
        Invariant.Holds(Shard < Shards);
        Invariant.Holds(SegmentBytes >= LogFormat.SegmentBytesMin);
        Invariant.Holds(SegmentBytes % LogFormat.PageBytes == 0);
        Invariant.Holds(SegmentBytes <= int.MaxValue);
        Invariant.Holds(BatchBytes >= LogFormat.PageBytes);
        Invariant.Holds(BatchBytes <= Limits.BatchBytesMax);
        Invariant.Holds(SubmitBytesMin <= BatchBytes);
        Invariant.Holds(InFlightMin >= 1);
        Invariant.Holds(InFlightMin <= InFlightMax);
        Invariant.Holds(InFlightMax <= SegmentedLog.InFlightLimit);
        Invariant.Holds(SparesWanted is >= 1 and <= SpareSegments.ReadyMax);
        Invariant.Holds(ZeroBytes >= LogFormat.PageBytes);
        Invariant.Holds(ZeroBytes % LogFormat.PageBytes == 0);
        Invariant.Holds(CursorBytes >= LogFormat.PageBytes);
        Invariant.Holds(CursorBytes % LogFormat.PageBytes == 0);
        Invariant.Holds(ScanBytes >= CompressedBlock.Bytes);
        Invariant.Holds(ScanBytes % CompressedBlock.Bytes == 0);
        Invariant.Holds(UncompressedBytes >= 0);
        Invariant.Holds(CompressionBytesPerSecond > 0);
    }
}
