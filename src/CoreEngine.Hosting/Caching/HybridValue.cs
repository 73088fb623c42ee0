using System;
using System.Buffers;
using static System.Buffers.Binary.BinaryPrimitives;

namespace CoreEngine.Hosting.Caching;

/// <summary>What precedes the serialized value in a hybrid cache. The format is stored: see docs/internals/cache.md.
/// </summary>
/// <param name="Since">A position up to which the value is known to be current, or <see cref="Unconditional"/>.
/// </param>
/// <param name="Tags">The entry's tags.</param>
/// <param name="IsNull">The value is null, which serializers need not support.</param>
internal readonly record struct HybridValue(long Since, string[] Tags, bool IsNull)
{
    internal const long Unconditional = long.MaxValue;
    internal const int TagsMax = byte.MaxValue;

    private const int FixedBytes = 10;

    /// <param name="bytes">A whole value.</param>
    /// <param name="header">Its header.</param>
    /// <param name="length">The header's length.</param>
    internal static bool TryRead(ReadOnlySpan<byte> bytes, out HybridValue header, out int length)
    {
        header = default;
        length = FixedBytes;
        if (bytes.Length < FixedBytes || bytes[8] > 1)
        {
            return false;
        }

        string[] tags = new string[bytes[9]];
        for (int i = 0; i < tags.Length; i++)
        {
            if (!TryReadUInt16LittleEndian(bytes[length..], out ushort units) || bytes.Length - length < SizeOf(units))
            {
                return false;
            }

            tags[i] = CacheKey.ReadText(bytes.Slice(length, SizeOf(units))[sizeof(ushort)..]);
            length += SizeOf(units);
        }

        header = new(ReadInt64LittleEndian(bytes), tags, IsNull: bytes[8] == 1);
        return true;
    }

    /// <summary>Copies a whole value, with another position.</summary>
    internal static byte[] WithSince(ReadOnlySpan<byte> bytes, long since)
    {
        byte[] copy = bytes.ToArray();
        WriteInt64LittleEndian(copy, since);
        return copy;
    }

    internal void Write(IBufferWriter<byte> writer)
    {
        Span<byte> target = writer.GetSpan(FixedBytes);
        WriteInt64LittleEndian(target, Since);
        target[8] = Convert.ToByte(IsNull);
        target[9] = (byte)Tags.Length;
        writer.Advance(FixedBytes);
        foreach (string tag in Tags)
        {
            target = writer.GetSpan(SizeOf(tag.Length));
            WriteUInt16LittleEndian(target, (ushort)tag.Length);
            CacheKey.WriteText(tag, target[sizeof(ushort)..]);
            writer.Advance(SizeOf(tag.Length));
        }
    }

    private static int SizeOf(int units) => sizeof(ushort) + (units * sizeof(char));
}
