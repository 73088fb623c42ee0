using System;
using System.Buffers.Binary;
using System.Text.Unicode;

namespace CoreEngine.Protocol.Wire;

/// <summary>The first byte of a <see cref="CallBody"/>.</summary>
internal enum CallKind : byte
{
    Request = 1,
    Reply = 2,

    /// <summary>Flow control: the frames up to the header's sequence have been received.</summary>
    Credit = 3,
}

/// <summary>The body of a Call frame. Its spans point into the bytes that were read.</summary>
/// <remarks>
/// Request: <c>u8 1 | u32 timeout in ms | u8 name length | name in UTF-8 | payload</c>. Reply: <c>u8 2 | u8 status |
/// payload</c>. Credit: <c>u8 3</c>.
/// </remarks>
internal readonly ref struct CallBody
{
    internal const int PayloadBytesMax = 768 * 1024;
    internal const int NameBytesMax = 128;

    private const int RequestBytes = 6;
    private const int ReplyBytes = 2;

    internal static ReadOnlySpan<byte> Credit => [(byte)CallKind.Credit];

    internal CallKind Kind { get; private init; }

    internal int TimeoutMs { get; private init; }

    internal ReadOnlySpan<byte> Name { get; private init; }

    internal byte Status { get; private init; }

    internal ReadOnlySpan<byte> Payload { get; private init; }

    internal static byte[] Request(int timeoutMs, ReadOnlySpan<byte> name, ReadOnlySpan<byte> payload)
    {
        byte[] body = [(byte)CallKind.Request, 0, 0, 0, 0, (byte)name.Length, .. name, .. payload];
        BinaryPrimitives.WriteInt32LittleEndian(body.AsSpan(1), timeoutMs);
        return body;
    }

    internal static byte[] Reply(byte status, ReadOnlySpan<byte> payload) => [(byte)CallKind.Reply, status, .. payload];

    /// <returns>False if the bytes are malformed or exceed a limit.</returns>
    internal static bool TryRead(ReadOnlySpan<byte> source, out CallBody body)
    {
        body = source switch
        {
            [(byte)CallKind.Request, ..] => ReadRequest(source),
            [(byte)CallKind.Reply, byte status, ..] =>
                new CallBody { Kind = CallKind.Reply, Status = status, Payload = source[ReplyBytes..] },
            [(byte)CallKind.Credit] => new CallBody { Kind = CallKind.Credit },
            _ => default,
        };
        return body.Kind != 0 && body.Payload.Length <= PayloadBytesMax;
    }

    private static CallBody ReadRequest(ReadOnlySpan<byte> source)
    {
        int nameBytes = source.Length < RequestBytes ? 0 : source[RequestBytes - 1];
        if (nameBytes is 0 or > NameBytesMax || source.Length < RequestBytes + nameBytes)
        {
            return default;
        }

        var body = new CallBody
        {
            Kind = CallKind.Request,
            TimeoutMs = BinaryPrimitives.ReadInt32LittleEndian(source[1..]),
            Name = source.Slice(RequestBytes, nameBytes),
            Payload = source[(RequestBytes + nameBytes)..],
        };
        return body.TimeoutMs > 0 && Utf8.IsValid(body.Name) ? body : default;
    }
}
