using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>
/// Prepares spare segments in the background, from recycled files or new ones: open, write zeroes, fsync, rename, fsync
/// the directory.
/// </summary>
/// <remarks>
/// Shard's thread only; one operation in flight. Overwriting existing blocks keeps durable writes fast and steady. In a
/// recycled file only the header and the part after the last batch are zeroed, so every page is zero or from the
/// previous generation (<see cref="SegmentGeneration"/>). A crash meanwhile leaves a file that the superblock already
/// excludes.
/// Zeroing at full speed makes small writes 20 times slower, so it is paced: four bytes per log byte while the log is
/// busy, one chunk at a time while it is idle, and large chunks if no spare is ready. A full disk shows here long
/// before a batch needs the space; the partial file is then deleted.
/// </remarks>
/// <param name="wanted">New files are created until this many spares are ready.</param>
/// <param name="chunkBytes">The size of each write of zeroes.</param>
internal sealed class SpareSegments(IIoRing ring, long segmentBytes, int wanted, int chunkBytes)
{
    internal const int ReadyMax = 8;

    /// <summary>A spare is fully zeroed by the time a quarter of a segment has been written.</summary>
    private const int ZeroesPerByte = 4;

    /// <summary>With no spare ready, chunks of zeroes are this many times larger.</summary>
    private const int UrgentFactor = 16;

    /// <summary>While writes are this large, a new file is only allocated. Zeroing would halve their bandwidth, and
    /// the file system's extra work on the first write of a block hardly delays them.</summary>
    private const int LargeWriteBytes = 192 * 1024;

    private const int HeaderBytes = LogFormat.HeaderPages * LogFormat.PageBytes;

    private readonly Spare[] _ready = new Spare[ReadyMax];
    private Step _step;
    private bool _isRetryDue;
    private bool _isReleaseDue;
    private bool _hasShortFailed;

    /// <summary>The size of the file that is being prepared.</summary>
    private long _fileBytes;
    private bool _isRunning;
    private int _file;
    private int _count;
    private ulong _next;

    /// <summary>The current name of the file being prepared, and its final name.</summary>
    private string _source = string.Empty;
    private string _name = string.Empty;

    /// <summary>Bytes of the current range that are zeroed, and bytes in flight.</summary>
    private long _zeroed;
    private int _zeroing;

    /// <summary>Bytes that may be zeroed while the log is busy.</summary>
    private long _credit;

    /// <summary>The moving average of the log's writes.</summary>
    private int _writeBytes;

    /// <summary>The segment whose file is being recycled; null for a new file.</summary>
    private Used? _used;

    /// <summary>The next segment to recycle.</summary>
    private Used? _waiting;
    private PreviousGeneration _before;

    private enum Step
    {
        Idle,
        Open,
        Zero,

        /// <summary>Zeroes a recycled file after its last batch.</summary>
        ZeroTail,
        Sync,
        Rename,
        SyncDirectory,

        /// <summary>Deletes a partial file or a released spare, to free space.</summary>
        DiscardClose,
        DiscardDelete,
    }

    /// <summary>A ready segment, open for direct writes.</summary>
    /// <param name="Before">The generation of its stale pages; default if the file is zeroed.</param>
    /// <param name="Bytes">The file size.</param>
    internal readonly record struct Spare(ulong Sequence, int File, PreviousGeneration Before, long Bytes);

    /// <summary>A trimmed segment whose file can be recycled.</summary>
    /// <param name="End">The file offset after its last batch.</param>
    internal readonly record struct Used(ulong Sequence, long End, PreviousGeneration Use);

    /// <summary>The number of ready spares.</summary>
    internal int Count => _count;

    /// <summary>Their total size. Only the first can be a short one.</summary>
    internal long ReadyBytes => _count == 0 ? 0 : _ready[0].Bytes + ((_count - 1) * segmentBytes);

    /// <summary>The log is about to run out. If a whole segment does not fit on the disk, a short one is prepared:
    /// old segments cannot be deleted without writing a few records first.</summary>
    internal bool IsUrgent { get; set; }

    /// <summary>The disk counts as full, because its remaining space is kept for a snapshot.</summary>
    internal bool IsGrowthLimited { get; set; }

    /// <summary>No new file is begun, because the log does not need one yet.</summary>
    internal bool IsDeferred { get; set; }

    /// <summary>No spare may keep a page from before this LSN. Zero until the log is first erased.</summary>
    internal ulong ErasedBefore { get; set; }

    /// <summary>An erasure may take the first spare: it is clean, and the disk is expected to fit another.</summary>
    internal bool HasCleanSpare => MayGrow && _count >= wanted && !HasErasedPages();

    /// <summary>No spare has an erased page, and no old file is waiting to be recycled or deleted.</summary>
    internal bool IsClean => _used is null && _waiting is null && _step < Step.DiscardClose && !HasErasedPages();

    /// <summary>Whether another file can be recycled. On a full disk, only up to the wanted number.</summary>
    internal bool HasSpace => _count + (_step == Step.Idle ? 0 : 1) + (_waiting is null ? 0 : 1)
        < (IsOutOfSpace ? wanted : ReadyMax);

    /// <summary>The disk is full: no new full-size file is created until <see cref="Retry"/>.</summary>
    internal bool IsOutOfSpace { get; private set; }

    /// <summary>An operation is in flight.</summary>
    internal bool IsRunning => _isRunning;

    /// <summary>Files recycled since opening.</summary>
    internal ulong Recycled { get; private set; }

    /// <summary>New files zeroed since opening.</summary>
    internal ulong Zeroed { get; private set; }

    /// <summary>The file to name if the current step fails.</summary>
    internal string FileName => _step is Step.Rename or Step.SyncDirectory ? _name : _source;

    private bool MayGrow => !IsOutOfSpace && !IsGrowthLimited;

    private bool MayAllocate => _used is null && _zeroed >= HeaderBytes && IsLogBusy && _writeBytes >= LargeWriteBytes;

    /// <summary>Sets the sequence number of the next spare.</summary>
    internal void Begin(ulong next) => _next = next;

    /// <summary>Adds a spare that recovery found.</summary>
    internal void Adopt(in Spare spare)
    {
        Invariant.Holds(spare.Sequence == _next);
        Invariant.Holds(_count < ReadyMax);
        _ready[_count++] = spare;
        _next++;
    }

    /// <summary>Queues the file of a segment that the superblock excludes; false if one is already queued.</summary>
    internal bool TryRecycle(in Used used)
    {
        Invariant.Holds(used.End >= HeaderBytes);
        Invariant.Holds(used.End <= segmentBytes);
        if (_waiting is not null)
        {
            return false;
        }

        _waiting = used;
        Pump();
        return true;
    }

    /// <summary>Allows another attempt after the disk was full.</summary>
    internal void Retry() => _isRetryDue = IsOutOfSpace && _step == Step.Idle;

    /// <summary>Deletes the last ready segment after the current file is finished.</summary>
    internal void Release() => (_isReleaseDue, _isRetryDue) = (true, false);

    internal bool TryTake(out Spare spare)
    {
        spare = default;
        if (_count == 0)
        {
            return false;
        }

        spare = _ready[0];
        _count--;
        for (int i = 0; i < _count; i++)
        {
            _ready[i] = _ready[i + 1];
        }

        return true;
    }

    /// <summary>The log has a batch in flight or staged.</summary>
    internal bool IsLogBusy { get; set; }

    /// <summary>Grants zeroing credit for bytes that the log has written.</summary>
    internal void LogWrote(int bytes)
    {
        _credit = long.Min(_credit + (ZeroesPerByte * (long)bytes), segmentBytes);
        _writeBytes += (bytes - _writeBytes) / 16;
    }

    /// <summary>Starts the next step if one is due and none is in flight.</summary>
    internal void Pump()
    {
        if (!_isRunning && (_step != Step.Idle || TryBeginRelease() || TryBegin()) && TryPace())
        {
            _isRunning = ring.TryEnqueue(OperationOf(_step), LogToken.Of(LogTokenKind.Spare, 0));
        }
    }

    /// <returns>Zero, or the errno of a failure that must stop the log.</returns>
    internal int OnEvent(int result)
    {
        Invariant.Holds(_isRunning);
        _isRunning = false;
        if (result < 0)
        {
            return OnFailure(-result);
        }

        if (_step is Step.Zero or Step.ZeroTail)
        {
            _zeroed += _zeroing;
            if (_zeroed < RangeOf(_step).Length)
            {
                Pump();
                return 0;
            }

            _zeroed = 0;
        }

        switch (_step)
        {
            case Step.Open:
                _file = result;
                _step = Step.Zero;
                break;
            case Step.Zero:
                _step = _used is { } used && used.End < segmentBytes ? Step.ZeroTail : Step.Sync;
                break;
            case Step.SyncDirectory:
                _ready[_count++] = new Spare(_next, _file, _before, _fileBytes);
                _next++;
                Recycled += _used is null ? 0UL : 1UL;
                Zeroed += _used is null ? 1UL : 0UL;
                IsOutOfSpace = _fileBytes < segmentBytes;
                End();
                break;
            case Step.DiscardDelete:
                End();
                break;
            default:
                // These steps run in declaration order.
                Invariant.Holds(_step is Step.ZeroTail or Step.Sync or Step.Rename or Step.DiscardClose);
                _step++;
                break;
        }

        Pump();
        return 0;
    }

    private bool TryBeginRelease()
    {
        bool isDue = _isReleaseDue && _count > 0 && _ready[_count - 1].Bytes == segmentBytes;
        _isReleaseDue = false;
        if (isDue)
        {
            DiscardLast();
            _hasShortFailed = false;
            IsOutOfSpace = _count < wanted;
            return true;
        }

        // Sequence numbers have no gaps, so a spare goes only with those after it.
        if (MayGrow && HasErasedPages())
        {
            DiscardLast();
            return true;
        }

        return false;
    }

    private void DiscardLast()
    {
        _file = _ready[--_count].File;
        _source = LogFormat.SegmentName(--_next);
        _step = Step.DiscardClose;
    }

    private bool HasErasedPages()
    {
        for (int i = 0; i < _count; i++)
        {
            if (IsErased(_ready[i].Before))
            {
                return true;
            }
        }

        return false;
    }

    private bool IsErased(in PreviousGeneration pages) => pages.Salt != 0 && pages.Base < ErasedBefore;

    /// <summary>Prefers recycled files, which need little zeroing.</summary>
    private bool TryBegin()
    {
        _used = _waiting;
        _waiting = null;
        if (_used is { } old && IsErased(old.Use))
        {
            // Without batches to keep, the whole file is zeroed.
            _used = new Used(old.Sequence, HeaderBytes, default);
        }

        bool isShort = _used is null && IsUrgent && _count == 0 && !_hasShortFailed;
        _fileBytes = isShort ? LogFormat.SegmentBytesMin : segmentBytes;
        if (_used is { } used)
        {
            _source = LogFormat.SegmentName(used.Sequence);
            _before = used.Use;
        }
        else if ((IsOutOfSpace && !_isRetryDue && !isShort) || _count >= wanted || IsDeferred)
        {
            return false;
        }
        else if (IsGrowthLimited && !isShort)
        {
            (IsOutOfSpace, _isRetryDue) = (true, false);
            return false;
        }
        else
        {
            _isRetryDue = false;
            _source = LogFormat.SegmentTemporary;
            _before = default;
        }

        _name = LogFormat.SegmentName(_next);
        _step = Step.Open;
        return true;
    }

    private void End()
    {
        _step = Step.Idle;
        _zeroed = 0;
        _used = null;
    }

    private int OnFailure(int errno)
    {
        if (_step == Step.Open && _used is not null && errno == Errno.NoEntry)
        {
            // The segment's file was lost earlier, so there is nothing to recycle.
            End();
            Pump();
            return 0;
        }

        // A descriptor shortage reaches this point only while the log closes.
        if (!(Errno.IsOutOfSpace(errno) || Errno.IsOutOfDescriptors(errno)) || _step > Step.Rename)
        {
            return errno;
        }

        IsOutOfSpace = true;
        _hasShortFailed = _fileBytes == LogFormat.SegmentBytesMin;
        if (_step == Step.Open)
        {
            End();
        }
        else
        {
            _step = Step.DiscardClose;
        }

        Pump();
        return 0;
    }

    /// <summary>Sizes the next chunk of zeroes; false while zeroing must wait for credit.</summary>
    private bool TryPace()
    {
        if (_step is not (Step.Zero or Step.ZeroTail))
        {
            return true;
        }

        bool isUrgent = _count == 0;
        long rest = RangeOf(_step).Length - _zeroed;
        _zeroing = (int)long.Min(rest, isUrgent || MayAllocate ? (long)UrgentFactor * chunkBytes : chunkBytes);
        if (_zeroed > 0 && !isUrgent && IsLogBusy && _credit < _zeroing)
        {
            return false;
        }

        _credit -= long.Min(_credit, _zeroing);
        return true;
    }

    /// <summary>
    /// The range that a step zeroes: all of a new file, or a recycled file's header and then its tail.
    /// </summary>
    private (long From, long Length) RangeOf(Step step) =>
        _used is not { } used ? (0, _fileBytes)
        : step == Step.Zero ? (0, HeaderBytes)
        : (used.End, segmentBytes - used.End);

    private IoOp OperationOf(Step step)
    {
        const IoFlags Slow = IoFlags.Background;
        IoFlags zeroing = MayAllocate ? Slow | IoFlags.MayAllocate : Slow;
        return step switch
        {
            Step.Open => new IoOp(
                IoKind.Open,
                IoFlags.Direct | Slow | (_used is null ? IoFlags.Create : IoFlags.None),
                0,
                0,
                0,
                0,
                _source),
            Step.Zero or Step.ZeroTail =>
                new IoOp(IoKind.Zero, zeroing, _file, RangeOf(step).From + _zeroed, 0, _zeroing),
            Step.Sync => new IoOp(IoKind.Sync, Slow, _file, 0, 0, 0),
            Step.Rename => new IoOp(IoKind.Rename, Slow, 0, 0, 0, 0, _source, _name),
            Step.SyncDirectory => new IoOp(IoKind.SyncDirectory, Slow, 0, 0, 0, 0),
            Step.DiscardClose => new IoOp(IoKind.Close, Slow, _file, 0, 0, 0),
            _ => new IoOp(IoKind.Delete, Slow, 0, 0, 0, 0, _source),
        };
    }
}
