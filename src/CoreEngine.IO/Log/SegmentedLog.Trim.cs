using System.Collections.Generic;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Segment deletion; <see cref="PumpTrim"/> states the rule.</summary>
/// <remarks>
/// The order makes a crash harmless at any point: the carried records are durable further on, then the superblock says
/// that the segments are gone on purpose, then their files go, or become later segments (<see cref="SpareSegments"/>).
/// </remarks>
internal sealed partial class SegmentedLog
{
    /// <summary>The newest record of each kind that must outlive its segment.</summary>
    private readonly CarriedRecords _carried;

    /// <summary>Records that the current trim has yet to append again.</summary>
    private readonly Queue<CarriedRecords.Carried> _toCarry = new();

    /// <summary>At most one trim runs at a time.</summary>
    private TrimStep _trimStep;

    /// <summary>A segment may have become deletable since the last check.</summary>
    private bool _isTrimDue = true;

    /// <summary>Another thread reads the segment files, so no trim may begin.</summary>
    private bool _isPinned;

    /// <summary>The oldest segment that the current trim keeps.</summary>
    private SegmentEntry _trimTo;

    /// <summary>The LSN that must be durable before the current trim updates the superblock.</summary>
    private ulong _trimFence;

    /// <summary>Segments that left the table and whose files await deletion or recycling, oldest first.</summary>
    private readonly Queue<SegmentEntry> _dropped = new();

    private enum TrimStep
    {
        Idle,
        Carry,
        Fence,
        Superblock,
        Files,
        Deleting,
    }

    /// <summary>Segments that were deleted or recycled since opening.</summary>
    internal ulong SegmentsDropped { get; private set; }

    /// <summary>The <see cref="Now"/> at which that last happened; 0 if it has not.</summary>
    internal long DroppedNs { get; private set; }

    /// <summary>Bytes between the oldest record and the newest, page tags not counted.</summary>
    internal ulong HeldBytes => StagedEnd - _segments.Oldest.Base;

    /// <summary>No trim may begin, because a state-loss record has yet to be appended.</summary>
    internal bool IsTrimSuspended { get; set; }

    /// <summary>Requests a check for deletable segments, for example after a trim marker.</summary>
    internal void RequestTrim() => _isTrimDue = true;

    /// <summary>Stages the record that deletes a group, once older builds refuse the directory.</summary>
    /// <returns>False if it must be tried again later.</returns>
    internal bool TryAppendTombstone(uint group)
    {
        System.Span<byte> record = stackalloc byte[RecordHeader.Bytes];
        RecordHeader.Seal(record, 0, RecordType.Tombstone, 0, group, 0, 0);
        RequestTrim();
        return TryUseFeatures(LogFormat.DeletedGroups) && TryAppend(record);
    }

    /// <summary>Keeps all segments until <see cref="Unpin"/>, so that another thread can read the durable log.
    /// </summary>
    /// <returns>Null while a trim that has already begun is in flight.</returns>
    internal PinnedLog? TryPin()
    {
        _isPinned = true;
        return _trimStep is TrimStep.Carry or TrimStep.Fence or TrimStep.Superblock
            ? null
            : new PinnedLog(_superblock with
            {
                OldestSegment = _segments.Oldest.Sequence,
                NewestSegment = _segments.Newest.Sequence,
                DurableLsn = DurableEnd,
            });
    }

    internal void Unpin() => _isPinned = false;

    /// <summary>
    /// Decides when a log segment is deleted or recycled (log compaction). Segments go oldest first, and never the
    /// newest. A segment is deleted once it ends at or before both <see cref="DurableEnd"/> and
    /// <see cref="LogIndex.Needed"/>, the oldest LSN that any group, open or not, needs for an untrimmed entry. No
    /// deletion begins while the log is pinned (<see cref="TryPin"/>) or <see cref="IsTrimSuspended"/> is set. The file
    /// is recycled as a spare instead if another spare is wanted and the file is full-size, uncompressed and without
    /// known corruption (<see cref="MayRecycle"/>).
    /// </summary>
    /// <remarks>
    /// The order makes a crash harmless at any point:
    /// 1. Append the segment's <see cref="CarriedRecords"/> again.
    /// 2. Wait until everything appended so far is durable.
    /// 3. Make the new oldest segment durable in all four superblock copies.
    /// 4. Delete or recycle the file. After a crash, <see cref="LogOpener"/> deletes what is left.
    /// </remarks>
    private void PumpTrim()
    {
        switch (_trimStep)
        {
            case TrimStep.Idle when !_isPinned:
                BeginTrim();
                break;
            case TrimStep.Carry:
                Carry();
                break;
            case TrimStep.Fence when DurableEnd >= _trimFence:
                _superblockWriter.UpdateOldest(_trimTo.Sequence);
                _trimStep = TrimStep.Superblock;
                break;
            case TrimStep.Superblock when _superblockWriter.DurableOldest >= _trimTo.Sequence:
                DropCursors();
                _segments.DropBelow(_trimTo.Sequence, _dropped);
                SegmentsDropped += (ulong)_dropped.Count;
                DroppedNs = Now;
                _index.DropBelow(_trimTo.Base);
                _trimStep = TrimStep.Files;
                DeleteOrRecycleFiles();
                break;
            case TrimStep.Files:
                DeleteOrRecycleFiles();
                break;
            default:
                break;
        }
    }

    private void BeginTrim()
    {
        if (!_isTrimDue || IsTrimSuspended)
        {
            return;
        }

        _isTrimDue = false;
        if (!_segments.TryFindNeeded(ulong.Min(_index.Needed(), DurableEnd), out _trimTo))
        {
            return;
        }

        _toCarry.Clear();
        _carried.AddBefore(_trimTo.Base, _toCarry);
        _trimStep = TrimStep.Carry;
        Carry();
    }

    private void Carry()
    {
        while (_toCarry.TryPeek(out CarriedRecords.Carried? record))
        {
            if (record.Lsn < _trimTo.Base && !TryAppend(record.Bytes))
            {
                return;
            }

            _ = _toCarry.Dequeue();
        }

        _trimFence = StagedEnd;
        _trimStep = TrimStep.Fence;
    }

    private void DeleteOrRecycleFiles()
    {
        while (_dropped.TryPeek(out SegmentEntry old) && MayRecycle(in old))
        {
            long end = LogFormat.FileOffset(old.Base, old.End);
            PreviousGeneration use = old.End == old.Base
                ? default
                : new PreviousGeneration(old.Generation.Salt, old.Base, old.Generation.HasEvenTags);
            if (!_spares.TryRecycle(new SpareSegments.Used(old.Sequence, end, use)))
            {
                return;
            }

            _ = _dropped.Dequeue();
        }

        if (_dropped.Count == 0)
        {
            _trimStep = TrimStep.Idle;
            _isTrimDue = true;
            return;
        }

        ulong sequence = _dropped.Peek().Sequence;
        if (Compression.IsReplacing(sequence))
        {
            return;
        }

        var delete = new IoOp(
            IoKind.Delete, IoFlags.Background, 0, 0, 0, 0, LogFormat.SegmentName(sequence));
        if (_ring.TryEnqueue(in delete, LogToken.Of(LogTokenKind.Drop, sequence)))
        {
            _trimStep = TrimStep.Deleting;
        }
    }

    /// <summary>A file with known corruption is not trusted with new data.</summary>
    private bool MayRecycle(in SegmentEntry old) =>
        _spares.HasSpace
        && old.IsRecyclable
        && !Corrupt.Overlaps(old.Base, old.End)
        && LogFormat.FileOffset(old.Base, old.End) <= _superblock.SegmentBytes;

    private void OnSegmentDeleted(ulong sequence, int result)
    {
        Invariant.Holds(_trimStep == TrimStep.Deleting);

        // The file of a lost segment is already missing.
        int errno = result is >= 0 or -Errno.NoEntry ? 0 : -result;
        if (!FailOn(errno, LogFormat.SegmentName(sequence), 0, "removal"))
        {
            _ = _dropped.Dequeue();
            _trimStep = TrimStep.Files;
            DeleteOrRecycleFiles();
        }
    }

    /// <summary>Stops the cursors in deleted segments; their owners seek again and find the entries trimmed.</summary>
    private void DropCursors()
    {
        foreach (LogCursor? cursor in _cursors)
        {
            cursor?.DropBelow(_trimTo.Base);
        }
    }

    private void RecordCarried(System.ReadOnlySpan<byte> records)
    {
        while (!records.IsEmpty)
        {
            RecordHeader header = RecordHeader.Read(records);
            _carried.Record(in header, records, Staging.Lsn);
            records = records[RecordHeader.SizeOf(header.BodyLength)..];
        }
    }
}
