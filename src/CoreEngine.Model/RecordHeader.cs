using System;
using System.Buffers.Binary;
using System.ComponentModel;
using System.Numerics;

namespace CoreEngine.Model;

/// <summary>What a record of the log holds.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum RecordType : byte
{
    /// <summary>A host's command, or the empty anchor of a new leader.</summary>
    Entry = 1,

    /// <summary>Term, vote and commit index of one group.</summary>
    HardState = 2,

    /// <summary>
    /// The group's log was replaced by a snapshot from elsewhere: its line goes on behind the record's index, which
    /// has the record's term. With index 0 it was given up, and the group begins anew in newer terms than this.
    /// </summary>
    Snapshot = 3,

    /// <summary>The group's descriptor or configuration.</summary>
    Configuration = 4,

    /// <summary>
    /// Entries of the group above the record's index are void from here on: a marker, never an edit in place.
    /// </summary>
    Truncate = 5,

    /// <summary>
    /// Entries of the group up to the record's index may be gone: a durable snapshot holds them. The term is that of
    /// the entry at the index.
    /// </summary>
    Trim = 6,

    /// <summary>The log was closed in good order here.</summary>
    Seal = 8,

    /// <summary>
    /// Another replica's incarnation, noted when it was met: under another one its directory has forgotten.
    /// </summary>
    Peer = 9,

    /// <summary>
    /// The entries that follow in the same append stand for damaged ones (CTRL, FAST'18): index and term of this record
    /// are the first and the last. By flag, instead: the log is complete again up to here.
    /// </summary>
    Repair = 10,

    /// <summary>A group's first configuration, with the incarnations of its members.</summary>
    Founding = 11,

    /// <summary>
    /// What this replica has said in the group is in doubt, for records or a snapshot cannot be read. Its index has bit
    /// 0 for acknowledged entries, and bit 1 for votes, until a hard state follows. 0: a leader has confirmed what
    /// there is.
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

/// <summary>The 32 bytes before each record's body, alike on the disk and on the wire.</summary>
/// <remarks>
/// Little endian: <c>u32 bodyLength | u8 type | u8 codec | u16 flags | u32 group | u32 crc | u64 index | u64 term</c>.
/// The checksum covers the header with its field zero, then the body. A record is padded with zeroes to
/// <see cref="Alignment"/>; the padding is not covered.
/// </remarks>
/// <param name="BodyLength">Bytes of the body, without padding.</param>
/// <param name="Type">What the body is.</param>
/// <param name="Codec">0: stored as it is. 1: an entry whose command is a block of LZ4.</param>
/// <param name="Flags">Meaning by type.</param>
/// <param name="Group">The group that the record belongs to.</param>
/// <param name="Checksum">CRC-32C of header and body.</param>
/// <param name="Index">Position on the group's line.</param>
/// <param name="Term">Leader epoch of the record.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct RecordHeader(
    int BodyLength, RecordType Type, byte Codec, ushort Flags, uint Group, uint Checksum, ulong Index, ulong Term)
{
    /// <summary>Bytes of a header.</summary>
    public const int Bytes = 32;

    /// <summary>Records start at multiples of this.</summary>
    public const int Alignment = 8;

    private const int ChecksumOffset = 12;

    /// <summary>Bytes that a record with this body occupies: header, body, padding.</summary>
    public static int SizeOf(int bodyLength) => (Bytes + bodyLength + Alignment - 1) & ~(Alignment - 1);

    /// <summary>
    /// Writes the header before a body that stands already in its place, computes the checksum and clears the
    /// padding.
    /// </summary>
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
        // Whole words, and checked as they are written: the processor waits where it reads eight bytes that were just
        // written in parts.
        ulong start = (uint)bodyLength | ((ulong)type << 32) | ((ulong)codec << 40) | ((ulong)flags << 48);
        record[(Bytes + bodyLength)..].Clear();
        uint crc = ChecksumOf(start, group, index, term);
        uint checksum = Crc32C.Compute(record.Slice(Bytes, bodyLength), ~crc);
        BinaryPrimitives.WriteUInt64LittleEndian(record, start);
        BinaryPrimitives.WriteUInt64LittleEndian(record[8..], group | ((ulong)checksum << 32));
        BinaryPrimitives.WriteUInt64LittleEndian(record[16..], index);
        BinaryPrimitives.WriteUInt64LittleEndian(record[24..], term);
    }

    /// <summary>Reads a header without judging it.</summary>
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

    /// <summary>The index of a record that is known to be sound.</summary>
    internal static ulong IndexOf(ReadOnlySpan<byte> record) => BinaryPrimitives.ReadUInt64LittleEndian(record[16..]);

    /// <summary>Its term.</summary>
    internal static ulong TermOf(ReadOnlySpan<byte> record) => BinaryPrimitives.ReadUInt64LittleEndian(record[24..]);

    /// <summary>Of the record at the start of <paramref name="source"/>, which is known to be sound: how long it is
    /// with its padding, and its checksum.</summary>
    internal static int SizeAt(ReadOnlySpan<byte> source, out uint checksum)
    {
        checksum = BinaryPrimitives.ReadUInt32LittleEndian(source[ChecksumOffset..]);
        return SizeOf(BinaryPrimitives.ReadInt32LittleEndian(source));
    }

    /// <summary>
    /// Reads and checks the record at the start of <paramref name="source"/>: length within bounds, checksum right.
    /// </summary>
    /// <param name="source">Bytes from outside; may hold more than one record.</param>
    /// <param name="header">The header, meaningful only when the call returns true.</param>
    /// <param name="record">The record's bytes with padding.</param>
    /// <returns>False when the bytes are short, the length is absurd or the checksum differs.</returns>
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
    /// Whether a sound record stands at the start of <paramref name="source"/> that goes on where this one ends: all
    /// but length and checksum is the same, and its index is higher by <paramref name="distance"/>.
    /// </summary>
    /// <param name="source">Bytes from outside; may hold more than one record.</param>
    /// <param name="distance">How many records further on.</param>
    /// <param name="bodyLength">Of the record, when the call returns true.</param>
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

    /// <summary>Of header and body, as if the checksum's own place held zero.</summary>
    private static uint ChecksumOf(ReadOnlySpan<byte> covered)
    {
        uint crc = ChecksumOf(
            BinaryPrimitives.ReadUInt64LittleEndian(covered),
            BinaryPrimitives.ReadUInt32LittleEndian(covered[8..]),
            BinaryPrimitives.ReadUInt64LittleEndian(covered[16..]),
            BinaryPrimitives.ReadUInt64LittleEndian(covered[24..]));
        return Crc32C.Compute(covered[Bytes..], ~crc);
    }

    /// <summary>Of a header's words, not yet inverted.</summary>
    internal static uint ChecksumOf(ulong start, uint group, ulong index, ulong term)
    {
        uint crc = BitOperations.Crc32C(~0U, start);
        crc = BitOperations.Crc32C(crc, (ulong)group);
        crc = BitOperations.Crc32C(crc, index);
        return BitOperations.Crc32C(crc, term);
    }
}
