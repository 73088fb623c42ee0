using System;
using System.Buffers;
using System.Collections.Generic;
using System.Text;
using CoreEngine.Apply;
using CoreEngine.Model;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed;

/// <summary>A typed reply is a <see cref="CommandStatus"/> byte, then the value or an error in UTF-8.</summary>
/// <remarks>A rejection's text may be followed by the names of its exception's types, each after a separator. Sessions
/// cache replies in replicated state, so an error that each replica writes must not quote the runtime's messages.
/// </remarks>
internal static class ReplyCodec
{
    private const int ErrorCharsMax = 4096;

    internal static void WriteStatus(ArrayBufferWriter<byte> buffer, CommandStatus status)
    {
        buffer.ResetWrittenCount();
        buffer.GetSpan(1)[0] = (byte)status;
        buffer.Advance(1);
    }

    internal static ReadOnlySpan<byte> WriteError(ArrayBufferWriter<byte> buffer, CommandStatus status, string error)
    {
        WriteStatus(buffer, status);
        _ = Encoding.UTF8.GetBytes(error.AsSpan(0, int.Min(error.Length, ErrorCharsMax)), buffer);
        return buffer.WrittenSpan;
    }

    /// <summary>Writes a rejection with its type, which 0.6.0 cannot read. It does not throw.</summary>
    internal static ReadOnlySpan<byte> WriteFailure(ArrayBufferWriter<byte> buffer, Exception error)
    {
        var rejection = Rejection.Of(error);
        _ = WriteError(buffer, CommandStatus.Rejected, rejection.Message);
        foreach (string type in rejection.IsPlain ? [] : rejection.Types)
        {
            buffer.Write([ReplyBuffer.TypeSeparator]);
            _ = Encoding.UTF8.GetBytes(type, buffer);
        }

        return buffer.WrittenSpan;
    }

    internal static CommandResult<T> Read<T>(in Receipt receipt, ReadOnlySpan<byte> bytes, ISerializer<T> serializer) =>
        receipt.Outcome == Outcome.Committed && bytes is [(byte)CommandStatus.Applied, ..]
            ? ReadApplied(receipt, bytes[1..], serializer)
            : ReadFailure(receipt, bytes, serializer);

    /// <param name="value">The reply without its status.</param>
    internal static CommandResult<T> ReadApplied<T>(
        in Receipt receipt, ReadOnlySpan<byte> value, ISerializer<T> serializer)
    {
        try
        {
            return new(receipt, CommandStatus.Applied, serializer.Deserialize(value));
        }
        catch (Exception error)
        {
            // The application's serializer may throw anything; the caller gets the error.
            string text = "The command was applied, but its reply cannot be decoded: " + error.Message;
            return new(receipt, CommandStatus.ReplyLost, error: text);
        }
    }

    private static CommandResult<T> ReadFailure<T>(
        in Receipt receipt, ReadOnlySpan<byte> bytes, ISerializer<T> serializer)
    {
        if (receipt.Outcome != Outcome.Committed)
        {
            return new(receipt, receipt.Outcome == Outcome.Refused ? CommandStatus.Refused : CommandStatus.Unknown);
        }

        if (bytes is [(byte)CommandStatus.Rejected, ..])
        {
            return new(receipt, ReadRejection(bytes[1..], (serializer as CodecFormat<T>)?.Rejections ?? []));
        }

        if (bytes is [(byte)CommandStatus.ReplyLost, ..])
        {
            return new(receipt, CommandStatus.ReplyLost, error: Encoding.UTF8.GetString(bytes[1..]));
        }

        string text = receipt.IsReplyTooLarge
            ? $"The command was applied, but its reply exceeds {Limits.ReplyBytesMax - 1} bytes. Use a query."
            : "The command was processed earlier, and its reply is no longer cached. Use a query.";
        return new(receipt, CommandStatus.ReplyLost, error: text);
    }

    private static Rejection ReadRejection(ReadOnlySpan<byte> bytes, DeclaredRejection[] declared)
    {
        List<string> parts = [];
        foreach (Range part in bytes.Split(ReplyBuffer.TypeSeparator))
        {
            parts.Add(Encoding.UTF8.GetString(bytes[part]));
        }

        return new(parts[0], [.. parts[1..]], declared);
    }
}
