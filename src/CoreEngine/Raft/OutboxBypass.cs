using System;
using System.Buffers.Binary;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Raft;

/// <summary>Appends a dispatcher's commands ahead of the queued calls, so that slow commands do not keep an outbox
/// from draining.</summary>
/// <remarks>They touch no row, so they may fall between any two entries of the executor. Shard's thread only.</remarks>
internal sealed class OutboxBypass(GroupRuntime group, IRaftCore core, IRowEffects effects)
{
    private readonly ByteBuffer _entry = new();

    /// <summary>Queues the calls that it does not append.</summary>
    internal void Add(CallQueue queue, in FrameHeader header, ReadOnlySpan<byte> calls, long deadline)
    {
        int start = 0;
        for (int at = 0, size; at < calls.Length; at += size)
        {
            size = ProposalReader.SizeOf(BinaryPrimitives.ReadInt32LittleEndian(calls[at..]));
            if (TryAppend(calls.Slice(at, size)))
            {
                if (start < at)
                {
                    queue.Add(header, calls[start..at], deadline);
                }

                start = at + size;
            }
        }

        if (start < calls.Length)
        {
            queue.Add(header, calls[start..], deadline);
        }
    }

    private bool TryAppend(ReadOnlySpan<byte> proposal)
    {
        if (!new ProposalReader(proposal).TryRead(out Proposal call) || call.Kind != EntryFlags.None
            || !effects.Owns(call.Payload))
        {
            return false;
        }

        _entry.Clear();
        ResultWriter.Write(_entry, call, new(ResultKind.Outbox, 0), []);
        return core.Propose(new(_entry.Written) { AllowsResults = true }, group.Outputs).Accepted > 0;
    }
}
