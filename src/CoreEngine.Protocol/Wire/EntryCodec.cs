using System;
using System.Buffers.Binary;
using System.Numerics;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Wire;

/// <summary>What the flags of an entry's record say.</summary>
[Flags]
internal enum EntryFlags : ushort
{
    None = 0,

    /// <summary>An origin stands between stamp and payload.</summary>
    Origin = 1,

    /// <summary>A leader's own entry, the first of its term or an empty one later: not shown to the state
    /// machine.</summary>
    Anchor = 2,

    /// <summary>The payload is a configuration, in effect from here on: not shown to the state machine.</summary>
    Configuration = 4,

    /// <summary>An operator has begun again with one survivor here: what only others held before it is
    /// lost.</summary>
    DataLoss = 32,

    /// <summary>The leader of this term reads by no lease from here on, and every earlier lease had ended.</summary>
    LeaseEnd = 64,

    /// <summary>Any of these: the entry belongs to the protocol, and no state machine sees it.</summary>
    OwnMask = Anchor | Configuration | DataLoss,

    /// <summary>The entry belongs to a client's session: its <see cref="EntryIdentity"/> stands before the
    /// payload.</summary>
    Session = 8,

    /// <summary>The entry speaks to the session table: its identity says what; not shown to the state
    /// machine.</summary>
    SessionControl = 16,

    /// <summary>The command is compressed, behind a <see cref="PackedHead"/>. In a record its codec says so.</summary>
    Packed = 128,

    /// <summary>Both bits together: the entry carries an idempotency key.</summary>
    Key = Session | SessionControl,
}

/// <summary>An entry as its record holds it.</summary>
internal readonly ref struct Entry(
    ulong stamp, EntryFlags flags, EntryOrigin origin, EntryIdentity identity, ReadOnlySpan<byte> payload)
{
    /// <summary>Hybrid clock of the leader that appended it.</summary>
    public readonly ulong Stamp = stamp;
    public readonly EntryFlags Flags = flags;
    public readonly EntryOrigin Origin = origin;

    /// <summary>Session, key or control; default when the flags name none.</summary>
    public readonly EntryIdentity Identity = identity;
    public readonly ReadOnlySpan<byte> Payload = payload;

    /// <summary>Of the command as it was proposed.</summary>
    public uint Checksum => (Flags & EntryFlags.Packed) != 0 && PackedHead.TryRead(Payload, out PackedHead head)
        ? head.Checksum
        : Crc32C.Compute(Payload);
}

/// <summary>
/// The body of an entry's record: <c>u64 stamp | [u32 replica | u32 life | u64 correlation] | [identity] |
/// payload</c>, little endian.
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
            BinaryPrimitives.WriteUInt32LittleEndian(body[4..], origin.Life);
            BinaryPrimitives.WriteUInt64LittleEndian(body[8..], origin.Correlation);
            body = body[OriginBytes..];
        }

        payload.CopyTo(body);
        int bodyLength = BodyLength(flags, payload.Length);
        byte codec = (flags & EntryFlags.Packed) != 0 ? PackedHead.Codec : (byte)0;
        flags &= ~EntryFlags.Packed;
        RecordHeader.Seal(target, bodyLength, RecordType.Entry, (ushort)flags, group, index, term, codec);
    }

    /// <summary>As the other one, for a command without origin and flags.</summary>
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

    /// <summary>Takes an entry's body apart. False when it is too short for what its flags claim.</summary>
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
        entry = new Entry(stamp, flags, origin, EntryIdentity.Read(flags, body), body[identityBytes..]);
        return header.Codec == 0 || PackedHead.TryRead(entry.Payload, out _);
    }

    /// <summary>The command in a record that is known to be sound, when it has no origin and nothing else.</summary>
    /// <param name="records">Begin with the record.</param>
    /// <param name="size">Of the record, with its padding.</param>
    /// <param name="command">As it was proposed.</param>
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

    /// <summary>The stamp in the record of an entry that is known to be sound.</summary>
    internal static ulong StampOf(ReadOnlySpan<byte> record) =>
        BinaryPrimitives.ReadUInt64LittleEndian(record[RecordHeader.Bytes..]);

    /// <summary>The origin in it; default when it has none.</summary>
    internal static EntryOrigin OriginOf(ReadOnlySpan<byte> record) =>
        ((EntryFlags)RecordHeader.Read(record).Flags & EntryFlags.Origin) == 0
            ? default
            : ReadOrigin(record[(RecordHeader.Bytes + StampBytes)..]);

    /// <summary>A host's command as it was proposed, and nothing else: what holds of one holds of all that have its
    /// flags.</summary>
    internal static bool IsCommand(in RecordHeader header) =>
        header.Type == RecordType.Entry
        && header.Codec == 0
        && ((EntryFlags)header.Flags & ~EntryFlags.Origin) == EntryFlags.None;

    /// <summary>Bytes that the body of such a command has at least.</summary>
    internal static int BodyMin(in RecordHeader header) => BodyLength((EntryFlags)header.Flags, 0);

    private static EntryOrigin ReadOrigin(ReadOnlySpan<byte> source) => new(
        BinaryPrimitives.ReadUInt32LittleEndian(source),
        BinaryPrimitives.ReadUInt32LittleEndian(source[4..]),
        BinaryPrimitives.ReadUInt64LittleEndian(source[8..]));

    private static int BodyLength(EntryFlags flags, int payloadLength) =>
        StampBytes + ((flags & EntryFlags.Origin) != 0 ? OriginBytes : 0) + payloadLength;
}
