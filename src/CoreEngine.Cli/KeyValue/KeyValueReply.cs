using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.Cli.KeyValue;

/// <summary>The kind of reply. The values are part of the wire format between replicas.</summary>
internal enum KeyValueReplyType : byte
{
    /// <summary>Done.</summary>
    Ok = 1,

    /// <summary>The key is absent, or nothing was changed.</summary>
    Nil = 2,

    /// <summary>A number.</summary>
    Integer = 3,

    /// <summary>The command was decided and changed nothing; the code says why.</summary>
    Error = 4,

    /// <summary>A value.</summary>
    Bulk = 5,
}

/// <summary>Why a command changed nothing.</summary>
internal enum KeyValueError : byte
{
    /// <summary>No error.</summary>
    None = 0,

    /// <summary>The command is malformed.</summary>
    BadCommand = 1,

    /// <summary>The value is not a 64-bit decimal.</summary>
    NotAnInteger = 2,

    /// <summary>The sum does not fit 64 bits.</summary>
    Overflow = 3,

    /// <summary>The value would exceed <see cref="KeyValueCommand.ValueBytesMax"/>.</summary>
    ValueTooLarge = 4,

    /// <summary>The state would exceed the store's bound on memory.</summary>
    OutOfMemory = 5,

    /// <summary>A value that a transaction reads does not fit its reply.</summary>
    ReplyTooLarge = 6,
}

/// <summary>
/// A typed reply. Layout: <c>u8 type | Integer: i64 | Error: u8 code | Bulk: bytes to the end</c>, little endian.
/// </summary>
internal readonly ref struct KeyValueReply(
    KeyValueReplyType type, long integer, KeyValueError error, ReadOnlySpan<byte> bulk)
{
    /// <summary>Bytes of the longest reply to a command; only a read returns a Bulk.</summary>
    internal const int CommandReplyBytesMax = 9;

    internal readonly KeyValueReplyType Type = type;
    internal readonly long Integer = integer;
    internal readonly KeyValueError Error = error;
    internal readonly ReadOnlySpan<byte> Bulk = bulk;

    internal static KeyValueReply Ok => new(KeyValueReplyType.Ok, 0, KeyValueError.None, default);

    internal static KeyValueReply Nil => new(KeyValueReplyType.Nil, 0, KeyValueError.None, default);

    internal static KeyValueReply Number(long value) =>
        new(KeyValueReplyType.Integer, value, KeyValueError.None, default);

    internal static KeyValueReply Refuse(KeyValueError error) => new(KeyValueReplyType.Error, 0, error, default);

    internal static KeyValueReply Value(ReadOnlySpan<byte> bytes) =>
        new(KeyValueReplyType.Bulk, 0, KeyValueError.None, bytes);

    /// <summary>Parses a reply. False if it is malformed.</summary>
    internal static bool TryRead(ReadOnlySpan<byte> bytes, out KeyValueReply reply)
    {
        reply = bytes switch
        {
            [(byte)KeyValueReplyType.Ok] => Ok,
            [(byte)KeyValueReplyType.Nil] => Nil,
            [(byte)KeyValueReplyType.Integer, .. { Length: sizeof(long) } number] =>
                Number(BinaryPrimitives.ReadInt64LittleEndian(number)),
            [(byte)KeyValueReplyType.Error, byte code] when IsError(code) => Refuse((KeyValueError)code),
            [(byte)KeyValueReplyType.Bulk, .. var value] => Value(value),
            _ => default,
        };
        return reply.Type != default;
    }

    private static bool IsError(byte code) => (KeyValueError)code is > 0 and <= KeyValueError.ReplyTooLarge;

    /// <summary>The RESP text of an error, without the leading dash.</summary>
    internal static ReadOnlySpan<byte> TextOf(KeyValueError error) => error switch
    {
        KeyValueError.BadCommand => "ERR the logged command is not valid for this version"u8,
        KeyValueError.NotAnInteger => "ERR value is not an integer or out of range"u8,
        KeyValueError.Overflow => "ERR increment or decrement would overflow"u8,
        KeyValueError.ValueTooLarge => "ERR string exceeds maximum allowed size"u8,
        KeyValueError.OutOfMemory => "OOM command not allowed when used memory > 'maxmemory'."u8,
        KeyValueError.ReplyTooLarge => "ERR the value grew during EXEC and does not fit the 64 KiB of replies"u8,
        _ => "ERR unknown error"u8,
    };

    /// <summary>Writes the reply.</summary>
    /// <param name="target">At least <see cref="CommandReplyBytesMax"/> bytes, or 1 + the length of a Bulk.</param>
    /// <returns>Bytes written.</returns>
    internal int Write(Span<byte> target)
    {
        target[0] = (byte)Type;
        switch (Type)
        {
            case KeyValueReplyType.Integer:
                BinaryPrimitives.WriteInt64LittleEndian(target[1..], Integer);
                return 1 + sizeof(long);
            case KeyValueReplyType.Error:
                target[1] = (byte)Error;
                return 2;
            case KeyValueReplyType.Bulk:
                Bulk.CopyTo(target[1..]);
                return 1 + Bulk.Length;
            default:
                Invariant.Holds(Type is KeyValueReplyType.Ok or KeyValueReplyType.Nil);
                return 1;
        }
    }
}
