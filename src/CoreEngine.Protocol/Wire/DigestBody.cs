using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Wire;

/// <summary>The kind of a DigestNotice. The values are part of the wire format.</summary>
internal enum DigestKind : uint
{
    /// <summary>The sender has just applied the index. A replica with a different digest replies.</summary>
    Notice = 1,

    /// <summary>The sender's digest differs from the one it received. Gets no reply.</summary>
    Reply = 2,
}

/// <summary>Body of DigestNotice: <c>u64 index | u64 digest | u32 kind | u32 zero</c>.</summary>
/// <param name="Index">The last entry applied to the state; not 0.</param>
/// <param name="Digest">Covers the state machine and the session table.</param>
internal readonly record struct DigestBody(ulong Index, ulong Digest, DigestKind Kind)
{
    internal const int Bytes = 24;

    internal void Write(Span<byte> target)
    {
        Invariant.Holds(target.Length >= Bytes);
        BinaryPrimitives.WriteUInt64LittleEndian(target, Index);
        BinaryPrimitives.WriteUInt64LittleEndian(target[8..], Digest);
        BinaryPrimitives.WriteUInt32LittleEndian(target[16..], (uint)Kind);
        BinaryPrimitives.WriteUInt32LittleEndian(target[20..], 0);
    }

    /// <summary>False when the length is wrong, the index is 0 or the kind is unknown.</summary>
    internal static bool TryRead(ReadOnlySpan<byte> source, out DigestBody body)
    {
        body = default;
        if (source.Length != Bytes)
        {
            return false;
        }

        body = new DigestBody(
            BinaryPrimitives.ReadUInt64LittleEndian(source),
            BinaryPrimitives.ReadUInt64LittleEndian(source[8..]),
            (DigestKind)BinaryPrimitives.ReadUInt32LittleEndian(source[16..]));
        return body.Index != 0
            && body.Kind is DigestKind.Notice or DigestKind.Reply
            && BinaryPrimitives.ReadUInt32LittleEndian(source[20..]) == 0;
    }
}
