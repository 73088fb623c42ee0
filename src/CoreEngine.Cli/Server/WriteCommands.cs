using System;
using System.Buffers.Binary;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Cli.Resp;
using CoreEngine.Model;

namespace CoreEngine.Cli.Server;

/// <summary>Turns a RESP command into a command of the store.</summary>
internal static class WriteCommands
{
    /// <summary>Why a write cannot be proposed: the text of its error; null when it can.</summary>
    internal static string? FindProblem(in ParsedWrite write, RespReader reader)
    {
        int operand = KeyValueCommand.OperandBytes(write.Operation);
        int size = 1 + (operand == 0 ? 0 : KeyValueCommandWriter.SizeOf(operand));
        for (int i = 0; i < write.Parts; i++)
        {
            bool isKey = KeyValueCommand.IsKey(write.Operation, i);
            int length = Part(write, reader, i).Length;
            int limit = isKey ? KeyValueCommand.KeyBytesMax : KeyValueCommand.ValueBytesMax;
            if (length > limit)
            {
                return $"ERR a {(isKey ? "key" : "value")} of {length} bytes is longer than the limit of {limit}";
            }

            size += KeyValueCommandWriter.SizeOf(length);
        }

        return size > Limits.EntryBytesMax
            ? $"ERR a command of {size} bytes is longer than the limit of {Limits.EntryBytesMax}"
            : write.Problem;
    }

    /// <summary>The bytes to reserve for a write, beyond those for one key's bookkeeping.</summary>
    internal static int BytesOf(in ParsedWrite write, RespReader reader) =>
        reader.ArgumentBytes + write.Operation switch
        {
            KeyValueOperation.SetMany or KeyValueOperation.SetManyIfAbsent =>
                write.Parts / 2 * KeyValueStore.ChargeOf(1),
            KeyValueOperation.SetExpiring or KeyValueOperation.Expire => Deadlines.ChargeOf(reader.Argument(1).Length),
            _ => 0,
        };

    /// <summary>Enough bytes for <see cref="Encode"/>.</summary>
    internal static int SizeMax(RespReader reader) =>
        reader.ArgumentBytes + (reader.Count * KeyValueParts.LengthBytesMax) + Expiry.Bytes;

    /// <summary>Encodes a validated write, and returns its length.</summary>
    internal static int Encode(in ParsedWrite write, RespReader reader, Span<byte> target)
    {
        scoped var writer = new KeyValueCommandWriter(target, write.Operation);
        bool fits = true;
        for (int i = 0; i < write.Parts; i++)
        {
            fits &= writer.TryAdd(Part(write, reader, i));
        }

        Span<byte> operand = stackalloc byte[Expiry.Bytes];
        int length = KeyValueCommand.OperandBytes(write.Operation);
        if (length == Expiry.Bytes)
        {
            new Expiry(write.Options, write.Number).Write(operand);
        }
        else
        {
            BinaryPrimitives.WriteInt64LittleEndian(operand, write.Number);
        }

        fits &= length == 0 || writer.TryAdd(operand[..length]);
        Invariant.Holds(fits);
        return writer.Written;
    }

    private static ReadOnlySpan<byte> Part(in ParsedWrite write, RespReader reader, int index) =>
        reader.Argument(index + (write.SkipsSecond && index > 0 ? 2 : 1));
}
