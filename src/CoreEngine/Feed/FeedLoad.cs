using System;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Feed;

/// <summary>One read of applied entries from the disk. It holds a cursor only until it ends, so consumers hold none.
/// </summary>
/// <param name="group">The group.</param>
/// <param name="budget">The shard's limit on cursors.</param>
/// <param name="after">The index before the first entry.</param>
/// <param name="last">The highest index to read.</param>
/// <param name="copy">Makes a batch of records and their last index.</param>
internal sealed class FeedLoad(
    GroupContext group,
    FeedBudget budget,
    ulong after,
    ulong last,
    Func<ReadOnlySpan<byte>, ulong, FeedBatch> copy)
{
    private const int BytesMax = 1024 * 1024;

    private readonly ByteBuffer _records = new();
    private LogCursor? _cursor;
    private FeedBatch? _newest;
    private ulong _read = after;
    private int _bytes;

    internal ulong After { get; } = after;

    /// <summary>Once ended: the first of a chain of batches, or null if the first entry is trimmed or corrupt.
    /// </summary>
    internal FeedBatch? Result { get; private set; }

    /// <summary>Continues the read. Returns true when it has ended.</summary>
    internal bool TryFinish()
    {
        if (!TryOpen())
        {
            return false;
        }

        // Relocation can delete the segment under the cursor.
        if (_cursor!.State == CursorState.Idle)
        {
            _ = _cursor.Seek(group.Id, _read + 1);
        }

        bool isComplete = ReadAvailable();
        bool awaitsWrite = _cursor.State == CursorState.AtEnd && _read == After && _read >= group.Frontiers.Durable;
        if (!isComplete && (_cursor.State == CursorState.Pending || awaitsWrite))
        {
            return false;
        }

        if (_cursor.Fault is { } fault && _read == After)
        {
            group.Report(LogEvent.CorruptionFound, $"the change feed cannot read an entry: {fault}");
        }

        EndBatch();
        Close();
        return true;
    }

    internal void Close()
    {
        budget.Cursors += _cursor is null ? 0 : 1;
        _cursor?.Dispose();
        _cursor = null;
    }

    private bool TryOpen()
    {
        if (_cursor is null && budget.Cursors > 0)
        {
            _cursor = group.Shard.Log.TryOpenCursor();
            budget.Cursors -= _cursor is null ? 0 : 1;
        }

        return _cursor is not null;
    }

    /// <returns>False if the cursor has nothing more at the moment.</returns>
    private bool ReadAvailable()
    {
        while (_read < last && _bytes < BytesMax)
        {
            if (!_cursor!.TryNext(out RecordHeader header, out ReadOnlySpan<byte> record))
            {
                return false;
            }

            // In place of a corrupt entry, the log can return a truncated one. Index and term identify an entry.
            if (header.Type != RecordType.Entry || header.Index < group.Suffix.BaseIndex
                || header.Term != group.Suffix.TermAt(header.Index))
            {
                break;
            }

            if (_records.Length + record.Length > FeedBatch.BytesMax)
            {
                EndBatch();
            }

            Invariant.Holds(header.Index == _read + 1);
            _records.Raw(record);
            _bytes += record.Length;
            _read++;
        }

        return true;
    }

    private void EndBatch()
    {
        if (_records.Length > 0)
        {
            FeedBatch batch = copy(_records.Written, _read);
            _newest?.Next = batch;
            _newest = batch;
            Result ??= batch;
            _records.Clear();
        }
    }
}
