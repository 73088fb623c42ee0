// Goal: a run of entries, packed where that pays, is read back as the very records that were appended, and all that is
// noted of it is the same as if each had been looked at; bytes that are not what was appended show no record. Method:
// random records of many lengths, stamps and flags, both ways into two batches, read from their pages; then the pages
// with single bytes changed and sealed again.
using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.InteropServices;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.IO.Tests.Log;

public sealed class BatchBufferTests
{
    private const uint Group = 3;
    private const int Seeds = 300;
    private static readonly SegmentGeneration Life = new(0x5A17);

    [Fact]
    public void Io_ARunOfEntries_IsReadBackAsIfEachHadBeenLookedAt()
    {
        int packed = 0;
        for (int seed = 0; seed < Seeds; seed++)
        {
            List<(byte[] Bytes, bool IsRun)> appends = Draw(new Random(seed));
            using Staged plain = Stage(appends, asRuns: false);
            using Staged quick = Stage(appends, asRuns: true);
            byte[] expected = [.. appends.SelectMany(static append => append.Bytes)];
            Assert.Equal(expected, Read(PagesOf(plain.Batch), out PageFinding finding));
            Assert.Equal(PageFinding.Sound, finding);
            Assert.Equal(expected, Read(PagesOf(quick.Batch), out finding));
            Assert.Equal(PageFinding.Sound, finding);
            Assert.True(quick.Batch.Pages <= plain.Batch.Pages);
            packed += plain.Batch.Pages - quick.Batch.Pages;
            Assert.Equal(plain.Batch.Records, quick.Batch.Records);
            Assert.Equal(plain.Batch.Runs.Runs.ToArray(), quick.Batch.Runs.Runs.ToArray());
            Assert.Equal(plain.Index.LastOf(Group), quick.Index.LastOf(Group));
            Assert.Equal(plain.Index.Needed(), quick.Index.Needed());
            for (ulong entry = 1; entry <= plain.Index.LastOf(Group) + 1; entry++)
            {
                bool isFound = plain.Index.TryFind(Group, entry, out ulong place);
                Assert.Equal(isFound, quick.Index.TryFind(Group, entry, out ulong other));
                Assert.Equal(place, other);
            }
        }

        Assert.True(packed > Seeds / 10, $"only {packed} pages were saved");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Io_WhatABufferHeldBefore_IsNeverWritten(bool asRuns)
    {
        for (int seed = 0; seed < Seeds / 10; seed++)
        {
            List<(byte[] Bytes, bool IsRun)> appends = Draw(new Random(seed));
            using Staged zeroes = Stage(appends, asRuns, stale: 0);
            using Staged ones = Stage(appends, asRuns, stale: 0xFF);
            Assert.Equal(PagesOf(zeroes.Batch), PagesOf(ones.Batch));
        }
    }

    [Fact]
    public void Io_SmallEntries_TakeEightBytesMoreThanTheirCommands()
    {
        const int Entries = 10_000;
        byte[][] records = [.. Enumerable.Range(1, Entries)
            .Select(static i => Record(RecordType.Entry, Group, (ulong)i, 1, 24, (ulong)i))];
        using Staged staged = Stage([([.. records.SelectMany(static record => record)], true)], asRuns: true);
        Assert.InRange(staged.Batch.Pages, 1, (Entries * 24 * 102 / 100 / LogFormat.StreamBytes) + 1);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void Io_ChangedBytesInSealedPages_ShowNoOtherRecords()
    {
        int found = 0;
        for (int seed = 0; seed < 4 * Seeds; seed++)
        {
            var random = new Random(seed);
            List<(byte[] Bytes, bool IsRun)> appends = Draw(random);
            using Staged staged = Stage(appends, asRuns: true);
            byte[] pages = PagesOf(staged.Batch);
            int page = random.Next(pages.Length / LogFormat.PageBytes);
            Span<byte> changed = pages.AsSpan(page * LogFormat.PageBytes, LogFormat.PageBytes);
            int first = LogFormat.TagBytes + (page == 0 ? BatchHeader.Bytes : 0);
            changed[random.Next(first, LogFormat.PageBytes)] ^= (byte)random.Next(1, 256);
            _ = Page.Seal(changed, in Life, staged.Batch.Lsn + ((ulong)page * LogFormat.StreamBytes));
            byte[] shown = Read(pages, out PageFinding finding);
            byte[] expected = [.. appends.SelectMany(static append => append.Bytes)];
            found += finding == PageFinding.Sound ? 0 : 1;
            Assert.Equal(Bodies(expected.AsSpan(0, shown.Length)), Bodies(shown));
            Assert.True(shown.Length == expected.Length || finding == PageFinding.Inconsistent);
        }

        Assert.True(found > Seeds / 2, $"only {found} changes were seen");
    }

    private static byte[] PagesOf(BatchBuffer batch)
    {
        byte[] pages = new byte[batch.Pages * LogFormat.PageBytes];
        Marshal.Copy(batch.Address, pages, 0, pages.Length);
        return pages;
    }

    private static byte[] Read(byte[] pages, out PageFinding finding)
    {
        var batch = new BatchAssembler();
        batch.Begin(LogFormat.FirstLsn, in Life);
        for (int page = 0; !batch.IsComplete; page++)
        {
            batch.Add(pages.AsSpan(page * LogFormat.PageBytes, LogFormat.PageBytes));
        }

        var shown = new List<byte>();
        int offset = 0;
        int before = -1;
        while (batch.TryNext(ref offset, out int position, out _, out ReadOnlySpan<byte> record))
        {
            Assert.True(position >= before);
            before = position;
            shown.AddRange(record);
        }

        finding = batch.Finding;
        return [.. shown];
    }

    /// <summary>Records without their padding, which no checksum covers.</summary>
    private static byte[] Bodies(ReadOnlySpan<byte> records)
    {
        var bodies = new List<byte>();
        while (records.Length > 0)
        {
            int length = RecordHeader.Read(records).BodyLength;
            bodies.AddRange(records[..(RecordHeader.Bytes + length)]);
            records = records[RecordHeader.SizeOf(length)..];
        }

        return [.. bodies];
    }

    /// <summary>Entries of two terms in several pieces, a vote and another group's entry between them.</summary>
    private static List<(byte[] Bytes, bool IsRun)> Draw(Random random)
    {
        var appends = new List<(byte[], bool)>();
        ulong index = 1;
        ulong stamp = (ulong)random.NextInt64();
        for (int piece = 0; piece < 6; piece++)
        {
            ulong term = piece < 3 ? 1UL : 2UL;
            int lengthMax = random.Next(3) switch { 0 => 24, 1 => 400, _ => 6000 };
            int rise = random.Next(3) switch { 0 => 1, 1 => 1000, _ => 1 << 17 };
            int flags = random.Next(3) == 0 ? 2 : 1;
            byte[][] records = [.. Enumerable.Range(0, random.Next(1, 40))
                .Select(_ => Record(
                    RecordType.Entry,
                    Group,
                    index++,
                    term,
                    random.Next(lengthMax),
                    stamp += (ulong)random.Next(rise),
                    (ushort)random.Next(flags)))];
            appends.Add(([.. records.SelectMany(static record => record)], true));
            if (random.Next(2) == 0)
            {
                // The vote's index is that of the last entry, as after a commit.
                appends.Add((Record(RecordType.HardState, Group, index - 1, term, 16), false));
                appends.Add((Record(RecordType.Entry, Group + 1, (ulong)piece + 1, 1, 8), true));
            }
        }

        return appends;
    }

    private static Staged Stage(List<(byte[] Bytes, bool IsRun)> appends, bool asRuns, byte? stale = null)
    {
        var staged = new Staged(new BatchBuffer(LogFormat.BatchPagesMax), new LogIndex());
        if (stale is byte value)
        {
            byte[] bytes = new byte[Limits.BatchBytesMax];
            Array.Fill(bytes, value);
            Marshal.Copy(bytes, 0, staged.Batch.Address, bytes.Length);
        }

        staged.Batch.Begin(LogFormat.FirstLsn, 0, 0, new RunList());
        foreach ((byte[] bytes, bool isRun) in appends)
        {
            if (isRun && asRuns)
            {
                staged.Batch.AppendRun(bytes, staged.Index);
            }
            else
            {
                staged.Batch.Append(bytes, staged.Index);
            }
        }

        staged.Batch.Finish(0, BatchFlags.None, 1, Life);
        return staged;
    }

    private static byte[] Record(
        RecordType type, uint group, ulong index, ulong term, int length, ulong stamp = 0, ushort flags = 0)
    {
        byte[] record = new byte[RecordHeader.SizeOf(length)];
        record.AsSpan(RecordHeader.Bytes, length).Fill((byte)(index & 0xFF));
        if (length >= sizeof(ulong))
        {
            BinaryPrimitives.WriteUInt64LittleEndian(record.AsSpan(RecordHeader.Bytes), stamp);
        }

        RecordHeader.Seal(record, length, type, flags, group, index, term);
        return record;
    }

    private sealed record Staged(BatchBuffer Batch, LogIndex Index) : IDisposable
    {
        public void Dispose() => Batch.Dispose();
    }
}
