using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>
/// Keeps segments ready: files of given-up ones under a new name, and where there are none new files full of zeroes.
/// All in the background: open, write zeroes, sync, rename, sync the directory.
/// </summary>
/// <remarks>
/// Shard's thread only; one step under way at a time. Overwriting what was written before is what makes durable writes
/// fast and even. Of a used file only the header is zeroed and what lies behind the last batch, so that
/// every page is either zero or the life's before, which the next header names (<see cref="SegmentLife"/>).
/// A medium that takes zeroes as fast as it can makes small writes wait twenty times as long. So they are written in
/// pieces: while the log writes, four bytes for each of its own; else one after the other; and as fast as it goes when
/// no segment stands ready. A crash in between leaves a file that the superblock knows to be given up. A full disk
/// shows here first, long before a batch meets it: the half-made file is removed and the log keeps what it has.
/// </remarks>
/// <param name="ring">Of the log.</param>
/// <param name="segmentBytes">Of a segment's file.</param>
/// <param name="wanted">New segments are made until so many stand ready.</param>
/// <param name="pieceBytes">Bytes of zeroes written at once.</param>
internal sealed class SpareSegments(IIoRing ring, long segmentBytes, int wanted, int pieceBytes)
{
    /// <summary>Segments that may stand ready.</summary>
    internal const int ReadyMax = 8;

    /// <summary>A segment is full of zeroes when a quarter of the one before it is written.</summary>
    private const int ZeroesPerByte = 4;

    /// <summary>Where the log would have to wait for them, zeroes are written in pieces that much larger.</summary>
    private const int HurryFactor = 16;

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

    /// <summary>The file that is being made ready, and the name that it will have.</summary>
    private string _source = string.Empty;
    private string _name = string.Empty;

    /// <summary>Of the stretch that is being zeroed: what is done, and what is under way.</summary>
    private long _zeroed;
    private int _zeroing;

    /// <summary>Zeroes that may be written beside the log's own writes.</summary>
    private long _credit;

    /// <summary>The given-up segment whose file is being made ready; null: it is a new file.</summary>
    private Used? _used;

    /// <summary>A given-up segment that comes next.</summary>
    private Used? _waiting;
    private SegmentUse _before;

    private enum Step
    {
        Idle,
        Open,
        Zero,

        /// <summary>Of a used file: what lies behind its last batch.</summary>
        ZeroRest,
        Sync,
        Rename,
        SyncDirectory,

        /// <summary>Out of space: give back what the half-made file took.</summary>
        GiveUpClose,
        GiveUpDelete,
    }

    /// <summary>A ready segment: open for direct writes.</summary>
    /// <param name="Sequence">Its number.</param>
    /// <param name="File">Its file.</param>
    /// <param name="Before">What its pages hold; default when they are zeroed.</param>
    /// <param name="Bytes">The size of the file.</param>
    internal readonly record struct Spare(ulong Sequence, int File, SegmentUse Before, long Bytes);

    /// <summary>A segment that was given up.</summary>
    /// <param name="Sequence">Its number.</param>
    /// <param name="End">Byte in its file behind the last batch.</param>
    /// <param name="Use">What its pages hold.</param>
    internal readonly record struct Used(ulong Sequence, long End, SegmentUse Use);

    /// <summary>Segments that stand ready.</summary>
    internal int Count => _count;

    /// <summary>Their total size. Only the first can be a short one.</summary>
    internal long ReadyBytes => _count == 0 ? 0 : _ready[0].Bytes + ((_count - 1) * segmentBytes);

    /// <summary>The log is about to run out. If a whole segment does not fit on the disk, a short one is prepared:
    /// old segments cannot be deleted without writing a few records first.</summary>
    internal bool IsUrgent { get; set; }

    /// <summary>Another used file is of use: on a full disk only as many as are wanted anyway.</summary>
    internal bool HasRoom => _count + (_step == Step.Idle ? 0 : 1) + (_waiting is null ? 0 : 1)
        < (IsOutOfSpace ? wanted : ReadyMax);

    /// <summary>The disk is full: no more are made until <see cref="Retry"/>.</summary>
    internal bool IsOutOfSpace { get; private set; }

    /// <summary>An operation is under way.</summary>
    internal bool IsRunning => _isRunning;

    /// <summary>Used files that were made ready since the log was opened.</summary>
    internal ulong Recycled { get; private set; }

    /// <summary>New files that were filled with zeroes since then.</summary>
    internal ulong Zeroed { get; private set; }

    /// <summary>Name the fault of a failed step refers to.</summary>
    internal string FileName => _step is Step.Rename or Step.SyncDirectory ? _name : _source;

    /// <summary>Sets the number of the next segment to make.</summary>
    internal void Begin(ulong next) => _next = next;

    /// <summary>Takes over a segment that was ready before the log was opened.</summary>
    internal void Adopt(in Spare spare)
    {
        Invariant.Holds(spare.Sequence == _next);
        Invariant.Holds(_count < ReadyMax);
        _ready[_count++] = spare;
        _next++;
    }

    /// <summary>Takes over the file of a segment that the superblock no longer counts.</summary>
    /// <returns>False while another one waits to be made ready.</returns>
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

    /// <summary>Tries to make segments again after the disk was full.</summary>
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

    /// <summary>The log writes, or is about to.</summary>
    internal bool IsLogBusy { get; set; }

    /// <summary>The log has written so many bytes.</summary>
    internal void LogWrote(int bytes) => _credit = long.Min(_credit + (ZeroesPerByte * (long)bytes), segmentBytes);

    /// <summary>Starts the next step when none is under way and one is due.</summary>
    internal void Pump()
    {
        if (!_isRunning && (_step != Step.Idle || TryBeginRelease() || TryBegin()) && TryPace())
        {
            _isRunning = ring.TryEnqueue(OperationOf(_step), LogToken.Of(LogTokenKind.Spare, 0));
        }
    }

    /// <summary>Takes a step's result.</summary>
    /// <returns>Zero, or the errno of a failure that must stop the log.</returns>
    internal int OnEvent(int result)
    {
        Invariant.Holds(_isRunning);
        _isRunning = false;
        if (result < 0)
        {
            return OnFailure(-result);
        }

        if (_step is Step.Zero or Step.ZeroRest)
        {
            _zeroed += _zeroing;
            if (_zeroed < StretchOf(_step).Length)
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
                _step = _used is { } used && used.End < segmentBytes ? Step.ZeroRest : Step.Sync;
                break;
            case Step.SyncDirectory:
                _ready[_count++] = new Spare(_next, _file, _before, _fileBytes);
                _next++;
                Recycled += _used is null ? 0UL : 1UL;
                Zeroed += _used is null ? 1UL : 0UL;
                IsOutOfSpace = _fileBytes < segmentBytes;
                End();
                break;
            case Step.GiveUpDelete:
                End();
                break;
            default:
                // The others follow each other as they are listed.
                Invariant.Holds(_step is Step.ZeroRest or Step.Sync or Step.Rename or Step.GiveUpClose);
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
            _file = _ready[--_count].File;
            _source = LogFormat.SegmentName(--_next);
            _step = Step.GiveUpClose;
            _hasShortFailed = false;
            IsOutOfSpace = _count < wanted;
        }

        return isDue;
    }

    /// <summary>Used files come first: they need not be written twice.</summary>
    private bool TryBegin()
    {
        _used = _waiting;
        _waiting = null;
        bool isShort = _used is null && IsUrgent && _count == 0 && !_hasShortFailed;
        _fileBytes = isShort ? LogFormat.SegmentBytesMin : segmentBytes;
        if (_used is { } used)
        {
            _source = LogFormat.SegmentName(used.Sequence);
            _before = used.Use;
        }
        else if ((IsOutOfSpace && !_isRetryDue && !isShort) || _count >= wanted)
        {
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
            // Lost long ago: nobody needs it any more.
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
            _step = Step.GiveUpClose;
        }

        Pump();
        return 0;
    }

    /// <summary>Before a step that zeroes: chooses the next piece.</summary>
    /// <returns>False while it must wait for the log's writes.</returns>
    private bool TryPace()
    {
        if (_step is not (Step.Zero or Step.ZeroRest))
        {
            return true;
        }

        bool isHurried = _count == 0;
        long rest = StretchOf(_step).Length - _zeroed;
        _zeroing = (int)long.Min(rest, isHurried ? (long)HurryFactor * pieceBytes : pieceBytes);
        if (_zeroed > 0 && !isHurried && IsLogBusy && _credit < _zeroing)
        {
            return false;
        }

        _credit -= long.Min(_credit, _zeroing);
        return true;
    }

    /// <summary>What a step zeroes of the file: all of a new one; of a used one the header, then what lies behind its
    /// last batch.</summary>
    private (long From, long Length) StretchOf(Step step) =>
        _used is not { } used ? (0, _fileBytes)
        : step == Step.Zero ? (0, HeaderBytes)
        : (used.End, segmentBytes - used.End);

    private IoOp OperationOf(Step step)
    {
        const IoFlags Slow = IoFlags.Background;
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
            Step.Zero or Step.ZeroRest =>
                new IoOp(IoKind.Zero, Slow, _file, StretchOf(step).From + _zeroed, 0, _zeroing),
            Step.Sync => new IoOp(IoKind.Sync, Slow, _file, 0, 0, 0),
            Step.Rename => new IoOp(IoKind.Rename, Slow, 0, 0, 0, 0, _source, _name),
            Step.SyncDirectory => new IoOp(IoKind.SyncDirectory, Slow, 0, 0, 0, 0),
            Step.GiveUpClose => new IoOp(IoKind.Close, Slow, _file, 0, 0, 0),
            _ => new IoOp(IoKind.Delete, Slow, 0, 0, 0, 0, _source),
        };
    }
}
