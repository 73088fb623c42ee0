using System;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Protocol;

namespace CoreEngine.Proposals;

/// <summary>Binds the commands that a leader's job sends to its own group to the job's term.</summary>
/// <remarks>Such a command leaves the queue only while this replica leads in that term. It is therefore never
/// forwarded, and its entry precedes those of every later leader.</remarks>
internal sealed class JobFence(ShardContext shard, uint id, ulong term)
{
    private static readonly AsyncLocal<JobFence?> Flow = new();

    /// <summary>A process without jobs does not pay for the lookup.</summary>
    private static volatile bool _isUsed;

    /// <summary>It flows into all that the job awaits or starts.</summary>
    internal static JobFence? Current
    {
        get => _isUsed ? Flow.Value : null;
        set
        {
            if (value != Current)
            {
                (_isUsed, Flow.Value) = (true, value);
            }
        }
    }

    /// <summary>The shard's side: the first proposals of a batch that may all leave, or must all be refused.</summary>
    /// <param name="refusal">Default if they may leave.</param>
    internal static int Split(GroupProposals group, ReadOnlySpan<byte> batch, out Refusal refusal)
    {
        CoreStatus status = group.Context.Core.Status;
        ulong leading = status.Role == Role.Leader ? status.Term : 0;
        var reader = new ProposalReader(batch);
        bool isOver = IsOver(group, ref reader, leading);
        int left = reader.Left;
        while (left > 0 && IsOver(group, ref reader, leading) == isOver)
        {
            left = reader.Left;
        }

        refusal = isOver ? new(RefusalCode.NotLeader, status.Leader, 1) : default;
        return batch.Length - left;
    }

    /// <summary>The caller's side, before the enqueue.</summary>
    /// <returns>False for a proposal to another group.</returns>
    internal bool TryAttach(GroupProposals group, ulong correlation)
    {
        if (group.Shard != shard || group.Context.Id != id)
        {
            return false;
        }

        group.Slots.SourceOf(correlation).Details.Job = (correlation, term);
        return group.HasJobs = true;
    }

    /// <summary>Reads the next proposal.</summary>
    private static bool IsOver(GroupProposals group, ref ProposalReader reader, ulong leading)
    {
        if (reader.TrySkipFastPath(out _, out _))
        {
            return false;
        }

        bool isRead = reader.TryRead(out Proposal proposal);
        Invariant.Holds(isRead);
        ulong correlation = proposal.Origin.Correlation;
        return group.Slots.Find(correlation)?.Details.Job is { } job && job.Correlation == correlation
            && job.Term != leading;
    }
}
