using System;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Compresses old sealed segments that are still needed.</summary>
/// <remarks>
/// Shard's thread only; one operation in flight, rate-limited. A copy is written under a temporary name, fsynced and
/// renamed over the segment, so a crash leaves one complete file with the same pages, and open readers keep the old
/// file. A segment stays uncompressed if it has a bad page, shrinks too little, or the disk has no space for the copy.
/// Compressed files are never recycled.
/// </remarks>
internal sealed class SegmentCompression(SegmentedLog log)
{
    private const long NsPerSecond = 1_000_000_000;
    private const int NoFile = -1;

    /// <summary>The delay after the disk was full.</summary>
    private const long PauseNs = 60 * NsPerSecond;

    /// <summary>The gain is first checked after this many blocks.</summary>
    private const int TrialBlocks = 32;

    /// <summary>A segment must shrink by at least 1/GainMin.</summary>
    private const int GainMin = 8;

    /// <summary>Three blocks: the original, the compressed form, and a decompressed copy for comparison.</summary>
    private AlignedSlab? _slab;
    private byte[]? _scratch;
    private SegmentEntry _segment;
    private Step _step;
    private bool _isInFlight;
    private bool _hasResult;
    private int _result;
    private int _source = NoFile;
    private int _target = NoFile;

    /// <summary>The file offsets of the current block and of the end of the data.</summary>
    private long _offset;
    private long _end;

    /// <summary>The stored bytes of the current block, and of all earlier ones.</summary>
    private int _written;
    private long _total;

    /// <summary>The disk was already full when the copy began, so it continues in order to free space.</summary>
    private bool _wasFull;

    private bool _isAborted;

    /// <summary>Segments up to this sequence number are not tried again.</summary>
    private ulong _passed;

    /// <summary>The newest segment when the last search found nothing to compress.</summary>
    private ulong _checkedAt;

    /// <summary>When the next block is due and, after a full disk, the next segment.</summary>
    private long _nextBlockNs;
    private long _nextSegmentNs;

    private enum Step
    {
        Idle,
        OpenSource,
        OpenTarget,
        Read,
        Write,
        Sync,
        CloseTarget,
        CloseSource,
        Rename,
        SyncDirectory,
        Delete,
    }

    /// <summary>Files that were replaced since the log was opened.</summary>
    internal ulong Segments { get; private set; }

    /// <summary>Disk bytes freed since opening.</summary>
    internal long BytesSaved { get; private set; }

    /// <summary>When <see cref="Turn"/> next has work; never while an operation is in flight.</summary>
    internal long NextDeadline => _isInFlight ? long.MaxValue
        : _hasResult ? 0
        : _step switch
        {
            Step.Idle when _checkedAt == log.Segments.Newest.Sequence => long.MaxValue,
            Step.Idle => _nextSegmentNs,
            Step.Read => _nextBlockNs,
            _ => 0,
        };

    private Span<byte> Raw => _slab!.Slice(0, CompressedBlock.Bytes);

    private Span<byte> Stored => _slab!.Slice(CompressedBlock.Bytes, CompressedBlock.Bytes);

    private Span<byte> Restored => _slab!.Slice(2 * CompressedBlock.Bytes, CompressedBlock.Bytes);

    private int BlockBytes => (int)long.Min(CompressedBlock.Bytes, _end - _offset);

    /// <summary>Whether a rename over the segment's file is in flight; it must not be deleted meanwhile.</summary>
    internal bool IsReplacing(ulong sequence) => _step == Step.Rename && _isInFlight && _segment.Sequence == sequence;

    /// <summary>Whether the temporary file may hold pages from before an LSN.</summary>
    internal bool IsCopyingBefore(ulong lsn) => _step != Step.Idle && _segment.Base < lsn;

    /// <summary>Advances by one step. Returns true if it made progress.</summary>
    internal bool Turn()
    {
        if (log.Now < NextDeadline || log.Fault is not null)
        {
            return false;
        }

        if (_hasResult)
        {
            _hasResult = false;
            Advance(_result);
            return true;
        }

        if (_step == Step.Idle && !TryBegin())
        {
            return false;
        }

        if (_step is Step.Read or Step.Write && log.IsOutOfSpace && !_wasFull)
        {
            // The copy may have taken the space that the next segment needs.
            Abort(isFull: true);
        }

        if (_step == Step.Rename && !log.Segments.TryReplace(_segment.Sequence))
        {
            // The segment was deleted meanwhile.
            _step = Step.Delete;
        }

        _isInFlight = log.Ring.TryEnqueue(OperationOf(_step), LogToken.Of(LogTokenKind.Compression, 0));
        return _isInFlight;
    }

    /// <returns>Zero, or the errno of a failure that must stop the log.</returns>
    internal int OnEvent(int result)
    {
        Invariant.Holds(_isInFlight);
        _isInFlight = false;
        _hasResult = true;
        _result = result;

        // A disk that fails a write or fsync here cannot be trusted with the log either.
        bool isWrite = _step is Step.Write or Step.Sync or Step.Rename or Step.SyncDirectory;

        // Windows can refuse to replace a segment that is open. It then stays uncompressed.
        bool isInUse = _step == Step.Rename && result == -Errno.Busy;
        return isWrite && !isInUse && result < 0 && !Errno.IsOutOfSpace(-result) ? -result : 0;
    }

    /// <summary>Frees the buffers; nothing may be in flight.</summary>
    internal void Free()
    {
        _slab?.Free();
        (_slab, _scratch) = (null, null);
    }

    private bool TryBegin()
    {
        foreach (SegmentEntry segment in log.Segments.All)
        {
            bool isOld = segment.End <= log.DurableEnd
                && log.DurableEnd - segment.End >= (ulong)log.Options.UncompressedBytes;
            if (isOld && segment.IsRecyclable && segment.Sequence > _passed && segment.End > segment.Base)
            {
                _segment = segment;
                _end = LogFormat.FileOffset(segment.Base, segment.End);
                (_offset, _total, _isAborted) = (0, 0, false);
                _wasFull = log.IsOutOfSpace;
                _slab ??= new AlignedSlab(3 * CompressedBlock.Bytes, log.Options.Slabs);
                _step = Step.OpenSource;
                return true;
            }
        }

        _checkedAt = log.Segments.Newest.Sequence;
        Free();
        return false;
    }

    private void Advance(int result)
    {
        switch (_step)
        {
            case Step.OpenSource:
                _source = int.Max(result, NoFile);
                ContinueAt(Step.OpenTarget, result);
                break;
            case Step.OpenTarget:
                _target = int.Max(result, NoFile);
                ContinueAt(Step.Read, result);
                break;
            case Step.Read when result == BlockBytes && TryCopy():
                _step = Step.Write;
                break;
            case Step.Read:
                Abort();
                break;
            case Step.Write:
                OnWritten(result);
                break;
            case Step.Sync:
                ContinueAt(Step.CloseTarget, result);
                break;
            case Step.CloseTarget:
                _target = NoFile;
                _step = _source == NoFile ? Step.Delete : Step.CloseSource;
                break;
            case Step.CloseSource:
                _source = NoFile;
                _step = _isAborted ? Step.Delete : Step.Rename;
                break;
            case Step.Rename:
                OnRenamed(result);
                break;
            default:
                Invariant.Holds(_step is Step.SyncDirectory or Step.Delete);
                _step = Step.Idle;
                break;
        }
    }

    private void OnRenamed(int result)
    {
        if (result < 0)
        {
            _passed = result == -Errno.Busy ? _segment.Sequence : _passed;
            _step = Step.Delete;
            return;
        }

        Segments++;
        BytesSaved += log.SegmentBytes - _total;
        _step = Step.SyncDirectory;
    }

    private void ContinueAt(Step next, int result)
    {
        if (result >= 0)
        {
            _step = next;
            return;
        }

        Abort(isFull: Errno.IsOutOfSpace(-result));
    }

    /// <summary>Abandons the copy. The segment is retried later only if the disk was full.</summary>
    private void Abort(bool isFull = false)
    {
        _isAborted = true;
        _nextSegmentNs = isFull ? log.Now + PauseNs : 0;
        _passed = isFull ? _passed : _segment.Sequence;
        _step = _target != NoFile ? Step.CloseTarget : _source != NoFile ? Step.CloseSource : Step.Idle;
    }

    private void OnWritten(int result)
    {
        if (result != _written)
        {
            // A short write means that the disk is full.
            Abort(isFull: result >= 0 || Errno.IsOutOfSpace(-result));
            return;
        }

        int copied = BlockBytes;
        _offset += copied;
        _total += _written;
        _nextBlockNs = log.Now + (copied * NsPerSecond / log.Options.CompressionBytesPerSecond);
        bool isEnd = _offset == _end;
        bool isTried = isEnd || _offset == (long)TrialBlocks * CompressedBlock.Bytes;
        if (isTried && _total > _offset - (_offset / GainMin))
        {
            Abort();
            return;
        }

        _step = isEnd ? Step.Sync : Step.Read;
    }

    /// <summary>Prepares the block that was read for writing; false if any of it is corrupt.</summary>
    private bool TryCopy()
    {
        Span<byte> raw = Raw[..BlockBytes];
        int first = _offset == 0 ? LogFormat.HeaderPages : 0;
        if ((first > 0 && !TryMark(raw)) || !IsIntact(raw, first))
        {
            return false;
        }

        // The last block stays uncompressed, so that the file extends to the end of the data.
        bool isInside = _offset > 0 && _offset + CompressedBlock.Bytes < _end;
        _written = isInside ? CompressedBlock.Compress(log.Options.Compressor, raw, Stored) : 0;
        if (_written > 0)
        {
            // Verify the round trip, because the original will be deleted.
            Stored[.._written].CopyTo(Restored);
            CompressedBlock.RestoreAll(Restored, CompressedBlock.Bytes, ref _scratch);
            return Restored.SequenceEqual(raw);
        }

        raw.CopyTo(Stored);
        _written = raw.Length;
        return true;
    }

    private bool IsIntact(ReadOnlySpan<byte> raw, int first)
    {
        ulong before = (ulong)(_offset / LogFormat.PageBytes);
        for (int page = first; page < raw.Length / LogFormat.PageBytes; page++)
        {
            ulong lsn = _segment.Base + ((before + (ulong)page - LogFormat.HeaderPages) * LogFormat.StreamBytes);
            ReadOnlySpan<byte> bytes = raw.Slice(page * LogFormat.PageBytes, LogFormat.PageBytes);
            if (Page.Check(bytes, _segment.Generation, lsn) != PageFinding.Sound)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Sets the compressed flag in the copy's header.</summary>
    private bool TryMark(Span<byte> raw)
    {
        Span<byte> pages = raw[..(LogFormat.HeaderPages * LogFormat.PageBytes)];
        ReadOnlySpan<byte> page = pages[..LogFormat.PageBytes];
        ulong lsn = LogFormat.HeaderLsn(_segment.Sequence);
        if (Page.CheckHeader(page, lsn, out _) != PageFinding.Sound
            || !SegmentHeader.TryRead(page, out SegmentHeader header, out SegmentGeneration generation, out _))
        {
            return false;
        }

        (header with { IsCompressed = true }).Write(pages, in generation);
        return true;
    }

    private IoOp OperationOf(Step step)
    {
        const IoFlags Slow = IoFlags.Background;
        const string Copy = LogFormat.CompressionTemporary;
        string name = LogFormat.SegmentName(_segment.Sequence);
        return step switch
        {
            Step.OpenSource => new IoOp(IoKind.Open, IoFlags.Direct | IoFlags.ReadOnly | Slow, 0, 0, 0, 0, name),
            Step.OpenTarget => new IoOp(IoKind.Open, IoFlags.Direct | IoFlags.Create | Slow, 0, 0, 0, 0, Copy),
            Step.Read => new IoOp(IoKind.Read, Slow, _source, _offset, _slab!.Address, BlockBytes),
            Step.Write => new IoOp(
                IoKind.Write, Slow, _target, _offset, _slab!.Address + CompressedBlock.Bytes, _written),
            Step.Sync => new IoOp(IoKind.Sync, Slow, _target, 0, 0, 0),
            Step.CloseTarget => new IoOp(IoKind.Close, Slow, _target, 0, 0, 0),
            Step.CloseSource => new IoOp(IoKind.Close, Slow, _source, 0, 0, 0),
            Step.Rename => new IoOp(IoKind.Rename, Slow, 0, 0, 0, 0, Copy, name),
            Step.SyncDirectory => new IoOp(IoKind.SyncDirectory, Slow, 0, 0, 0, 0),
            _ => new IoOp(IoKind.Delete, Slow, 0, 0, 0, 0, Copy),
        };
    }
}
