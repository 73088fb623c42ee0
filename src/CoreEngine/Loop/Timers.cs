namespace CoreEngine.Loop;

/// <summary>
/// What is looked at rarely: proposals that were not decided in time, which are an exception, and replicas that have
/// left.
/// </summary>
internal static class Timers
{
    internal const long PeriodNs = 100_000_000;

    /// <summary>Ends as Unknown, in all groups, what has waited for too long; queues again what belongs to a
    /// session.</summary>
    internal static void Expire(EngineLoop loop)
    {
        loop.Proposing.Expire(loop);
        loop.LostProposals.Expire();
        while (loop.Undecided.First is { } source && source.Note.Deadline <= loop.Now)
        {
            End(loop, source);
        }

        while (loop.Retrying.First is { } source && source.Note.Deadline <= loop.Now)
        {
            SessionRetry.TryAgain(loop, source);
        }

        loop.Places.ReclaimAged(loop.Now);
        loop.Reaching.Turn();
    }

    /// <summary>Everything of a group that left its queue and is not decided ends as Unknown, now.</summary>
    internal static void EndAll(EngineLoop loop, GroupRuntime group)
    {
        ProposingGroups.End(loop, group, long.MaxValue);
        EndAll(loop, group, loop.Undecided.First);
        EndAll(loop, group, loop.Retrying.First);
    }

    private static void EndAll(EngineLoop loop, GroupRuntime group, ProposalSource? next)
    {
        while (next is not null)
        {
            ProposalSource source = next;
            next = source.Note.Later;
            if (source.Owner == group.Slots)
            {
                End(loop, source);
            }
        }
    }

    private static void End(EngineLoop loop, ProposalSource source) =>
        loop.Decide(source.Owner!.Group, source.Correlation, Receipts.Unknown(), default);
}
