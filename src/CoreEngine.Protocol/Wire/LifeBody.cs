using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Wire;

/// <summary>
/// Body of LifeRequest and LifeReply: <c>u32 replica | u32 zero | u64 incarnation</c>. A request's group is zero, or
/// one that the sender leads and that has the receiver under another incarnation. A reply's header names the group,
/// and as its sequence the epoch of the configuration.
/// </summary>
/// <param name="Replica">Whose life it is; not 0.</param>
/// <param name="Incarnation">The life; not 0.</param>
internal readonly record struct LifeBody(uint Replica, ulong Incarnation)
{
    internal const int Bytes = 16;

    internal void Write(Span<byte> target)
    {
        Invariant.Holds(target.Length >= Bytes);
        BinaryPrimitives.WriteUInt32LittleEndian(target, Replica);
        BinaryPrimitives.WriteUInt32LittleEndian(target[4..], 0);
        BinaryPrimitives.WriteUInt64LittleEndian(target[8..], Incarnation);
    }

    /// <summary>False when the length is wrong, or a number is 0.</summary>
    internal static bool TryRead(ReadOnlySpan<byte> source, out LifeBody body)
    {
        body = default;
        if (source.Length != Bytes)
        {
            return false;
        }

        body = new LifeBody(
            BinaryPrimitives.ReadUInt32LittleEndian(source), BinaryPrimitives.ReadUInt64LittleEndian(source[8..]));
        return body.Replica != 0 && body.Incarnation != 0 && BinaryPrimitives.ReadUInt32LittleEndian(source[4..]) == 0;
    }
}
