using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>
/// The disk encoding of small consecutive entries, which stores their common fields once. A 16-byte command takes 24
/// bytes instead of 56.
/// </summary>
/// <remarks>
/// A 40-byte header, little endian: <c>u32 length | u8 mark | u8 codec | u16 flags | u32 group | u32 count | u64 first
/// | u64 term | u64 timestamp</c>. Each entry follows as <c>u16 body length | u16 timestamp delta | u32 checksum</c>
/// and its body without the leading 8-byte timestamp, padded to <see cref="RecordHeader.Alignment"/>. The checksums are
/// those of the original records and so cover the common fields: <see cref="PackReader"/> returns exactly what was
/// appended, or fails.
/// </remarks>
internal static partial class EntryPack
{
    /// <summary>Stored at the offset of a record's type; not a valid <see cref="RecordType"/>.</summary>
    internal const byte Mark = 0x40;

    /// <summary>The header size, which <c>length</c> does not include.</summary>
    internal const int HeadBytes = 40;

    /// <summary>Bytes before each body.</summary>
    internal const int EntryBytes = 8;

    /// <summary>Longer bodies are not packed: it would save little and copy them twice.</summary>
    internal const int BodyMax = 1024;

    /// <summary>The largest pack; small enough to be built in the L1 cache.</summary>
    internal const int BytesMax = 8 * 1024;

    internal const int TimestampBytes = sizeof(ulong);
    internal const int MarkOffset = 4;
    internal const int CountOffset = 12;
    internal const int FirstOffset = 16;
    internal const int TimestampOffset = 32;
    internal const int ChecksumOffset = 12;
    private const int RunMin = 2;

    /// <summary>Bytes that a packed entry is shorter than its record.</summary>
    private const int Saved = RecordHeader.Bytes + TimestampBytes - EntryBytes;


    /// <summary>Packs as many entries as fit from the start of <paramref name="records"/>.</summary>
    /// <param name="records">Valid, consecutive entries of one term.</param>
    /// <param name="target"><see cref="BytesMax"/> bytes.</param>
    /// <param name="checksum">The run's checksum; updated with the packed entries.</param>
    /// <param name="count">The number packed; 0 if packing would save nothing.</param>
    /// <param name="written">The pack's size, never more than that of the records.</param>
    /// <returns>The bytes consumed from <paramref name="records"/>.</returns>
    internal static int Write(
        ReadOnlySpan<byte> records, Span<byte> target, ref uint checksum, out int count, out int written)
    {
        ulong shape = BinaryPrimitives.ReadUInt64LittleEndian(records) >> 32;
        ulong timestamp = TimestampOf(records);
        ulong last = timestamp;
        uint chain = checksum;
        int at = 0;
        int end = HeadBytes;
        count = 0;
        written = 0;
        while (records.Length - at >= RecordHeader.Bytes)
        {
            ulong start = BinaryPrimitives.ReadUInt64LittleEndian(records[at..]);
            int body = unchecked((int)start);
            if (start >> 32 != shape || body is < TimestampBytes or > BodyMax)
            {
                break;
            }

            // Usually all records have the first one's length.
            int size = RecordHeader.SizeOf(body);
            int sameSize = WriteSameSize(records[at..], target[end..], size, ref last, ref chain);
            if (sameSize == 0)
            {
                break;
            }

            at += sameSize * size;
            end += sameSize * (size - Saved);
            count += sameSize;
        }

        if (count < RunMin)
        {
            count = 0;
            return 0;
        }

        records[..RecordHeader.Bytes].CopyTo(target);
        BinaryPrimitives.WriteInt32LittleEndian(target, end - HeadBytes);
        target[MarkOffset] = Mark;
        BinaryPrimitives.WriteInt32LittleEndian(target[CountOffset..], count);
        BinaryPrimitives.WriteUInt64LittleEndian(target[TimestampOffset..], timestamp);
        checksum = chain;
        written = end;
        return at;
    }

    /// <summary>Whether the stream starts with a pack instead of a record.</summary>
    internal static bool IsAt(ReadOnlySpan<byte> stream) => stream.Length >= HeadBytes && stream[MarkOffset] == Mark;

    /// <summary>Zero for a body too short to hold a timestamp; such a record is not packed.</summary>
    private static ulong TimestampOf(ReadOnlySpan<byte> record) => record.Length < RecordHeader.Bytes + TimestampBytes
        ? 0
        : BinaryPrimitives.ReadUInt64LittleEndian(record[RecordHeader.Bytes..]);
}
