using System;
using System.Buffers.Binary;
using System.Numerics;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Reassembles a batch from its pages and validates it, for recovery, cursors and inspection.</summary>
/// <remarks>The buffer grows to the largest batch and never shrinks. Not thread-safe.</remarks>
internal sealed class BatchAssembler
{
    private const int PagesFirst = 8;

    private byte[] _stream = new byte[PagesFirst * LogFormat.StreamBytes];
    private BatchHeader _header;
    private ulong _lsn;
    private SegmentGeneration _generation;
    private int _pages;
    private int _pagesTotal;
    private int _badFirst;
    private int _badLast;
    private readonly PackReader _pack = new();

    /// <summary>The result for the pages so far; for the whole batch once <see cref="IsComplete"/>.</summary>
    internal PageFinding Finding { get; private set; }

    /// <summary>All pages were added, or the first had no valid header.</summary>
    internal bool IsComplete => _pages > 0 && _pages >= _pagesTotal;

    /// <summary>The first page is intact and has a valid header.</summary>
    internal bool HasHeader { get; private set; }

    /// <summary>Valid when <see cref="HasHeader"/>.</summary>
    internal ref readonly BatchHeader Header => ref _header;

    /// <summary>The LSN of the first bad page.</summary>
    internal ulong BadLsn => _lsn + ((ulong)_badFirst * LogFormat.StreamBytes);

    internal ulong NextLsn => _lsn + ((ulong)_pages * LogFormat.StreamBytes);

    /// <summary>Pages still missing; 1 until the header has been read.</summary>
    internal int PagesWanted => _pages == 0 ? 1 : _pagesTotal - _pages;

    /// <summary>Checksum over the page checksums so far.</summary>
    internal uint Checksum { get; private set; }

    /// <summary>The batch's own runs; empty if their pages are lost.</summary>
    internal RunList Runs { get; } = new();

    /// <summary>The copy of the previous batch's runs; empty if its pages are lost.</summary>
    internal RunList PreviousRuns { get; } = new();

    internal void Begin(ulong lsn, in SegmentGeneration generation)
    {
        _lsn = lsn;
        _generation = generation;
        _pages = 0;
        _pagesTotal = 1;
        _badFirst = -1;
        _badLast = -1;
        Checksum = 0;
        HasHeader = false;
        Finding = PageFinding.Sound;
        Runs.Clear();
        PreviousRuns.Clear();
    }

    /// <summary>Adds the next page. An empty span means that the page is unreadable.</summary>
    internal void Add(ReadOnlySpan<byte> page)
    {
        Invariant.Holds(!IsComplete);
        PageFinding finding = Page.Check(page, in _generation, NextLsn);
        if (finding == PageFinding.Sound)
        {
            Page.CopyStream(page, _stream.AsSpan(_pages * LogFormat.StreamBytes));
            Span<byte> four = stackalloc byte[sizeof(uint)];
            BinaryPrimitives.WriteUInt32LittleEndian(four, Page.ChecksumOf(page));
            Checksum = Crc32C.Compute(four, Checksum);
        }
        else
        {
            Merge(finding);
            _badFirst = _badFirst < 0 ? _pages : _badFirst;
            _badLast = _pages;
        }

        if (_pages == 0 && finding == PageFinding.Sound)
        {
            ReadHeader();
        }

        _pages++;
        if (IsComplete && HasHeader)
        {
            LoadRuns();
        }
    }

    /// <summary>Marks intact pages as inconsistent with the previous batch or with their own header.</summary>
    internal void Reject()
    {
        Finding = PageFinding.Inconsistent;
        _badFirst = 0;
    }

    /// <summary>Reads the next record of an intact batch.</summary>
    /// <param name="offset">Zero at first; advanced past the record.</param>
    /// <param name="position">The stream offset in the batch of the record or its pack.</param>
    /// <param name="record">Header, body and padding; valid until the next call.</param>
    /// <returns>False at the end, or at an invalid record, which also changes <see cref="Finding"/>.</returns>
    internal bool TryNext(ref int offset, out int position, out RecordHeader header, out ReadOnlySpan<byte> record)
    {
        Invariant.Holds(HasHeader);
        if (offset == 0)
        {
            offset = _header.RecordsStart;
            _pack.Close();
        }

        ReadOnlySpan<byte> stream = _stream.AsSpan(0, _header.RecordsEnd);
        if (!_pack.IsOpen)
        {
            int left = LogFormat.StreamBytes - (offset % LogFormat.StreamBytes);
            offset += left < RecordHeader.Bytes ? left : 0;
        }

        position = offset;
        header = default;
        record = default;
        if (offset >= stream.Length)
        {
            return false;
        }

        if (!_pack.IsOpen && !EntryPack.IsAt(stream[offset..]))
        {
            bool isRecord = RecordHeader.TryRead(stream[offset..], out header, out record);
            offset += record.Length;
            Finding = isRecord ? Finding : PageFinding.Inconsistent;
            return isRecord;
        }

        bool isPacked = _pack.IsOpen || _pack.TryOpen(stream, ref offset);
        position = _pack.Position;
        isPacked = isPacked && _pack.TryNext(stream, ref offset, out header, out record);
        Finding = isPacked ? Finding : PageFinding.Inconsistent;
        return isPacked;
    }

    /// <summary>Torn overrides other results: an unwritten sector proves that the batch was not acknowledged.</summary>
    private void Merge(PageFinding finding)
    {
        bool isUnwritten = finding is PageFinding.Torn or PageFinding.Unwritten;
        if (Finding == PageFinding.Sound)
        {
            // An unwritten page after an intact first page means a torn write.
            Finding = finding == PageFinding.Unwritten && _pages > 0 ? PageFinding.Torn : finding;
        }
        else if (isUnwritten)
        {
            Finding = PageFinding.Torn;
        }
    }

    private void ReadHeader()
    {
        if (!BatchHeader.TryRead(_stream, out _header) || _header.Lsn != _lsn)
        {
            Finding = PageFinding.Inconsistent;
            _badFirst = 0;
            _badLast = 0;
            return;
        }

        HasHeader = true;
        _pagesTotal = _header.Pages;
        Invariant.Holds(_pagesTotal <= LogFormat.BatchPagesMax);
        if (_stream.Length < _pagesTotal * LogFormat.StreamBytes)
        {
            int pages = int.Min((int)BitOperations.RoundUpToPowerOf2((uint)_pagesTotal), LogFormat.BatchPagesMax);
            Array.Resize(ref _stream, pages * LogFormat.StreamBytes);
        }
    }

    private void LoadRuns()
    {
        if (IsReadable(BatchHeader.Bytes, _header.RecordsStart))
        {
            PreviousRuns.Load(_stream.AsSpan(BatchHeader.Bytes), _header.PreviousRuns);
        }

        if (IsReadable(_header.RecordsEnd, _header.Length))
        {
            Runs.Load(_stream.AsSpan(_header.RecordsEnd), _header.Runs);
        }
    }

    private bool IsReadable(int start, int end)
    {
        int firstPage = start / LogFormat.StreamBytes;
        int lastPage = (end - 1) / LogFormat.StreamBytes;
        return _badFirst < 0 || lastPage < _badFirst || firstPage > _badLast;
    }
}
