using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Encodes entries whose last bytes are already stored in a block record, and restores them.</summary>
/// <remarks>
/// A reference has the entry's header with <see cref="Codec"/>, and the body <c>u64 block's batch LSN | u32 slot | u32
/// offset in the block record | u32 length | u32 entry's checksum | the entry's body before those bytes</c>. The block
/// is the newest in its slot and lies in the same segment, so the two are deleted together. Not thread-safe.
/// </remarks>
internal sealed class BlockReferences
{
    internal const byte Codec = 0x80;

    /// <summary>Smaller commands are stored again, which spares their readers a second batch.</summary>
    internal const int SharedBytesMin = 4096;

    /// <summary>The farthest that a reference's batch may be from its block's. It bounds a repair.</summary>
    internal const int ReachBytes = 2 * Limits.BatchBytesMax;

    private const int SlotAt = RecordHeader.Bytes + sizeof(ulong);
    private const int OffsetAt = SlotAt + sizeof(uint);
    private const int LengthAt = OffsetAt + sizeof(uint);
    private const int ChecksumAt = LengthAt + sizeof(uint);
    private const int PrefixAt = ChecksumAt + sizeof(uint);

    private readonly CarriedRecords _blocks = new();
    private byte[] _record = [];

    internal static bool IsReference(in RecordHeader header) =>
        header is { Codec: Codec, Type: RecordType.Entry, BodyLength: >= PrefixAt - RecordHeader.Bytes };

    internal static ulong BlockLsnOf(ReadOnlySpan<byte> reference) =>
        BinaryPrimitives.ReadUInt64LittleEndian(reference[RecordHeader.Bytes..]);

    /// <returns>The record to store in place of the entry; valid until the next call.</returns>
    internal ReadOnlySpan<byte> Encode(ReadOnlySpan<byte> entry, ulong blockLsn, uint slot, int offset, int length)
    {
        RecordHeader header = RecordHeader.Read(entry);
        ReadOnlySpan<byte> prefix = entry.Slice(RecordHeader.Bytes, header.BodyLength - length);
        int bodyLength = PrefixAt - RecordHeader.Bytes + prefix.Length;
        Span<byte> reference = Take(bodyLength);
        BinaryPrimitives.WriteUInt64LittleEndian(reference[RecordHeader.Bytes..], blockLsn);
        BinaryPrimitives.WriteUInt32LittleEndian(reference[SlotAt..], slot);
        BinaryPrimitives.WriteInt32LittleEndian(reference[OffsetAt..], offset);
        BinaryPrimitives.WriteInt32LittleEndian(reference[LengthAt..], length);
        BinaryPrimitives.WriteUInt32LittleEndian(reference[ChecksumAt..], header.Checksum);
        prefix.CopyTo(reference[PrefixAt..]);
        RecordHeader.Seal(
            reference, bodyLength, header.Type, header.Flags, header.Group, header.Index, header.Term, Codec);
        return reference;
    }

    /// <summary>Remembers a record that a reader passes, if a later entry may refer to it.</summary>
    internal void Observe(in RecordHeader header, ReadOnlySpan<byte> record, ulong batchLsn)
    {
        if (header is { Type: RecordType.Block, BodyLength: >= SharedBytesMin } or { Type: RecordType.Tombstone })
        {
            _blocks.Record(in header, record, batchLsn);
        }
    }

    /// <summary>For a reader that passes every record. A reference whose block is corrupt stays as it is.</summary>
    internal void ObserveOrRestore(ref RecordHeader header, ref ReadOnlySpan<byte> record, ulong batchLsn)
    {
        Observe(in header, record, batchLsn);
        if (IsReference(in header))
        {
            _ = TryRestore(ref header, ref record);
        }
    }

    /// <summary>Replaces a reference by its entry, which is valid until the next call.</summary>
    /// <returns>False if its block was not observed. The arguments are then unchanged.</returns>
    internal bool TryRestore(ref RecordHeader header, ref ReadOnlySpan<byte> record)
    {
        uint offset = BinaryPrimitives.ReadUInt32LittleEndian(record[OffsetAt..]);
        uint length = BinaryPrimitives.ReadUInt32LittleEndian(record[LengthAt..]);
        ReadOnlySpan<byte> prefix = record[PrefixAt..(RecordHeader.Bytes + header.BodyLength)];
        if (_blocks.FindBlock(header.Group, BinaryPrimitives.ReadUInt32LittleEndian(record[SlotAt..])) is not { } block
            || block.Lsn != BlockLsnOf(record) || (long)offset + length > block.Bytes.Length)
        {
            return false;
        }

        int bodyLength = prefix.Length + (int)length;
        Span<byte> entry = Take(bodyLength);
        prefix.CopyTo(entry[RecordHeader.Bytes..]);
        block.Bytes.Slice((int)offset, (int)length).CopyTo(entry[(RecordHeader.Bytes + prefix.Length)..]);
        RecordHeader.Seal(entry, bodyLength, header.Type, header.Flags, header.Group, header.Index, header.Term);
        if (RecordHeader.Read(entry).Checksum != BinaryPrimitives.ReadUInt32LittleEndian(record[ChecksumAt..]))
        {
            return false;
        }

        header = RecordHeader.Read(entry);
        record = entry;
        return true;
    }

    private Span<byte> Take(int bodyLength)
    {
        int size = RecordHeader.SizeOf(bodyLength);
        _record = _record.Length < size ? new byte[int.Max(size, 2 * _record.Length)] : _record;
        return _record.AsSpan(0, size);
    }
}
