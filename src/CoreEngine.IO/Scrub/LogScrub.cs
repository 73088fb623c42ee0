using System;
using CoreEngine.IO.Log;
using CoreEngine.Model;

namespace CoreEngine.IO.Scrub;

/// <summary>Scans the durable part of an open log for corruption.</summary>
/// <remarks>
/// Shard's thread only. Unlike in <see cref="LogScanner"/>, all data is known to have been durable, so every bad batch
/// is corrupt. Known corruption is skipped.
/// </remarks>
internal sealed class LogScrub(SegmentedLog log, ScrubReader reader)
{
    private readonly BatchAssembler _batch = new();
    private LostRecordTracker _tracker = new();
    private SegmentEntry _segment;
    private ulong _lsn;
    private ulong _end;

    /// <summary>The next LSN to search for a header after a bad batch; 0 while not searching.</summary>
    private ulong _resync;

    /// <summary>The LSNs in the reader's window: [from, to).</summary>
    private ulong _from;
    private ulong _to;

    /// <summary>The LSNs of the read in flight.</summary>
    private ulong _readFrom;
    private ulong _readTo;
    private bool _isReading;
    private bool _isBatchBegun;

    /// <summary>After a failed read, pages or compressed blocks are read one at a time up to this LSN.</summary>
    private ulong _singlyUntil;
    private bool _isSingle;

    internal bool IsRunning { get; private set; }

    /// <summary>Begins a pass over everything that is durable now.</summary>
    internal void Begin()
    {
        Invariant.Holds(!IsRunning);
        IsRunning = true;
        _end = log.DurableEnd;
        _singlyUntil = 0;
        GoTo(log.Segments.Oldest.Base);
    }

    /// <summary>Checks the buffered pages and starts at most one read. Returns any corruption found.</summary>
    internal LogCorruption? Step()
    {
        Invariant.Holds(IsRunning);
        while (!reader.IsBusy)
        {
            if (_isReading)
            {
                OnRead();
            }

            if (_lsn < log.Segments.Oldest.Base)
            {
                // The segment was deleted meanwhile, so its state no longer matters.
                GoTo(log.Segments.Oldest.Base);
            }

            LogCorruption? corruption = null;
            if (_lsn >= _end)
            {
                corruption = _tracker.IsOpen ? _tracker.Take(_batch, hasNext: false) : null;
                IsRunning = false;
                reader.Release();
                return corruption;
            }

            if (!_isBatchBegun && _resync == 0)
            {
                BeginBatch();
                continue;
            }

            ulong next = _resync != 0 ? _resync : _batch.NextLsn;
            if (next < _from || next >= _to)
            {
                StartRead(next);
                return null;
            }

            corruption = _resync != 0 ? Resync(PageAt(next)) : Assemble(PageAt(next));
            if (corruption is not null)
            {
                return corruption;
            }
        }

        return null;
    }

    private void GoTo(ulong lsn)
    {
        _lsn = lsn;
        _resync = 0;
        _isBatchBegun = false;
        (_from, _to) = (0, 0);
        _tracker = new LostRecordTracker();
    }

    private void BeginBatch()
    {
        ulong passed = log.Corrupt.Skip(_lsn);
        if (passed != _lsn)
        {
            _lsn = passed;
            return;
        }

        bool isFound = log.Segments.TryFind(_lsn, out _segment);
        Invariant.Holds(isFound);
        _batch.Begin(_lsn, _segment.Generation);
        _isBatchBegun = true;
    }

    private void StartRead(ulong lsn)
    {
        // The segment may have been sealed and compressed meanwhile.
        _ = log.Segments.TryFind(_lsn, out _segment);
        _isSingle = lsn < _singlyUntil;
        (ulong from, ulong to) = _isSingle && _segment.IsRecyclable
            ? (lsn, lsn + LogFormat.StreamBytes)
            : _segment.WindowAt(lsn, _isSingle ? CompressedBlock.Bytes : log.Options.CursorBytes);

        // In a sealed segment, read beyond the end of the pass: half a block cannot be decompressed.
        to = ulong.Min(to, _segment.End == ulong.MaxValue ? _end : _segment.End);
        if (to <= lsn)
        {
            // The batch's length is invalid: it extends past the end of the segment.
            (from, to) = (lsn, lsn + LogFormat.StreamBytes);
        }

        (_readFrom, _readTo, _isReading) = (from, to, true);
        int bytes = (int)((to - from) / LogFormat.StreamBytes) * LogFormat.PageBytes;
        reader.Read(LogFormat.SegmentName(_segment.Sequence), LogFormat.FileOffset(_segment.Base, from), bytes);
    }

    private void OnRead()
    {
        _isReading = false;
        ulong pages = (_readTo - _readFrom) / LogFormat.StreamBytes;
        bool isRead = (ulong)reader.Length == pages * LogFormat.PageBytes;
        if (isRead || _isSingle || pages == 1)
        {
            (_from, _to) = (_readFrom, _readTo);
            reader.RestoreBlocks();
        }
        else
        {
            // The error may be transient or limited to some pages.
            _singlyUntil = _readTo;
        }
    }

    /// <summary>A page in the window; empty if it is unreadable.</summary>
    private ReadOnlySpan<byte> PageAt(ulong lsn)
    {
        int start = (int)((lsn - _from) / LogFormat.StreamBytes) * LogFormat.PageBytes;
        return start + LogFormat.PageBytes <= reader.Length ? reader.Bytes.Slice(start, LogFormat.PageBytes) : default;
    }

    private LogCorruption? Assemble(ReadOnlySpan<byte> page)
    {
        _batch.Add(page);
        if (!_batch.IsComplete)
        {
            return null;
        }

        _isBatchBegun = false;
        LogCorruption? corruption = _tracker.IsOpen ? _tracker.Take(_batch, _batch.HasHeader) : null;
        if (_batch.Finding == PageFinding.Sound)
        {
            _lsn = _batch.Header.EndLsn;
            return corruption;
        }

        long offset = LogFormat.FileOffset(_segment.Base, _lsn);
        _tracker.Begin(_batch, _segment.Sequence, offset, _lsn, _batch.Finding);
        _resync = _lsn + LogFormat.StreamBytes;
        EndResyncAt(_resync);
        return corruption;
    }

    /// <summary>Checks whether a batch starts at this page.</summary>
    private LogCorruption? Resync(ReadOnlySpan<byte> page)
    {
        Span<byte> stream = stackalloc byte[BatchHeader.Bytes];
        ulong at = _resync;
        if (Page.Check(page, _segment.Generation, at) == PageFinding.Sound)
        {
            // The header ends before the first sector tag, so it can be read directly.
            page.Slice(LogFormat.TagBytes, BatchHeader.Bytes).CopyTo(stream);
            if (BatchHeader.TryRead(stream, out BatchHeader header) && header.Lsn == at)
            {
                ResumeAt(at);
                return null;
            }
        }

        _resync = at + LogFormat.StreamBytes;
        EndResyncAt(_resync);
        return null;
    }

    /// <summary>Stops at the end of the segment or pass. The next segment may identify the lost records.</summary>
    private void EndResyncAt(ulong lsn)
    {
        if (lsn >= ulong.Min(_segment.End, _end))
        {
            ResumeAt(ulong.Min(_segment.End, _end));
        }
    }

    private void ResumeAt(ulong lsn)
    {
        _tracker.EndLsn = lsn;
        _lsn = lsn;
        _resync = 0;
    }
}
