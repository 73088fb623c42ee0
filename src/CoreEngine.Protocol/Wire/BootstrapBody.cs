using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Wire;

/// <summary>
/// Body of both bootstrap messages: <c>u64 epoch | u64 incarnation | u64 plan | u32 replica | u32 table</c>. Each
/// message describes one member; a request describes its sender.
/// </summary>
/// <param name="Epoch">The sender's configuration; 0 before bootstrap, when it describes only itself.</param>
/// <param name="Plan">The digest of the planned first configuration.</param>
/// <param name="Table">
/// The digest of all initial members' incarnations, as the sender knows them; 0 if some are unknown or it has
/// bootstrapped.
/// </param>
internal readonly record struct BootstrapBody(
    ulong Epoch, ulong Incarnation, ulong Plan, uint Replica, uint Table = 0)
{
    internal const int Bytes = 32;

    internal void Write(Span<byte> target)
    {
        Invariant.Holds(target.Length >= Bytes);
        BinaryPrimitives.WriteUInt64LittleEndian(target, Epoch);
        BinaryPrimitives.WriteUInt64LittleEndian(target[8..], Incarnation);
        BinaryPrimitives.WriteUInt64LittleEndian(target[16..], Plan);
        BinaryPrimitives.WriteUInt32LittleEndian(target[24..], Replica);
        BinaryPrimitives.WriteUInt32LittleEndian(target[28..], Table);
    }

    /// <summary>False if the length is wrong, the replica is 0 or the fields are inconsistent.</summary>
    internal static bool TryRead(ReadOnlySpan<byte> source, out BootstrapBody body)
    {
        body = default;
        if (source.Length != Bytes)
        {
            return false;
        }

        body = new BootstrapBody(
            BinaryPrimitives.ReadUInt64LittleEndian(source),
            BinaryPrimitives.ReadUInt64LittleEndian(source[8..]),
            BinaryPrimitives.ReadUInt64LittleEndian(source[16..]),
            BinaryPrimitives.ReadUInt32LittleEndian(source[24..]),
            BinaryPrimitives.ReadUInt32LittleEndian(source[28..]));
        return body.Replica != 0 && (body.Table == 0 || body.Epoch == 0);
    }
}
