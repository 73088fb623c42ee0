using System;
using System.Buffers;

namespace CoreEngine.Yjs.Format;

/// <summary>Writes what <see cref="Lib0Reader"/> reads.</summary>
internal static class Lib0Writer
{
    internal static void WriteNumber(this ArrayBufferWriter<byte> writer, long value)
    {
        for (; value >= 0x80; value >>= 7)
        {
            writer.Write([(byte)((value & 0x7F) | 0x80)]);
        }

        writer.Write([(byte)value]);
    }

    /// <summary>Writes a byte array, or a string's UTF-8, after its length.</summary>
    internal static void WriteBytes(this ArrayBufferWriter<byte> writer, ReadOnlySpan<byte> bytes)
    {
        writer.WriteNumber(bytes.Length);
        writer.Write(bytes);
    }
}
