using CoreEngine.Context;
using CoreEngine.Model;

namespace CoreEngine.Proposals;

/// <summary>Tracks the undecided proposals of all groups of a shard, and their timeouts.</summary>
internal sealed class ProposalTracker(ShardContext shard)
{
    /// <summary>How often timeouts are checked.</summary>
    internal const long PeriodNs = 100_000_000;

    private readonly LostProposals _lost = new(shard);

    /// <summary>Some proposal can time out or is waiting for a retry.</summary>
    internal bool HasTimeouts => Undecided.Count + Undecided.InLog + Retrying.Count > 0;

    /// <summary>The dequeued, undecided proposals of all groups, except those on the fast path.</summary>
    internal UndecidedProposals Undecided { get; } = new();

    /// <summary>Proposals of all kinds that are in this replica's log and wait for a quorum.</summary>
    internal long InLog => Undecided.InLog + Undecided.TrackedInLog;

    /// <summary>The groups that may have fast-path proposals in the log.</summary>
    internal ProposingGroups Proposing { get; } = new();

    /// <summary>Proposals that wait for another attempt. See <see cref="ProposalOrder"/>.</summary>
    internal UndecidedProposals Retrying { get; } = new();

    /// <summary>Any thread: the proposal slots of all groups.</summary>
    internal ProposalSlotPool SlotPool { get; } = new(shard.Options.CounterStart);

    /// <summary>Any thread: the memory of the groups' queues.</summary>
    internal RingMemory RingMemory { get; } = new();

    /// <summary>Tracks a proposal that has left for the log or the leader.</summary>
    internal void Leave(ProposalSource source, ProposalStage stage, long deadline)
    {
        Invariant.Holds(stage is ProposalStage.InLog or ProposalStage.Forwarded);
        source.Stage = stage;
        AddTrackedInLog(source, stage == ProposalStage.InLog ? 1 : 0);
        source.Details.Deadline = deadline;
        Undecided.Add(source);
        source.Details.SuspectedSince = 0;
    }

    /// <summary>Counts proposals in the log off the fast path. See <see cref="PendingEntries.Undecided"/>.</summary>
    internal void AddTrackedInLog(ProposalSource source, int change)
    {
        source.Owner!.Group.TrackedInLog += change;
        Undecided.TrackedInLog += change;
    }

    /// <summary>Completes timed-out proposals as Unknown, and retries the lost ones of sessions.</summary>
    internal void Expire()
    {
        Proposing.Expire(shard.Now);
        _lost.Expire(Undecided);
        while (Undecided.First is { } source && source.Details.Deadline <= shard.Now)
        {
            End(source);
        }

        while (Retrying.First is { } source && source.Details.Deadline <= shard.Now)
        {
            End(source);
        }

        SlotPool.ReclaimAged(shard.Now);
    }

    /// <summary>Completes all of a group's dequeued, undecided proposals as Unknown.</summary>
    internal void EndAll(GroupProposals group)
    {
        ProposingGroups.End(group, long.MaxValue);
        EndAll(group, Undecided.First);
        EndAll(group, Retrying.First);
    }

    private static void EndAll(GroupProposals group, ProposalSource? next)
    {
        while (next is not null)
        {
            ProposalSource source = next;
            next = source.Details.Later;
            if (source.Owner == group.Slots)
            {
                End(source);
            }
        }
    }

    private static void End(ProposalSource source) =>
        source.Owner!.Group.Decide(source.Correlation, Receipts.Unknown(), default);
}
