using System.Collections.Generic;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>
/// Gives up the oldest segments once no group needs an entry in them: what else stands there is written forward first.
/// </summary>
/// <remarks>
/// The order makes a crash harmless at any point: the carried records are durable further on, then the superblock says
/// that the segments are gone on purpose, then their files go, or become later segments (<see cref="SpareSegments"/>).
/// </remarks>
internal sealed partial class SegmentedLog
{
    private readonly CarriedRecords _carried;
    private readonly Queue<CarriedRecords.Carried> _toCarry = new();
    private TrimStep _trimStep;
    private bool _isTrimDue = true;
    private bool _isPinned;

    /// <summary>The oldest segment that stays, while older ones are being given up.</summary>
    private SegmentEntry _trimTo;
    private ulong _trimFence;

    /// <summary>Given up, and their files still stand under their names.</summary>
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

    /// <summary>Segments that were given up since the log was opened.</summary>
    internal ulong SegmentsDropped { get; private set; }

    /// <summary>Bytes between the oldest record and the newest, page tags not counted.</summary>
    internal ulong HeldBytes => StagedEnd - _segments.Oldest.Base;

    /// <summary>Nothing is given up: something that stands in a segment must be said further on first.</summary>
    internal bool KeepsAll { get; set; }

    /// <summary>A trim mark was appended: segments may have become useless.</summary>
    internal void NoteTrim() => _isTrimDue = true;

    /// <summary>Stages the record that deletes a group, once older builds refuse the directory.</summary>
    /// <returns>False if it must be tried again later.</returns>
    internal bool TryAppendTombstone(uint group)
    {
        RequireFeature(LogFormat.DeletedGroups);
        System.Span<byte> record = stackalloc byte[RecordHeader.Bytes];
        RecordHeader.Seal(record, 0, RecordType.Tombstone, 0, group, 0, 0);
        NoteTrim();
        return (_superblockWriter.DurableFeatures & LogFormat.DeletedGroups) != 0 && TryAppend(record);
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
                _index.DropBelow(_trimTo.Base);
                _trimStep = TrimStep.Files;
                ReleaseFiles();
                break;
            case TrimStep.Files:
                ReleaseFiles();
                break;
            default:
                break;
        }
    }

    private void BeginTrim()
    {
        if (!_isTrimDue || KeepsAll)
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

    private void ReleaseFiles()
    {
        while (_dropped.TryPeek(out SegmentEntry old) && MayRecycle(in old))
        {
            long end = LogFormat.FileOffset(old.Base, old.End);
            SegmentUse use = old.End == old.Base
                ? default
                : new SegmentUse(old.Life.Salt, old.Base, old.Life.IsTurned);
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

    /// <summary>A file with a damaged place is not trusted with another life.</summary>
    private bool MayRecycle(in SegmentEntry old) =>
        _spares.HasRoom
        && old.IsPlain
        && !Damaged.Touches(old.Base, old.End)
        && LogFormat.FileOffset(old.Base, old.End) <= _superblock.SegmentBytes;

    private void OnDropped(ulong sequence, int result)
    {
        Invariant.Holds(_trimStep == TrimStep.Deleting);

        // A segment that was lost has no file any more.
        int errno = result is >= 0 or -Errno.NoEntry ? 0 : -result;
        if (!FailOn(errno, LogFormat.SegmentName(sequence), 0, "removal"))
        {
            _ = _dropped.Dequeue();
            _trimStep = TrimStep.Files;
            ReleaseFiles();
        }
    }

    /// <summary>Whoever reads what is being given up is too late: it asks again, and hears of the boundary.</summary>
    private void DropCursors()
    {
        foreach (LogCursor? cursor in _cursors)
        {
            cursor?.DropBelow(_trimTo.Base);
        }
    }

    private void NoteCarried(System.ReadOnlySpan<byte> records)
    {
        while (!records.IsEmpty)
        {
            RecordHeader header = RecordHeader.Read(records);
            _carried.Note(in header, records, Staging.Lsn);
            records = records[RecordHeader.SizeOf(header.BodyLength)..];
        }
    }
}
