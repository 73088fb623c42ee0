using System;
using System.Buffers;
using System.Buffers.Binary;
using CoreEngine.Model;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Apply;

/// <summary>Writes and reads what a persistent state machine stores with each transaction.</summary>
/// <remarks>
/// Little endian: <c>u32 crc | u16 version | u8 isRestoring | u8 marks | cluster | u64 group | u64 first |
/// u64 last</c>, then for each log entry <c>u32 fingerprint | i32 replyLength | reply</c>. Only replies for the session
/// table are included, and the status byte of a rejection.
/// </remarks>
internal sealed class ProgressRecord
{
    private const ushort Version = 1;
    private const int HeaderBytes = 48;
    private const int EntryBytes = 8;
    private const int TooLarge = -1;
    private const byte RejectionsMark = 1;
    private const byte FailedRiseMark = 2;

    [ThreadStatic]
    private static ArrayBufferWriter<byte>? _entries;

    private readonly byte[] _bytes;
    private int _offset = HeaderBytes;
    private ulong _next;

    private ProgressRecord(byte[] bytes)
    {
        _bytes = bytes;
        _next = First;
    }

    /// <summary>A restore began after this record, so the database's content is unknown.</summary>
    internal bool IsRestoring => _bytes[6] != 0;

    /// <summary>False if the state machine was not typed, or ran in 0.6.0 or earlier.</summary>
    internal bool MarksRejections => _bytes[7] != 0;

    /// <summary>The record's one entry would have raised the application version, and was rolled back.</summary>
    internal bool HasFailedRise => (_bytes[7] & FailedRiseMark) != 0;

    internal (ClusterId Cluster, ulong Group) Owner =>
        (ClusterId.Read(_bytes.AsSpan(8)), BinaryPrimitives.ReadUInt64LittleEndian(_bytes.AsSpan(24)));

    /// <summary>Greater than <see cref="Last"/> in the records around a restore, which have no entries.</summary>
    internal ulong First => BinaryPrimitives.ReadUInt64LittleEndian(_bytes.AsSpan(32));

    internal ulong Last => BinaryPrimitives.ReadUInt64LittleEndian(_bytes.AsSpan(40));

    internal static byte[] Encode(
        (ClusterId Cluster, ulong Group) owner,
        ulong first,
        ulong last,
        bool isRestoring,
        ReadOnlySpan<byte> entries,
        bool marksRejections = false,
        bool hasFailedRise = false)
    {
        byte[] bytes = new byte[HeaderBytes + entries.Length];
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(4), Version);
        bytes[6] = isRestoring ? (byte)1 : (byte)0;
        bytes[7] = (byte)((marksRejections ? RejectionsMark : 0) | (hasFailedRise ? FailedRiseMark : 0));
        owner.Cluster.Write(bytes.AsSpan(8));
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(24), owner.Group);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(32), first);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(40), last);
        entries.CopyTo(bytes.AsSpan(HeaderBytes));
        BinaryPrimitives.WriteUInt32LittleEndian(bytes, Crc32C.Compute(bytes.AsSpan(4)));
        return bytes;
    }

    /// <returns>Valid until this thread's next call.</returns>
    internal static ReadOnlySpan<byte> EncodeEntries(
        ReadOnlySpan<byte> log, SessionStage sessions, ReplyBuffer replies, bool marksRejections)
    {
        ArrayBufferWriter<byte> target = _entries?.Capacity <= Limits.ReplyBytesMax ? _entries : _entries = new();
        target.ResetWrittenCount();
        for (; !log.IsEmpty; log = log[RecordHeader.SizeAt(log, out _)..])
        {
            ulong index = RecordHeader.IndexOf(log);
            ReadOnlySpan<byte> reply = replies.Take(index);
            reply = sessions.TryFind(index, out _) ? reply
                : marksRejections && ReplyBuffer.IsRejection(reply) ? reply[..1]
                : default;
            Span<byte> fields = target.GetSpan(EntryBytes);
            BinaryPrimitives.WriteUInt32LittleEndian(fields, Fingerprint(log));
            BinaryPrimitives.WriteInt32LittleEndian(fields[4..], replies.IsTooLarge(index) ? TooLarge : reply.Length);
            target.Advance(EntryBytes);
            target.Write(reply);
        }

        return target.WrittenSpan;
    }

    /// <returns>Null if the bytes are corrupt or have an unknown version.</returns>
    internal static ProgressRecord? Decode(byte[]? bytes) =>
        bytes is { Length: >= HeaderBytes }
        && BinaryPrimitives.ReadUInt32LittleEndian(bytes) == Crc32C.Compute(bytes.AsSpan(4))
        && BinaryPrimitives.ReadUInt16LittleEndian(bytes.AsSpan(4)) == Version
            ? new ProgressRecord(bytes)
            : null;

    /// <summary>Recovers the reply of a log entry that this record covers. Entries must come in order.</summary>
    /// <returns>False if the database applied another entry at that index.</returns>
    internal bool TryReplay(ReadOnlySpan<byte> entry, ReplyBuffer replies)
    {
        ulong index = RecordHeader.IndexOf(entry);
        Invariant.Holds(index >= _next);
        Invariant.Holds(index <= Last);
        ReadOnlySpan<byte> fields;
        int length;
        do
        {
            fields = _bytes.AsSpan(_offset);
            length = BinaryPrimitives.ReadInt32LittleEndian(fields[4..]);
            _offset += EntryBytes + int.Max(length, 0);
        }
        while (_next++ < index);

        if (length == TooLarge)
        {
            replies.AddTooLarge(index);
        }
        else
        {
            replies.Add(index, fields.Slice(EntryBytes, length));
        }

        return BinaryPrimitives.ReadUInt32LittleEndian(fields) == Fingerprint(entry);
    }

    /// <summary>The term alone is not enough: a directory that was rolled back uses the same terms again.</summary>
    private static uint Fingerprint(ReadOnlySpan<byte> entry) =>
        unchecked((uint)StateHash.Of(RecordHeader.TermOf(entry), EntryCodec.StampOf(entry), 0, 0, 0));
}
