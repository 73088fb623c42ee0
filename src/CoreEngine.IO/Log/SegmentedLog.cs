using System;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>
/// A shard's write-ahead log: one record stream for all its groups, written in batches of whole pages to preallocated
/// segment files. An LSN (log sequence number) is a byte position in that stream.
/// </summary>
/// <remarks>
/// Shard's thread only; allocates nothing per record or batch. <see cref="OnBatch"/> decides when a batch is durable,
/// and <see cref="PumpTrim"/> when a segment is deleted. The first failed or short write stops the log
/// (<see cref="Fault"/>). The log never retries: the page cache cannot be trusted after a failed fsync (ATC'20).
/// Only ENOSPC is excepted: <c>RetryingRing</c> repeats such a write on copy-on-write file systems, and a spare segment
/// that cannot be prepared marks the log as full.
/// </remarks>
internal sealed partial class SegmentedLog : IDisposable
{
    /// <summary>The upper bound on concurrent batch writes; each needs its own buffer.</summary>
    internal const int InFlightLimit = 8;

    private const int RecordTypeOffset = 4;

    private readonly IIoRing _ring;
    private readonly LogOptions _options;

    /// <summary>The superblock as of opening. Its segment range and durable LSN are not kept current.</summary>
    private readonly Superblock _superblock;

    /// <summary>Prepared files; the first has the sequence number after the newest segment's.</summary>
    private readonly SpareSegments _spares;

    /// <summary>Holds the current superblock.</summary>
    private readonly SuperblockWriter _superblockWriter;

    /// <summary>The segments that are not deleted. Never empty.</summary>
    private readonly SegmentTable _segments;

    /// <summary>Covers all appended records, including those that are not durable yet.</summary>
    private readonly LogIndex _index;

    /// <summary>Yields one salt per new segment.</summary>
    private readonly Prng _salts;

    /// <summary>The write buffer of a new segment's header; in use while <see cref="_isRolling"/>.</summary>
    private readonly AlignedSlab _headerPages = new(LogFormat.HeaderPages * LogFormat.PageBytes);

    /// <summary>Batch n uses buffer n modulo the length: one per write in flight, and one for staging.</summary>
    private readonly BatchBuffer[] _buffers;

    /// <summary>The adaptive limit on writes in flight.</summary>
    private readonly WriteDepth _depth;

    /// <summary>The runs of the last recovered batch; used only to begin the first new batch.</summary>
    private readonly RunList _previousRuns = new();

    /// <summary>The oldest batch that is not durable. Batches count from zero at opening.</summary>
    private ulong _firstInFlight;

    /// <summary>The batch being filled. Batches in [_firstInFlight, _staged) are in flight.</summary>
    private ulong _staged;

    /// <summary>The open file of the newest segment.</summary>
    private int _file;

    /// <summary>The spare that becomes the newest segment; valid while <see cref="_isRolling"/>.</summary>
    private SpareSegments.Spare _rolling;

    /// <summary>The LSN of the batch before the staged one; zero if there is none.</summary>
    private ulong _previousLsn;

    /// <summary>That batch's checksum, which chains the next batch or segment header to it.</summary>
    private uint _previousChecksum;

    /// <summary>The generation of <see cref="_rolling"/>.</summary>
    private SegmentGeneration _rollingGeneration;

    /// <summary>A new segment's header is being written. No batch is in flight meanwhile.</summary>
    private bool _isRolling;

    /// <summary>The staged batch has refused an append, so it may be submitted below the size threshold.</summary>
    private bool _isRefused;

    /// <summary>Sealed or disposed: no more appends or cursors.</summary>
    private bool _isClosed;

    private SegmentedLog(
        IIoRing ring, LogOptions options, OpenState state, SuperblockWriter superblockWriter, SpareSegments spares)
    {
        _ring = ring;
        _options = options;
        _superblock = state.Superblock;
        _superblockWriter = superblockWriter;
        _spares = spares;
        _segments = state.Segments;
        _index = state.Index;
        _carried = state.Carried;
        _salts = state.Salts;
        _file = state.File;
        _previousLsn = state.PreviousLsn;
        _previousChecksum = state.PreviousChecksum;
        _previousRuns.CopyFrom(state.PreviousRuns);
        foreach (LogCorruption corruption in state.Corruptions)
        {
            Corrupt.Add(corruption.Lsn, corruption.EndLsn);
        }

        DurableEnd = state.EndLsn;
        int dataPages = (int)(_superblock.SegmentBytes / LogFormat.PageBytes) - LogFormat.HeaderPages;
        _buffers = new BatchBuffer[options.InFlightMax + 1];
        for (int i = 0; i < _buffers.Length; i++)
        {
            _buffers[i] = new BatchBuffer(Math.Min(LogFormat.BatchPagesMax, dataPages), options.Slabs);
        }

        Compression = new SegmentCompression(this);
        Relocation = new EntryRelocation(this);
        _newestBytes = state.NewestBytes;
        _depth = new WriteDepth(options.InFlightMin, options.InFlightMax);
        _cursors = new LogCursor?[CursorsMax + 1];
        Staging.Begin(DurableEnd, _previousLsn, _previousChecksum, _previousRuns);
    }

    /// <summary>The LSN after the last appended record; never below <see cref="DurableEnd"/>.</summary>
    internal ulong StagedEnd => Staging.EndLsn;

    /// <summary>Everything before this LSN has been fsynced (<see cref="OnBatch"/>). Never decreases.</summary>
    internal ulong DurableEnd { get; private set; }

    /// <summary>Stream bytes of the staged batch; zero if it has no records.</summary>
    internal int StagedBytes => Staging.StagedBytes;

    /// <summary>Batches that are submitted but not yet durable, plus a segment header write.</summary>
    internal int InFlight => (int)(_staged - _firstInFlight) + (_isRolling ? 1 : 0);

    internal int SpareSegmentCount => _spares.Count;

    /// <summary>Files of deleted segments that were recycled as spares since opening.</summary>
    internal ulong SegmentsRecycled => _spares.Recycled;

    /// <summary>New files that were zeroed as spares since opening.</summary>
    internal ulong SegmentsZeroed => _spares.Zeroed;

    /// <summary>Why the log stopped; null while it works. Never cleared.</summary>
    internal LogFault? Fault { get; private set; }

    internal LogIdentity Identity => _superblock.Identity;

    /// <summary>Wall time in nanoseconds for batch headers; diagnostic only. Set once per turn.</summary>
    internal long WallClockNs { get; set; }

    /// <summary>Monotonic time in nanoseconds, for write rates and pacing. Set once per turn.</summary>
    internal long Now { get; set; }

    /// <summary>The current adaptive limit on writes in flight.</summary>
    internal int Depth => _depth.Limit;

    /// <summary>Batches that became durable since opening.</summary>
    internal ulong BatchesDurable => _firstInFlight;

    internal WriteLatency Latency { get; } = new();

    internal LogIndex Index => _index;

    /// <summary>The LSN ranges that are known to be corrupt.</summary>
    internal CorruptSpans Corrupt { get; } = new();

    internal SegmentTable Segments => _segments;

    /// <summary>Compresses old segments; the log's owner steps it.</summary>
    internal SegmentCompression Compression { get; }

    internal IIoRing Ring => _ring;

    internal LogOptions Options => _options;

    internal long SegmentBytes => _superblock.SegmentBytes;

    private BatchBuffer Staging => BufferOf(_staged);

    private long NextOffset => LogFormat.FileOffset(_segments.Newest.Base, Staging.Lsn);

    /// <summary>Copies one or more whole encoded records into the batch being staged.</summary>
    /// <param name="records">
    /// Valid, padded records: at most <see cref="Limits.AppendBytesMax"/> bytes in at most
    /// <see cref="LogFormat.RunsMax"/> runs of one group, either all entries or none. The append is atomic.
    /// </param>
    /// <param name="isRun">The records are consecutive entries of one term.</param>
    /// <returns>False if the batch is full (submit, reap and retry), and always after a fault.</returns>
    internal bool TryAppend(ReadOnlySpan<byte> records, bool isRun = false)
    {
        Invariant.Holds(!_isClosed);
        Invariant.Holds(records.Length > 0);
        Invariant.Holds(records.Length <= Limits.AppendBytesMax);
        Invariant.Holds(records.Length % RecordHeader.Alignment == 0);
        if (Fault is not null)
        {
            return false;
        }

        BatchBuffer staging = Staging;
        if (staging.IsFinished || !staging.HasSpace(records, isRun, _options.BatchBytes))
        {
            // An empty batch must fit every legal append, or the caller would retry forever.
            Invariant.Holds(staging.Records > 0);
            _isRefused = true;
            return false;
        }

        if (isRun)
        {
            staging.AppendRun(records, _index);
            return true;
        }

        staging.Append(records, _index);
        if ((RecordType)records[RecordTypeOffset] != RecordType.Entry)
        {
            RecordCarried(records);
        }

        return true;
    }

    /// <summary>
    /// The loop's limit on writes in flight: low while groups wait behind each other's writes, unlimited while one
    /// group may use the whole disk.
    /// </summary>
    internal int InFlightCredit { get; set; } = int.MaxValue;

    /// <summary>
    /// Group commit: submits the staged batch if no write is in flight, or if the batch is large enough and the limit
    /// allows another write.
    /// </summary>
    /// <remarks>Holding back small batches gives 2 to 4 times the throughput.</remarks>
    /// <returns>True if a write was queued on the ring.</returns>
    internal bool TrySubmit()
    {
        if (Fault is not null || _isClosed)
        {
            return false;
        }

        _spares.IsLogBusy = InFlight > 0 || Staging.StagedBytes > 0;
        _spares.IsUrgent = NeedsAnySegment;
        _spares.IsDeferred = MayDeferSpares && IsSmall;
        _spares.Pump();
        PumpTrim();
        PumpRewrites();
        _superblockWriter.Pump();
        if (IsErasureRollDue)
        {
            return TryRoll();
        }

        int inFlight = InFlight;
        if (Staging.StagedBytes == 0 || _isRolling || inFlight >= WritesAllowed
            || (inFlight > 0 && Staging.StagedBytes < _options.SubmitBytesMin && !_isRefused))
        {
            return false;
        }

        if (inFlight >= _depth.Limit)
        {
            _depth.Held();
            if (_isRefused && FitsSegment(Staging))
            {
                // The batch is full and must wait, so compute its checksums in the meantime.
                Finish(BatchFlags.None);
            }

            return false;
        }

        bool isSubmitted = SubmitStaged(BatchFlags.None);

        // Under load the groups fill every batch, so the records that free space go first.
        PumpTrim();
        _ = Relocation.TryStageChunk();
        return isSubmitted;
    }

    /// <summary>Handles a completion; returns false if its token is not the log's.</summary>
    internal bool OnEvent(in IoEvent ended)
    {
        if (!LogToken.IsOwn(ended.Token))
        {
            return false;
        }

        ulong value = LogToken.ValueOf(ended.Token);
        switch (LogToken.KindOf(ended.Token))
        {
            case LogTokenKind.Batch:
                OnBatch(value, ended.Result);
                break;
            case LogTokenKind.Roll:
                OnRoll(ended.Result);
                break;
            case LogTokenKind.CloseOld:
                FailOn(ended.Result < 0 ? -ended.Result : 0, LogFormat.SegmentName(value), 0, "close");
                break;
            case LogTokenKind.Spare:
                string spare = _spares.FileName;
                FailOn(Fault is null ? _spares.OnEvent(ended.Result) : 0, spare, 0, "preparing");
                break;
            case LogTokenKind.Superblock:
                int errno = Fault is null ? _superblockWriter.OnEvent(ended.Result) : 0;
                FailOn(errno, LogFormat.SuperblockFile, 0, "durable write");
                break;
            case LogTokenKind.Compression:
                FailOn(Compression.OnEvent(ended.Result), LogFormat.CompressionTemporary, 0, "copying");
                break;
            case LogTokenKind.Drop:
                OnSegmentDeleted(value, ended.Result);
                break;
            default:
                OnCursor(value, ended.Result);
                break;
        }

        return true;
    }

    /// <summary>Frees the buffers. Seal and dispose the ring first: the kernel may still write to them.</summary>
    public void Dispose()
    {
        _isClosed = true;
        foreach (BatchBuffer buffer in _buffers)
        {
            buffer.Dispose();
        }

        foreach (LogCursor? cursor in _cursors)
        {
            cursor?.Free();
        }

        Compression.Free();
        _headerPages.Free();
        _superblockWriter.Dispose();
    }

    private BatchBuffer BufferOf(ulong batch) => _buffers[batch % (ulong)_buffers.Length];

    private bool SubmitStaged(BatchFlags flags)
    {
        BatchBuffer staging = Staging;
        if (!FitsSegment(staging))
        {
            return TryRoll();
        }

        Finish(flags);
        int bytes = staging.Pages * LogFormat.PageBytes;
        var write = new IoOp(IoKind.Write, IoFlags.Durable, _file, staging.FileOffset, staging.Address, bytes);
        if (!_ring.TryEnqueue(in write, LogToken.Of(LogTokenKind.Batch, _staged)))
        {
            return false;
        }

        _depth.Started();
        Latency.Started(Now);
        _spares.LogWrote(bytes);
        _previousLsn = staging.Lsn;
        _previousChecksum = staging.Checksum;
        _staged++;
        _isRefused = false;
        Staging.Begin(staging.EndLsn, _previousLsn, _previousChecksum, staging.Runs);
        return true;
    }

    /// <summary>Whether the batch fits into the rest of the newest segment.</summary>
    private bool FitsSegment(BatchBuffer staging) =>
        NextOffset + ((long)staging.Pages * LogFormat.PageBytes) <= _newestBytes;

    private void Finish(BatchFlags flags)
    {
        if (!Staging.IsFinished)
        {
            Staging.FileOffset = NextOffset;
            Staging.Finish(DurableEnd, flags, WallClockNs, _segments.Newest.Generation);
        }
    }

    /// <summary>
    /// Starts the next segment. Its header records where this one ends, so all writes here must be durable first. Its
    /// batches wait for the header, so a segment without a complete header holds no data.
    /// </summary>
    private bool TryRoll()
    {
        Invariant.Holds(!_isRolling);
        if (InFlight > 0 || _spares.Count == 0)
        {
            return false;
        }

        Invariant.Holds(DurableEnd == Staging.Lsn);
        bool taken = _spares.TryTake(out _rolling);
        Invariant.Holds(taken);
        _rollingGeneration = SegmentGeneration.After(_rolling.Before, DurableEnd, LogFormatter.SaltFrom(_salts));
        var header = new SegmentHeader(
            _superblock.Identity,
            _superblock.Shard,
            _rolling.Sequence,
            DurableEnd,
            DurableEnd,
            _previousLsn,
            _previousChecksum,
            _rolling.Bytes);
        header.Write(_headerPages.GetSpan(), in _rollingGeneration);
        var write = new IoOp(
            IoKind.Write, IoFlags.Durable, _rolling.File, 0, _headerPages.Address, _headerPages.Length);
        bool queued = _ring.TryEnqueue(in write, LogToken.Of(LogTokenKind.Roll, _rolling.Sequence));
        Invariant.Holds(queued);
        _isRolling = true;
        Latency.Started(Now);
        return true;
    }

    private void OnRoll(int result)
    {
        Invariant.Holds(_isRolling);
        _isRolling = false;
        Latency.Ended(Now);
        if (FailOn(ErrnoOf(result, _headerPages.Length), LogFormat.SegmentName(_rolling.Sequence), 0, "durable write"))
        {
            return;
        }

        var close = new IoOp(IoKind.Close, IoFlags.Background, _file, 0, 0, 0);
        bool queued = _ring.TryEnqueue(in close, LogToken.Of(LogTokenKind.CloseOld, _segments.Newest.Sequence));
        Invariant.Holds(queued);
        _file = _rolling.File;
        _newestBytes = _rolling.Bytes;
        _segments.Add(_rolling.Sequence, DurableEnd, in _rollingGeneration, isRecyclable: _newestBytes == SegmentBytes);
        RequireFeature(_newestBytes == SegmentBytes ? 0 : LogFormat.ReclaimedSpace);
        _isTrimDue = true;
        _superblockWriter.Update(_rolling.Sequence, DurableEnd);
        _superblockWriter.Pump();
        _spares.Pump();
    }

    /// <summary>
    /// Decides when a log write counts as durable. Only this method advances <see cref="DurableEnd"/>.
    /// </summary>
    /// <remarks>
    /// Each batch is one <see cref="IoFlags.Durable"/> write, whose completion includes the fsync (RWF_DSYNC, or a
    /// write and then an fsync). A batch is durable once that write has completed at full length, all earlier batches
    /// are durable, and the log has no <see cref="Fault"/>. Writes may complete in any order.
    /// </remarks>
    private void OnBatch(ulong batch, int result)
    {
        Invariant.Holds(batch >= _firstInFlight);
        Invariant.Holds(batch < _staged);
        BatchBuffer written = BufferOf(batch);
        int bytes = written.Pages * LogFormat.PageBytes;
        string file = Fault is null && result != bytes
            ? LogFormat.SegmentName(_segments.Newest.Sequence)
            : string.Empty;
        if (FailOn(ErrnoOf(result, bytes), file, written.FileOffset, "durable write"))
        {
            return;
        }

        written.IsWritten = true;
        while (_firstInFlight < _staged && BufferOf(_firstInFlight).IsWritten)
        {
            ulong end = BufferOf(_firstInFlight).EndLsn;
            Invariant.Holds(end > DurableEnd);
            DurableEnd = end;
            _depth.Ended(BufferOf(_firstInFlight).Pages * LogFormat.PageBytes, Now);
            Latency.Ended(Now);
            _firstInFlight++;
        }
    }

    private static int ErrnoOf(int result, int wanted) => result < 0 ? -result : result == wanted ? 0 : Errno.Io;

    /// <summary>Records the first error. Returns true if the log has faulted, now or earlier.</summary>
    private bool FailOn(int errno, string file, long offset, string operation)
    {
        if (errno != 0 && Fault is null)
        {
            Fault = new LogFault(errno, file, offset, operation);
        }

        return Fault is not null;
    }
}
