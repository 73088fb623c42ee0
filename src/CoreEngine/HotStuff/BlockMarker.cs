using System;
using CoreEngine.Model;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.HotStuff;

/// <summary>The hidden log entry after a committed block's commands. Together they restore the signed block.</summary>
/// <remarks>
/// <c>varint signers | bytes ledgerState | bytes proof | bytes head</c>, then for each batch <c>bytes header | varint
/// commandBytes</c>. Replicas may hold different signatures for one block.
/// </remarks>
internal readonly ref struct BlockMarker
{
    /// <summary>The bitmap of the members that signed <see cref="Proof"/>.</summary>
    internal ulong Signers { get; private init; }

    internal ReadOnlySpan<byte> State { get; private init; }

    internal ReadOnlySpan<byte> Proof { get; private init; }

    private ReadOnlySpan<byte> Head { get; init; }

    private ReadOnlySpan<byte> Batches { get; init; }

    internal static void Write(ByteBuffer target, in CommittedBlock block, ReadOnlySpan<byte> state)
    {
        target.Varint(block.Signers);
        target.Bytes(state);
        target.Bytes(block.Proof);
        target.Bytes(block.Encoded[..block.HeadBytes]);
        foreach (BatchRange range in block.Batches)
        {
            ReadOnlySpan<byte> body = block.Encoded.Slice(range.Offset, range.Length);
            bool isValid = CommandBatch.TryOpen(body, out CommandBatch batch);
            Invariant.Holds(isValid);
            target.Bytes(body[..^batch.Commands.Length]);
            target.Varint((ulong)batch.Commands.Length);
        }
    }

    /// <param name="record">A whole log record.</param>
    internal static bool TryRead(ReadOnlySpan<byte> record, out BlockMarker marker)
    {
        marker = default;
        if (!EntryCodec.TryRead(RecordHeader.Read(record), record, out Entry entry) || entry.Flags != EntryFlags.NoOp)
        {
            return false;
        }

        var reader = new ByteReader(entry.Payload);
        if (!reader.TryVarint(out ulong signers) || !reader.TryBytes(record.Length, out ReadOnlySpan<byte> state)
            || !reader.TryBytes(record.Length, out ReadOnlySpan<byte> proof)
            || !reader.TryBytes(record.Length, out ReadOnlySpan<byte> head))
        {
            return false;
        }

        marker = new() { Signers = signers, State = state, Proof = proof, Head = head, Batches = reader.Rest };
        return true;
    }

    /// <summary>Converts a command's log record back to its form in a batch.</summary>
    /// <returns>False if the record is malformed or the commands exceed a block.</returns>
    internal static bool TryAddCommand(ByteBuffer commands, in RecordHeader header, ReadOnlySpan<byte> record)
    {
        int start = EntryCodec.BodyMin(header);
        if (header.BodyLength < start || commands.Length + header.BodyLength - start > Block.MaxBytes)
        {
            return false;
        }

        ReadOnlySpan<byte> payload = record.Slice(RecordHeader.Bytes, header.BodyLength)[start..];
        CommandBatch.WriteCommand(commands, (EntryFlags)header.Flags & EntryFlags.Key, payload);
        return true;
    }

    /// <summary>Restores the encoded block, which still has to be verified against <see cref="Proof"/>.</summary>
    internal bool TryRebuild(ReadOnlySpan<byte> commands, ByteBuffer block)
    {
        block.Clear();
        block.Raw(Head);
        var reader = new ByteReader(Batches);
        while (!reader.IsAtEnd)
        {
            if (!reader.TryBytes(Batches.Length, out ReadOnlySpan<byte> header)
                || !reader.TryVarint(out ulong length) || length > (ulong)commands.Length)
            {
                return false;
            }

            block.Raw(header);
            block.Raw(commands[..(int)length]);
            commands = commands[(int)length..];
        }

        return commands.IsEmpty;
    }
}
