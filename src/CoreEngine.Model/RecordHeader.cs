using System;
using System.Buffers.Binary;
using System.Numerics;

namespace CoreEngine.Model;

/// <summary>The type of a log record.</summary>
internal enum RecordType : byte
{
    /// <summary>A log entry, such as an application command or a leader's no-op entry.</summary>
    Entry = 1,

    /// <summary>Term, vote and commit index of one group.</summary>
    HardState = 2,

    /// <summary>
    /// A received snapshot replaced the group's log, which continues after the record's index and term. With index 0
    /// the log was discarded, and the group starts again in terms above the record's.
    /// </summary>
    Snapshot = 3,

    /// <summary>The group's descriptor or configuration.</summary>
    Configuration = 4,

    /// <summary>Discards the group's entries after the record's index. The log is never edited in place.</summary>
    Truncate = 5,

    /// <summary>
    /// A durable snapshot covers the entries up to the record's index and term, so they may be deleted.
    /// </summary>
    Trim = 6,

    /// <summary>The log was closed cleanly here.</summary>
    Seal = 8,

    /// <summary>A peer's incarnation. If the peer returns with another, its data directory was wiped.</summary>
    Peer = 9,

    /// <summary>A repair marker (CTRL, FAST'18), whose flags are one of the <see cref="RepairFlags"/>.</summary>
    Repair = 10,

    /// <summary>A group's first configuration, with the incarnations of its members.</summary>
    Founding = 11,

    /// <summary>
    /// Possible state loss, because records or a snapshot are unreadable. In the index field, bit 0 means acknowledged
    /// entries, and bit 1 votes, until a hard state follows. 0 means that a leader has confirmed the log.
    /// </summary>
    Doubt = 12,

    /// <summary>What this replica has signed in a HotStuff group. The newest record counts.</summary>
    Safety = 13,

    /// <summary>An uncommitted HotStuff block. It replaces the previous one with the same index field.</summary>
    Block = 14,

    /// <summary>The group was deleted on this replica. Its other records are void, and its ID is never used again.
    /// </summary>
    Tombstone = 15,

    /// <summary>Evidence against a HotStuff member. It replaces the previous one with the same index field.</summary>
    Evidence = 16,
}

/// <summary>The 32 bytes before each record's body, identical on disk and on the wire.</summary>
/// <remarks>
/// Little endian: <c>u32 bodyLength | u8 type | u8 codec | u16 flags | u32 group | u32 crc | u64 index | u64 term</c>.
/// The checksum covers the header, with its own field zero, and the body. A record is padded with zeros to
/// <see cref="Alignment"/>; the padding is not covered.
/// </remarks>
/// <param name="BodyLength">Bytes of the body, without padding.</param>
/// <param name="Type">The record's type.</param>
/// <param name="Codec">0 if uncompressed; 1 for an entry whose command is an LZ4 block.</param>
/// <param name="Flags">Depend on the type.</param>
/// <param name="Group">The group that the record belongs to.</param>
/// <param name="Checksum">CRC-32C of header and body.</param>
/// <param name="Index">The log index.</param>
/// <param name="Term">The term.</param>
internal readonly record struct RecordHeader(
    int BodyLength, RecordType Type, byte Codec, ushort Flags, uint Group, uint Checksum, ulong Index, ulong Term)
{
    /// <summary>Bytes of a header.</summary>
    public const int Bytes = 32;

    /// <summary>Records start at multiples of this.</summary>
    public const int Alignment = 8;

    private const int ChecksumOffset = 12;

    /// <summary>Bytes that a record with this body occupies: header, body, padding.</summary>
    public static int SizeOf(int bodyLength) => (Bytes + bodyLength + Alignment - 1) & ~(Alignment - 1);

    /// <summary>Writes the header and checksum for a body that is already in place, and clears the padding.</summary>
    /// <param name="record">The whole record: <see cref="SizeOf"/> bytes, the body from <see cref="Bytes"/> on.</param>
    public static void Seal(
        Span<byte> record,
        int bodyLength,
        RecordType type,
        ushort flags,
        uint group,
        ulong index,
        ulong term,
        byte codec = 0)
    {
        Invariant.Holds(bodyLength >= 0);
        Invariant.Holds(record.Length == SizeOf(bodyLength));
        // Write whole words and checksum them from registers, because the processor stalls when it reads a word that
        // was just written in parts.
        ulong start = (uint)bodyLength | ((ulong)type << 32) | ((ulong)codec << 40) | ((ulong)flags << 48);
        record[(Bytes + bodyLength)..].Clear();
        uint crc = ChecksumOf(start, group, index, term);
        uint checksum = Crc32C.Compute(record.Slice(Bytes, bodyLength), ~crc);
        BinaryPrimitives.WriteUInt64LittleEndian(record, start);
        BinaryPrimitives.WriteUInt64LittleEndian(record[8..], group | ((ulong)checksum << 32));
        BinaryPrimitives.WriteUInt64LittleEndian(record[16..], index);
        BinaryPrimitives.WriteUInt64LittleEndian(record[24..], term);
    }

    /// <summary>Reads a header without validating it.</summary>
    /// <param name="source">At least <see cref="Bytes"/> bytes.</param>
    public static RecordHeader Read(ReadOnlySpan<byte> source) => new(
        BinaryPrimitives.ReadInt32LittleEndian(source),
        (RecordType)source[4],
        source[5],
        BinaryPrimitives.ReadUInt16LittleEndian(source[6..]),
        BinaryPrimitives.ReadUInt32LittleEndian(source[8..]),
        BinaryPrimitives.ReadUInt32LittleEndian(source[ChecksumOffset..]),
        BinaryPrimitives.ReadUInt64LittleEndian(source[16..]),
        BinaryPrimitives.ReadUInt64LittleEndian(source[24..]));

    /// <summary>The index of a valid record.</summary>
    internal static ulong IndexOf(ReadOnlySpan<byte> record) => BinaryPrimitives.ReadUInt64LittleEndian(record[16..]);

    internal static ulong TermOf(ReadOnlySpan<byte> record) => BinaryPrimitives.ReadUInt64LittleEndian(record[24..]);

    /// <summary>The padded size and the checksum of the first record, which must be valid.</summary>
    internal static int SizeAt(ReadOnlySpan<byte> source, out uint checksum)
    {
        checksum = BinaryPrimitives.ReadUInt32LittleEndian(source[ChecksumOffset..]);
        return SizeOf(BinaryPrimitives.ReadInt32LittleEndian(source));
    }

    /// <summary>Reads the first record of <paramref name="source"/> and verifies its length and checksum.</summary>
    /// <param name="source">Bytes from outside; may hold more than one record.</param>
    /// <param name="header">The header, meaningful only when the call returns true.</param>
    /// <param name="record">The record's bytes with padding.</param>
    /// <returns>False if the record is truncated, too long or corrupt.</returns>
    public static bool TryRead(ReadOnlySpan<byte> source, out RecordHeader header, out ReadOnlySpan<byte> record)
    {
        header = default;
        record = default;
        if (source.Length < Bytes)
        {
            return false;
        }

        header = Read(source);
        if (header.BodyLength < 0 || header.BodyLength > Limits.RecordBodyBytesMax)
        {
            return false;
        }

        int size = SizeOf(header.BodyLength);
        if (size > source.Length || ChecksumOf(source[..(Bytes + header.BodyLength)]) != header.Checksum)
        {
            return false;
        }

        record = source[..size];
        return true;
    }

    /// <summary>
    /// Whether the untrusted bytes start with a valid record whose header equals this one, except for its length, its
    /// checksum and an index that is higher by <paramref name="distance"/>.
    /// </summary>
    internal bool IsFollowedBy(ReadOnlySpan<byte> source, int distance, out int bodyLength)
    {
        bodyLength = 0;
        if (source.Length < Bytes)
        {
            return false;
        }

        ulong start = BinaryPrimitives.ReadUInt64LittleEndian(source);
        ulong kind = (byte)Type | ((ulong)Codec << 8) | ((ulong)Flags << 16);
        bodyLength = unchecked((int)start);
        return start >> 32 == kind
            && BinaryPrimitives.ReadUInt32LittleEndian(source[8..]) == Group
            && BinaryPrimitives.ReadUInt64LittleEndian(source[16..]) == unchecked(Index + (ulong)distance)
            && BinaryPrimitives.ReadUInt64LittleEndian(source[24..]) == Term
            && bodyLength >= 0
            && bodyLength <= Limits.RecordBodyBytesMax
            && SizeOf(bodyLength) <= source.Length
            && ChecksumOf(source[..(Bytes + bodyLength)])
                == BinaryPrimitives.ReadUInt32LittleEndian(source[ChecksumOffset..]);
    }

    /// <summary>The checksum of header and body, with the checksum field taken as zero.</summary>
    private static uint ChecksumOf(ReadOnlySpan<byte> covered)
    {
        uint crc = ChecksumOf(
            BinaryPrimitives.ReadUInt64LittleEndian(covered),
            BinaryPrimitives.ReadUInt32LittleEndian(covered[8..]),
            BinaryPrimitives.ReadUInt64LittleEndian(covered[16..]),
            BinaryPrimitives.ReadUInt64LittleEndian(covered[24..]));
        return Crc32C.Compute(covered[Bytes..], ~crc);
    }

    /// <summary>The running CRC of a header's fields, not yet inverted.</summary>
    internal static uint ChecksumOf(ulong start, uint group, ulong index, ulong term)
    {
        uint crc = BitOperations.Crc32C(~0U, start);
        crc = BitOperations.Crc32C(crc, (ulong)group);
        crc = BitOperations.Crc32C(crc, index);
        return BitOperations.Crc32C(crc, term);
    }
}
