using System;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.Model;

namespace CoreEngine.Storage;

/// <summary>Entries read back from disk, for a follower or state machine that lags behind the cache.</summary>
/// <remarks>One load at a time. The bytes are valid until the next load starts. Shard's thread only.</remarks>
internal sealed class LogWindow(ShardContext shard, GroupContext group, uint peer)
{
    private const int ApplyBytesMax = 256 * 1024;

    private LogCursor? _cursor;
    private byte[] _bytes = [];
    private int _length;
    private int _limit;
    private ulong _wanted;
    private bool _isLoading;

    /// <summary>The follower that the entries are for; 0 for the state machine.</summary>
    internal uint Peer => peer;

    /// <summary>The index of the first entry held.</summary>
    internal ulong First { get; private set; } = 1;

    /// <summary>The index of the last entry held; below <see cref="First"/> if there is none.</summary>
    internal ulong Last { get; private set; }

    internal bool IsLoading => _isLoading;

    /// <summary>Starts a load for the state machine, unless one is in flight.</summary>
    internal void Start(ulong first, ulong last) => Start(first, last, ApplyBytesMax);

    /// <summary>Starts to load entries, as many as fit into <paramref name="bytesMax"/>, at least one.</summary>
    internal void Start(ulong first, ulong last, int bytesMax)
    {
        if (_isLoading)
        {
            return;
        }

        Invariant.Holds(first <= last);
        First = first;
        Last = first - 1;
        _wanted = last;
        _length = 0;
        _limit = int.Min(bytesMax, Limits.AppendBytesMax);
        _isLoading = true;

        // No I/O event announces an opened cursor, or entries that it has already buffered.
        shard.TurnAgain = true;
        bool isElsewhere = _cursor is not null
            && (_cursor.NextIndex != first || _cursor.State is CursorState.Faulted or CursorState.Idle);
        if (_cursor is not null && isElsewhere)
        {
            _ = _cursor.Seek(group.Id, first);
        }
    }

    /// <summary>Continues the load. Returns true if it has just finished.</summary>
    internal bool TryFinish()
    {
        if (!_isLoading || (_cursor is null && !TryOpen()))
        {
            return false;
        }

        while (Last < _wanted && _cursor!.TryNext(out RecordHeader header, out ReadOnlySpan<byte> record))
        {
            if (header.Type != RecordType.Entry)
            {
                continue;
            }

            Invariant.Holds(header.Index == Last + 1);
            Take(record);
            if (_length >= _limit)
            {
                break;
            }
        }

        if (Last < _wanted && _length < _limit && _cursor!.State == CursorState.Pending)
        {
            return false;
        }

        End();
        return true;
    }

    /// <summary>The records of some of the entries held.</summary>
    internal ReadOnlySpan<byte> Bytes(ulong first, int count)
    {
        Invariant.Holds(first >= First);
        Invariant.Holds(first + (ulong)count - 1 <= Last);
        int start = OffsetOf(0, first - First);
        return _bytes.AsSpan(start, OffsetOf(start, (ulong)count) - start);
    }

    /// <summary>The held entries from <paramref name="from"/> up to at most <paramref name="last"/>.</summary>
    internal bool TryRange(ulong from, ulong last, out ReadOnlySpan<byte> records, out int count)
    {
        records = default;
        count = 0;
        if (_isLoading || from < First || from > Last)
        {
            return false;
        }

        count = (int)(ulong.Min(last, Last) - from + 1);
        records = Bytes(from, count);
        return true;
    }

    /// <summary>Releases the buffer and the cursor, unless a load is in flight.</summary>
    internal void ReleaseBuffers()
    {
        if (!_isLoading)
        {
            _bytes = [];
            First = 1;
            Last = 0;
            _cursor?.Dispose();
            _cursor = null;
        }
    }

    /// <summary>Aborts the load in flight, if any, and releases the cursor.</summary>
    internal void Close()
    {
        _isLoading = false;
        ReleaseBuffers();
    }

    private bool TryOpen()
    {
        _cursor = shard.Log.TryOpenCursor();
        _ = _cursor?.Seek(group.Id, First);
        return _cursor is not null;
    }

    private void Take(ReadOnlySpan<byte> record)
    {
        if (_length + record.Length > _bytes.Length)
        {
            Array.Resize(ref _bytes, int.Max(2 * _bytes.Length, _length + record.Length));
        }

        record.CopyTo(_bytes.AsSpan(_length));
        _length += record.Length;
        Last++;
    }

    private void End()
    {
        _isLoading = false;
        if (_cursor!.State == CursorState.Faulted)
        {
            ReportUnreadable(_cursor.Fault!);
        }

        // After the requested range the cache serves the rest, so the cursor's buffers and file are released.
        if (Last >= _wanted || _cursor.State != CursorState.Ready)
        {
            _cursor.Dispose();
            _cursor = null;
        }
    }

    /// <summary>Fetches a corrupt entry from peers, or covers it with a snapshot, or stops the group.</summary>
    private void ReportUnreadable(CursorFault fault)
    {
        if (group.Core.Unreadable(Last + 1, _wanted, group.Outputs))
        {
            group.Report(LogEvent.CorruptionFound, $"an entry is unreadable and is fetched from peers: {fault}");
            return;
        }

        if (peer != 0 && group.Control.TryReplaceWithSnapshot(Last + 1))
        {
            group.Report(LogEvent.CorruptionFound, $"an entry is unreadable, and a snapshot takes its place: {fault}");
            return;
        }

        group.Control.Fail(new EngineFault(
            $"an entry of group '{group.Name}' cannot be read back: {fault}; restore this replica from its peers",
            null)
        { IsTransient = true });
    }

    private int OffsetOf(int start, ulong entries)
    {
        int offset = start;
        for (ulong i = 0; i < entries; i++)
        {
            offset += RecordHeader.SizeOf(RecordHeader.Read(_bytes.AsSpan(offset)).BodyLength);
        }

        return offset;
    }
}
