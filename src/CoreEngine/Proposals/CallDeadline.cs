using System;
using CoreEngine.IO.Ring;
using CoreEngine.Protocol;

namespace CoreEngine.Proposals;

/// <summary>Gives the proposals that this thread makes for a remote caller the deadline of that call.</summary>
/// <remarks>It does not flow to continuations, which may outlive the call or serve other callers.</remarks>
internal readonly ref struct CallDeadline
{
    /// <summary>A batch ends at most this part of a proposal's remaining time early.</summary>
    private const int SpreadParts = 8;

    [ThreadStatic]
    private static long _currentNs;

    private readonly long _outerNs;

    /// <param name="deadlineNs">On <see cref="MonotonicClock"/>; 0 for none.</param>
    internal CallDeadline(long deadlineNs) => (_outerNs, _currentNs) = (_currentNs, deadlineNs);

    internal static long CurrentNs => _currentNs;

    internal static bool IsSet => _currentNs != 0;

    public void Dispose() => _currentNs = _outerNs;

    /// <summary>The caller's side, before the enqueue: counts the proposal's time from now, and not from the shard's
    /// next turn, which a pause can delay without bound.</summary>
    internal static void Attach(GroupProposals group, ProposalSource source)
    {
        (long nowNs, long leftNs) = (group.Shard.FreshNow(), group.Shard.ProposalTimeoutNs);
        if (IsSet)
        {
            leftNs = long.Clamp(_currentNs - MonotonicClock.Now(), 0, leftNs);
        }

        source.Details.Call = (source.Correlation, nowNs + leftNs);
        if (!group.HasCallDeadlines)
        {
            group.HasCallDeadlines = true;
        }
    }

    /// <summary>The first proposals of a batch that can share a deadline. If it has passed, it has for all.</summary>
    internal static int Split(GroupProposals group, ReadOnlySpan<byte> batch, long nowNs, out long deadline)
    {
        long queued = group.HeadDeadline;
        (deadline, long latest) = (long.MaxValue, long.MinValue);
        var reader = new ProposalReader(batch);
        while (reader.Left > 0)
        {
            int length = batch.Length - reader.Left;
            long own = long.Min(queued, Next(group, ref reader));
            (long min, long max) = (long.Min(deadline, own), long.Max(latest, own));
            if (max > nowNs && max - min > (max - nowNs) / SpreadParts)
            {
                return length;
            }

            (deadline, latest) = (min, max);
        }

        return batch.Length;
    }

    private static long Next(GroupProposals group, ref ProposalReader reader)
    {
        if (reader.TrySkipFastPath(out _, out _))
        {
            return long.MaxValue;
        }

        bool isRead = reader.TryRead(out Proposal proposal);
        Model.Invariant.Holds(isRead);
        ulong correlation = proposal.Origin.Correlation;
        return group.Slots.Find(correlation)?.Details.Call is { } call && call.Correlation == correlation
            ? call.Deadline
            : long.MaxValue;
    }
}
