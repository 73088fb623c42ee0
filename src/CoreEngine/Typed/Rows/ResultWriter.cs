using System;
using System.Buffers.Binary;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Typed.Rows;

/// <summary>Writes what the leader appends for a call, as proposals for its core.</summary>
internal static class ResultWriter
{
    /// <summary>The most that one command can change.</summary>
    internal const int ChangeBytesMax = 512 << 20;

    private const int PartBytes = 256 * 1024;

    /// <param name="call">The default for a transaction of the leader's own.</param>
    /// <param name="transaction"><c>bytes(reply) change*</c></param>
    internal static void WriteTransaction(
        ByteBuffer output, in Proposal call, ulong basis, ReadOnlySpan<byte> transaction)
    {
        if (call.Payload.Length + (long)transaction.Length <= Limits.EntryBytesMax)
        {
            Write(output, call, new(ResultKind.Whole, basis), transaction);
            return;
        }

        for (int start = 0; start < transaction.Length; start += PartBytes)
        {
            ReadOnlySpan<byte> part = transaction.Slice(start, int.Min(PartBytes, transaction.Length - start));
            Write(output, default, new(start == 0 ? ResultKind.FirstPart : ResultKind.Part, basis), part);
        }

        Write(output, call, new(ResultKind.Last, basis), []);
    }

    internal static void Write(ByteBuffer output, in Proposal call, ResultHead head, ReadOnlySpan<byte> body)
    {
        int resultBytes = 1 + Varint.SizeOf(head.Basis) + body.Length;
        int length = call.Payload.Length + resultBytes + sizeof(int);
        Span<byte> payload = ProposalReader.WriteExecuted(output.Take(ProposalReader.SizeOf(length)), call, length);
        call.Payload.CopyTo(payload);
        Span<byte> result = payload[call.Payload.Length..];
        result[0] = (byte)head.Kind;
        body.CopyTo(result[(1 + Varint.Write(result[1..], head.Basis))..]);
        BinaryPrimitives.WriteInt32LittleEndian(result[resultBytes..], resultBytes);
    }
}
