using System;
using System.Globalization;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

internal enum CursorState : byte
{
    /// <summary>Not positioned, or closed.</summary>
    Idle,

    /// <summary>The next record may be requested.</summary>
    Ready,

    /// <summary>I/O is in flight; retry after the next completions.</summary>
    Pending,

    /// <summary>All durable entries were returned; retry when more are durable.</summary>
    AtEnd,

    /// <summary>See <see cref="LogCursor.Fault"/>; seek to try elsewhere.</summary>
    Faulted,
}

/// <summary>An entry that should be in the log cannot be read.</summary>
/// <param name="Index">The entry that was wanted next.</param>
/// <param name="Offset">The byte offset in the segment file.</param>
/// <param name="Errno">Zero if the read itself succeeded.</param>
internal sealed record CursorFault(uint Group, ulong Index, ulong Segment, long Offset, PageFinding Finding, int Errno)
{
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"group {Group} index {Index}: {LogFormat.SegmentName(Segment)} at byte {Offset}: {Finding}")
        + (Errno == 0 ? string.Empty : $" ({Ring.Errno.Text(Errno)})");
}

/// <summary>Reads one group's entries from disk in index order, for catch-up and for a slow applier.</summary>
/// <remarks>
/// Shard's thread only; never blocks, and allocates nothing per record. Returns only durable entries that have not been
/// truncated, and validates every page and record first.
/// </remarks>
internal sealed class LogCursor : IDisposable
{
    private const int OpenCode = 1;
    private const int ReadCode = 2;
    private const int CloseCode = 3;
    private const int NoFile = -1;
    private const int SkipBytesMin = 64 * 1024;

    private readonly SegmentedLog _log;
    private readonly int _slot;
    private readonly AlignedSlab _window;
    private byte[]? _scratch;
    private readonly BatchAssembler _batch = new();
    private readonly BlockReferences _references = new();
    private uint _group;
    private ulong _wanted;

    /// <summary>The entry for whose block the cursor last went back; 0 after a seek.</summary>
    private ulong _rewoundFor;

    /// <summary>The extent being read; the cursor seeks again at its end.</summary>
    private LogExtent _extent;
    private int _repairs;

    /// <summary>The batch that is being assembled or returned.</summary>
    private ulong _batchLsn;
    private int _offset;
    private bool _isBatchBegun;
    private bool _isBatchReady;

    /// <summary>The segment that holds <see cref="_batchLsn"/>.</summary>
    private SegmentEntry _segment;

    /// <summary>The open file, which belongs to the segment <see cref="_fileSequence"/>.</summary>
    private int _file = NoFile;
    private ulong _fileSequence;

    /// <summary>The open file is uncompressed, even if a compressed one has since replaced it.</summary>
    private bool _isUncompressed;

    /// <summary>The LSNs in the window: [from, to).</summary>
    private ulong _windowFrom;
    private ulong _windowTo;

    /// <summary>The base of the segment being read, and the LSN range of the read.</summary>
    private ulong _readBase;
    private ulong _readFrom;
    private ulong _readTo;
    private int _pagesAhead = int.MaxValue;
    private int _inFlight;
    private bool _isReading;
    private bool _isOpening;
    private bool _isClosed;

    internal LogCursor(SegmentedLog log, int slot)
    {
        _log = log;
        _slot = slot;
        _window = new AlignedSlab(int.Max(log.Options.CursorBytes, CompressedBlock.Bytes), log.Options.Slabs);
    }

    internal CursorState State { get; private set; }

    /// <summary>Set while <see cref="State"/> is Faulted.</summary>
    internal CursorFault? Fault { get; private set; }

    /// <summary>Index of the entry that comes next.</summary>
    internal ulong NextIndex => _wanted;

    /// <summary>The next entry's newest copy is still being written. Readers must wait, or they would spin.</summary>
    private bool IsCopyInFlight =>
        _extent.CopiesFrom > 0 && _extent.BatchLsn >= _log.DurableEnd && _wanted <= _log.Index.LastOf(_group);

    /// <summary>Moves to an entry of a group. Allowed at any time, even with a read in flight.</summary>
    /// <returns>False if the log does not hold the entry; the cursor is then idle.</returns>
    internal bool Seek(uint group, ulong index)
    {
        Invariant.Holds(!_isClosed);
        Fault = null;
        _rewoundFor = 0;
        _isBatchBegun = false;
        _isBatchReady = false;
        _repairs = _log.Index.RepairsOf(group);
        if (!_log.Index.TryFind(group, index, out _extent))
        {
            State = CursorState.Idle;
            return false;
        }

        _group = group;
        _wanted = index;
        _batchLsn = _extent.BatchLsn;
        State = CursorState.Ready;
        return true;
    }

    /// <summary>Returns the group's next entry or configuration.</summary>
    /// <param name="record">Header, body and padding; valid until the next call.</param>
    /// <returns>False: see <see cref="State"/> for why.</returns>
    internal bool TryNext(out RecordHeader header, out ReadOnlySpan<byte> record)
    {
        header = default;
        record = default;
        while (State is not (CursorState.Idle or CursorState.Faulted))
        {
            // Repaired and relocated entries are stored elsewhere in the log.
            bool isElsewhere = _wanted > _extent.Until || _repairs != _log.Index.RepairsOf(_group);
            if (isElsewhere && _wanted <= _log.Index.LastOf(_group) && !Seek(_group, _wanted))
            {
                return false;
            }

            if (_isBatchReady && TryShow(out header, out record))
            {
                State = CursorState.Ready;
                return true;
            }

            if (State is CursorState.Faulted or CursorState.Idle)
            {
                break;
            }

            if (_wanted > _log.Index.LastOf(_group) || _batchLsn >= _log.DurableEnd)
            {
                State = IsCopyInFlight ? CursorState.Pending : CursorState.AtEnd;
                return false;
            }

            if (!TryAssemble())
            {
                return false;
            }
        }

        return false;
    }

    /// <summary>Makes the cursor idle if it is before an LSN, because those segments are being deleted.</summary>
    internal void DropBelow(ulong lsn)
    {
        if (!_isClosed && State != CursorState.Idle && _batchLsn < lsn)
        {
            State = CursorState.Idle;
        }
    }

    /// <summary>Closes the cursor. Its buffer is freed when no I/O is in flight.</summary>
    public void Dispose()
    {
        if (_isClosed)
        {
            return;
        }

        _isClosed = true;
        State = CursorState.Idle;
        CloseFile();
        ReleaseIfDone();
    }

    /// <summary>Frees the buffer when the log is disposed and no I/O can be in flight.</summary>
    internal void Free() => _window.Free();

    internal void OnEvent(int code, int result)
    {
        _inFlight--;
        switch (code)
        {
            case OpenCode:
                OnOpened(result);
                break;
            case ReadCode:
                OnRead(result);
                break;
            default:
                Invariant.Holds(code == CloseCode);
                break;
        }

        if (_isClosed)
        {
            CloseFile();
            ReleaseIfDone();
        }
    }

    private void OnOpened(int result)
    {
        _isOpening = false;
        if (result >= 0)
        {
            // A segment is marked before its file is replaced, so an unmarked one has its original file.
            _file = result;
            _isUncompressed = _log.Segments.IsRecyclable(_fileSequence);
        }
        else if (State == CursorState.Pending && _fileSequence == _segment.Sequence)
        {
            Fail(PageFinding.Unreadable, _batchLsn, -result);
        }
    }

    private void OnRead(int result)
    {
        _isReading = false;
        int wanted = (int)((_readTo - _readFrom) / LogFormat.StreamBytes) * LogFormat.PageBytes;
        if (result == wanted)
        {
            long offset = LogFormat.FileOffset(_readBase, _readFrom);
            CompressedBlock.RestoreAll(_window.Slice(0, wanted), offset, ref _scratch);
            _windowFrom = _readFrom;
            _windowTo = _readTo;
        }
        else if (!_isClosed && State == CursorState.Pending && _readBase == _segment.Base)
        {
            // A failure is ignored if the cursor has moved elsewhere meanwhile.
            Fail(PageFinding.Unreadable, _readFrom, result < 0 ? -result : 0);
        }
    }

    private bool TryShow(out RecordHeader header, out ReadOnlySpan<byte> record)
    {
        while (_batch.TryNext(ref _offset, out int position, out header, out record))
        {
            if (header.Group != _group)
            {
                continue;
            }

            _references.Observe(in header, record, _batchLsn);
            if (!RunList.IsLogEntry(header.Type) || header.Index < _wanted
                || !IsInExtent(header.Index, _batchLsn + (ulong)position))
            {
                continue;
            }

            if (header.Index != _wanted)
            {
                Fail(PageFinding.Inconsistent, _batchLsn, 0);
                return false;
            }

            if (BlockReferences.IsReference(in header) && !_references.TryRestore(ref header, ref record))
            {
                Rewind(BlockReferences.BlockLsnOf(record));
                return false;
            }

            _wanted++;
            return true;
        }

        if (_batch.Finding != PageFinding.Sound)
        {
            Fail(_batch.Finding, _batchLsn, 0);
            return false;
        }

        _batchLsn = _batch.Header.EndLsn;
        if (_log.Index.TryFind(_group, _wanted, out LogExtent next) && next.BatchLsn > _batchLsn)
        {
            // Skip the batches of other groups. After a long skip, reading far ahead is likely to be wasted.
            _pagesAhead = next.BatchLsn - _batchLsn > SkipBytesMin ? 1 : _pagesAhead;
            (_extent, _batchLsn) = (next, next.BatchLsn);
        }

        _isBatchBegun = false;
        _isBatchReady = false;
        return false;
    }

    /// <summary>Reads on from the block that the next entry refers to. Fails if that has not helped before.</summary>
    private void Rewind(ulong blockLsn)
    {
        bool isInSegment = blockLsn >= _segment.Base && blockLsn <= _batchLsn && blockLsn % LogFormat.StreamBytes == 0;
        if (!isInSegment || _rewoundFor == _wanted)
        {
            Fail(PageFinding.Damaged, isInSegment ? blockLsn : _batchLsn, 0);
            return;
        }

        (_rewoundFor, _batchLsn, _isBatchBegun, _isBatchReady) = (_wanted, blockLsn, false, false);
    }

    /// <summary>A batch may hold both copies and originals; only those of the current extent count.</summary>
    private bool IsInExtent(ulong index, ulong lsn) => index <= _extent.Until
        && (_extent.CopiesFrom > 0
            ? lsn > _extent.CopiesFrom
            : _log.Index.IsCurrent(_group, index, lsn));

    /// <summary>Continues to assemble the batch, and starts a read if its next page is not in the window.</summary>
    private bool TryAssemble()
    {
        if (!_isBatchBegun)
        {
            ulong passed = _log.Corrupt.Skip(_batchLsn);
            if (passed != _batchLsn)
            {
                _batchLsn = passed;
                return true;
            }

            bool found = _log.Segments.TryFind(_batchLsn, out _segment);
            Invariant.Holds(found);
            _batch.Begin(_batchLsn, _segment.Generation);
            _isBatchBegun = true;
        }

        while (!_batch.IsComplete)
        {
            ulong next = _batch.NextLsn;
            if (_isReading || next < _windowFrom || next >= _windowTo)
            {
                StartRead(next);
                return false;
            }

            int start = (int)((next - _windowFrom) / LogFormat.StreamBytes) * LogFormat.PageBytes;
            _batch.Add(_window.Slice(start, LogFormat.PageBytes));
        }

        if (_batch.Finding != PageFinding.Sound)
        {
            Fail(_batch.Finding, _batch.BadLsn, 0);
            return false;
        }

        _offset = 0;
        _isBatchReady = true;
        return true;
    }

    private void StartRead(ulong lsn)
    {
        State = CursorState.Pending;
        if (_isReading || _isOpening || !TryOpenFile())
        {
            return;
        }

        // Start at the wanted page if possible, so that an unreadable earlier page cannot fail the read.
        int wanted = int.Max(_pagesAhead, _batch.PagesWanted);
        ulong pages = (ulong)int.Min(wanted, _log.Options.CursorBytes / LogFormat.PageBytes);
        _pagesAhead = 4 * (int)pages;
        (ulong from, ulong most) = _isUncompressed
            ? (lsn, lsn + (pages * LogFormat.StreamBytes))
            : _segment.WindowAt(lsn, _log.Options.CursorBytes);
        ulong to = Math.Min(Math.Min(most, _log.DurableEnd), _segment.End);
        Invariant.Holds(to > lsn);
        int bytes = (int)((to - from) / LogFormat.StreamBytes) * LogFormat.PageBytes;
        long offset = LogFormat.FileOffset(_segment.Base, from);
        if (!TryEnqueue(new IoOp(IoKind.Read, IoFlags.None, _file, offset, _window.Address, bytes), ReadCode))
        {
            return;
        }

        _readBase = _segment.Base;
        _readFrom = from;
        _readTo = to;
        _windowFrom = 0;
        _windowTo = 0;
        _isReading = true;
    }

    private bool TryOpenFile()
    {
        // The segment may have been sealed and compressed meanwhile.
        _ = _log.Segments.TryFind(_batchLsn, out _segment);
        if (_file != NoFile && _fileSequence == _segment.Sequence)
        {
            return true;
        }

        CloseFile();
        if (_file != NoFile)
        {
            return false;
        }

        string name = LogFormat.SegmentName(_segment.Sequence);
        _isOpening = TryEnqueue(
            new IoOp(IoKind.Open, IoFlags.Direct | IoFlags.ReadOnly, 0, 0, 0, 0, name), OpenCode);
        _fileSequence = _segment.Sequence;
        return false;
    }

    private void CloseFile()
    {
        if (_file != NoFile && !_isReading
            && TryEnqueue(new IoOp(IoKind.Close, IoFlags.Background, _file, 0, 0, 0), CloseCode))
        {
            _file = NoFile;
        }
    }

    private bool TryEnqueue(in IoOp op, int code)
    {
        bool queued = _log.Ring.TryEnqueue(in op, LogToken.Of(LogTokenKind.Cursor, ((ulong)code << 8) | (uint)_slot));
        _inFlight += queued ? 1 : 0;
        return queued;
    }

    private void ReleaseIfDone()
    {
        if (_inFlight == 0)
        {
            _window.Free();
            _log.Forget(_slot);
        }
    }

    private void Fail(PageFinding finding, ulong lsn, int errno)
    {
        if (!_log.Index.TryFind(_group, _wanted, out LogExtent _))
        {
            // A trim or a snapshot has removed the entry since the seek, so nothing is missing.
            State = CursorState.Idle;
            return;
        }

        ulong pageLsn = lsn / LogFormat.StreamBytes * LogFormat.StreamBytes;
        Fault = new CursorFault(
            _group, _wanted, _segment.Sequence, LogFormat.FileOffset(_segment.Base, pageLsn), finding, errno);
        State = CursorState.Faulted;
    }
}
