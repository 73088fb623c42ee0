using System;
using System.Buffers.Binary;
using System.Text;
using CoreEngine.Model;

namespace CoreEngine.Recovery;

/// <summary>
/// A group's first record: its name, contract and initial members (none if this replica joins). It prevents another
/// group from being opened under the same ID.
/// </summary>
/// <remarks>
/// Body, little endian: <c>u64 contract | u32 version | u32 memberCount | u32 member ... | u32 nameLength | name
/// in UTF-8</c>. Version 1 means Raft. Version 2, which older builds refuse, appends <c>u8 protocol |
/// u64 settings</c>. Version 1 may end with the byte 1 for <see cref="WasDiscarded"/>, or with the byte 2 and
/// <c>u64</c> <see cref="Backup"/>. Older builds ignore both.
/// </remarks>
internal sealed record GroupDescriptor(string Name, ulong Contract, uint[] Members, ProtocolKind Protocol =
    ProtocolKind.Raft)
{
    private const uint RaftVersion = 1;
    private const uint ProtocolVersion = 2;
    private const int FixedBytes = 20;
    private const int ProtocolBytes = 9;

    /// <summary>A hash of the protocol's permanent settings; 0 for Raft.</summary>
    internal ulong Settings { get; init; }

    /// <summary>An earlier log of this local group was discarded.</summary>
    internal bool WasDiscarded { get; init; }

    /// <summary>Identifies the backup from which a restore wrote the group's first entries; otherwise 0.</summary>
    internal ulong Backup { get; init; }

    internal byte[] ToRecord(uint group)
    {
        byte[] name = Encoding.UTF8.GetBytes(Name);
        bool isRaft = Protocol == ProtocolKind.Raft;
        ReadOnlySpan<byte> mark = WasDiscarded ? [1] : Backup == 0 ? [] : MarkOf(Backup);
        int length = FixedBytes + (4 * Members.Length) + name.Length + (isRaft ? mark.Length : ProtocolBytes);
        byte[] record = new byte[RecordHeader.SizeOf(length)];
        Span<byte> body = record.AsSpan(RecordHeader.Bytes);
        BinaryPrimitives.WriteUInt64LittleEndian(body, Contract);
        BinaryPrimitives.WriteUInt32LittleEndian(body[8..], isRaft ? RaftVersion : ProtocolVersion);
        BinaryPrimitives.WriteInt32LittleEndian(body[12..], Members.Length);
        body = body[16..];
        foreach (uint member in Members)
        {
            BinaryPrimitives.WriteUInt32LittleEndian(body, member);
            body = body[4..];
        }

        BinaryPrimitives.WriteInt32LittleEndian(body, name.Length);
        name.CopyTo(body[4..]);
        if (isRaft)
        {
            mark.CopyTo(body[(4 + name.Length)..]);
        }
        else
        {
            body[4 + name.Length] = (byte)Protocol;
            BinaryPrimitives.WriteUInt64LittleEndian(body[(5 + name.Length)..], Settings);
        }

        RecordHeader.Seal(record, length, RecordType.Configuration, 0, group, 0, 0);
        return record;
    }

    /// <summary>Parses the record's body. Returns null if it is malformed.</summary>
    internal static GroupDescriptor? Read(in RecordHeader header, ReadOnlySpan<byte> record)
    {
        ReadOnlySpan<byte> body = record.Slice(RecordHeader.Bytes, header.BodyLength);
        uint version = body.Length < FixedBytes ? 0 : BinaryPrimitives.ReadUInt32LittleEndian(body[8..]);
        if (version is not (RaftVersion or ProtocolVersion))
        {
            return null;
        }

        ulong contract = BinaryPrimitives.ReadUInt64LittleEndian(body);
        int count = BinaryPrimitives.ReadInt32LittleEndian(body[12..]);
        if (count is < 0 or > Limits.ReplicasMax || body.Length < FixedBytes + (4 * count))
        {
            return null;
        }

        uint[] members = new uint[count];
        body = body[16..];
        for (int i = 0; i < count; i++)
        {
            members[i] = BinaryPrimitives.ReadUInt32LittleEndian(body[(4 * i)..]);
        }

        body = body[(4 * count)..];
        int nameLength = BinaryPrimitives.ReadInt32LittleEndian(body);
        if (nameLength < 0 || nameLength > body.Length - (version == RaftVersion ? 4 : 4 + ProtocolBytes))
        {
            return null;
        }

        ProtocolKind protocol = version == RaftVersion ? ProtocolKind.Raft : (ProtocolKind)body[4 + nameLength];
        return Enum.IsDefined(protocol)
            ? new GroupDescriptor(Encoding.UTF8.GetString(body.Slice(4, nameLength)), contract, members, protocol)
            {
                Settings = version == RaftVersion ? 0 : BinaryPrimitives.ReadUInt64LittleEndian(body[^sizeof(ulong)..]),
                WasDiscarded = version == RaftVersion && body[(4 + nameLength)..] is [1],
                Backup = version == RaftVersion && body[(4 + nameLength)..] is [2, .. { Length: sizeof(ulong) } backup]
                    ? BinaryPrimitives.ReadUInt64LittleEndian(backup)
                    : 0,
            }
            : null;
    }

    private static byte[] MarkOf(ulong backup)
    {
        byte[] mark = [2, .. new byte[sizeof(ulong)]];
        BinaryPrimitives.WriteUInt64LittleEndian(mark.AsSpan(1), backup);
        return mark;
    }
}
