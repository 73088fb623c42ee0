using System;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>The log writer's buffer for one batch: aligned pages, filled in place and written once.</summary>
/// <remarks>Shard's thread only. Positions are stream offsets in the batch and do not count page tags.</remarks>
internal sealed class BatchBuffer : IDisposable
{
    /// <summary>The most padding that a page needs so that no record header straddles its end.</summary>
    private const int WasteMax = RecordHeader.Bytes - RecordHeader.Alignment;

    /// <summary>The pages as they are written. The ring owns them from submission to completion.</summary>
    private readonly AlignedSlab _slab;

    /// <summary>The capacity in stream bytes, including the header and both run lists.</summary>
    private readonly int _streamBytesMax;

    /// <summary>The previous batch's LSN; zero if there is none.</summary>
    private ulong _previousLsn;

    /// <summary>The previous batch's <see cref="Checksum"/>.</summary>
    private uint _previousChecksum;

    /// <summary>The length of the previous batch's run list, which is copied after the header.</summary>
    private int _previousRuns;

    /// <summary>The stream offset after the last record; the batch's own runs will start here.</summary>
    private int _position;

    /// <summary>Staged records; each packed entry counts as one.</summary>
    private int _records;

    /// <summary>Scratch space for one <see cref="EntryPack"/>.</summary>
    private readonly byte[] _pack = new byte[EntryPack.BytesMax];

    /// <param name="slabs">The memory pool, or null. Stale bytes in the memory are never written.</param>
    internal BatchBuffer(int pagesMax, SlabPool? slabs = null)
    {
        Invariant.Holds(pagesMax <= LogFormat.BatchPagesMax);
        _slab = new AlignedSlab(Limits.BatchBytesMax, slabs, clears: false);
        _streamBytesMax = pagesMax * LogFormat.StreamBytes;
    }

    /// <summary>The LSN of the first page; a multiple of <see cref="LogFormat.StreamBytes"/>.</summary>
    internal ulong Lsn { get; private set; }

    /// <summary>The LSN after the last staged record or, once finished, after the last page.</summary>
    internal ulong EndLsn { get; private set; }

    /// <summary>Checksum over the page checksums. Valid once finished.</summary>
    internal uint Checksum { get; private set; }

    /// <summary>The pages are sealed, and no more records may be appended.</summary>
    internal bool IsFinished { get; private set; }

    /// <summary>The write has completed. The batch counts as durable only once all earlier ones do.</summary>
    internal bool IsWritten { get; set; }

    /// <summary>The byte offset in the segment file. Valid once finished.</summary>
    internal long FileOffset { get; set; }

    /// <summary>Describes every staged record; at most <see cref="LogFormat.RunsMax"/> runs.</summary>
    internal RunList Runs { get; } = new();

    internal int Records => _records;

    /// <summary>Stream bytes so far, including the header and run lists; zero without records.</summary>
    internal int StagedBytes => _records == 0 ? 0 : _position + Runs.Bytes;

    internal int Pages => LogFormat.PagesFor(_position + Runs.Bytes);

    internal nint Address => _slab.Address;

    /// <summary>Starts an empty batch that follows the one with the runs <paramref name="previous"/>.</summary>
    internal void Begin(ulong lsn, ulong previousLsn, uint previousChecksum, RunList previous)
    {
        Lsn = lsn;
        EndLsn = lsn;
        _previousLsn = previousLsn;
        _previousChecksum = previousChecksum;
        _previousRuns = previous.Count;
        _records = 0;
        IsFinished = false;
        IsWritten = false;
        Runs.Clear();
        _position = BatchHeader.Bytes;
        _position = WriteRuns(previous.Runs, _position);
    }

    /// <summary>Whether the records and their runs are sure to fit.</summary>
    /// <param name="isRun">The records are known to form one run.</param>
    /// <param name="capBytes">The preferred limit in stream bytes, which the first append may exceed.</param>
    internal bool HasSpace(ReadOnlySpan<byte> records, bool isRun, int capBytes)
    {
        if (!HasSpace(records.Length, Runs.Count + 1, capBytes))
        {
            return false;
        }

        // Each record adds at most one run, so an exact count is rarely needed.
        int runs = Runs.Count + (isRun ? 1 : records.Length / RecordHeader.Bytes);
        if (runs <= LogFormat.RunsMax && HasSpace(records.Length, runs, capBytes))
        {
            return true;
        }

        runs = Runs.Count + RunList.CountAtMost(records);
        return runs <= LogFormat.RunsMax && HasSpace(records.Length, runs, capBytes);
    }

    /// <summary>Copies whole records and indexes each. The caller has checked that they fit.</summary>
    internal void Append(ReadOnlySpan<byte> records, LogIndex index)
    {
        Invariant.Holds(!IsFinished);
        int copied = 0;
        int offset = 0;
        while (offset < records.Length)
        {
            RecordHeader header = RecordHeader.Read(records[offset..]);
            Invariant.Holds(header.BodyLength >= 0);
            int size = RecordHeader.SizeOf(header.BodyLength);
            Invariant.Holds(size <= records.Length - offset);
            AddToIndex(in header, records[offset..], PositionFor(records, ref copied, offset), index);
            offset += size;
        }

        _position = Copy(records[copied..], _position);
        EndLsn = Lsn + (ulong)_position;
    }

    /// <summary>Appends consecutive entries of one term, and packs the small ones.</summary>
    internal void AppendRun(ReadOnlySpan<byte> records, LogIndex index)
    {
        Invariant.Holds(!IsFinished);
        RecordHeader first = RecordHeader.Read(records);
        Invariant.Holds(first.Type == RecordType.Entry);
        SkipToHead();
        AddToIndex(in first, records, _position, index);
        uint checksum = Runs.ChecksumBefore;
        int count = 0;
        int offset = 0;
        while (offset < records.Length)
        {
            ReadOnlySpan<byte> rest = records[offset..];
            SkipToHead();
            int taken = EntryPack.Write(rest, _pack, ref checksum, out int packed, out int written);
            if (packed == 0)
            {
                taken = RecordHeader.SizeAt(rest, out uint one);
                checksum = RecordChain.Add(checksum, one);
                packed = 1;
            }

            _position = Copy(written == 0 ? rest[..taken] : _pack.AsSpan(0, written), _position);
            offset += taken;
            count += packed;
        }

        Invariant.Holds(offset == records.Length);
        Runs.Extend(in first, count - 1, checksum);
        index.Extend(first.Group, first.Index + (ulong)count - 1, offset - RecordHeader.SizeOf(first.BodyLength));
        _records += count - 1;
        EndLsn = Lsn + (ulong)_position;
    }

    /// <summary>Stores a reference. The index and the run list describe the entry for which it stands.</summary>
    internal void AppendReference(in RecordHeader entry, ReadOnlySpan<byte> reference, LogIndex index)
    {
        Invariant.Holds(!IsFinished);
        SkipToHead();
        AddToIndex(in entry, reference, _position, index);
        _position = Copy(reference, _position);
        EndLsn = Lsn + (ulong)_position;
    }

    /// <summary>Writes the run list and header, zeroes the rest of the last page and seals every page.</summary>
    internal void Finish(ulong durableLsn, BatchFlags flags, long time, in SegmentGeneration generation)
    {
        Invariant.Holds(!IsFinished);
        Invariant.Holds(durableLsn <= Lsn);
        int recordsEnd = _position;
        int length = WriteRuns(Runs.Runs, _position);
        int pages = LogFormat.PagesFor(length);
        Invariant.Holds(length <= _streamBytesMax);
        _ = Skip(length, (pages * LogFormat.StreamBytes) - length);
        var header = new BatchHeader(
            length,
            _records,
            Lsn,
            durableLsn,
            _previousLsn,
            _previousChecksum,
            flags,
            _previousRuns,
            Runs.Count,
            recordsEnd,
            time);
        Span<byte> memory = _slab.GetSpan();
        header.Write(memory[LogFormat.TagBytes..]);
        Span<byte> four = stackalloc byte[sizeof(uint)];
        uint checksum = 0;
        for (int page = 0; page < pages; page++)
        {
            Span<byte> bytes = memory.Slice(page * LogFormat.PageBytes, LogFormat.PageBytes);
            uint one = Page.Seal(bytes, in generation, Lsn + ((ulong)page * LogFormat.StreamBytes));
            System.Buffers.Binary.BinaryPrimitives.WriteUInt32LittleEndian(four, one);
            checksum = Crc32C.Compute(four, checksum);
        }

        Checksum = checksum;
        EndLsn = header.EndLsn;
        IsFinished = true;
    }

    /// <summary>Frees the buffer; no write may be in flight.</summary>
    public void Dispose() => _slab.Free();

    /// <summary>
    /// Returns the position of the record at <paramref name="offset"/>. If its header would straddle two pages, copies
    /// the pending records and pads to the next page.
    /// </summary>
    private int PositionFor(ReadOnlySpan<byte> records, ref int copied, int offset)
    {
        int position = _position + (offset - copied);
        if (LeftInPage(position) >= RecordHeader.Bytes)
        {
            return position;
        }

        _position = Copy(records[copied..offset], _position);
        copied = offset;
        SkipToHead();
        return _position;
    }

    private void SkipToHead()
    {
        int left = LeftInPage(_position);
        _position = left < RecordHeader.Bytes ? Skip(_position, left) : _position;
    }

    private void AddToIndex(in RecordHeader header, ReadOnlySpan<byte> record, int position, LogIndex index)
    {
        bool added = Runs.TryAdd(in header, DetailOf(in header, record));
        Invariant.Holds(added);
        index.Add(in header, Lsn, Lsn + (ulong)position);
        _records++;
    }

    private bool HasSpace(int length, int runs, int capBytes)
    {
        // Each page may end with padding.
        int waste = WasteMax * ((length / (LogFormat.StreamBytes - WasteMax)) + 2);
        int needed = _position + length + waste + (runs * Run.Bytes);
        return needed <= _streamBytesMax && (_records == 0 || needed <= capBytes);
    }

    /// <summary>Computes <see cref="Run.Detail"/>.</summary>
    private static uint DetailOf(in RecordHeader header, ReadOnlySpan<byte> record) =>
        RunList.IsLogEntry(header.Type) || header.BodyLength < sizeof(uint)
            ? 0
            : System.Buffers.Binary.BinaryPrimitives.ReadUInt32LittleEndian(record[RecordHeader.Bytes..]);

    private int WriteRuns(ReadOnlySpan<Run> runs, int position)
    {
        Span<byte> bytes = stackalloc byte[Run.Bytes];
        foreach (Run run in runs)
        {
            run.Write(bytes);
            position = Copy(bytes, position);
        }

        return position;
    }

    private int Copy(ReadOnlySpan<byte> source, int position)
    {
        Span<byte> memory = _slab.GetSpan();
        while (source.Length > 0)
        {
            int inPage = position % LogFormat.StreamBytes;
            int part = Math.Min(LogFormat.StreamBytes - inPage, source.Length);
            source[..part].CopyTo(memory[SlabOffsetOf(position, inPage)..]);
            source = source[part..];
            position += part;
        }

        return position;
    }

    private int Skip(int position, int length)
    {
        int inPage = position % LogFormat.StreamBytes;
        if (length > 0)
        {
            Invariant.Holds(inPage + length == LogFormat.StreamBytes);
            _slab.Slice(SlabOffsetOf(position, inPage), length).Clear();
        }

        return position + length;
    }

    private static int LeftInPage(int position) => LogFormat.StreamBytes - (position % LogFormat.StreamBytes);

    private static int SlabOffsetOf(int position, int inPage) =>
        (position / LogFormat.StreamBytes * LogFormat.PageBytes) + LogFormat.TagBytes + inPage;
}
