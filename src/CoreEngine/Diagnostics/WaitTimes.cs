using System;
using System.Linq;
using CoreEngine.Loop;

namespace CoreEngine.Diagnostics;

/// <summary>Finds since when a shard's oldest calls have waited, in monotonic nanoseconds; long.MaxValue for none.
/// </summary>
/// <remarks>It runs on the collector's thread and takes no lock, so it works while the shard is blocked. A call that
/// ends meanwhile may or may not count.</remarks>
internal sealed class WaitTimes(EngineLoop loop)
{
    private const long None = long.MaxValue;

    private readonly long _openedNs = loop.Shard.FreshNow();

    /// <summary>A shard in application code cannot note when calls arrive, so they count from when it entered.
    /// </summary>
    private long BlockedSinceNs =>
        (loop.Shard.Calls.Inline?.InlineSince ?? loop.Shard.Completions.InlineSince) is not 0 and var ns ? ns : None;

    internal double SecondsSince(long sinceNs) => long.Max(0, loop.Shard.FreshNow() - sinceNs) / 1e9;

    internal long Queued(GroupRuntime[] groups) => Oldest(groups, group =>
        group.Queue.Bytes <= 0 ? None : group.Proposals.QueuedSinceNs is not 0 and var ns ? ns : BlockedSinceNs);

    internal long Undecided(GroupRuntime[] groups) => long.Min(
        long.Min(loop.Proposals.Undecided.FindOldestNs(), loop.Proposals.Retrying.FindOldestNs()),
        Oldest(groups, group => long.Min(
            group.View.ReadAll().Notes.ProposalSinceNs,
            (group.Pending.FindFirstDeadline() - loop.Shard.ProposalTimeoutNs) ?? None)));

    internal long Read(GroupRuntime[] groups) => Oldest(groups, group => long.Min(
        group.View.ReadAll().Notes.ReadSinceNs,
        group.Reads.Inbox.HasQueued || group.Reads.IsWaiting || group.Applier.HasQueries ? BlockedSinceNs : None));

    internal long Trim() => long.Max(_openedNs, loop.Shard.Log.DroppedNs);

    private static long Oldest(GroupRuntime[] groups, Func<GroupRuntime, long> sinceNs) =>
        groups.Where(static group => group.Fault is null).Select(sinceNs).DefaultIfEmpty(None).Min();
}
