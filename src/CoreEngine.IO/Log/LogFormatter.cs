using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Creates log files under a temporary name: write, fsync, rename, fsync the directory.</summary>
/// <remarks>The superblock comes last, because it marks the directory as formatted.</remarks>
internal sealed class LogFormatter(IIoRing ring, LogOptions options)
{
    private readonly BlockingIo _io = new(ring);

    internal LogOpenResult Format(in LogIdentity identity)
    {
        options.Verify();
        Invariant.Holds(identity.Replica != 0);
        Invariant.Holds(identity.Incarnation != 0);
        if (FindTrace(ring.ListFiles()) is { } trace)
        {
            return new LogOpenResult(
                LogOpenStatus.AlreadyFormatted,
                $"The directory already contains a log ({trace}). Format another directory, or move this one away.");
        }

        long firstBytes = long.Min(options.SegmentBytes, options.FirstSegmentBytesMax);
        uint features = options.Features | (firstBytes < options.SegmentBytes ? LogFormat.ReclaimedSpace : 0);
        var superblock = new Superblock(
            1,
            identity,
            options.Shard,
            options.Shards,
            options.SegmentBytes,
            LogFormat.FirstSegment,
            LogFormat.FirstSegment,
            LogFormat.FirstLsn,
            LogFormat.IncompatibleKnown | features);
        int result = CreateSegment(LogFormat.FirstSegment, firstBytes, out int file);
        if (result >= 0)
        {
            var header = new SegmentHeader(
                identity,
                options.Shard,
                LogFormat.FirstSegment,
                LogFormat.FirstLsn,
                LogFormat.FirstLsn,
                0,
                0,
                firstBytes);
            var generation = new SegmentGeneration(SaltFrom(new Prng(options.Seed)));
            result = WriteHeader(file, in header, in generation);
            _ = _io.Run(new IoOp(IoKind.Close, IoFlags.None, file, 0, 0, 0));
        }

        result = result < 0 ? result : CreateSuperblock(in superblock);
        return result < 0
            ? new LogOpenResult(
                LogOpenStatus.IoFailed,
                $"The directory cannot be formatted ({Errno.Text(-result)}): {ring.Description}.")
            : new LogOpenResult(LogOpenStatus.Formatted, "Formatted.") { Identity = identity };
    }

    /// <summary>Creates a zeroed segment and leaves it open for direct writes. Blocking.</summary>
    /// <returns>Zero or more, or a negative errno.</returns>
    internal int CreateSegment(ulong sequence, long bytes, out int file)
    {
        file = _io.Run(new IoOp(
            IoKind.Open, IoFlags.Create | IoFlags.Direct, 0, 0, 0, 0, LogFormat.SegmentTemporary));
        if (file < 0)
        {
            return file;
        }

        string name = LogFormat.SegmentName(sequence);
        int result = RunAll(
            new IoOp(IoKind.Zero, IoFlags.None, file, 0, 0, (int)bytes),
            new IoOp(IoKind.Sync, IoFlags.None, file, 0, 0, 0),
            new IoOp(IoKind.Rename, IoFlags.None, 0, 0, 0, 0, LogFormat.SegmentTemporary, name),
            new IoOp(IoKind.SyncDirectory, IoFlags.None, 0, 0, 0, 0));
        if (result < 0)
        {
            _ = _io.Run(new IoOp(IoKind.Close, IoFlags.None, file, 0, 0, 0));
            _ = _io.Run(new IoOp(IoKind.Delete, IoFlags.None, 0, 0, 0, 0, LogFormat.SegmentTemporary));
        }

        return result;
    }

    /// <summary>Writes a segment's header pages durably.</summary>
    internal int WriteHeader(int file, in SegmentHeader header, in SegmentGeneration generation)
    {
        using var slab = new AlignedSlab(LogFormat.HeaderPages * LogFormat.PageBytes);
        header.Write(slab.GetSpan(), in generation);
        int result = _io.Run(new IoOp(IoKind.Write, IoFlags.Durable, file, 0, slab.Address, slab.Length));
        result = result >= 0 && result != slab.Length ? -Errno.Io : result;
        return result;
    }

    /// <summary>Draws a nonzero salt.</summary>
    internal static uint SaltFrom(Prng salts)
    {
        uint salt = (uint)(salts.Next() >> 32);
        return salt == 0 ? 1 : salt;
    }

    private static string? FindTrace(IReadOnlyList<string> files) =>
        files.FirstOrDefault(static name => name == LogFormat.SuperblockFile || LogFormat.TryParseSegment(name, out _));

    private int CreateSuperblock(in Superblock superblock)
    {
        int file = _io.Run(new IoOp(
            IoKind.Open, IoFlags.Create | IoFlags.Direct, 0, 0, 0, 0, LogFormat.SuperblockTemporary));
        if (file < 0)
        {
            return file;
        }

        using var slab = new AlignedSlab(Superblock.FileBytes);
        superblock.Write(slab.GetSpan());
        int result = RunAll(
            new IoOp(IoKind.Write, IoFlags.Durable, file, 0, slab.Address, slab.Length),
            new IoOp(IoKind.Sync, IoFlags.None, file, 0, 0, 0),
            new IoOp(IoKind.Close, IoFlags.None, file, 0, 0, 0),
            new IoOp(IoKind.Rename, IoFlags.None, 0, 0, 0, 0, LogFormat.SuperblockTemporary, LogFormat.SuperblockFile),
            new IoOp(IoKind.SyncDirectory, IoFlags.None, 0, 0, 0, 0));
        return result;
    }

    private int RunAll(params ReadOnlySpan<IoOp> ops)
    {
        foreach (IoOp op in ops)
        {
            int result = _io.Run(in op);
            if (result < 0)
            {
                return result;
            }

            if (op.Kind is IoKind.Write or IoKind.Zero && result != op.Length)
            {
                return -Errno.Io;
            }
        }

        return 0;
    }
}
