using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Text;

namespace CoreEngine.Recipes.Encoding;

/// <summary>Appends the fields of commands, replies and snapshots. <see cref="WireReader"/> reads them.</summary>
internal static class WireWriter
{
    private const int VarintBytesMax = 10;

    private static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    internal static void WriteByte(this IBufferWriter<byte> writer, byte value)
    {
        writer.GetSpan(1)[0] = value;
        writer.Advance(1);
    }

    internal static void WriteBool(this IBufferWriter<byte> writer, bool value) =>
        writer.WriteByte(value ? (byte)1 : (byte)0);

    /// <summary>Writes eight bytes, little-endian. Use it for timestamps, hashes and random IDs.</summary>
    internal static void WriteUInt64(this IBufferWriter<byte> writer, ulong value)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(writer.GetSpan(sizeof(ulong)), value);
        writer.Advance(sizeof(ulong));
    }

    /// <summary>Writes an unsigned LEB128 number.</summary>
    internal static void WriteVarint(this IBufferWriter<byte> writer, ulong value) =>
        writer.Advance(PutVarint(writer.GetSpan(VarintBytesMax), value));

    /// <summary>Writes a length or a number of items.</summary>
    internal static void WriteCount(this IBufferWriter<byte> writer, int count) => writer.WriteVarint((ulong)count);

    /// <summary>Writes the length, then the bytes.</summary>
    internal static void WriteBytes(this IBufferWriter<byte> writer, ReadOnlySpan<byte> bytes)
    {
        writer.WriteCount(bytes.Length);
        writer.Write(bytes);
    }

    /// <summary>Writes the length in bytes, then UTF-8.</summary>
    /// <exception cref="EncoderFallbackException">The text has a lone surrogate. Nothing was written.</exception>
    internal static void WriteString(this IBufferWriter<byte> writer, string text)
    {
        int length = Utf8.GetByteCount(text);
        writer.WriteCount(length);
        writer.Advance(Utf8.GetBytes(text, writer.GetSpan(length)));
    }

    internal static void WriteList<T>(
        this IBufferWriter<byte> writer, IReadOnlyList<T> items, Action<IBufferWriter<byte>, T> write)
    {
        writer.WriteCount(items.Count);
        for (int i = 0; i < items.Count; i++)
        {
            write(writer, items[i]);
        }
    }

    /// <summary>Like <see cref="WriteBytes"/>, for a caller that has reserved the space.</summary>
    /// <returns>The number of bytes written.</returns>
    internal static int PutBytes(Span<byte> target, ReadOnlySpan<byte> bytes)
    {
        int length = PutVarint(target, (ulong)bytes.Length);
        bytes.CopyTo(target[length..]);
        return length + bytes.Length;
    }

    private static int PutVarint(Span<byte> target, ulong value)
    {
        int length = 0;
        for (; value >= 0x80; value >>= 7)
        {
            target[length++] = (byte)((value & 0x7F) | 0x80);
        }

        target[length++] = (byte)value;
        return length;
    }
}
