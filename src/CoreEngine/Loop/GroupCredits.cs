using CoreEngine.Context;

namespace CoreEngine.Loop;

/// <summary>Limits each group's share of the shard, so that a busy group does not raise the others' latency.</summary>
/// <remarks>
/// While several groups are awake, each has a bounded share of a turn, of each link, of the log's writes and of the
/// entry cache. The rest of its work waits for a later turn.
/// </remarks>
internal static class GroupCredits
{
    /// <summary>
    /// Bytes of proposals that a group may dequeue per turn: one batch. With four, all outstanding proposals moved
    /// together, and processor and disk alternated instead of overlapping.
    /// </summary>
    internal const int TurnBytesMax = Ingress.ProposalBatchBytesMax;

    /// <summary>Bytes of entries that all groups may have in flight to one peer: half its send queue.</summary>
    internal const long LinkBytes = 4L * 1024 * 1024;

    /// <summary>The bounds of one group's part of that on a short path, if several groups are led here.</summary>
    internal const long GroupLinkBytesMax = 512 * 1024;
    internal const long GroupLinkBytesMin = 64 * 1024;

    /// <summary>The limit of log writes in flight while several groups are awake.</summary>
    internal const int WritesShared = 2;

    /// <summary>
    /// Bytes of recent entries cached for all groups. Each awake group gets at least 1 MiB regardless, so that the
    /// largest entry fits.
    /// </summary>
    internal const long SuffixBytes = 256L * 1024 * 1024;

    /// <summary>The part of the cache that keeps entries that are already applied and replicated.</summary>
    internal const long KeptBytes = 64 * 1024;

    /// <summary>Sets a group's limits at the start of its turn.</summary>
    internal static void Assign(EngineLoop loop, GroupRuntime group)
    {
        GroupSchedule schedule = loop.Schedule;
        int led = schedule.LedAwake - (group.Schedule.IsLedAwake ? 1 : 0);
        group.Core.ReportCredit(led == 0 ? int.MaxValue : LinkShare(led + 1));
        group.Suffix.Limit(SuffixBytes / int.Max(1, schedule.Awake));
        long keptBytes = KeptBytes / int.Max(1, schedule.Awake);
        foreach (IGroupStage stage in group.Stages.All)
        {
            keptBytes += stage.KeptBytes;
        }

        group.Suffix.Keep(keptBytes);
    }

    private static int LinkShare(int groups) =>
        (int)long.Clamp(LinkBytes / groups, GroupLinkBytesMin, GroupLinkBytesMax);
}
