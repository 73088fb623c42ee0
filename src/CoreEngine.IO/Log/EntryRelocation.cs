using System;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Copies one group's old entries to the end of the log, so that their segments can be deleted.</summary>
/// <remarks>
/// Shard's thread only. Each chunk is one append: a <see cref="RepairFlags.Relocated"/> marker with the term, a
/// <see cref="RepairFlags.Copies"/> marker with the index range, then the entries. A copy changes nothing in the
/// group's log, so a crash or an abort at any point is harmless. Segments are deleted only after everything that was
/// staged before is durable.
/// </remarks>
internal sealed class EntryRelocation(SegmentedLog log)
{
    private const int MarkerBytes = 2 * RecordHeader.Bytes;
    private const int ChunkBytes = 128 * 1024;

    /// <summary>Smaller copies are copied again with their neighbours, which bounds the number of chunks.</summary>
    private const int KeptCopyBytesMin = ChunkBytes / 4;

    private byte[] _chunk = [];
    private LogCursor? _cursor;
    private LogIndex.GroupIndex? _index;
    private long _version;
    private ulong _beforeLsn;
    private ulong _deadlineLsn;
    private ulong _through;
    private ulong _stagedAtBegin;

    /// <summary>The chunk holds the entries [_first, _next), all of one term.</summary>
    private ulong _first;
    private ulong _next;
    private ulong _term;
    private int _length;
    private bool _isChunkComplete;

    internal bool IsRunning => _index is not null;

    /// <summary>The log has grown past the LSN by which the run should have ended.</summary>
    internal bool IsOverdue => IsRunning && log.StagedEnd > _deadlineLsn;

    /// <summary>The read error that ended the last run; null if there was none.</summary>
    internal CursorFault? Fault { get; private set; }

    /// <summary>Bytes copied since the log was opened.</summary>
    internal long BytesCopied { get; private set; }

    /// <summary>Starts to copy the untrimmed entries that a group has before an LSN.</summary>
    /// <returns>False while another run is in progress or no cursor is free.</returns>
    internal bool TryBegin(LogIndex.GroupIndex groupIndex, ulong beforeLsn, ulong deadlineLsn)
    {
        if (IsRunning || log.TryOpenCursor(isForRelocation: true) is not { } cursor)
        {
            return false;
        }

        (_cursor, _index, _version, _beforeLsn, Fault) = (cursor, groupIndex, groupIndex.Version, beforeLsn, null);
        _through = groupIndex.LastBefore(beforeLsn);
        (_stagedAtBegin, _deadlineLsn) = (log.StagedEnd, deadlineLsn);
        groupIndex.Break();
        BeginChunk(groupIndex.Trimmed + 1);
        return true;
    }

    /// <summary>Copies as much as the cursor and the staged batch allow.</summary>
    internal void Step()
    {
        if (_index is not null && _index.Version != _version)
        {
            // The entries that were read may have been truncated since.
            End();
        }

        while (TryStageChunk())
        {
            if (_first > _through)
            {
                log.RequireFeature(LogFormat.ReclaimedSpace);
                _index!.ReleaseOriginals(_through);
                log.RequestTrim();
                End();
            }
            else if (!TryRead())
            {
                return;
            }
        }
    }

    /// <summary>Stages the chunk if it is complete.</summary>
    /// <returns>False if no run is in progress, or the chunk must wait for the next batch.</returns>
    internal bool TryStageChunk()
    {
        if (_index is null || _index.Version != _version)
        {
            return false;
        }

        if (!_isChunkComplete)
        {
            return true;
        }

        Span<byte> term = _chunk.AsSpan(0, RecordHeader.Bytes);
        Span<byte> range = _chunk.AsSpan(RecordHeader.Bytes, RecordHeader.Bytes);
        RecordHeader.Seal(term, 0, RecordType.Repair, RepairFlags.Relocated, _index.Group, 0, _term);
        RecordHeader.Seal(range, 0, RecordType.Repair, RepairFlags.Copies, _index.Group, _first, _next - 1);
        if (!log.TryAppend(_chunk.AsSpan(0, _length)))
        {
            return false;
        }

        BytesCopied += _length;
        BeginChunk(_next);
        return true;
    }

    private void BeginChunk(ulong first) =>
        (_first, _next, _length, _isChunkComplete) = (first, first, MarkerBytes, false);

    /// <returns>False while a read is in flight, or after one has failed.</returns>
    private bool TryRead()
    {
        if (_index!.HasCopyFrom(_beforeLsn, _next, KeptCopyBytesMin, out ulong last))
        {
            _isChunkComplete = _next > _first;
            if (!_isChunkComplete)
            {
                BeginChunk(last + 1);
            }

            return true;
        }

        if (_cursor!.NextIndex != _next)
        {
            _ = _cursor.Seek(_index.Group, _next);
        }

        if (_cursor.TryNext(out RecordHeader header, out ReadOnlySpan<byte> record))
        {
            Add(in header, record);
            return true;
        }

        bool isMissing = _cursor.State == CursorState.AtEnd && log.DurableEnd >= _stagedAtBegin;
        if (isMissing || _cursor.State is CursorState.Idle or CursorState.Faulted)
        {
            Fault = _cursor.Fault;
            End();
        }

        return false;
    }

    private void Add(in RecordHeader header, ReadOnlySpan<byte> record)
    {
        Invariant.Holds(header.Index == _next);
        if (_next > _first && header.Term != _term)
        {
            // The entry is read again for the next chunk.
            _isChunkComplete = true;
            return;
        }

        if (_chunk.Length < _length + record.Length)
        {
            Array.Resize(ref _chunk, int.Max(2 * _chunk.Length, _length + record.Length));
        }

        record.CopyTo(_chunk.AsSpan(_length));
        _length += record.Length;
        _term = header.Term;
        _next++;
        _isChunkComplete = _length >= ChunkBytes || _next > _through;
    }

    private void End()
    {
        _cursor!.Dispose();
        (_cursor, _index, _chunk) = (null, null, []);
    }
}
