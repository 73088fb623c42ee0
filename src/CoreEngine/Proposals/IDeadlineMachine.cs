using System;
using CoreEngine.IO.Snapshots;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Proposals;

/// <summary>A state machine whose commands must not enter the log after their calls have timed out.</summary>
internal interface IDeadlineMachine
{
    /// <summary>A deadline must be within this many bytes from the start of its command.</summary>
    private const int PrefixBytes = 64;

    /// <summary>Asked on the shard's thread before a command is ordered, so it may use a clock.</summary>
    bool IsOverdue(ReadOnlySpan<byte> command);

    /// <summary>Checks a part of a proposal queue, or a Forward frame.</summary>
    sealed bool HasOverdue(ReadOnlySpan<byte> batch)
    {
        Span<byte> prefix = stackalloc byte[PrefixBytes];
        var reader = new ProposalReader(batch);
        while (reader.TryRead(out Proposal proposal))
        {
            if (proposal.Kind == EntryFlags.Packed
                ? Lz4Block.TryRestorePrefix(proposal.Payload[PackedHead.Bytes..], prefix) && IsOverdue(prefix)
                : proposal.Kind == EntryFlags.None && IsOverdue(proposal.Payload))
            {
                return true;
            }
        }

        return false;
    }
}
