using System;
using System.Buffers;
using System.Threading;
using CoreEngine.Apply;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Feed;

/// <summary>The location of a command in a batch's records.</summary>
/// <param name="Record">The offset of its record.</param>
/// <param name="Start">The offset of the command.</param>
/// <param name="Length">Its length, or <see cref="Compressed"/> or <see cref="Unknown"/>.</param>
/// <param name="Status">Applied, Rejected, or Unknown if this replica has no record of which.</param>
internal readonly record struct FeedSlot(int Record, int Start, int Length, CommandStatus Status)
{
    internal const int Compressed = -1;

    /// <summary>It is no longer known whether the state machine saw the command.</summary>
    internal const int Unknown = -2;

    /// <summary>Every consumer gets the command, straight from the record.</summary>
    internal bool IsPlain => Length >= 0 && Status == CommandStatus.Applied;
}

/// <summary>An immutable copy of consecutive applied records, shared by any number of consumers.</summary>
/// <remarks>The shard only copies the bytes. The first consumer finds the commands among them.</remarks>
internal sealed class FeedBatch
{
    /// <summary>Keeps the copy out of the large object heap, unless one record is larger.</summary>
    internal const int BytesMax = 64 * 1024;

    private readonly byte[] _records;
    private readonly IndexRunsCopy _suppressed;
    private readonly IndexRunsCopy _rejected;
    private FeedSlot[]? _slots;

    internal FeedBatch(ReadOnlySpan<byte> records, ulong last, Applier applier, FeedOrigin origin)
    {
        _records = GC.AllocateUninitializedArray<byte>(records.Length);
        records.CopyTo(_records);
        (First, Last, Origin) = (RecordHeader.IndexOf(records), last, origin);
        _suppressed = applier.Sessions.Suppressed.Copy(First, last);
        _rejected = applier.Rejected?.Copy(First, last) ?? default;
    }

    internal ulong First { get; }

    internal ulong Last { get; }

    internal FeedOrigin Origin { get; }

    internal int Bytes => _records.Length;

    /// <summary>The following batch of the same disk read. Set before any consumer sees this one.</summary>
    internal FeedBatch? Next { get; set; }

    /// <summary>The commands that the state machine saw. Two threads that race compute equal arrays.</summary>
    internal FeedSlot[] GetSlots()
    {
        if (Volatile.Read(ref _slots) is not { } slots)
        {
            Volatile.Write(ref _slots, slots = FindCommands());
        }

        return slots;
    }

    internal ReadOnlySpan<byte> RecordAt(int slot) => _records.AsSpan(_slots![slot].Record);

    internal CommandStatus StatusAt(int slot) => _slots![slot].Status;

    internal ReadOnlyMemory<byte> CommandAt(int slot)
    {
        FeedSlot found = _slots![slot];
        return new ReadOnlyMemory<byte>(_records, found.Start, found.Length);
    }

    /// <summary>The result is not shared, because a batch can expand 250-fold.</summary>
    internal byte[] Expand(int slot)
    {
        ReadOnlySpan<byte> record = RecordAt(slot);
        bool isEntry = EntryCodec.TryRead(RecordHeader.Read(record), record, out Entry entry);
        Invariant.Holds(isEntry);
        return DecompressedCommands.ToArray(entry.Payload);
    }

    internal ulong TimestampOf(ulong index)
    {
        ReadOnlySpan<byte> record = _records;
        while (RecordHeader.IndexOf(record) < index)
        {
            record = record[RecordHeader.SizeAt(record, out _)..];
        }

        return EntryCodec.StampOf(record);
    }

    private FeedSlot[] FindCommands()
    {
        FeedSlot[] found = ArrayPool<FeedSlot>.Shared.Rent((int)(Last - First + 1));
        int count = 0;
        for (int offset = 0, size; offset < _records.Length; offset += size)
        {
            if (EntryCodec.TryReadCommand(_records.AsSpan(offset), out size, out ReadOnlySpan<byte> command))
            {
                int start = offset + RecordHeader.Bytes + EntryCodec.StampBytes;
                found[count++] = new(offset, start, command.Length, StatusOf(offset));
            }
            else if (TryShow(offset, out found[count]))
            {
                count++;
            }
        }

        FeedSlot[] slots = found[..count];
        ArrayPool<FeedSlot>.Shared.Return(found);
        return slots;
    }

    /// <summary>The rule of <see cref="CommittedBatch.Enumerator"/>, with recorded session verdicts.</summary>
    private bool TryShow(int offset, out FeedSlot slot)
    {
        ReadOnlySpan<byte> record = _records.AsSpan(offset);
        RecordHeader header = RecordHeader.Read(record);
        bool isEntry = EntryCodec.TryRead(header, record, out Entry entry);
        Invariant.Holds(isEntry);
        EntryFlags kind = entry.Flags & EntryFlags.Key;
        int length = kind != EntryFlags.None && header.Index <= _suppressed.KnownAfter ? FeedSlot.Unknown
            : (entry.Flags & EntryFlags.Packed) != 0 ? FeedSlot.Compressed
            : entry.Payload.Length;
        int start = offset + RecordHeader.Bytes + EntryCodec.BodyMin(header) + entry.Identity.Bytes;
        slot = new FeedSlot(offset, start, length, StatusOf(offset));
        return (entry.Flags & EntryFlags.OwnMask) == 0
            && kind != EntryFlags.SessionControl
            && (entry.Result.IsEmpty || !entry.Payload.IsEmpty)
            && !_suppressed.Contains(header.Index);
    }

    private CommandStatus StatusOf(int offset)
    {
        ulong index = RecordHeader.IndexOf(_records.AsSpan(offset));
        return index <= _rejected.KnownAfter ? CommandStatus.Unknown
            : _rejected.Contains(index) ? CommandStatus.Rejected
            : CommandStatus.Applied;
    }
}
