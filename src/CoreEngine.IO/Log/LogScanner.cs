using System;
using System.Collections.Generic;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Receives what a scan finds, in log order. By default, everything but records is ignored.</summary>
internal interface ILogScanObserver
{
    void OnSegment(in SegmentHeader header, in SegmentGeneration generation)
    {
    }

    void OnBatch(in BatchHeader header, ulong segment, long offset, RunList runs)
    {
    }

    /// <param name="record">Valid during the call.</param>
    void OnRecord(in RecordHeader header, ReadOnlySpan<byte> record, ulong batchLsn, ulong lsn);

    void OnCorruption(LogCorruption corruption)
    {
    }
}

/// <summary>A segment's header, and the state of its two header pages.</summary>
internal readonly record struct LiveSegment(
    SegmentHeader Header, SegmentGeneration Generation, PageFinding First, PageFinding Second);

/// <summary>A directory's segments, classified by their headers.</summary>
internal sealed class SegmentMap
{
    /// <summary>Segments in use, in ascending order.</summary>
    internal List<LiveSegment> Live { get; } = [];

    /// <summary>Spare segments, which have no header, in ascending order.</summary>
    internal List<ulong> Spares { get; } = [];

    /// <summary>Segments with a torn header, which hold no data.</summary>
    internal List<ulong> Void { get; } = [];
}

/// <summary>Scans a log and finds its end, as docs/internals/storage-format.md specifies. Read-only.</summary>
/// <remarks>
/// A bad batch below the highest LSN known to have been durable is corruption. At or above that LSN, a batch with an
/// unwritten sector was never acknowledged, so the log ends there. If all its sectors were written it may have been
/// acknowledged, and counts as corruption. The scan then resumes at the next intact batch.
/// </remarks>
internal sealed class LogScanner(BlockingIo io, ILogScanObserver observer, LogOptions options) : IDisposable
{
    private readonly BlockingIo _io = io;
    private readonly SegmentReader _reader = new SegmentReader(io, options.ScanBytes, options.Slabs);
    private readonly ILogScanObserver _observer = observer;
    private readonly BatchAssembler _batch = new();
    private readonly RunList _previousRuns = new();
    private readonly LostRecordTracker _tracker = new();
    private readonly BlockReferences _references = new();
    private LiveSegment _segment;
    private ulong _oldest;

    internal RecoveryReport Report { get; } = new();

    internal List<LogCorruption> Corruptions { get; } = [];

    /// <summary>The LSN of the last intact batch; zero if there is none.</summary>
    internal ulong PreviousLsn { get; private set; }

    internal uint PreviousChecksum { get; private set; }

    /// <summary>The runs of that batch.</summary>
    internal RunList PreviousRuns => _previousRuns;

    /// <summary>The errno if a file could not be opened; the scan's results are then invalid.</summary>
    internal int Error { get; private set; }

    internal string ErrorFile { get; private set; } = string.Empty;

    /// <summary>Reads both header pages of each segment and classifies it.</summary>
    internal SegmentMap ReadHeaders(IReadOnlyList<string> files, in Superblock superblock, out string foreign)
    {
        var map = new SegmentMap();
        foreign = string.Empty;
        foreach (string name in files)
        {
            if (!LogFormat.TryParseSegment(name, out ulong sequence) || sequence < superblock.OldestSegment)
            {
                continue;
            }

            if (!TryAttach(name, (LogFormat.HeaderPages + 1) * LogFormat.PageBytes, out int file))
            {
                return map;
            }

            SortSegment(sequence, file, in superblock, map, ref foreign);
            Release(file);
            if (foreign.Length > 0)
            {
                foreign = $"{name}: {foreign}";
                return map;
            }
        }

        _oldest = superblock.OldestSegment;
        return map;
    }

    /// <summary>Walks all batches and finds the end of the log, unless a durable LSN to stop at is given.</summary>
    internal void Walk(SegmentMap map, in Superblock superblock, ulong? stop = null)
    {
        Report.Segments = map.Live.Count;
        Report.DurableLsn = Math.Max(superblock.DurableLsn, LogFormat.FirstLsn);
        Report.EndLsn = LogFormat.FirstLsn;
        if (map.Live.Count > 0)
        {
            // Earlier segments were deleted. The oldest header continues the checksum chain.
            SegmentHeader first = map.Live[0].Header;
            Report.EndLsn = first.BaseLsn;
            PreviousLsn = first.PreviousBatch;
            PreviousChecksum = first.PreviousChecksum;
        }

        foreach (LiveSegment segment in map.Live)
        {
            Report.DurableLsn = Math.Max(Report.DurableLsn, segment.Header.PreviousEnd);
        }

        for (int i = 0; i < map.Live.Count && Error == 0; i++)
        {
            ReportGap(map, i);
            _segment = map.Live[i];
            ulong? end = i + 1 < map.Live.Count ? Math.Min(map.Live[i + 1].Header.PreviousEnd, CapacityEnd()) : stop;
            if (!TryAttach(LogFormat.SegmentName(_segment.Header.Sequence), _segment.Header.SegmentBytes, out int file))
            {
                return;
            }

            _observer.OnSegment(_segment.Header, _segment.Generation);
            WalkSegment(end);
            Release(file);
        }

        if (map.Live.Count > 0 && map.Live[^1].Header.Sequence < Math.Max(NewestKnown, superblock.NewestSegment))
        {
            ReportLostEnd(in superblock);
        }

        if (_tracker.IsOpen)
        {
            ReportCorruption(hasNext: false);
        }
    }

    /// <summary>The highest sequence number among segments with two corrupt header pages; zero if none.</summary>
    internal ulong NewestKnown { get; private set; }

    public void Dispose() => _reader.Dispose();

    private bool TryAttach(string name, long bytes, out int file)
    {
        file = _io.Run(new IoOp(IoKind.Open, IoFlags.Direct | IoFlags.ReadOnly, 0, 0, 0, 0, name));
        if (file < 0)
        {
            Error = -file;
            ErrorFile = name;
            return false;
        }

        _reader.Attach(file, bytes);
        return true;
    }

    private void Release(int file)
    {
        _reader.Detach();
        _ = _io.Run(new IoOp(IoKind.Close, IoFlags.None, file, 0, 0, 0));
    }

    private void SortSegment(
        ulong sequence, int file, in Superblock superblock, SegmentMap map, ref string foreign)
    {
        ulong lsn = LogFormat.HeaderLsn(sequence);
        PageFinding first = Page.CheckHeader(_reader.Read(0), lsn, out _);
        PageFinding second = Page.CheckHeader(_reader.Read(1), lsn, out _);
        if (first == PageFinding.Sound || second == PageFinding.Sound)
        {
            ReadOnlySpan<byte> page = _reader.Read(first == PageFinding.Sound ? 0 : 1);
            if (!SegmentHeader.TryRead(page, out SegmentHeader header, out SegmentGeneration generation, out foreign))
            {
                return;
            }

            if (header.Identity != superblock.Identity || header.Shard != superblock.Shard)
            {
                foreign = $"it belongs to replica {header.Identity.Replica} of cluster {header.Identity.Cluster}";
                return;
            }

            map.Live.Add(new LiveSegment(header, generation, first, second));
            if (first != second)
            {
                PageFinding bad = first == PageFinding.Sound ? second : first;
                Report.Notes.Add($"{LogFormat.SegmentName(sequence)}: one of its two header pages is {bad}");
            }
        }
        else if (first == PageFinding.Unwritten && second == PageFinding.Unwritten)
        {
            map.Spares.Add(sequence);
        }
        else if (IsUnwritten(first) || IsUnwritten(second))
        {
            map.Void.Add(sequence);
        }
        else
        {
            NewestKnown = Math.Max(NewestKnown, sequence);
            bool isFound = TryReconstruct(sequence, file, in superblock, map);
            Report.Notes.Add($"{LogFormat.SegmentName(sequence)}: both header pages are bad"
                + (isFound ? ", the header was recovered from the first batch" : string.Empty));
        }
    }

    /// <summary>
    /// Rebuilds a corrupt header from the first batch, which also has the salt, base and predecessor.
    /// </summary>
    private bool TryReconstruct(ulong sequence, int file, in Superblock superblock, SegmentMap map)
    {
        // If no batch has been written yet, the page may be left from the file's previous generation.
        ulong lowest = map.Live.Count > 0 ? map.Live[^1].Header.BaseLsn : LogFormat.FirstLsn;
        lowest = sequence >= superblock.NewestSegment ? Math.Max(lowest, superblock.DurableLsn) : lowest;
        ReadOnlySpan<byte> page = _reader.Read(LogFormat.HeaderPages);
        Span<byte> stream = stackalloc byte[BatchHeader.Bytes];
        if (!Page.TryReadGeneration(page, out PreviousGeneration use) || use.Base < lowest)
        {
            return false;
        }

        page.Slice(LogFormat.TagBytes, BatchHeader.Bytes).CopyTo(stream);
        if (!BatchHeader.TryRead(stream, out BatchHeader batch) || batch.Lsn != use.Base)
        {
            return false;
        }

        var header = new SegmentHeader(
            superblock.Identity,
            superblock.Shard,
            sequence,
            batch.Lsn,
            batch.Lsn,
            batch.PreviousLsn,
            batch.PreviousChecksum,
            superblock.SegmentBytes);
        SegmentGeneration generation = FindGeneration(file, in use, superblock.SegmentBytes);
        map.Live.Add(new LiveSegment(header, generation, PageFinding.Damaged, PageFinding.Damaged));
        return true;
    }

    /// <summary>Derives the file's previous generation from the first stale page after the end of the log.</summary>
    private SegmentGeneration FindGeneration(int file, in PreviousGeneration use, long segmentBytes)
    {
        _reader.Attach(file, segmentBytes);
        ulong lsn = use.Base;
        for (int page = LogFormat.HeaderPages + 1; page < segmentBytes / LogFormat.PageBytes; page++)
        {
            lsn += LogFormat.StreamBytes;
            if (Page.TryReadGeneration(_reader.Read(page), out PreviousGeneration left)
                && left.Salt != use.Salt && left.Base < lsn)
            {
                return new SegmentGeneration(use.Salt, use.HasEvenTags, left.Salt, lsn - left.Base);
            }
        }

        return new SegmentGeneration(use.Salt, use.HasEvenTags);
    }

    private static bool IsUnwritten(PageFinding finding) => finding is PageFinding.Torn or PageFinding.Unwritten;

    /// <summary>Reports the segments that are missing before this one as corruption.</summary>
    private void ReportGap(SegmentMap map, int index)
    {
        SegmentHeader header = map.Live[index].Header;
        ulong expected = index == 0 ? _oldest : map.Live[index - 1].Header.Sequence + 1;
        if (header.Sequence <= expected)
        {
            return;
        }

        ulong start = index == 0 ? LogFormat.FirstLsn : Report.EndLsn;
        if (header.BaseLsn <= start)
        {
            return;
        }

        if (!_tracker.IsOpen)
        {
            _tracker.Begin(null, expected, 0, start, PageFinding.Unreadable);
        }

        _tracker.EndLsn = header.BaseLsn;
        Report.EndLsn = header.BaseLsn;
        Report.IsTailTorn = false;
        Report.IsFreshSegment = false;
    }

    /// <summary>Reports that the newest segments are missing, so the end of the log is unknown.</summary>
    private void ReportLostEnd(in Superblock superblock)
    {
        if (!_tracker.IsOpen)
        {
            _tracker.Begin(null, _segment.Header.Sequence + 1, 0, Report.EndLsn, PageFinding.Unreadable);
        }

        Report.EndLsn = Math.Max(Report.EndLsn, Math.Max(superblock.DurableLsn, _tracker.EndLsn));
        _tracker.EndLsn = Report.EndLsn;
        Report.IsTailTorn = false;
        Report.IsFreshSegment = true;
        Report.IsSealed = false;
    }

    private void WalkSegment(ulong? end)
    {
        ulong lsn = _segment.Header.BaseLsn;
        bool isFirst = true;
        while (end is null ? HasPage(lsn) : lsn < end)
        {
            PageFinding finding = ReadBatch(lsn);
            if (_tracker.IsOpen)
            {
                ReportCorruption(_batch.HasHeader);
            }

            if (finding == PageFinding.Sound)
            {
                Accept(lsn, checkChain: !isFirst || Corruptions.Count == 0);
                finding = _batch.Finding;
            }

            if (finding == PageFinding.Sound)
            {
                lsn = _batch.Header.EndLsn;
                isFirst = false;
                continue;
            }

            isFirst = true;
            if (!TrySkipBadBatch(ref lsn, end, finding))
            {
                break;
            }
        }

        Report.EndLsn = end ?? lsn;
        Report.IsFreshSegment &= end is null;
        Report.IsSealed &= !Report.IsTailTorn && !_tracker.IsOpen;
        Report.DurableLsn = Math.Max(Report.DurableLsn, end ?? 0);
    }

    /// <summary>Handles a bad batch: either the end of the log, or corruption to skip.</summary>
    /// <returns>False if nothing more can be read from this segment.</returns>
    private bool TrySkipBadBatch(ref ulong lsn, ulong? end, PageFinding finding)
    {
        ulong badLsn = _batch.Finding == PageFinding.Inconsistent ? lsn : _batch.BadLsn;
        long offset = LogFormat.FileOffset(_segment.Header.BaseLsn, badLsn);
        _tracker.Begin(_batch, _segment.Header.Sequence, offset, lsn, finding);
        ulong next = Resync(lsn, end, out ulong dirtyEnd);
        bool isAcknowledged = end is not null || Report.DurableLsn > lsn;
        if (!isAcknowledged && IsUnwritten(finding))
        {
            _tracker.Drop();
            Report.IsTailTorn = finding == PageFinding.Torn || dirtyEnd != 0;
            Report.IsFreshSegment = Report.IsTailTorn || _reader.IsShort;
            return false;
        }

        if (next == 0)
        {
            // The next segment may identify the lost records. Never append here: later scans must find this too.
            lsn = end ?? Math.Max(_tracker.EndLsn, dirtyEnd);
            _tracker.EndLsn = lsn;
            Report.IsFreshSegment = true;
            return false;
        }

        _tracker.EndLsn = next;
        lsn = next;
        return true;
    }

    /// <summary>The LSN after the segment's last page.</summary>
    private ulong CapacityEnd()
    {
        long pages = (_segment.Header.SegmentBytes / LogFormat.PageBytes) - LogFormat.HeaderPages;
        return _segment.Header.BaseLsn + ((ulong)pages * LogFormat.StreamBytes);
    }

    private bool HasPage(ulong lsn) =>
        LogFormat.FileOffset(_segment.Header.BaseLsn, lsn) < _segment.Header.SegmentBytes;

    private PageFinding ReadBatch(ulong lsn)
    {
        _batch.Begin(lsn, _segment.Generation);
        while (!_batch.IsComplete)
        {
            _batch.Add(ReadPage(_batch.NextLsn));
            Report.Bytes += LogFormat.PageBytes;
        }

        return _batch.Finding;
    }

    private ReadOnlySpan<byte> ReadPage(ulong lsn) =>
        _reader.Read((int)(LogFormat.FileOffset(_segment.Header.BaseLsn, lsn) / LogFormat.PageBytes));

    /// <summary>Reports an intact batch and its records, unless it breaks the checksum chain.</summary>
    private void Accept(ulong lsn, bool checkChain)
    {
        ref readonly BatchHeader header = ref _batch.Header;
        if (checkChain && (header.PreviousLsn != PreviousLsn || header.PreviousChecksum != PreviousChecksum))
        {
            _batch.Reject();
            return;
        }

        long offset = LogFormat.FileOffset(_segment.Header.BaseLsn, lsn);
        _observer.OnBatch(in header, _segment.Header.Sequence, offset, _batch.Runs);
        int walked = 0;
        int records = 0;
        while (_batch.TryNext(ref walked, out int position, out RecordHeader one, out ReadOnlySpan<byte> record))
        {
            _references.ObserveOrRestore(ref one, ref record, lsn);
            _observer.OnRecord(in one, record, lsn, lsn + (ulong)position);
            _tracker.OnRecord(in one);
            records++;
        }

        if (records != header.Records)
        {
            _batch.Reject();
            return;
        }

        Report.Batches++;
        Report.Records += records;
        Report.IsSealed = (header.Flags & BatchFlags.Seal) != 0;
        Report.DurableLsn = Math.Max(Report.DurableLsn, header.DurableLsn);
        PreviousLsn = lsn;
        PreviousChecksum = _batch.Checksum;
        _previousRuns.CopyFrom(_batch.Runs);
    }

    /// <summary>
    /// Searches after a bad batch for the next header, for proof of durability and for written pages.
    /// </summary>
    /// <returns>The LSN of the next batch with a readable header; zero if there is none.</returns>
    private ulong Resync(ulong lsn, ulong? end, out ulong dirtyEnd)
    {
        dirtyEnd = 0;
        ulong next = 0;
        Span<byte> stream = stackalloc byte[BatchHeader.Bytes];
        for (ulong at = lsn + LogFormat.StreamBytes; end is null ? HasPage(at) : at < end; at += LogFormat.StreamBytes)
        {
            ReadOnlySpan<byte> page = ReadPage(at);
            PageFinding finding = Page.Check(page, _segment.Generation, at);
            Report.Bytes += LogFormat.PageBytes;
            dirtyEnd = finding == PageFinding.Unwritten ? dirtyEnd : at + LogFormat.StreamBytes;
            if (finding != PageFinding.Sound)
            {
                continue;
            }

            // The header ends before the first sector tag, so it can be read directly.
            page.Slice(LogFormat.TagBytes, BatchHeader.Bytes).CopyTo(stream);
            if (!BatchHeader.TryRead(stream, out BatchHeader header) || header.Lsn != at)
            {
                continue;
            }

            next = next == 0 ? at : next;
            if (end is not null)
            {
                break;
            }

            Report.DurableLsn = Math.Max(Report.DurableLsn, header.DurableLsn);
        }

        return next;
    }

    private void ReportCorruption(bool hasNext)
    {
        LogCorruption corruption = _tracker.Take(_batch, hasNext);
        Corruptions.Add(corruption);
        _observer.OnCorruption(corruption);
    }
}
