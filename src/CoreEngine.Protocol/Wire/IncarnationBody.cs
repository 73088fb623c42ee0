using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Wire;

/// <summary>
/// Body of an incarnation request or reply: <c>u32 replica | u32 zero | u64 incarnation</c>. A request's group is zero,
/// or one that the sender leads and that lists the receiver with another incarnation. A reply's header holds the group,
/// and the configuration's epoch as its sequence.
/// </summary>
internal readonly record struct IncarnationBody(uint Replica, ulong Incarnation)
{
    internal const int Bytes = 16;

    internal void Write(Span<byte> target)
    {
        Invariant.Holds(target.Length >= Bytes);
        BinaryPrimitives.WriteUInt32LittleEndian(target, Replica);
        BinaryPrimitives.WriteUInt32LittleEndian(target[4..], 0);
        BinaryPrimitives.WriteUInt64LittleEndian(target[8..], Incarnation);
    }

    /// <summary>False if the length is wrong or either ID is 0.</summary>
    internal static bool TryRead(ReadOnlySpan<byte> source, out IncarnationBody body)
    {
        body = default;
        if (source.Length != Bytes)
        {
            return false;
        }

        body = new IncarnationBody(
            BinaryPrimitives.ReadUInt32LittleEndian(source), BinaryPrimitives.ReadUInt64LittleEndian(source[8..]));
        return body.Replica != 0 && body.Incarnation != 0 && BinaryPrimitives.ReadUInt32LittleEndian(source[4..]) == 0;
    }
}
