using System;
using System.Buffers.Binary;
using System.Numerics;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Wire;

/// <summary>The flags in an entry's record header.</summary>
[Flags]
internal enum EntryFlags : ushort
{
    None = 0,

    /// <summary>An origin lies between the timestamp and the payload.</summary>
    Origin = 1,

    /// <summary>A leader's no-op entry, at the start of its term or later. The state machine does not see it.</summary>
    NoOp = 2,

    /// <summary>The payload is a configuration. The state machine does not see it.</summary>
    Configuration = 4,

    /// <summary>A forced recovery happened here. Earlier entries that only other replicas had are lost.</summary>
    DataLoss = 32,

    /// <summary>This term's leader has given up its lease, and all earlier leases had expired.</summary>
    LeaseEnd = 64,

    /// <summary>Any of these: the entry belongs to the protocol, and no state machine sees it.</summary>
    OwnMask = NoOp | Configuration | DataLoss,

    /// <summary>The entry belongs to a client session. An <see cref="EntryIdentity"/> precedes the payload.</summary>
    Session = 8,

    /// <summary>The identity holds a session table operation. The state machine does not see the entry.</summary>
    SessionControl = 16,

    /// <summary>
    /// The command is compressed and follows a <see cref="PackedHead"/>. Stored as the record's codec.
    /// </summary>
    Packed = 128,

    /// <summary>The leader has dealt with the command, and a result follows it. See <see cref="ResultHead"/>.</summary>
    Executed = 256,

    /// <summary>Both bits together: the entry carries an idempotency key.</summary>
    Key = Session | SessionControl,
}

/// <summary>A decoded entry, which points into its record.</summary>
internal readonly ref struct Entry(
    ulong stamp, EntryFlags flags, EntryOrigin origin, EntryIdentity identity, ReadOnlySpan<byte> payload)
{
    /// <summary>The hybrid logical clock timestamp that the leader assigned.</summary>
    public readonly ulong Stamp = stamp;
    public readonly EntryFlags Flags = flags;
    public readonly EntryOrigin Origin = origin;

    /// <summary>Session, key or control; default when the flags name none.</summary>
    public readonly EntryIdentity Identity = identity;
    public readonly ReadOnlySpan<byte> Payload = payload;

    /// <summary>Empty unless the entry is <see cref="EntryFlags.Executed"/>.</summary>
    public ReadOnlySpan<byte> Result { get; init; }

    /// <summary>The CRC-32C of the uncompressed command.</summary>
    public uint Checksum => (Flags & EntryFlags.Packed) != 0 && PackedHead.TryRead(Payload, out PackedHead head)
        ? head.Checksum
        : Crc32C.Compute(Payload);
}

/// <summary>
/// The body of an entry's record, little endian: <c>u64 timestamp | [u32 replica | u32 bootId | u64 correlation] |
/// [identity] | payload | [result | u32 resultLength]</c>.
/// </summary>
internal static class EntryCodec
{
    internal const int StampBytes = 8;
    internal const int OriginBytes = 16;

    /// <summary>Bytes of the whole record, header and padding included.</summary>
    internal static int RecordSize(EntryFlags flags, int payloadLength) =>
        RecordHeader.SizeOf(BodyLength(flags, payloadLength));

    /// <summary>Writes a whole record.</summary>
    /// <param name="target">Exactly <see cref="RecordSize"/> bytes.</param>
    /// <param name="payload">Begins with the identity's bytes, when the flags name one.</param>
    internal static void Write(
        Span<byte> target,
        uint group,
        ulong index,
        ulong term,
        ulong stamp,
        EntryFlags flags,
        in EntryOrigin origin,
        ReadOnlySpan<byte> payload)
    {
        Span<byte> body = target[RecordHeader.Bytes..];
        BinaryPrimitives.WriteUInt64LittleEndian(body, stamp);
        body = body[StampBytes..];
        if ((flags & EntryFlags.Origin) != 0)
        {
            BinaryPrimitives.WriteUInt32LittleEndian(body, origin.Replica);
            BinaryPrimitives.WriteUInt32LittleEndian(body[4..], origin.BootId);
            BinaryPrimitives.WriteUInt64LittleEndian(body[8..], origin.Correlation);
            body = body[OriginBytes..];
        }

        payload.CopyTo(body);
        int bodyLength = BodyLength(flags, payload.Length);
        byte codec = (flags & EntryFlags.Packed) != 0 ? PackedHead.Codec : (byte)0;
        flags &= ~EntryFlags.Packed;
        RecordHeader.Seal(target, bodyLength, RecordType.Entry, (ushort)flags, group, index, term, codec);
    }

    /// <summary>A faster <see cref="Write"/> for a command without origin or flags.</summary>
    internal static void WriteCommand(
        Span<byte> target, uint group, ulong index, ulong term, ulong stamp, ReadOnlySpan<byte> command)
    {
        int bodyLength = StampBytes + command.Length;
        ulong start = (uint)bodyLength | ((ulong)RecordType.Entry << 32);
        BinaryPrimitives.WriteUInt64LittleEndian(target[RecordHeader.Bytes..], stamp);
        uint crc = BitOperations.Crc32C(RecordHeader.ChecksumOf(start, group, index, term), stamp);
        crc = Crc32C.Copy(command, target[(RecordHeader.Bytes + StampBytes)..], crc);
        BinaryPrimitives.WriteUInt64LittleEndian(target, start);
        BinaryPrimitives.WriteUInt64LittleEndian(target[8..], group | ((ulong)~crc << 32));
        BinaryPrimitives.WriteUInt64LittleEndian(target[16..], index);
        BinaryPrimitives.WriteUInt64LittleEndian(target[24..], term);
    }

    /// <summary>Decodes an entry. False if its body does not match its flags and codec.</summary>
    internal static bool TryRead(scoped in RecordHeader header, ReadOnlySpan<byte> record, out Entry entry)
    {
        entry = default;
        var flags = (EntryFlags)header.Flags;
        if (header.Codec > PackedHead.Codec || header.Type != RecordType.Entry
            || header.BodyLength < BodyLength(flags, EntryIdentity.BytesOf(flags)))
        {
            return false;
        }

        ReadOnlySpan<byte> body = record.Slice(RecordHeader.Bytes, header.BodyLength);
        ulong stamp = BinaryPrimitives.ReadUInt64LittleEndian(body);
        body = body[StampBytes..];
        EntryOrigin origin = default;
        if ((flags & EntryFlags.Origin) != 0)
        {
            origin = ReadOrigin(body);
            body = body[OriginBytes..];
        }

        int identityBytes = EntryIdentity.BytesOf(flags);
        flags |= header.Codec == PackedHead.Codec ? EntryFlags.Packed : EntryFlags.None;
        ReadOnlySpan<byte> payload = body[identityBytes..];
        ReadOnlySpan<byte> result = (flags & EntryFlags.Executed) == 0 ? default : TakeResult(ref payload);
        entry = new Entry(stamp, flags, origin, EntryIdentity.Read(flags, body), payload) { Result = result };
        return (header.Codec == 0 || PackedHead.TryRead(payload, out _))
            && result.IsEmpty == ((flags & EntryFlags.Executed) == 0);
    }

    /// <summary>The result in a valid entry record; empty if it has none.</summary>
    internal static ReadOnlySpan<byte> ResultOf(ReadOnlySpan<byte> record)
    {
        RecordHeader header = RecordHeader.Read(record);
        ReadOnlySpan<byte> body = record.Slice(RecordHeader.Bytes, header.BodyLength);
        return ((EntryFlags)header.Flags & EntryFlags.Executed) == 0 ? default : TakeResult(ref body);
    }

    /// <summary>Gets the command from the first record, which must be valid, if it has no flags or codec.</summary>
    /// <param name="size">The record's size, including padding.</param>
    internal static bool TryReadCommand(ReadOnlySpan<byte> records, out int size, out ReadOnlySpan<byte> command)
    {
        ulong start = BinaryPrimitives.ReadUInt64LittleEndian(records);
        int bodyLength = unchecked((int)start);
        size = RecordHeader.SizeOf(bodyLength);

        // Neither codec nor flags.
        bool isCommand = start >> 32 == (ulong)RecordType.Entry;
        command = isCommand ? records.Slice(RecordHeader.Bytes + StampBytes, bodyLength - StampBytes) : default;
        return isCommand;
    }

    /// <summary>The timestamp in a valid entry record.</summary>
    internal static ulong StampOf(ReadOnlySpan<byte> record) =>
        BinaryPrimitives.ReadUInt64LittleEndian(record[RecordHeader.Bytes..]);

    /// <summary>The origin in a valid entry record; default if it has none.</summary>
    internal static EntryOrigin OriginOf(ReadOnlySpan<byte> record) =>
        ((EntryFlags)RecordHeader.Read(record).Flags & EntryFlags.Origin) == 0
            ? default
            : ReadOrigin(record[(RecordHeader.Bytes + StampBytes)..]);

    /// <summary>Whether the entry is an uncompressed application command without an identity.</summary>
    internal static bool IsCommand(in RecordHeader header) =>
        header.Type == RecordType.Entry
        && header.Codec == 0
        && ((EntryFlags)header.Flags & ~EntryFlags.Origin) == EntryFlags.None;

    /// <summary>The minimum body length for the header's flags.</summary>
    internal static int BodyMin(in RecordHeader header) => BodyLength((EntryFlags)header.Flags, 0);

    /// <returns>Empty if the bytes end in no result.</returns>
    private static ReadOnlySpan<byte> TakeResult(scoped ref ReadOnlySpan<byte> bytes)
    {
        int end = bytes.Length - sizeof(int);
        if (end < 0 || BinaryPrimitives.ReadUInt32LittleEndian(bytes[end..]) is var length && length > end)
        {
            return default;
        }

        ReadOnlySpan<byte> result = bytes[(end - (int)length)..end];
        bytes = bytes[..(end - (int)length)];
        return result;
    }

    private static EntryOrigin ReadOrigin(ReadOnlySpan<byte> source) => new(
        BinaryPrimitives.ReadUInt32LittleEndian(source),
        BinaryPrimitives.ReadUInt32LittleEndian(source[4..]),
        BinaryPrimitives.ReadUInt64LittleEndian(source[8..]));

    private static int BodyLength(EntryFlags flags, int payloadLength) =>
        StampBytes + ((flags & EntryFlags.Origin) != 0 ? OriginBytes : 0) + payloadLength;
}
