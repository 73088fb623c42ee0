using System;
using System.Buffers;

namespace CoreEngine.Yjs.Format;

/// <summary>Writes what <see cref="Lib0Reader"/> reads.</summary>
internal static class Lib0Writer
{
    private const int NumberBytesMax = 9;

    internal static void WriteNumber(this ArrayBufferWriter<byte> writer, long value)
    {
        Span<byte> bytes = writer.GetSpan(NumberBytesMax);
        int length = 0;
        for (; value >= 0x80; value >>= 7)
        {
            bytes[length++] = (byte)((value & 0x7F) | 0x80);
        }

        bytes[length] = (byte)value;
        writer.Advance(length + 1);
    }

    /// <summary>Writes two numbers, or nothing for <see cref="Run.None"/>.</summary>
    internal static void WritePair(this ArrayBufferWriter<byte> writer, (long First, int Second) pair)
    {
        if (pair != Run.None)
        {
            writer.WriteNumber(pair.First);
            writer.WriteNumber(pair.Second);
        }
    }

    /// <summary>Writes a byte array, or a string's UTF-8, after its length.</summary>
    internal static void WriteBytes(this ArrayBufferWriter<byte> writer, ReadOnlySpan<byte> bytes)
    {
        writer.WriteNumber(bytes.Length);
        writer.Write(bytes);
    }
}
