using System;
using System.Buffers.Binary;
using System.Text;
using System.Text.Encodings.Web;
using CoreEngine.Model;
using CoreEngine.Protocol;

namespace CoreEngine.Context;

/// <summary>What all replicas must mean by one group ID: <c>u64 contract | u8 isDocument | name in UTF-8</c>.</summary>
internal sealed class GroupIdentity(string name, ulong contract, bool isDocument)
{
    private const int FixedBytes = 9;

    internal string Name => name;

    internal bool IsDocument => isDocument;

    /// <summary>Never 0, which is what older builds send.</summary>
    internal ulong Hash => Digest.Of(ToBytes()).First | 1;

    /// <summary>Whether frames of this type carry <see cref="Hash"/> in their otherwise unused correlation field.
    /// </summary>
    /// <remarks>These start an exchange or carry state. Other requests go only to a leader that was accepted.</remarks>
    internal static bool IsCarriedBy(MessageType type) => type
        is MessageType.AppendEntries or MessageType.InstallSnapshot or MessageType.Quiesce
        or MessageType.PreVoteRequest or MessageType.VoteRequest or MessageType.Removed
        or MessageType.FoundRequest or MessageType.FoundReply or MessageType.DigestNotice
        or MessageType.RepairRequest or MessageType.RepairReply;

    /// <returns>Null if the bytes are malformed.</returns>
    internal static GroupIdentity? Read(ReadOnlySpan<byte> body) =>
        body.Length is <= FixedBytes or > FixedBytes + Limits.GroupNameBytesMax || body[8] > 1
            ? null
            : new(
                Encoding.UTF8.GetString(body[FixedBytes..]),
                BinaryPrimitives.ReadUInt64LittleEndian(body),
                body[8] == 1);

    internal byte[] ToBytes()
    {
        byte[] bytes = new byte[FixedBytes + Encoding.UTF8.GetByteCount(Name)];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, contract);
        bytes[8] = IsDocument ? (byte)1 : (byte)0;
        _ = Encoding.UTF8.GetBytes(Name, bytes.AsSpan(FixedBytes));
        return bytes;
    }

    /// <summary>Kind and name, with control characters escaped.</summary>
    public override string ToString() =>
        $"{(IsDocument ? "document" : "group")} '{JavaScriptEncoder.UnsafeRelaxedJsonEscaping.Encode(Name)}'";
}
