using System;
using System.Buffers;
using CoreEngine.Yjs.Format;

namespace CoreEngine.Yjs.Rooms;

/// <summary>The first byte of a message.</summary>
internal enum MessageType : byte
{
    Sync = 0,
    Awareness = 1,
    Auth = 2,
    QueryAwareness = 3,

    /// <summary>Not part of y-websocket. See <see cref="Confirmation"/>.</summary>
    Saved = 102,
}

/// <summary>The second byte of a <see cref="MessageType.Sync"/> message.</summary>
internal enum SyncStep : byte
{
    StateVector = 0,
    Missing = 1,
    Update = 2,
}

/// <summary>Reads and writes y-websocket's messages: a type, for some a subtype, and a payload.</summary>
internal static class Messages
{
    /// <summary>The most that a type, a step and a payload's length take.</summary>
    internal const int HeaderBytesMax = 8;

    private const byte PermissionDenied = 0;

    internal static byte[] StateVector(byte[] vector) => Sync(SyncStep.StateVector, vector);

    internal static byte[] Missing(byte[] update) => Sync(SyncStep.Missing, update);

    internal static byte[] Update(byte[] update) => Sync(SyncStep.Update, update);

    internal static byte[] Awareness(ReadOnlySpan<byte> states) => Write([(byte)MessageType.Awareness], states);

    internal static byte[] Saved() => [(byte)MessageType.Saved];

    internal static byte[] ReadOnly() =>
        Write([(byte)MessageType.Auth, PermissionDenied], "The room is read-only. Your edits are not stored."u8);

    internal static byte[] NeverSaved() => Write(
        [(byte)MessageType.Auth, PermissionDenied],
        "This copy has other content than the room under the same clientID. Load the room into a new Y.Doc."u8);

    internal static bool IsAwareness(ReadOnlySpan<byte> start) => start is [(byte)MessageType.Awareness, ..];

    internal static bool HasEdits(ReadOnlySpan<byte> start) =>
        start is [(byte)MessageType.Sync, (byte)SyncStep.Missing or (byte)SyncStep.Update, ..];

    internal static CloseException Malformed(string? error) =>
        new(CloseReason.Malformed, $"The message is malformed: {error}.");

    /// <summary>For content that the client would send again after each reconnection.</summary>
    internal static CloseException Refused(string? error) => new(
        error is YjsUpdate.TooManyParts or YjsUpdate.TooDeep ? CloseReason.TooLarge : CloseReason.Invalid,
        $"The content is refused: {error}.");

    internal static (MessageType Type, SyncStep Step) Read(ReadOnlySpan<byte> message, out byte[] payload)
    {
        var reader = new Lib0Reader(message);
        var type = (MessageType)reader.ReadByte();
        SyncStep step = type == MessageType.Sync ? (SyncStep)reader.ReadByte() : default;
        bool isBare = type is MessageType.QueryAwareness or MessageType.Saved;
        bool isKnown = isBare || type is MessageType.Sync or MessageType.Awareness;
        reader.Require(isKnown && step <= SyncStep.Update, "its type is unknown");
        payload = isBare ? [] : reader.ReadBytes().ToArray();
        return reader.Finish() ? (type, step) : throw Malformed(reader.Error);
    }

    private static byte[] Sync(SyncStep step, byte[] payload) => Write([(byte)MessageType.Sync, (byte)step], payload);

    private static byte[] Write(ReadOnlySpan<byte> type, ReadOnlySpan<byte> payload)
    {
        var writer = new ArrayBufferWriter<byte>(2 * HeaderBytesMax);
        writer.Write(type);
        writer.WriteNumber(payload.Length);
        return [.. writer.WrittenSpan, .. payload];
    }
}
