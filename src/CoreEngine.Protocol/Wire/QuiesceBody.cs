using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Wire;

/// <summary>The kind of a Quiesce message. The values are part of the wire format.</summary>
internal enum QuiesceKind : uint
{
    /// <summary>The leader is idle and asks the follower to rely on node heartbeats instead of the group's.</summary>
    Request = 1,

    /// <summary>The follower has the whole log and agrees.</summary>
    Agree = 2,

    /// <summary>The sender no longer leads, so followers must stop relying on it.</summary>
    Wake = 3,
}

/// <summary>
/// Body of Quiesce: <c>u64 incarnation | u32 kind | u32 zero</c>, with the sender's incarnation. The header's sequence
/// is the last index of the fully committed log, or zero in a Wake.
/// </summary>
internal readonly record struct QuiesceBody(ulong Incarnation, QuiesceKind Kind)
{
    internal const int Bytes = 16;

    internal void Write(Span<byte> target)
    {
        Invariant.Holds(target.Length >= Bytes);
        BinaryPrimitives.WriteUInt64LittleEndian(target, Incarnation);
        BinaryPrimitives.WriteUInt32LittleEndian(target[8..], (uint)Kind);
        BinaryPrimitives.WriteUInt32LittleEndian(target[12..], 0);
    }

    /// <summary>False when the length is wrong or the kind is unknown.</summary>
    internal static bool TryRead(ReadOnlySpan<byte> source, out QuiesceBody body)
    {
        body = default;
        if (source.Length != Bytes)
        {
            return false;
        }

        var kind = (QuiesceKind)BinaryPrimitives.ReadUInt32LittleEndian(source[8..]);
        body = new QuiesceBody(BinaryPrimitives.ReadUInt64LittleEndian(source), kind);
        return kind is QuiesceKind.Request or QuiesceKind.Agree or QuiesceKind.Wake
            && BinaryPrimitives.ReadUInt32LittleEndian(source[12..]) == 0;
    }
}
