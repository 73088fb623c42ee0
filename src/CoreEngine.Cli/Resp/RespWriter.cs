using System;
using System.Buffers;
using System.Buffers.Text;
using CoreEngine.Model;

namespace CoreEngine.Cli.Resp;

/// <summary>Writes RESP replies to a buffer of the caller, who flushes it. Allocates nothing of its own.</summary>
internal readonly struct RespWriter(IBufferWriter<byte> output)
{
    /// <summary>Bytes of a type, a 64-bit number and a line end.</summary>
    private const int NumberLineBytesMax = 1 + 20 + 2;

    /// <summary>The most that is asked of the buffer at once for encoded replies. Each part costs a send.</summary>
    private const int PartBytesMax = 64 * 1024;

    internal bool IsResp3 { get; init; }

    /// <summary>A writer of the same protocol version for another buffer.</summary>
    internal RespWriter To(IBufferWriter<byte> other) => new(other) { IsResp3 = IsResp3 };

    /// <summary>Writes the error, or OK if it is empty.</summary>
    internal void Status(ReadOnlySpan<byte> error) =>
        Line(error.IsEmpty ? (byte)'+' : (byte)'-', error.IsEmpty ? "OK"u8 : error);

    /// <summary>Writes replies that another writer has encoded.</summary>
    internal void Encoded(ReadOnlySpan<byte> replies)
    {
        while (!replies.IsEmpty)
        {
            int length = int.Min(replies.Length, PartBytesMax);
            replies[..length].CopyTo(output.GetSpan(length));
            output.Advance(length);
            replies = replies[length..];
        }
    }

    /// <summary>Writes <c>+text</c>. Control characters become spaces.</summary>
    internal void SimpleString(ReadOnlySpan<byte> text) => Line((byte)'+', text);

    /// <summary>
    /// Writes <c>-text</c>; the first word is the error's code. Control characters become spaces.
    /// </summary>
    internal void Error(ReadOnlySpan<byte> text) => Line((byte)'-', text);

    /// <summary>Writes <c>:number</c>.</summary>
    internal void Integer(long number) => NumberLine((byte)':', number);

    /// <summary>Writes the head of an array; its elements follow, each by its own call.</summary>
    internal void Array(int count) => NumberLine((byte)'*', count);

    /// <summary>Writes the head of a map, which in RESP2 is an array. Keys and values follow alternately.</summary>
    internal void Map(int pairs) => NumberLine(IsResp3 ? (byte)'%' : (byte)'*', IsResp3 ? pairs : 2 * pairs);

    /// <summary>Writes the head of a set, which in RESP2 is an array.</summary>
    internal void Set(int count) => NumberLine(IsResp3 ? (byte)'~' : (byte)'*', count);

    internal void Null() => output.Write(IsResp3 ? "_\r\n"u8 : "$-1\r\n"u8);

    /// <summary>Writes a bulk string: any bytes.</summary>
    internal void Bulk(ReadOnlySpan<byte> bytes)
    {
        Span<byte> target = output.GetSpan(NumberLineBytesMax);
        int start = WriteNumberLine(target, (byte)'$', bytes.Length);
        if (target.Length - start - 2 >= bytes.Length)
        {
            bytes.CopyTo(target[start..]);
            "\r\n"u8.CopyTo(target[(start + bytes.Length)..]);
            output.Advance(start + bytes.Length + 2);
            return;
        }

        output.Advance(start);
        output.Write(bytes);
        output.Write("\r\n"u8);
    }

    private void Line(byte type, ReadOnlySpan<byte> text)
    {
        Span<byte> target = output.GetSpan(text.Length + 3);
        target[0] = type;
        Span<byte> body = target.Slice(1, text.Length);
        text.CopyTo(body);
        int at = body.IndexOfAnyInRange((byte)0, (byte)0x1F);
        while (at >= 0)
        {
            body[at] = (byte)' ';
            at = body.IndexOfAnyInRange((byte)0, (byte)0x1F);
        }

        "\r\n"u8.CopyTo(target[(1 + text.Length)..]);
        output.Advance(text.Length + 3);
    }

    private void NumberLine(byte type, long number) =>
        output.Advance(WriteNumberLine(output.GetSpan(NumberLineBytesMax), type, number));

    private static int WriteNumberLine(Span<byte> target, byte type, long number)
    {
        target[0] = type;
        bool isWritten = Utf8Formatter.TryFormat(number, target[1..], out int digits);
        Invariant.Holds(isWritten);
        "\r\n"u8.CopyTo(target[(1 + digits)..]);
        return digits + 3;
    }
}
