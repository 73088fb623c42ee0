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
    /// <summary>The segment file size, a multiple of 4 KiB. Used only to format; the superblock keeps it.</summary>
    internal long SegmentBytes { get; init; } = 64 * 1024 * 1024;

    /// <summary>The size limit of a new log's first segment, a multiple of 4 KiB. Used only to format.</summary>
    /// <remarks>A start waits for its zeroes, and it must last until the first spare is ready.</remarks>
    internal long FirstSegmentBytesMax { get; init; } = 16 * 1024 * 1024;

    /// <summary>The index of this log's shard.</summary>
    internal uint Shard { get; init; }

    /// <summary>The number of shards; fixed at formatting.</summary>
    internal uint Shards { get; init; } = 1;

    /// <summary>The feature bits that files already in the directory need. Used only to format.</summary>
    internal uint Features { get; init; }

    /// <summary>
    /// The batch size in stream bytes. A larger append gets its own batch, up to <see cref="Limits.BatchBytesMax"/>.
    /// </summary>
    internal int BatchBytes { get; init; } = 256 * 1024;

    /// <summary>While a write is in flight, the next batch waits until it has this many bytes or is full.</summary>
    internal int SubmitBytesMin { get; init; } = 64 * 1024;

    /// <summary>The upper bound for the adaptive limit on writes in flight (<see cref="WriteDepth"/>).</summary>
    internal int InFlightMax { get; init; } = SegmentedLog.InFlightLimit;

    /// <summary>The lower bound for that limit.</summary>
    internal int InFlightMin { get; init; } = 1;

    /// <summary>Spare segments to keep ready; recycling may add up to <see cref="SpareSegments.ReadyMax"/>.</summary>
    internal int SparesWanted { get; init; } = 2;

    /// <summary>The size of each write that zeroes a spare; a multiple of 4 KiB.</summary>
    internal int ZeroBytes { get; init; } = 64 * 1024;

    /// <summary>A cursor's read size, a multiple of 4 KiB. Sealed segments may need a whole block instead.</summary>
    internal int CursorBytes { get; init; } = 256 * 1024;

    /// <summary>Recovery's read size; a multiple of <see cref="CompressedBlock.Bytes"/>.</summary>
    internal int ScanBytes { get; init; } = 1024 * 1024;

    /// <summary>Sealed segments are compressed once this many durable bytes follow them.</summary>
    internal long UncompressedBytes { get; init; } = long.MaxValue;

    /// <summary>The rate limit of compression, in uncompressed bytes.</summary>
    internal long CompressionBytesPerSecond { get; init; } = 16 * 1024 * 1024;

    /// <summary>The LZ4 compressor. Replaced only if a run must not depend on the library's output.</summary>
    internal BlockCompressor Compressor { get; init; } = Lz4Block.Compress;

    /// <summary>The pool for batch and read buffers; null allocates from the system.</summary>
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
        Invariant.Holds(FirstSegmentBytesMax >= LogFormat.SegmentBytesMin);
        Invariant.Holds(FirstSegmentBytesMax % LogFormat.PageBytes == 0);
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
