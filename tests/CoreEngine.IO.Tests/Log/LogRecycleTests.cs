// Goal: the files of given-up segments become later ones without being zeroed, and what stands in them is never taken
// for data nor for damage. Method: a log on a disk in memory that is trimmed as it grows; a power cut at every single
// operation, and at random sectors of random writes; the oracle is the list of the entries.
using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.IO.Tests.Log;

public class LogRecycleTests
{
    private const int MiB = 1024 * 1024;

    private static readonly LogOptions ShortFirst =
        LogHarness.Options with { SegmentBytes = 2 * MiB, FirstSegmentBytesMax = MiB };

    [Fact]
    public void Io_TrimmedLog_WritesItsOldFilesAgainWithoutZeroingThem()
    {
        var run = new Run(seed: 1);
        long zeroed = 0;
        run.Ring.Fault = op =>
        {
            zeroed += op.Kind == IoKind.Zero ? op.Length : 0;
            return null;
        };
        SegmentedLog log = run.Open();
        run.Fill(log, segments: 4);
        zeroed = 0;
        ulong before = log.SegmentsRecycled;
        run.Fill(log, segments: 40);

        // The end of each segment, where the next batch did not fit, and its header.
        Assert.InRange(log.SegmentsRecycled - before, 36UL, 44UL);
        Assert.InRange(zeroed, 0, 40 * LogHarness.Options.SegmentBytes / 4);
        Assert.InRange(run.Ring.ListFiles().Count, 2, 2 + SpareSegments.ReadyMax + 3);
        Assert.True(log.Seal());
        run.Check(run.Ring.Copy(), "closed");
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void Io_PowerCutAtEveryOperationWhileSegmentsAreRecycled_LosesNothing()
    {
        var run = new Run(seed: 2);
        SegmentedLog log = run.Open();
        run.Fill(log, segments: 6);
        run.CutAtEveryOperation();
        ulong before = log.SegmentsRecycled;
        run.Fill(log, segments: 5);
        Assert.True(log.SegmentsRecycled >= before + 4, $"{log.SegmentsRecycled} after {before}");
        Assert.True(run.Cuts > 100, $"{run.Cuts} operations");
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void Io_Erasure_LeavesNoOldPageInAnyFile_AndSurvivesAPowerCutAtEveryOperation()
    {
        var run = new Run(seed: 5);
        SegmentedLog log = run.Open();
        run.Fill(log, segments: 8);
        run.AppendOne(log, 100);
        LogHarness.Settle(log, run.Ring);
        Assert.NotEqual(0UL, log.Segments.Newest.Generation.Distance);
        run.CutAtEveryOperation();

        log.Erase();
        LogHarness.Settle(log, run.Ring);
        Assert.Equal(log.DurableEnd, log.ErasingBefore);

        // The index locates entries only to about 64 KiB.
        run.AppendOne(log, 100_000);
        run.AppendOne(log, 100);
        run.TrimAllButLast(log);
        LogHarness.Settle(log, run.Ring);

        Assert.Equal(0UL, log.ErasingBefore);
        Assert.True(run.Cuts > 20, $"{run.Cuts} operations");
        long written = run.Ring.ListFiles().Where(static name => LogFormat.TryParseSegment(name, out _))
            .Sum(name => run.Ring.Medium(name).Chunk(LogFormat.PageBytes).Count(static page => !Page.IsZero(page)));
        long newest = LogFormat.FileOffset(log.Segments.Newest.Base, log.DurableEnd) / LogFormat.PageBytes;
        Assert.Equal(newest, written);
    }

    [Fact]
    public void Io_ErasureOnAFullDisk_KeepsTheSparesAndWaits()
    {
        var run = new Run(seed: 6);
        SegmentedLog log = run.Open();
        run.Fill(log, segments: 8);
        run.AppendOne(log, 100);
        LogHarness.Settle(log, run.Ring);
        (ulong Segment, long Left) before = (log.Segments.Newest.Sequence, log.BytesLeft);

        log.LimitGrowth(true);
        log.Erase();
        LogHarness.Settle(log, run.Ring);
        Assert.Equal(before, (log.Segments.Newest.Sequence, log.BytesLeft));

        log.LimitGrowth(false);
        LogHarness.Settle(log, run.Ring);
        Assert.Equal(before.Segment + 1, log.Segments.Newest.Sequence);
    }

    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(6)]
    [InlineData(7, true)]
    [InlineData(8, true)]
    [InlineData(9, true)]
    public void Io_ManyCrashesOfATrimmedLog_AgreeWithTheList(int seed, bool erases = false)
    {
        var run = new Run(seed) { Erases = erases };
        var random = new Random(seed);
        ulong recycled = 0;
        for (int round = 0; round < 12; round++)
        {
            SegmentedLog log = run.Open();
            run.Ring.Manual = true;
            run.Churn(log, random, steps: random.Next(50, 500));
            recycled += log.SegmentsRecycled;
            int keep = random.Next(0, 9);
            run.Ring = run.Ring.Crash((_, _) => random.Next(8) < keep, keepCache: random.Next(4) == 0);
            run.Recover($"seed {seed} round {round}");
        }

        Assert.True(recycled > 5, $"seed {seed}: {recycled}");
    }

    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public void Io_FileGivenUpWhileANewOneIsMadeReady_IsNotForgotten(int seed)
    {
        var run = new Run(seed);
        SegmentedLog log = run.Open();
        run.Ring.Manual = true;
        run.Churn(log, new Random(seed), steps: 5000);
        run.Ring.Manual = false;
        while (run.Ring.InFlight.Count > 0)
        {
            run.Ring.Complete(run.Ring.InFlight[0]);
        }

        run.Fill(log, segments: 1);
        LogHarness.Settle(log, run.Ring);
        int segments = run.Ring.ListFiles().Count(static name => LogFormat.TryParseSegment(name, out _));
        Assert.True(log.SegmentsRecycled > 0);
        Assert.Equal(log.Segments.Count + log.SpareSegmentCount, segments);
    }

    [Fact]
    public void Io_BothHeaderPagesOfAUsedFileBad_ItsFirstBatchTellsBothLives()
    {
        var run = new Run(seed: 3);
        SegmentedLog log = run.Open();
        run.Fill(log, segments: 8);
        run.AppendOne(log, 100);
        SegmentEntry newest = log.Segments.Newest;
        Assert.NotEqual(0UL, newest.Generation.Distance);
        MemoryIoRing ring = run.Ring.Copy();
        ring.Change(LogFormat.SegmentName(newest.Sequence), file =>
        {
            file[100] ^= 1;
            file[4096 + 100] ^= 1;
        });
        run.Check(ring, "headers bad");
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void Io_BitFlippedInAnAcknowledgedBatchOfAUsedFile_IsDamage()
    {
        var run = new Run(seed: 4);
        SegmentedLog log = run.Open();
        run.Fill(log, segments: 8);
        run.AppendOne(log, 100);
        SegmentEntry newest = log.Segments.Newest;
        long last = LogFormat.FileOffset(newest.Base, log.DurableEnd) - LogFormat.PageBytes;
        for (int place = 0; place < LogFormat.PageBytes; place += 7)
        {
            MemoryIoRing ring = run.Ring.Copy();
            int at = (int)last + place;
            ring.Change(LogFormat.SegmentName(newest.Sequence), file => file[at] ^= 0x10);
            LogOpenResult opened = LogHarness.Open(ring, new RecordCollector());
            Assert.True(opened.Corruptions.Count == 1, $"byte {place}: {opened.Message}");
            opened.Log!.Dispose();
        }
    }

    [Fact]
    public void Io_NewLog_StartsWithAShortSegmentThatIsNeverRecycled()
    {
        var run = new Run(seed: 7, ShortFirst);
        Assert.Equal([MiB], run.SegmentSizes);
        Assert.True(Superblock.TryChoose(run.Ring.Medium(LogFormat.SuperblockFile), out Superblock made, out _, out _));
        Assert.Equal(LogFormat.IncompatibleKnown | LogFormat.ReclaimedSpace, made.Features);

        SegmentedLog log = run.Open();
        LogHarness.Settle(log, run.Ring);
        Assert.Equal([MiB, 2 * MiB, 2 * MiB], run.SegmentSizes);
        run.Fill(log, segments: 5);
        LogHarness.Settle(log, run.Ring);
        Assert.True(log.SegmentsRecycled > 0);
        Assert.All(run.SegmentSizes, static bytes => Assert.Equal(2 * MiB, bytes));
        run.Check(run.Ring.Copy(), "recycled");
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void Io_PowerCutAtEveryOperationUntilTheShortSegmentIsGone_LosesNothing()
    {
        var run = new Run(seed: 8, ShortFirst);
        SegmentedLog log = run.Open();
        run.AppendOne(log, 100);
        run.CutAtEveryOperation();
        run.Fill(log, segments: 1);
        run.AppendOne(log, 100_000);
        run.AppendOne(log, 100);
        run.TrimAllButLast(log);
        LogHarness.Settle(log, run.Ring);
        Assert.Equal(LogFormat.FirstSegment + 1, log.Segments.Oldest.Sequence);
        Assert.True(run.Cuts > 40, $"{run.Cuts} operations");
    }

    /// <summary>The rebuilt header has the size of a whole segment.</summary>
    [Fact]
    public void Io_BothHeaderPagesOfTheShortSegmentBad_TheLogContinuesInAWholeOne()
    {
        var run = new Run(seed: 9, ShortFirst);
        run.AppendOne(run.Open(), 100);
        MemoryIoRing ring = run.Ring.Copy();
        ring.Change(LogFormat.SegmentName(LogFormat.FirstSegment), file =>
        {
            file[100] ^= 1;
            file[4096 + 100] ^= 1;
        });
        Assert.True(LogHarness.Open(ring.Copy(), new RecordCollector()).Report.IsFreshSegment);
        run.Check(ring, "headers bad");
    }

    [Fact]
    public void Io_DiskOfThreeSegments_HasTwoSparesAgainOnceTheShortSegmentIsTrimmed()
    {
        var run = new Run(seed: 10, ShortFirst);
        run.Ring.Capacity = (3 * ShortFirst.SegmentBytes) + Superblock.FileBytes;
        SegmentedLog log = run.Open();
        LogHarness.Settle(log, run.Ring);
        Assert.False(log.IsFull);

        run.Fill(log, segments: 1);
        LogHarness.Settle(log, run.Ring);
        Assert.Equal((true, false, false), (log.IsFull, log.IsOnReserve, log.IsNearlySpent));

        run.AppendOne(log, 100_000);
        run.AppendOne(log, 100);
        run.TrimAllButLast(log);
        LogHarness.Settle(log, run.Ring);
        log.RetrySpares();
        LogHarness.Settle(log, run.Ring);
        Assert.Equal((false, 2), (log.IsFull, log.SpareSegmentCount));
    }

    [Fact]
    public void Io_DirectoryOfAnOlderProgram_IsMarkedBeforeAFileIsUsedAgain()
    {
        MemoryIoRing ring = LogHarness.Formatted();
        ring.Change(LogFormat.SuperblockFile, file =>
        {
            bool isChosen = Superblock.TryChoose(file, out Superblock now, out _, out _);
            Assert.True(isChosen);
            (now with { Features = 0 }).Write(file);
        });
        LogHarness.MustOpen(ring, new RecordCollector()).Dispose();
        Assert.True(Superblock.TryChoose(ring.Medium(LogFormat.SuperblockFile), out Superblock after, out _, out _));
        Assert.Equal((LogFormat.IncompatibleKnown, 2UL), (after.Features, after.Version));
    }

    /// <summary>One group's entries, of which only the newest are kept, and the disk that they are on.</summary>
    private sealed class Run
    {
        private readonly SortedDictionary<ulong, byte[]> _entries = [];
        private readonly Queue<(ulong Index, ulong End)> _pending = new();
        private readonly Random _sizes;
        private ulong _last;
        private ulong _durable;
        private ulong _trimmed;

        internal Run(int seed, LogOptions? format = null)
        {
            _sizes = new Random(seed);
            LogHarness.Format(Ring, format);
        }

        internal MemoryIoRing Ring { get; set; } = new();

        internal bool Erases { get; init; }

        internal int Cuts { get; private set; }

        internal IEnumerable<int> SegmentSizes => Ring.ListFiles()
            .Where(static name => LogFormat.TryParseSegment(name, out _)).Select(name => Ring.Medium(name).Length);

        internal void CutAtEveryOperation() => Ring.Fault = op =>
        {
            Ring.Fault = null;
            Check(Ring.Crash((_, _) => false), $"cut before {op.Kind} {op.Path}");
            Check(Ring.Crash((_, sector) => sector % 3 == 1), $"{op.Kind} {op.Path} torn");
            Check(Ring.Crash((_, _) => true, keepCache: true), $"killed before {op.Kind} {op.Path}");
            Cuts++;
            CutAtEveryOperation();
            return null;
        };

        internal void TrimAllButLast(SegmentedLog log) => Trim(log, _durable - 1);

        internal SegmentedLog Open() =>
            LogHarness.MustOpen(Ring, new RecordCollector(), LogHarness.Options with { SubmitBytesMin = 1 });

        /// <summary>Writes so many segments full, and keeps about two.</summary>
        internal void Fill(SegmentedLog log, int segments)
        {
            ulong to = log.Segments.Newest.Sequence + (ulong)segments;
            while (log.Segments.Newest.Sequence < to)
            {
                AppendOne(log, _sizes.Next(10, 100_000));
                if (_durable > _trimmed + 40)
                {
                    Trim(log, _durable - 20);
                    LogHarness.Flush(log, Ring);
                }

                LogHarness.Poll(log, Ring);
                _ = log.TrySubmit();
            }
        }

        internal void AppendOne(SegmentedLog log, int bytes)
        {
            byte[] record = Next(bytes);
            LogHarness.AppendDurably(log, Ring, record);
            _durable = _last;
        }

        /// <summary>Appends, trims and lets writes end in any order.</summary>
        internal void Churn(SegmentedLog log, Random random, int steps)
        {
            for (int step = 0; step < steps; step++)
            {
                byte[] record = Next(random.Next(4) == 0 ? random.Next(150_000) : random.Next(500));
                if (log.TryAppend(record))
                {
                    _pending.Enqueue((_last, log.StagedEnd));
                }
                else
                {
                    _ = _entries.Remove(_last--);
                }

                if (_durable > _trimmed + 20 && random.Next(10) == 0)
                {
                    Trim(log, _durable - 10);
                }

                if (Erases && random.Next(40) == 0)
                {
                    log.Erase();
                }

                _ = log.TrySubmit();
                LogHarness.Poll(log, Ring);
                if (random.Next(3) != 0 && Ring.InFlight.Count > 0)
                {
                    Ring.Complete(Ring.InFlight[random.Next(Ring.InFlight.Count)]);
                    LogHarness.Poll(log, Ring);
                }

                Assert.Null(log.Fault);
                while (_pending.TryPeek(out (ulong Index, ulong End) oldest) && oldest.End <= log.DurableEnd)
                {
                    _durable = _pending.Dequeue().Index;
                }
            }
        }

        /// <summary>After a crash: what is not there any more was never acknowledged.</summary>
        internal void Recover(string what)
        {
            _last = Check(Ring.Copy(), what);
            foreach (ulong lost in _entries.Keys.Where(index => index > _last).ToArray())
            {
                _ = _entries.Remove(lost);
            }

            _durable = _last;
            _pending.Clear();
        }

        /// <summary>Everything from the trim mark to what was acknowledged is there, as it was written.</summary>
        /// <returns>The last entry that is there.</returns>
        internal ulong Check(MemoryIoRing ring, string what)
        {
            Assert.True(LogVerifier.Verify(ring).IsIntact, what);
            var collector = new RecordCollector();
            LogOpenResult opened = LogHarness.Open(ring, collector);
            Assert.True(opened.Status == LogOpenStatus.Opened, $"{what}: {opened.Message}");
            Assert.True(opened.Corruptions.Count == 0, $"{what}: {opened.Message}");
            ulong next = 0;
            foreach (byte[] record in collector.Records)
            {
                RecordHeader header = RecordHeader.Read(record);
                if (header.Type == RecordType.Entry)
                {
                    Assert.True(next == 0 || header.Index == next, $"{what}: {header.Index} where {next} belongs");
                    Assert.True(_entries[header.Index].AsSpan().SequenceEqual(record), $"{what}: {header.Index}");
                    Assert.True(next != 0 || header.Index <= _trimmed + 1, $"{what}: {header.Index} is the first");
                    next = header.Index + 1;
                }
            }

            Assert.True(next > _durable, $"{what}: {next - 1} is the last of {_durable}");
            LogHarness.AppendDurably(opened.Log!, ring, LogHarness.Entry(next, 5000));
            Assert.True(LogVerifier.Verify(ring.Copy()).IsIntact, $"{what}, one more");
            opened.Log!.Dispose();
            return next - 1;
        }

        private byte[] Next(int bytes)
        {
            byte[] record = LogHarness.Entry(++_last, bytes);
            _entries[_last] = record;
            return record;
        }

        private void Trim(SegmentedLog log, ulong index)
        {
            if (log.TryAppend(LogHarness.Entry(index, 0, type: RecordType.Trim)))
            {
                _trimmed = index;
                log.RequestTrim();
            }
        }
    }
}
