using System;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>
/// One batch while it is staged and while it is in flight: aligned pages that are filled in place and written once.
/// </summary>
/// <remarks>
/// Shard's thread only. Positions are stream offsets in the batch; the tags stand between them in the slab.
/// </remarks>
internal sealed class BatchBuffer : IDisposable
{
    private const int WasteMax = RecordHeader.Bytes - RecordHeader.Alignment;

    private readonly AlignedSlab _slab;
    private readonly int _streamBytesMax;
    private ulong _previousLsn;
    private uint _previousChecksum;
    private int _previousRuns;
    private int _position;
    private int _records;

    /// <summary>Where entries are packed.</summary>
    private readonly byte[] _pack = new byte[EntryPack.BytesMax];

    /// <param name="pagesMax">Pages of a batch at most.</param>
    /// <param name="slabs">Where the memory comes from; null: the system. Only what was staged is ever written.</param>
    internal BatchBuffer(int pagesMax, SlabPool? slabs = null)
    {
        Invariant.Holds(pagesMax <= LogFormat.BatchPagesMax);
        _slab = new AlignedSlab(Limits.BatchBytesMax, slabs);
        _streamBytesMax = pagesMax * LogFormat.StreamBytes;
    }

    /// <summary>LSN of the batch.</summary>
    internal ulong Lsn { get; private set; }

    /// <summary>LSN behind the last staged record; behind the last page once finished.</summary>
    internal ulong EndLsn { get; private set; }

    /// <summary>Checksum over the page checksums. Valid once finished.</summary>
    internal uint Checksum { get; private set; }

    /// <summary>The batch was sealed for the disk: it takes no more records.</summary>
    internal bool IsFinished { get; private set; }

    /// <summary>Its write has ended well. Batches are acknowledged in order, so it may still have to wait.</summary>
    internal bool IsWritten { get; set; }

    /// <summary>Where in the file it is written.</summary>
    internal long FileOffset { get; set; }

    internal RunList Runs { get; } = new();

    internal int Records => _records;

    /// <summary>Stream bytes staged so far, headers and run lists included; zero when nothing was staged.</summary>
    internal int StagedBytes => _records == 0 ? 0 : _position + Runs.Bytes;

    /// <summary>Pages that the batch will fill.</summary>
    internal int Pages => LogFormat.PagesFor(_position + Runs.Bytes);

    internal nint Address => _slab.Address;

    /// <summary>Starts a new batch behind <paramref name="previous"/>.</summary>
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

    /// <summary>True when these records surely fit below <paramref name="capBytes"/>, with their runs.</summary>
    /// <param name="records">Whole records.</param>
    /// <param name="isRun">They are known to make one run.</param>
    /// <param name="capBytes">Stream bytes of the batch.</param>
    internal bool HasRoom(ReadOnlySpan<byte> records, bool isRun, int capBytes)
    {
        if (!HasRoom(records.Length, Runs.Count + 1, capBytes))
        {
            return false;
        }

        // Counting the runs means a walk: seldom needed, for each record may add one at most.
        int runs = Runs.Count + (isRun ? 1 : records.Length / RecordHeader.Bytes);
        if (runs <= LogFormat.RunsMax && HasRoom(records.Length, runs, capBytes))
        {
            return true;
        }

        runs = Runs.Count + RunList.CountAtMost(records);
        return runs <= LogFormat.RunsMax && HasRoom(records.Length, runs, capBytes);
    }

    /// <summary>Copies one or more whole records and tells the index where each stands.</summary>
    /// <remarks>Room was checked. Records that follow each other without a gap are copied in one go.</remarks>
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
            Note(in header, records[offset..], PlaceFor(records, ref copied, offset), index);
            offset += size;
        }

        _position = Copy(records[copied..], _position);
        EndLsn = Lsn + (ulong)_position;
    }

    /// <summary>The same for entries that make one run: small ones are packed, and what is noted of each is its
    /// checksum.</summary>
    internal void AppendRun(ReadOnlySpan<byte> records, LogIndex index)
    {
        Invariant.Holds(!IsFinished);
        RecordHeader first = RecordHeader.Read(records);
        Invariant.Holds(first.Type == RecordType.Entry);
        SkipToHead();
        Note(in first, records, _position, index);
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

    /// <summary>Writes run list and header, clears the rest of the last page, seals every page.</summary>
    internal void Finish(ulong durableLsn, BatchFlags flags, long time, in SegmentLife life)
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
            uint one = Page.Seal(bytes, in life, Lsn + ((ulong)page * LogFormat.StreamBytes));
            System.Buffers.Binary.BinaryPrimitives.WriteUInt32LittleEndian(four, one);
            checksum = Crc32C.Compute(four, checksum);
        }

        Checksum = checksum;
        EndLsn = header.EndLsn;
        IsFinished = true;
    }

    /// <summary>Gives the memory back; nothing may be in flight.</summary>
    public void Dispose() => _slab.Free();

    /// <summary>Where the record at <paramref name="offset"/> will stand. No header straddles two pages: where one
    /// would, the rest of the page stays empty, and what comes before it is copied now.</summary>
    private int PlaceFor(ReadOnlySpan<byte> records, ref int copied, int offset)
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

    private void Note(in RecordHeader header, ReadOnlySpan<byte> record, int position, LogIndex index)
    {
        bool added = Runs.TryAdd(in header, DetailOf(in header, record));
        Invariant.Holds(added);
        index.Add(in header, Lsn, Lsn + (ulong)position);
        _records++;
    }

    private bool HasRoom(int length, int runs, int capBytes)
    {
        // Each page may lose less than a header at its end.
        int waste = WasteMax * ((length / (LogFormat.StreamBytes - WasteMax)) + 2);
        int needed = _position + length + waste + (runs * Run.Bytes);
        return needed <= _streamBytesMax && (_records == 0 || needed <= capBytes);
    }

    /// <summary>What a run keeps of a small record's body: see <see cref="Run.Detail"/>.</summary>
    private static uint DetailOf(in RecordHeader header, ReadOnlySpan<byte> record) =>
        RunList.IsOnLine(header.Type) || header.BodyLength < sizeof(uint)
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
            source[..part].CopyTo(memory[PlaceOf(position, inPage)..]);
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
            _slab.Slice(PlaceOf(position, inPage), length).Clear();
        }

        return position + length;
    }

    private static int LeftInPage(int position) => LogFormat.StreamBytes - (position % LogFormat.StreamBytes);

    private static int PlaceOf(int position, int inPage) =>
        (position / LogFormat.StreamBytes * LogFormat.PageBytes) + LogFormat.TagBytes + inPage;
}
