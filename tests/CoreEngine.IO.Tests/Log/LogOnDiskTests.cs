// Goal: the log and the portable ring work together on the real disk. Method: write, close, open, compare byte by byte.
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using CoreEngine.Cli.Cluster;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.IO.Tests.Log;

public class LogOnDiskTests
{
    [Fact]
    public void Io_RecordsOfEverySizeComeBackAfterSealAndReopen()
    {
        using var directory = new ScratchDirectory();
        var expected = new List<byte[]>();
        using (PortableIoRing ring = PortableIoRing.Open(directory.Path))
        {
            LogHarness.Format(ring);
            SegmentedLog log = LogHarness.MustOpen(ring, new RecordCollector());
            for (ulong index = 1; index <= 600; index++)
            {
                byte[] record = LogHarness.Entry(index, (int)(index * 37 % 9000));
                expected.Add(record);
                LogHarness.Append(log, ring, record);
                if (index % 7 == 0)
                {
                    _ = log.TrySubmit();
                }
            }

            LogHarness.Flush(log, ring);
            Assert.Equal(log.StagedEnd, log.DurableEnd);
            LogCursor cursor = log.TryOpenCursor()!;
            Assert.True(cursor.Seek(LogHarness.Group, 1));
            LogHarness.AssertSame(expected, LogHarness.ReadAll(log, ring, cursor));
            Assert.True(log.Seal());
            ring.Dispose();
            log.Dispose();
        }

        using (PortableIoRing ring = PortableIoRing.Open(directory.Path))
        {
            var collector = new RecordCollector();
            LogOpenResult opened = LogHarness.Open(ring, collector);
            Assert.Equal(LogOpenStatus.Opened, opened.Status);
            Assert.True(opened.Report.IsSealed);
            Assert.False(opened.Report.IsTailTorn);
            LogHarness.AssertSame(expected, collector.Records);
            Assert.Equal(LogHarness.Identity, opened.Identity);
            ring.Dispose();
            opened.Log!.Dispose();
        }
    }

    [Fact]
    public void Io_CompressedSegments_GiveTheDiskItsBlocksBack()
    {
        using var directory = new ScratchDirectory();
        LogOptions options = LogHarness.Options with { UncompressedBytes = 0, SubmitBytesMin = 1 };
        var expected = new List<byte[]>();
        using PortableIoRing ring = PortableIoRing.Open(directory.Path);
        LogHarness.Format(ring);
        SegmentedLog log = LogHarness.MustOpen(ring, new RecordCollector(), options);
        while (log.Segments.Count < 4)
        {
            byte[] record = new byte[RecordHeader.SizeOf(50_000)];
            RecordHeader.Seal(record, 50_000, RecordType.Entry, 0, LogHarness.Group, (ulong)expected.Count + 1, 1);
            expected.Add(record);
            LogHarness.AppendDurably(log, ring, record);
        }

        long before = BlocksOf(directory.Path, 1);
        while (log.Compression.NextDeadline != long.MaxValue || log.Compression.Segments < 3)
        {
            log.Now += 1_000_000_000;
            if (!log.Compression.Turn())
            {
                LogHarness.Reap(log, ring);
            }
        }

        Assert.InRange(BlocksOf(directory.Path, 1), 1, before / 4);
        LogCursor cursor = log.TryOpenCursor()!;
        Assert.True(cursor.Seek(LogHarness.Group, 1));
        LogHarness.AssertSame(expected, LogHarness.ReadAll(log, ring, cursor));
        Assert.True(log.Seal());
        ring.Dispose();
        log.Dispose();
    }

    /// <summary>What a segment's file takes of the disk, in units of 512 B.</summary>
    private static long BlocksOf(string directory, ulong segment)
    {
        string path = Path.Combine(directory, LogFormat.SegmentName(segment));
        return long.Parse(ChildProcess.Run(["stat", "-c", "%b", path]).Output, CultureInfo.InvariantCulture);
    }
}
