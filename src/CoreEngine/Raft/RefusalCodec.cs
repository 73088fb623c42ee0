using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.Raft;

/// <summary>A refusal of forwarded proposals on the wire: <c>u64 code | u64 first | u64 second</c>.</summary>
internal static class RefusalCodec
{
    internal const int Bytes = 24;

    internal static void Write(Span<byte> target, in Refusal refusal)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(target, (ulong)refusal.Code);
        BinaryPrimitives.WriteUInt64LittleEndian(target[8..], refusal.First);
        BinaryPrimitives.WriteUInt64LittleEndian(target[16..], refusal.Second);
    }

    /// <returns>False if the input is too short or the code is unknown.</returns>
    internal static bool TryRead(ReadOnlySpan<byte> source, out Refusal refusal)
    {
        refusal = default;
        if (source.Length < Bytes || BinaryPrimitives.ReadUInt64LittleEndian(source) is 0 or > byte.MaxValue)
        {
            return false;
        }

        refusal = new Refusal(
            (RefusalCode)source[0],
            BinaryPrimitives.ReadUInt64LittleEndian(source[8..]),
            BinaryPrimitives.ReadUInt64LittleEndian(source[16..]));
        return Enum.IsDefined(refusal.Code);
    }
}
