using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.HotStuff;

/// <summary>The durable state needed to vote: the replica's safety record and the blocks it voted for.</summary>
/// <remarks>
/// A safety record is <c>bytes retiredKeys | core record</c>. A block record is <c>varint height | block</c>, with its
/// slot in the index field. Both have the epoch in the term field.
/// </remarks>
internal sealed class VoteStore
{
    private readonly ByteBuffer _safety = new();
    private readonly ByteBuffer _retired = new();
    private readonly ByteBuffer _record = new();
    private readonly Dictionary<int, Slot> _slots = [];

    /// <summary>The epoch of the newest safety record, or 0 if there is none.</summary>
    internal ulong Epoch { get; private set; }

    /// <summary>Corruption may hide a safety record that is newer than every readable one.</summary>
    internal bool IsLost { get; private set; }

    internal bool HasSigned => _safety.Length > 0;

    internal bool HasBlocks => _slots.Count > 0;

    internal ReadOnlySpan<byte> SafetyOf(ulong epoch) => epoch == Epoch ? _safety.Written : default;

    internal IEnumerable<byte[]> BlocksOf(ulong epoch) =>
        _slots.Values.Where(slot => slot.Epoch == epoch).Select(static slot => slot.Block.ToArray());

    internal bool IsRetired(VerifyingKey key)
    {
        for (int offset = 0; offset < _retired.Length; offset += VerifyingKey.Bytes)
        {
            if (VerifyingKey.Read(_retired.Written[offset..]) == key)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Stops using a key whose signatures are no longer all known.</summary>
    internal void Retire(VerifyingKey key)
    {
        if (!IsRetired(key))
        {
            key.Write(_retired.Take(VerifyingKey.Bytes));
        }
    }

    /// <summary>Replaces the core's record, unless the replica is catching up through an earlier epoch.</summary>
    internal ulong SaveSafety(LogWrites writes, ulong epoch, ReadOnlySpan<byte> safety)
    {
        if (epoch >= Epoch)
        {
            Epoch = epoch;
            _safety.Clear();
            _safety.Raw(safety);
        }

        _record.Clear();
        _record.Bytes(_retired.Written);
        _record.Raw(_safety.Written);
        return writes.Record(RecordType.Safety, 0, Epoch, _record.Written);
    }

    /// <param name="committedHeight">Blocks up to here are earlier in the log, so their slots are free.</param>
    internal void SaveBlock(
        LogWrites writes, ulong epoch, ulong committedHeight, ulong height, ReadOnlySpan<byte> block)
    {
        int index = 0;
        while (_slots.TryGetValue(index, out Slot slot)
            && (slot.Epoch, slot.Height).CompareTo((epoch, committedHeight)) > 0)
        {
            index++;
        }

        _ = writes.Record(RecordType.Block, (ulong)index, epoch, Fill(index, epoch, height, block));
    }

    internal void Replay(in RecordHeader header, ReadOnlySpan<byte> record)
    {
        var reader = new ByteReader(record.Slice(RecordHeader.Bytes, header.BodyLength));
        if (header.Type == RecordType.Block)
        {
            // Peers supply a block that is missing here.
            if (header.Index <= ushort.MaxValue && reader.TryVarint(out ulong height))
            {
                _ = Fill((int)header.Index, header.Term, height, reader.Rest);
            }

            return;
        }

        Lose();
        if (reader.TryBytes(record.Length, out ReadOnlySpan<byte> retired) && retired.Length % VerifyingKey.Bytes == 0)
        {
            (Epoch, IsLost) = (header.Term, false);
            _retired.Clear();
            _retired.Raw(retired);
            _safety.Raw(reader.Rest);
        }
    }

    internal void Lose()
    {
        (Epoch, IsLost) = (0, true);
        _safety.Clear();
    }

    private ReadOnlySpan<byte> Fill(int index, ulong epoch, ulong height, ReadOnlySpan<byte> block)
    {
        ByteBuffer body = _slots.TryGetValue(index, out Slot slot) ? slot.Body : new ByteBuffer(0);
        body.Clear();
        body.Varint(height);
        body.Raw(block);
        _slots[index] = new Slot(epoch, height, body);
        return body.Written;
    }

    private readonly record struct Slot(ulong Epoch, ulong Height, ByteBuffer Body)
    {
        internal ReadOnlySpan<byte> Block => Body.Written[Varint.SizeOf(Height)..];
    }
}
