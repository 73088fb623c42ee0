using System;
using CoreEngine.Context;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Protocol.Checkpoints;

namespace CoreEngine.Checkpoints;

/// <summary>Rebuilds one leaf of the history from the log, up to its end or an index.</summary>
internal sealed class LeafLoader(GroupContext group, HistoryLeaf leaf, ulong last)
{
    private LogCursor? _cursor;

    internal HistoryLeaf Leaf => leaf;

    /// <summary>Returns true when the leaf is complete, or when its next entry is trimmed or corrupt.</summary>
    internal bool TryFinish()
    {
        while (!leaf.IsFull && leaf.Next <= last && leaf.Next > group.Frontiers.Trimmed)
        {
            ReadOnlySpan<byte> record;
            if (leaf.Next >= group.Suffix.FirstCached)
            {
                record = group.Suffix.Record(leaf.Next);
            }
            else if (!TryRead(out record))
            {
                return _cursor is { State: not CursorState.Pending };
            }

            if (RecordHeader.Read(record).Type == RecordType.Entry)
            {
                _ = leaf.Add(record, out _);
            }
        }

        return true;
    }

    internal void Close() => _cursor?.Dispose();

    private bool TryRead(out ReadOnlySpan<byte> record)
    {
        record = default;
        if (_cursor is null or { State: CursorState.Idle })
        {
            _cursor ??= group.Shard.Log.TryOpenCursor();
            _ = _cursor?.Seek(group.Id, leaf.Next);
        }

        return _cursor is not null && _cursor.TryNext(out _, out record);
    }
}
