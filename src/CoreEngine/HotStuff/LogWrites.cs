using System;
using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.HotStuff;

/// <summary>Orders a group's writes and tracks which are durable. A ticket covers all earlier ones.</summary>
internal sealed class LogWrites(ShardContext shard, GroupContext group)
{
    private const int QueuedRecordsMax = 32;

    private readonly Queue<ByteBuffer> _queued = new();
    private readonly Stack<ByteBuffer> _free = new();
    private readonly AppendTickets _appends = new();
    private ulong _issued;

    internal ulong DurableTicket { get; private set; }

    /// <summary>When pending writes last made progress, or 0 if none is pending.</summary>
    internal long WaitingSinceNs { get; private set; }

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

    internal void Entries(ulong first, ulong last) => _appends.Add(Issue(PersistKind.Entries, 0, first, last), last);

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
        WaitingSinceNs = WaitingSinceNs == 0 ? shard.Now : WaitingSinceNs;
        group.Outputs.Write(new PersistItem(kind, ++_issued, term, 0, 0, first, last));
        return _issued;
    }
}
