using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Wire;

/// <summary>
/// Body of a node heartbeat: <c>u64 incarnation | u64 echoBootId | u64 echoRound</c>. The header's group is zero, its
/// sequence is the sender's round, and its correlation is the sender's boot ID.
/// </summary>
/// <param name="Incarnation">Identifies the sender's data directory.</param>
/// <param name="EchoBootId">The receiver's boot ID that the sender last received; 0 if none.</param>
/// <param name="EchoRound">The latest round received with that boot ID.</param>
internal readonly record struct NodeBeatBody(ulong Incarnation, ulong EchoBootId, ulong EchoRound)
{
    internal const int Bytes = 24;

    internal void Write(Span<byte> target)
    {
        Invariant.Holds(target.Length >= Bytes);
        BinaryPrimitives.WriteUInt64LittleEndian(target, Incarnation);
        BinaryPrimitives.WriteUInt64LittleEndian(target[8..], EchoBootId);
        BinaryPrimitives.WriteUInt64LittleEndian(target[16..], EchoRound);
    }

    /// <summary>False when the length is wrong.</summary>
    internal static bool TryRead(ReadOnlySpan<byte> source, out NodeBeatBody body)
    {
        body = default;
        if (source.Length != Bytes)
        {
            return false;
        }

        body = new NodeBeatBody(
            BinaryPrimitives.ReadUInt64LittleEndian(source),
            BinaryPrimitives.ReadUInt64LittleEndian(source[8..]),
            BinaryPrimitives.ReadUInt64LittleEndian(source[16..]));
        return true;
    }
}
