using System;
using System.Buffers;
using CoreEngine.Yjs.Format;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Reads and writes y-websocket's messages: a type, for some a subtype, and a payload.</summary>
internal static class Messages
{
    internal static byte[] StateVector(byte[] vector) => Write([0, 0], vector);

    internal static byte[] Missing(byte[] update) => Write([0, 1], update);

    internal static byte[] Update(byte[] update) => Write([0, 2], update);

    internal static byte[] Awareness(byte[] states) => Write([1], states);

    internal static byte[] ReadOnly() => Write([2, 0], "The room is read-only. Your edits are not stored."u8);

    internal static CloseException Malformed(string? error) =>
        new(CloseReason.Malformed, $"The message is malformed: {error}.");

    internal static (long Type, long Step) Read(ReadOnlySpan<byte> message, out byte[] payload)
    {
        var reader = new Lib0Reader(message);
        (long type, long step) = (reader.ReadNumber(), message is [0, ..] ? reader.ReadNumber() : 0);
        reader.Require(message is [0, <= 2, ..] or [1 or 3, ..], "its type is unknown");
        payload = type == 3 ? [] : reader.ReadBytes().ToArray();
        return reader.Finish() ? (type, step) : throw Malformed(reader.Error);
    }

    private static byte[] Write(ReadOnlySpan<byte> type, ReadOnlySpan<byte> payload)
    {
        var writer = new ArrayBufferWriter<byte>(payload.Length + 8);
        writer.Write(type);
        writer.WriteBytes(payload);
        return writer.WrittenSpan.ToArray();
    }
}
