using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Rebuilds the records of an <see cref="EntryPack"/> one at a time. Not thread-safe.</summary>
internal sealed class PackReader
{
    /// <summary>The current record. The common header fields are written once per pack.</summary>
    private readonly byte[] _record = new byte[RecordHeader.SizeOf(EntryPack.BodyMax)];

    /// <summary>The first eight bytes of each record, with a zero length.</summary>
    private ulong _kind;
    private ulong _index;
    private ulong _timestamp;
    private int _left;
    private int _end;

    /// <summary>The pack's stream offset, which also serves as the position of all its entries.</summary>
    internal int Position { get; private set; }

    /// <summary>The pack has unread entries.</summary>
    internal bool IsOpen => _left > 0;

    internal void Close() => _left = 0;

    /// <summary>Opens a pack; false if its header is invalid.</summary>
    /// <param name="stream">The batch up to the end of its records.</param>
    /// <param name="offset">The pack's offset; advanced to its first entry.</param>
    internal bool TryOpen(ReadOnlySpan<byte> stream, ref int offset)
    {
        ReadOnlySpan<byte> head = stream.Slice(offset, EntryPack.HeadBytes);
        Position = offset;
        offset += EntryPack.HeadBytes;
        uint length = BinaryPrimitives.ReadUInt32LittleEndian(head);
        uint count = BinaryPrimitives.ReadUInt32LittleEndian(head[EntryPack.CountOffset..]);
        if (length > stream.Length - offset || count == 0 || count > length)
        {
            return false;
        }

        head[..RecordHeader.Bytes].CopyTo(_record);
        _record[EntryPack.MarkOffset] = (byte)RecordType.Entry;
        _kind = BinaryPrimitives.ReadUInt64LittleEndian(_record) & ~(ulong)uint.MaxValue;
        _index = BinaryPrimitives.ReadUInt64LittleEndian(head[EntryPack.FirstOffset..]);
        _timestamp = BinaryPrimitives.ReadUInt64LittleEndian(head[EntryPack.TimestampOffset..]);
        _left = (int)count;
        _end = offset + (int)length;
        return true;
    }

    /// <summary>Rebuilds the next record and advances the offset; false if the record is corrupt.</summary>
    /// <param name="record">Header, body and padding; valid until the next call.</param>
    internal bool TryNext(
        ReadOnlySpan<byte> stream, ref int offset, out RecordHeader header, out ReadOnlySpan<byte> record)
    {
        header = default;
        record = default;
        if (_end - offset < EntryPack.EntryBytes)
        {
            return false;
        }

        ulong start = BinaryPrimitives.ReadUInt64LittleEndian(stream[offset..]);
        int body = (int)(start & ushort.MaxValue);
        int size = RecordHeader.SizeOf(body);
        int entryEnd = offset + size - RecordHeader.Bytes - EntryPack.TimestampBytes + EntryPack.EntryBytes;
        if (body is < EntryPack.TimestampBytes or > EntryPack.BodyMax || entryEnd > _end)
        {
            return false;
        }

        _timestamp = unchecked(_timestamp + ((start >> 16) & ushort.MaxValue));
        BinaryPrimitives.WriteUInt64LittleEndian(_record, _kind | (uint)body);
        BinaryPrimitives.WriteUInt32LittleEndian(_record.AsSpan(EntryPack.ChecksumOffset), (uint)(start >> 32));
        BinaryPrimitives.WriteUInt64LittleEndian(_record.AsSpan(EntryPack.FirstOffset), _index);
        BinaryPrimitives.WriteUInt64LittleEndian(_record.AsSpan(RecordHeader.Bytes), _timestamp);
        stream[(offset + EntryPack.EntryBytes)..entryEnd]
            .CopyTo(_record.AsSpan(RecordHeader.Bytes + EntryPack.TimestampBytes));
        offset = entryEnd;
        _index = unchecked(_index + 1);
        _left--;
        return (_left > 0 || entryEnd == _end) && RecordHeader.TryRead(_record.AsSpan(0, size), out header, out record);
    }
}
