using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Wire;

/// <summary>A peer's reply about the entries requested for repair.</summary>
internal enum RepairVerdict : byte
{
    /// <summary>No entries were requested, or the peer has not replied.</summary>
    None = 0,

    /// <summary>The entries follow, starting with the first.</summary>
    Have = 1,

    /// <summary>The peer's copy is corrupt too.</summary>
    Corrupt = 2,

    /// <summary>The peer has other entries, or none, at those indexes.</summary>
    NeverHad = 3,

    /// <summary>The peer has trimmed them and can only supply a snapshot.</summary>
    Trimmed = 4,

    /// <summary>Another request is being served.</summary>
    Busy = 5,
}

/// <summary>
/// Body of RepairRequest: <c>u64 first | u64 last | u64 term | u32 bytesMax | u32 zero</c>. The header's sequence is
/// the round.
/// </summary>
/// <param name="First">The first entry requested; 0 to request only the peer's status.</param>
/// <param name="Last">The last entry requested or, in a status request, the sender's last index.</param>
/// <param name="Term">The last entry's term. If it matches, so do all earlier entries (log matching).</param>
/// <param name="BytesMax">The size limit for the returned records.</param>
internal readonly record struct RepairRequestBody(ulong First, ulong Last, ulong Term, int BytesMax)
{
    internal const int Bytes = 32;

    internal void Write(Span<byte> target)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(target, First);
        BinaryPrimitives.WriteUInt64LittleEndian(target[8..], Last);
        BinaryPrimitives.WriteUInt64LittleEndian(target[16..], Term);
        BinaryPrimitives.WriteInt32LittleEndian(target[24..], BytesMax);
        BinaryPrimitives.WriteUInt32LittleEndian(target[28..], 0);
    }

    /// <summary>False when the length is wrong or the fields contradict each other.</summary>
    internal static bool TryRead(ReadOnlySpan<byte> source, out RepairRequestBody body)
    {
        body = default;
        if (source.Length != Bytes || BinaryPrimitives.ReadUInt32LittleEndian(source[28..]) != 0)
        {
            return false;
        }

        body = new RepairRequestBody(
            BinaryPrimitives.ReadUInt64LittleEndian(source),
            BinaryPrimitives.ReadUInt64LittleEndian(source[8..]),
            BinaryPrimitives.ReadUInt64LittleEndian(source[16..]),
            BinaryPrimitives.ReadInt32LittleEndian(source[24..]));
        return body.First <= body.Last
            && body.Last <= long.MaxValue
            && (body.First == 0) == (body.Term == 0)
            && body.BytesMax is >= 0 and <= Limits.AppendBytesMax;
    }
}

/// <summary>
/// Body of RepairReply: <c>u64 first | u64 lastIndex | u32 verdict | u32 count | u32 flags | u32 zero | u64
/// configEpoch</c>, then the records. The header has the request's sequence and the sender's term.
/// </summary>
/// <param name="First">The first entry requested.</param>
/// <param name="LastIndex">The sender's last log index.</param>
/// <param name="Count">The number of records that follow.</param>
internal readonly record struct RepairReplyBody(
    ulong First, ulong LastIndex, RepairVerdict Verdict, int Count, RepairPeerStatus Status, ulong ConfigEpoch)
{
    internal const int Bytes = 40;

    internal void Write(Span<byte> target)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(target, First);
        BinaryPrimitives.WriteUInt64LittleEndian(target[8..], LastIndex);
        BinaryPrimitives.WriteUInt32LittleEndian(target[16..], (uint)Verdict);
        BinaryPrimitives.WriteInt32LittleEndian(target[20..], Count);
        BinaryPrimitives.WriteUInt32LittleEndian(target[24..], (uint)Status);
        BinaryPrimitives.WriteUInt32LittleEndian(target[28..], 0);
        BinaryPrimitives.WriteUInt64LittleEndian(target[32..], ConfigEpoch);
    }

    /// <summary>Reads the fixed part, but not the records. False if it is truncated or inconsistent.</summary>
    internal static bool TryRead(ReadOnlySpan<byte> source, out RepairReplyBody body, out ReadOnlySpan<byte> records)
    {
        body = default;
        records = default;
        if (source.Length < Bytes)
        {
            return false;
        }

        uint verdict = BinaryPrimitives.ReadUInt32LittleEndian(source[16..]);
        uint status = BinaryPrimitives.ReadUInt32LittleEndian(source[24..]);
        if (verdict > (uint)RepairVerdict.Busy
            || status > (uint)(RepairPeerStatus.Leads | RepairPeerStatus.KnowsItsTerm))
        {
            return false;
        }

        body = new RepairReplyBody(
            BinaryPrimitives.ReadUInt64LittleEndian(source),
            BinaryPrimitives.ReadUInt64LittleEndian(source[8..]),
            (RepairVerdict)verdict,
            BinaryPrimitives.ReadInt32LittleEndian(source[20..]),
            (RepairPeerStatus)status,
            BinaryPrimitives.ReadUInt64LittleEndian(source[32..]));
        records = source[Bytes..];
        return body.Count >= 0
            && (body.Count > 0) == (body.Verdict == RepairVerdict.Have)
            && (body.Count == 0) == records.IsEmpty
            && BinaryPrimitives.ReadUInt32LittleEndian(source[28..]) == 0;
    }
}

/// <summary>The sender's status in a repair reply.</summary>
[Flags]
internal enum RepairPeerStatus : uint
{
    None = 0,

    /// <summary>It leads the header's term: its log holds everything that is committed.</summary>
    Leads = 1,

    /// <summary>The header's term is the greatest in which it has voted.</summary>
    KnowsItsTerm = 2,
}
