// Goal: old segments take less of the disk and hold what they held. Method: a log of compressible entries on a disk in
// memory; power cuts, trimming and faults at every single operation of the copying; bits flipped in compressed blocks.
// The oracle is the list of the entries.
using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.IO.Tests.Log;

public class SegmentCompressionTests
{
    [Fact]
    public void Io_OldSegments_TakeLessAndReadAsBefore()
    {
        var run = new Run();
        SegmentedLog log = run.Open();
        run.Fill(log, segments: 5);
        run.Compress(log);
        Assert.Equal(5UL, log.Compression.Segments);
        Assert.DoesNotContain(log.Segments.All[..5].ToArray(), static segment => segment.IsRecyclable);
        Assert.True(log.Segments.Newest.IsRecyclable);
        for (ulong segment = 1; segment <= 5; segment++)
        {
            Assert.InRange(run.PagesOf(segment), 16 + 1, 256 / 2);
        }

        run.CheckCursor(log, run.Ring, 1);
        run.CheckCursor(log, run.Ring, 77);
        MemoryIoRing after = run.Ring.Copy();
        run.Check(after, "opened again");
        using var text = new StringWriter();
        Assert.True(LogInspector.Dump(run.Ring.Copy(), text).IsIntact);
        Assert.Contains(", compressed", text.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Io_SegmentsThatGainNothing_StayAsTheyAre()
    {
        var run = new Run { IsRandom = true };
        SegmentedLog log = run.Open();
        run.Fill(log, segments: 3);
        run.Compress(log);
        Assert.Equal(0UL, log.Compression.Segments);
        Assert.True(log.Segments.Oldest.IsRecyclable);
        Assert.DoesNotContain(LogFormat.CompressionTemporary, run.Ring.ListFiles());
        run.Check(run.Ring.Copy(), "nothing gained");
    }

    [Fact]
    public void Io_NewestPart_StaysAsItWasWritten()
    {
        var run = new Run();
        SegmentedLog log = run.Open(LogHarness.Options with { UncompressedBytes = 2 * 1024 * 1024 });
        run.Fill(log, segments: 5);
        run.Compress(log);
        Assert.InRange(log.Compression.Segments, 2UL, 3UL);
        Assert.False(log.Segments.Oldest.IsRecyclable);
    }

    [Fact]
    public void Io_PowerCutAtEveryOperationWhileItIsCompressed_LosesNothing()
    {
        var run = new Run();
        SegmentedLog log = run.Open();
        run.Fill(log, segments: 2);
        int cuts = 0;
        Func<IoOp, (FaultKind Kind, int Errno)?>? cut = null;
        cut = op =>
        {
            run.Ring.Fault = null;
            run.Check(run.Ring.Crash((_, _) => false), $"cut before {op.Kind} {op.Path}");
            run.Check(run.Ring.Crash((_, _) => true, keepCache: true), $"killed before {op.Kind} {op.Path}");
            cuts++;
            run.Ring.Fault = cut;
            return null;
        };
        run.Ring.Fault = cut;
        run.Compress(log);
        run.Ring.Fault = null;
        Assert.Equal(2UL, log.Compression.Segments);
        Assert.True(cuts > 60, $"{cuts} operations");
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void Io_SegmentGivenUpAtEveryStepOfItsCompression_LeavesNothingBehind()
    {
        bool isReplaced = false;
        for (int steps = 0; !isReplaced; steps++)
        {
            var run = new Run();
            SegmentedLog log = run.Open();
            run.Fill(log, segments: 2);
            for (int step = 0; step < steps; step++)
            {
                log.Now += 1_000_000_000;
                _ = log.Compression.Turn();

                // Every second time the operation has not ended when the segment is given up.
                if (step + 1 < steps)
                {
                    LogHarness.Poll(log, run.Ring);
                }
            }

            isReplaced = log.Compression.Segments > 0;
            LogHarness.Append(log, run.Ring, LogHarness.Entry(run.Last, 0, type: RecordType.Trim));
            log.RequestTrim();
            LogHarness.Flush(log, run.Ring);
            LogHarness.Settle(log, run.Ring);
            run.Compress(log);
            LogHarness.Settle(log, run.Ring);
            Assert.Equal(1, log.Segments.Count);
            Assert.DoesNotContain(LogFormat.CompressionTemporary, run.Ring.ListFiles());
            int files = run.Ring.ListFiles().Count(static name => LogFormat.TryParseSegment(name, out _));
            Assert.True(files == 1 + log.SpareSegmentCount, $"step {steps}: {string.Join(' ', run.Ring.ListFiles())}");
            run.Fill(log, segments: 3);
            LogOpenResult opened = LogHarness.Open(run.Ring.Copy(), new RecordCollector());
            Assert.True(opened.Status == LogOpenStatus.Opened && opened.Corruptions.Count == 0, opened.Message);
        }
    }

    [Theory]
    [InlineData(nameof(IoKind.Open), Errno.Io)]
    [InlineData(nameof(IoKind.Read), Errno.Io)]
    [InlineData(nameof(IoKind.Write), Errno.NoSpace)]
    [InlineData(nameof(IoKind.Sync), Errno.NoSpace)]
    public void Io_FaultWhileItIsCompressed_LeavesTheSegmentAndTheLogAsTheyWere(string operation, int errno)
    {
        IoKind kind = Enum.Parse<IoKind>(operation);
        var run = new Run();
        SegmentedLog log = run.Open();
        run.Fill(log, segments: 1);
        LogHarness.Settle(log, run.Ring);
        int faults = 0;
        run.Ring.Fault = op => op.Kind == kind && faults++ == 0 ? (FaultKind.Fail, errno) : null;
        run.Compress(log);
        run.Ring.Fault = null;
        Assert.True(faults > 0);
        Assert.Null(log.Fault);
        Assert.DoesNotContain(LogFormat.CompressionTemporary, run.Ring.ListFiles());
        run.Check(run.Ring.Copy(), $"{kind} failed");

        // A full disk may have room again; what else failed is left alone until the next start.
        log.Now += 61_000_000_000;
        run.Compress(log);
        Assert.Equal(errno == Errno.NoSpace ? 1UL : 0UL, log.Compression.Segments);
    }

    [Theory]
    [InlineData(nameof(IoKind.Write))]
    [InlineData(nameof(IoKind.Sync))]
    [InlineData(nameof(IoKind.Rename))]
    [InlineData(nameof(IoKind.SyncDirectory))]
    public void Io_MediumThatFailsToWriteTheCopy_StopsTheLog(string operation)
    {
        IoKind kind = Enum.Parse<IoKind>(operation);
        var run = new Run();
        SegmentedLog log = run.Open();
        run.Fill(log, segments: 1);
        LogHarness.Settle(log, run.Ring);
        run.Ring.Fault = op => op.Kind == kind ? (FaultKind.Fail, Errno.Io) : null;
        run.Compress(log);
        Assert.Equal(Errno.Io, log.Fault?.Errno);
        run.Ring.Fault = null;
        run.Check(run.Ring.Copy(), $"{operation} failed");
    }

    [Fact]
    public void Io_SegmentWithARottenPage_IsNotCompressed()
    {
        var run = new Run();
        SegmentedLog log = run.Open();
        run.Fill(log, segments: 2);
        run.Ring.Change(LogFormat.SegmentName(1), static file => file[500_000] ^= 1);
        run.Compress(log);
        Assert.Equal(1UL, log.Compression.Segments);
        Assert.True(log.Segments.Oldest.IsRecyclable);
        Assert.Single(LogHarness.Open(run.Ring.Copy(), new RecordCollector()).Corruptions);
    }

    [Fact]
    public void Io_BitFlippedInACompressedBlock_IsDamageThereAndNowhereElse()
    {
        var run = new Run();
        SegmentedLog log = run.Open();
        run.Fill(log, segments: 2);
        run.Compress(log);
        const int Block = 3 * CompressedBlock.Bytes;
        int stored = BitConverter.ToInt32(run.Ring.Medium(LogFormat.SegmentName(1)), Block + 8);
        Assert.InRange(stored, 1000, CompressedBlock.Bytes / 2);
        int damaged = 0;
        for (int place = 0; place < stored; place += 1 + (stored / 20))
        {
            MemoryIoRing ring = run.Ring.Copy();
            int at = Block + place + (place < 8 ? 0 : 16);
            ring.Change(LogFormat.SegmentName(1), file => file[at] ^= 0x20);
            var collector = new RecordCollector();
            LogOpenResult opened = LogHarness.Open(ring, collector);
            Assert.Equal(LogOpenStatus.Opened, opened.Status);
            Assert.All(collector.Records, record => Assert.Equal(run.Entries[Index(record)], record));
            if (opened.Corruptions.Count == 0)
            {
                // Another distance may lead to the same bytes.
                Assert.Equal(run.Entries.Count, collector.Records.Count);
                opened.Log!.Dispose();
                continue;
            }

            damaged++;
            long first = LogFormat.FileOffset(LogFormat.FirstLsn, opened.Corruptions[0].Lsn);
            long end = LogFormat.FileOffset(LogFormat.FirstLsn, opened.Corruptions[^1].EndLsn);

            // A batch may begin before the block, and end behind it.
            Assert.InRange(first, 2 * CompressedBlock.Bytes, 4 * CompressedBlock.Bytes);
            Assert.InRange(end, 3 * CompressedBlock.Bytes, 5 * CompressedBlock.Bytes);
            Assert.InRange(collector.Records.Count, run.Entries.Count * 3 / 4, run.Entries.Count - 1);
            opened.Log!.Dispose();
        }

        Assert.InRange(damaged, 10, 21);
    }

    [Fact]
    public void Io_BothHeaderPagesOfACompressedSegmentBad_ItIsReadAndNeverUsedAgain()
    {
        var run = new Run();
        SegmentedLog log = run.Open();
        run.Fill(log, segments: 3);
        run.Compress(log);
        MemoryIoRing ring = run.Ring.Copy();
        ring.Change(LogFormat.SegmentName(2), static file =>
        {
            file[100] ^= 1;
            file[4096 + 100] ^= 1;
        });
        run.Check(ring.Copy(), "headers bad");
        SegmentedLog second = LogHarness.MustOpen(ring, new RecordCollector());
        Assert.False(second.Segments.All[1].IsRecyclable);
        second.Dispose();
    }

    [Fact]
    public void Io_CursorThatHasTheOldFileOpen_ReadsOnInIt()
    {
        var run = new Run();
        SegmentedLog log = run.Open(LogHarness.Options with { UncompressedBytes = 0, CursorBytes = 4096 });
        run.Fill(log, segments: 2);
        using LogCursor cursor = log.TryOpenCursor()!;
        Assert.True(cursor.Seek(LogHarness.Group, 1));
        ulong next = 1;
        while (next < run.Last)
        {
            if (cursor.TryNext(out RecordHeader header, out ReadOnlySpan<byte> record))
            {
                Assert.Equal(next++, header.Index);
                Assert.True(record.SequenceEqual(run.Entries[header.Index]));
            }
            else
            {
                Assert.Equal(CursorState.Pending, cursor.State);
                LogHarness.Poll(log, run.Ring);
            }

            log.Now += 1_000_000;
            _ = log.Compression.Turn();
            LogHarness.Poll(log, run.Ring);
        }

        Assert.InRange(log.Compression.Segments, 1UL, 2UL);
    }

    [Fact]
    public void Io_CursorBehindAPageThatCannotBeRead_ReadsPlainFilesWithoutIt()
    {
        var run = new Run { IsRandom = true };
        SegmentedLog log = run.Open();
        run.Fill(log, segments: 1);
        using LogCursor cursor = log.TryOpenCursor()!;

        // Its batch stands in the middle of a block.
        ulong index = 10;
        long page = 0;
        while (page % CompressedBlock.Pages < 2)
        {
            Assert.True(log.Index.TryFind(LogHarness.Group, ++index, out LogExtent piece));
            page = LogFormat.FileOffset(LogFormat.FirstLsn, piece.BatchLsn) / LogFormat.PageBytes;
        }

        Assert.True(page > CompressedBlock.Pages);
        Assert.True(cursor.Seek(LogHarness.Group, index));
        long bad = (page - 1) * LogFormat.PageBytes;
        run.Ring.Fault = op => op.Kind == IoKind.Read && op.Offset <= bad && op.Offset + op.Length > bad
            ? (FaultKind.Fail, Errno.Io)
            : null;
        LogHarness.AssertSame(run.Entries.Values.Skip((int)index - 1), LogHarness.ReadAll(log, run.Ring, cursor));
    }

    [Fact]
    public void Io_CompressedBlockWithAnyByteChanged_NeverShowsAWrongPageAsSound()
    {
        var life = new SegmentGeneration(77);
        byte[] block = new byte[CompressedBlock.Bytes];
        for (int page = 0; page < CompressedBlock.Pages; page++)
        {
            Span<byte> bytes = block.AsSpan(page * LogFormat.PageBytes, LogFormat.PageBytes);
            new Random(page).NextBytes(bytes[..200]);
            _ = Page.Seal(bytes, in life, Lsn(page));
        }

        byte[] stored = new byte[CompressedBlock.Bytes];
        int length = CompressedBlock.Compress(Lz4Block.Compress, block, stored);
        Assert.InRange(length, 4096, CompressedBlock.Bytes / 4);
        byte[]? scratch = null;
        for (int at = -1; at < length; at++)
        {
            byte[] read = new byte[CompressedBlock.Bytes];
            stored.AsSpan(0, length).CopyTo(read);
            if (at >= 0)
            {
                read[at] ^= (byte)(1 + (at % 255));
            }

            CompressedBlock.RestoreAll(read, CompressedBlock.Bytes, ref scratch);
            Assert.True(at >= 0 || read.AsSpan().SequenceEqual(block));
            for (int page = 0; page < CompressedBlock.Pages; page++)
            {
                Span<byte> bytes = read.AsSpan(page * LogFormat.PageBytes, LogFormat.PageBytes);
                bool isSame = bytes.SequenceEqual(block.AsSpan(page * LogFormat.PageBytes, LogFormat.PageBytes));
                Assert.Equal(isSame, Page.Check(bytes, in life, Lsn(page)) == PageFinding.Sound);
            }
        }

        static ulong Lsn(int page) => (ulong)(page + 1) * LogFormat.StreamBytes;
    }

    private static ulong Index(byte[] record) => RecordHeader.Read(record).Index;

    /// <summary>One group's entries, and the disk that they are on.</summary>
    private sealed class Run
    {
        internal Run() => LogHarness.Format(Ring);

        internal SortedDictionary<ulong, byte[]> Entries { get; } = [];

        internal MemoryIoRing Ring { get; } = new();

        /// <summary>Of the entries, which then cannot be compressed.</summary>
        internal bool IsRandom { get; init; }

        internal ulong Last => (ulong)Entries.Count;

        internal SegmentedLog Open(LogOptions? options = null) => LogHarness.MustOpen(
            Ring, new RecordCollector(), options ?? LogHarness.Options with { UncompressedBytes = 0 });

        internal void Fill(SegmentedLog log, int segments)
        {
            ulong to = log.Segments.Newest.Sequence + (ulong)segments;
            while (log.Segments.Newest.Sequence < to)
            {
                ulong index = Last + 1;
                int bytes = (int)(index * 7919 % 20_000) + 1000;
                Entries[index] = IsRandom ? LogHarness.Entry(index, bytes) : Words(index, bytes);
                LogHarness.AppendDurably(log, Ring, Entries[index]);
            }
        }

        /// <summary>Lets everything be compressed that is to be.</summary>
        internal void Compress(SegmentedLog log)
        {
            for (int idle = 0; idle < 3; idle++)
            {
                while (log.Compression.Turn())
                {
                    log.Now += 10_000_000;
                    idle = 0;
                    LogHarness.Poll(log, Ring);
                }

                log.Now += 10_000_000;
                _ = log.TrySubmit();
                LogHarness.Poll(log, Ring);
            }
        }

        /// <summary>Pages of a segment's file that hold anything.</summary>
        internal int PagesOf(ulong segment) => Ring.Medium(LogFormat.SegmentName(segment))
            .Chunk(LogFormat.PageBytes).Count(static page => !Page.IsZero(page));

        internal void CheckCursor(SegmentedLog log, MemoryIoRing ring, ulong first)
        {
            using LogCursor cursor = log.TryOpenCursor()!;
            Assert.True(cursor.Seek(LogHarness.Group, first));
            LogHarness.AssertSame(Entries.Values.Skip((int)first - 1), LogHarness.ReadAll(log, ring, cursor));
        }

        /// <summary>All entries are there, in the log that is opened and through a cursor.</summary>
        internal void Check(MemoryIoRing ring, string what)
        {
            Assert.True(LogVerifier.Verify(ring).IsIntact, what);
            var collector = new RecordCollector();
            LogOpenResult opened = LogHarness.Open(ring, collector);
            Assert.True(opened.Status == LogOpenStatus.Opened, $"{what}: {opened.Message}");
            Assert.True(opened.Corruptions.Count == 0, $"{what}: {opened.Message}");
            LogHarness.AssertSame(Entries.Values, collector.Records, what);
            Assert.DoesNotContain(LogFormat.CompressionTemporary, ring.ListFiles());
            CheckCursor(opened.Log!, ring, 1);
            opened.Log!.Dispose();
        }

        private static byte[] Words(ulong index, int bytes)
        {
            byte[] record = new byte[RecordHeader.SizeOf(bytes)];
            for (int i = 0; i < bytes; i++)
            {
                record[RecordHeader.Bytes + i] = (byte)('a' + (i % (3 + (int)(index % 20))));
            }

            RecordHeader.Seal(record, bytes, RecordType.Entry, 0, LogHarness.Group, index, 1);
            return record;
        }
    }
}
