using System;
using System.Buffers;
using CoreEngine.Yjs.Format;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Writes y-websocket's messages: a type, for some a subtype, and a payload after its length.</summary>
internal static class Messages
{
    internal static byte[] StateVector(byte[] vector) => Write([0, 0], vector);

    internal static byte[] Missing(byte[] update) => Write([0, 1], update);

    internal static byte[] Update(byte[] update) => Write([0, 2], update);

    internal static byte[] Awareness(byte[] states) => Write([1], states);

    internal static byte[] ReadOnly() => Write([2, 0], "The room is read-only. Your edits are not stored."u8);

    internal static CloseException Malformed(string? error) =>
        new(CloseReason.Malformed, $"The message is malformed: {error}.");

    private static byte[] Write(ReadOnlySpan<byte> type, ReadOnlySpan<byte> payload)
    {
        var writer = new ArrayBufferWriter<byte>(payload.Length + 8);
        writer.Write(type);
        writer.WriteBytes(payload);
        return writer.WrittenSpan.ToArray();
    }
}
