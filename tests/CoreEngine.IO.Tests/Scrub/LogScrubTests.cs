// Goal: a look at a running log finds just what an opening would find, names the same records, and takes no sound byte
// for damage. Method: a log of several groups and segments on a disk in memory, random bits flipped in it; the scan of
// an opening over a copy is the oracle. Reads that fail once, and for good.
using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Scrub;
using CoreEngine.IO.Snapshots;
using CoreEngine.IO.Tests.Log;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.IO.Tests.Scrub;

public sealed class LogScrubTests : IDisposable
{
    private readonly MemoryIoRing _ring = new();
    private readonly SegmentedLog _log;
    private readonly SnapshotStore _store;
    private readonly ScrubReader _reader;
    private readonly LogScrub _scrub;

    public LogScrubTests()
    {
        LogHarness.Format(_ring);
        _log = LogHarness.MustOpen(_ring, new RecordCollector());
        _store = new SnapshotStore(_ring);
        _reader = new ScrubReader(_store, _log.Options.CursorBytes);
        _scrub = new LogScrub(_log, _reader);
        Fill();
    }

    public void Dispose()
    {
        _store.Dispose();
        _log.Dispose();
        _ring.Dispose();
    }

    [Fact]
    public void A_look_finds_what_an_opening_would_find_and_nothing_in_a_sound_log()
    {
        var random = new Random(1);
        int found = 0;
        Assert.Empty(Look());
        for (int round = 0; round < 60; round++)
        {
            (string Name, int Byte, byte Mask)[] flips = [.. Enumerable.Range(0, random.Next(1, 5)).Select(
                _ => DrawFlip(random))];
            Flip(flips);
            List<LogCorruption> damages = Look();
            using MemoryIoRing copy = _ring.Copy();
            IReadOnlyList<LogCorruption> expected = LogVerifier.Verify(copy).Corruptions;
            Assert.Equal(expected.Select(Text), damages.Select(Text));
            found += damages.Count;
            Flip(flips);
        }

        Assert.True(found > 60, $"only {found} were found");
        Assert.Empty(Look());
    }

    [Fact]
    public void What_was_noted_is_passed_over_and_marks_in_it_are_written_again()
    {
        // The hard states stand in the last batch of the first segment's beginning.
        string name = LogFormat.SegmentName(1);
        _ring.Change(name, static file => file[(LogFormat.HeaderPages * LogFormat.PageBytes) + 700] ^= 1);
        LogCorruption damage = Assert.Single(Look());
        ulong end = _log.StagedEnd;
        _log.RecordCorruption(damage);
        _ = _log.TrySubmit();
        LogHarness.Flush(_log, _ring);
        Assert.True(_log.DurableEnd > end, "nothing was written again");
        Assert.Empty(Look());
        var collector = new RecordCollector();
        using MemoryIoRing copy = _ring.Copy();
        using SegmentedLog reopened = LogHarness.MustOpen(copy, collector);
        byte[] record = Assert.Single(
            collector.Records, static record => RecordHeader.Read(record).Type == RecordType.HardState);
        Assert.Equal(9UL, RecordHeader.Read(record).Term);
    }

    [Fact]
    public void A_read_that_fails_once_is_no_damage_and_one_that_fails_for_good_is()
    {
        int failures = 1;
        _ring.Fault = op => op.Kind == IoKind.Read && failures-- > 0 ? (FaultKind.Fail, 5) : null;
        Assert.Empty(Look());

        const long Bad = 40L * LogFormat.PageBytes;
        _ring.Fault = static op => op.Kind == IoKind.Read && op.Offset <= Bad && op.Offset + op.Length > Bad
            ? (FaultKind.Fail, 5)
            : null;
        List<LogCorruption> damages = Look();
        Assert.Equal(_log.Segments.Count, damages.Count);
        Assert.All(damages, static damage => Assert.Equal(PageFinding.Unreadable, damage.Finding));
    }

    [Fact]
    public void A_segment_that_is_compressed_while_a_look_is_under_way_shows_no_damage()
    {
        using MemoryIoRing ring = _ring.Copy();
        using SegmentedLog log = LogHarness.MustOpen(
            ring, new RecordCollector(), LogHarness.Options with { UncompressedBytes = 0 });
        using var store = new SnapshotStore(ring);
        var reader = new ScrubReader(store, log.Options.CursorBytes);
        var scrub = new LogScrub(log, reader);

        // Ends of passes at every place of a block; by the time that they are reached the segment is compressed.
        for (int round = 0; round < 20; round++)
        {
            AppendZeroes(log, ring, pages: 1 + (round % 3));
            scrub.Begin();
            ulong segment = log.Segments.Newest.Sequence;
            while (log.Segments.Newest.Sequence == segment)
            {
                AppendZeroes(log, ring, pages: 20);
            }

            ulong before = log.Compression.Segments;
            while (log.Compression.Segments == before || log.Compression.NextDeadline != long.MaxValue)
            {
                log.Now += 1_000_000_000;
                _ = log.Compression.Turn();
                Poll(log, store, ring);
            }

            while (scrub.IsRunning)
            {
                Assert.Null(scrub.Step());
                Poll(log, store, ring);
            }
        }
    }

    private static void AppendZeroes(SegmentedLog log, MemoryIoRing ring, int pages)
    {
        int bytes = pages * LogFormat.StreamBytes * 9 / 10;
        byte[] record = new byte[RecordHeader.SizeOf(bytes)];
        RecordHeader.Seal(record, bytes, RecordType.Entry, 0, 9, log.Index.LastOf(9) + 1, 1);
        LogHarness.AppendDurably(log, ring, record);
    }

    private static string Text(LogCorruption damage) =>
        $"{damage.Lsn}..{damage.EndLsn} {damage.Finding}: {string.Join(", ", damage.Lost ?? [])}";

    private static void Poll(SegmentedLog log, SnapshotStore store, MemoryIoRing ring)
    {
        Span<IoEvent> events = stackalloc IoEvent[16];
        int count = ring.SubmitAndReap(events, 0);
        foreach (IoEvent ended in events[..count])
        {
            Assert.True(log.OnEvent(in ended) || store.OnEvent(in ended));
        }
    }

    /// <summary>Three groups, batches of one to many records, a hard state first, a third segment well begun.</summary>
    private void Fill()
    {
        byte[] hardState = LogHarness.Entry(0, 16, group: 1, term: 9, RecordType.HardState);
        LogHarness.AppendDurably(_log, _ring, hardState);
        var random = new Random(7);
        ulong[] next = [1, 1, 1];
        while (_log.Segments.Count < 3 || _log.StagedEnd - _log.Segments.Newest.Base < 64 * LogFormat.PageBytes)
        {
            for (int i = random.Next(1, 12); i > 0; i--)
            {
                int group = random.Next(3);
                byte[] record = LogHarness.Entry(next[group]++, random.Next(10, 3000), (uint)group + 1);
                LogHarness.Append(_log, _ring, record);
            }

            LogHarness.Flush(_log, _ring);
        }
    }

    private (string Name, int Byte, byte Mask) DrawFlip(Random random)
    {
        SegmentEntry segment = _log.Segments.Oldest;
        int which = random.Next(_log.Segments.Count);
        ulong lsn = segment.Base;
        for (int i = 0; i <= which; i++)
        {
            bool isFound = _log.Segments.TryFind(lsn, out segment);
            Assert.True(isFound);
            lsn = segment.End;
        }

        long end = LogFormat.FileOffset(segment.Base, ulong.Min(segment.End, _log.DurableEnd));
        int place = random.Next(LogFormat.HeaderPages * LogFormat.PageBytes, (int)end);
        return (LogFormat.SegmentName(segment.Sequence), place, (byte)(1 << random.Next(8)));
    }

    private void Flip((string Name, int Byte, byte Mask)[] flips)
    {
        foreach ((string name, int place, byte mask) in flips)
        {
            _ring.Change(name, file => file[place] ^= mask);
        }
    }

    private List<LogCorruption> Look()
    {
        var damages = new List<LogCorruption>();
        _scrub.Begin();
        while (_scrub.IsRunning || _reader.IsBusy)
        {
            if (_scrub.IsRunning && _scrub.Step() is { } damage)
            {
                damages.Add(damage);
            }

            Poll(_log, _store, _ring);
        }

        return damages;
    }
}
