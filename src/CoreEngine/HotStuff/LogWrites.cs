using System;
using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.HotStuff;

/// <summary>Orders a group's writes and tracks which are durable. A ticket covers all earlier ones.</summary>
internal sealed class LogWrites(ShardContext shard, GroupContext group)
{
    private const int QueuedRecordsMax = 32;

    /// <summary>How long committed entries wait for a vote whose write they can share, and how many of them.</summary>
    private const long HoldNs = 3_000_000;
    private const int HeldBytesMax = 512 * 1024;

    private readonly Queue<BlockPart> _parts = new();
    private readonly Queue<ByteBuffer> _queued = new();
    private readonly Stack<ByteBuffer> _free = new();
    private readonly AppendTickets _appends = new();
    private ulong _issued;
    private long _latencyNs;
    private (ulong First, ulong Last) _held;

    /// <summary>When the held entries must be written; <see cref="long.MaxValue"/> if there are none.</summary>
    internal long HeldUntilNs { get; private set; } = long.MaxValue;

    internal bool IsHolding => HeldUntilNs != long.MaxValue;

    internal ulong DurableTicket { get; private set; }

    /// <summary>When pending writes last made progress, or 0 if none is pending.</summary>
    internal long WaitingSinceNs { get; private set; }

    /// <summary>How long the slower recent writes took, or the pending one has taken if that is longer.</summary>
    internal long LatencyNs => long.Max(_latencyNs, WaitingSinceNs == 0 ? 0 : shard.Now - WaitingSinceNs);

    /// <summary>See <see cref="LogReserve"/>.</summary>
    internal bool IsSuspended { get; set; }

    /// <summary>The disk is stalled or full. The core gets no input meanwhile, which bounds the queue.</summary>
    internal bool IsBacklogged => IsSuspended || _queued.Count >= QueuedRecordsMax;

    /// <summary>Queues a record that is not an entry.</summary>
    internal ulong Record(RecordType type, ulong index, ulong term, ReadOnlySpan<byte> body)
    {
        Span<byte> record = Enqueue(RecordHeader.SizeOf(body.Length));
        body.CopyTo(record[RecordHeader.Bytes..]);
        RecordHeader.Seal(record, body.Length, type, 0, group.Id, index, term);
        return Issue(PersistKind.Record, 0, 0, 0);
    }

    /// <summary>Queues copies of cached entries that are corrupt on disk.</summary>
    internal ulong Copies(ulong first, ulong last, ReadOnlySpan<byte> entries)
    {
        Span<byte> records = Enqueue(RecordHeader.Bytes + entries.Length);
        RecordHeader.Seal(
            records[..RecordHeader.Bytes], 0, RecordType.Repair, RepairFlags.Copies, group.Id, first, last);
        entries.CopyTo(records[RecordHeader.Bytes..]);
        return Issue(PersistKind.Record, 0, 0, 0);
    }

    /// <summary>Holds committed entries for the next write. No reply waits for them: a quorum has the block.</summary>
    internal void Entries(ulong first, ulong last)
    {
        _held = (IsHolding ? _held.First : first, last);
        HeldUntilNs = long.Min(HeldUntilNs, shard.Now + HoldNs);
        if (group.Suffix.BytesAfter(_held.First - 1) >= HeldBytesMax)
        {
            ReleaseEntries();
        }
    }

    internal void ReleaseEntries()
    {
        if (IsHolding)
        {
            HeldUntilNs = long.MaxValue;
            _appends.Add(Issue(PersistKind.Entries, 0, _held.First, _held.Last), _held.Last);
        }
    }

    /// <summary>Takes the held entries between turns, when the group has no outputs.</summary>
    internal PersistItem TakeHeld()
    {
        HeldUntilNs = long.MaxValue;
        _appends.Add(++_issued, _held.Last);
        return new PersistItem(PersistKind.Entries, _issued, 0, 0, 0, _held.First, _held.Last);
    }

    /// <summary>Notes where the newest entry's payload is in its block, so that it need not be written again.</summary>
    internal void Share(ReadOnlySpan<byte> block, ReadOnlySpan<byte> payload)
    {
        if (payload.Length >= BlockReferences.SharedBytesMin && block.Overlaps(payload, out int offset))
        {
            _parts.Enqueue(new BlockPart(group.Suffix.LastIndex, block.Length - offset, payload.Length));
        }
    }

    /// <summary>Forgets the parts of earlier entries, which have been staged or replaced by a snapshot.</summary>
    internal BlockPart? NextPart(ulong index)
    {
        while (_parts.Count > 0 && _parts.Peek().Index < index)
        {
            _ = _parts.Dequeue();
        }

        return _parts.Count > 0 ? _parts.Peek() : null;
    }

    internal void Mark(PersistKind kind, ulong index, ulong term) => Issue(kind, term, 0, index);

    /// <summary>Hands the oldest queued record to the log.</summary>
    internal bool TryStage()
    {
        if (!shard.Log.TryAppend(_queued.Peek().Written))
        {
            return false;
        }

        _free.Push(_queued.Dequeue());
        return true;
    }

    internal void Persisted(ulong ticket)
    {
        DurableTicket = ticket;
        _latencyNs = WaitingSinceNs is > 0 and long since && since < shard.Now
            ? long.Max(shard.Now - since, _latencyNs - (_latencyNs / 8))
            : _latencyNs;
        WaitingSinceNs = ticket == _issued ? 0 : shard.Now;
        group.Frontiers.Persist(new SyncCompletion(_appends.Complete(ticket)));
    }

    private Span<byte> Enqueue(int length)
    {
        ByteBuffer buffer = _free.TryPop(out ByteBuffer? free) ? free : new ByteBuffer();
        buffer.Clear();
        _queued.Enqueue(buffer);
        return buffer.Take(length);
    }

    private ulong Issue(PersistKind kind, ulong term, ulong first, ulong last)
    {
        ReleaseEntries();
        WaitingSinceNs = WaitingSinceNs == 0 ? shard.Now : WaitingSinceNs;
        group.Outputs.Write(new PersistItem(kind, ++_issued, term, 0, 0, first, last));
        return _issued;
    }
}
