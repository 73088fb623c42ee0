using System.Linq;
using CoreEngine.IO;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Context;

/// <summary>Names the cause when a group has a leader and work, but commits nothing.</summary>
internal static class CommitWait
{
    /// <summary>How long that may last before it is reported.</summary>
    /// <remarks>A new leader waits out its predecessor's lease, and a HotStuff commit takes several rounds.</remarks>
    internal static long TimeoutNs(GroupContext group) =>
        (group.Options.Protocol.Rounds * group.Shard.CommitStallNs)
        + (group.Options.Lease is { } lease ? ShardContext.Nanoseconds(lease.Duration) : 0);

    /// <summary>Any thread.</summary>
    internal static string Describe(GroupContext group, in CoreStatus status, in CoreProgress core)
    {
        if (group.Options.Protocol.StallAdvice is { } advice)
        {
            return advice;
        }

        if (status.Role != Role.Leader)
        {
            return $"proposals were forwarded to leader {status.Leader}, but no commit arrives; check its status and "
                + "load, this replica's disk, the bulk connections and the path's MTU";
        }

        string?[] causes =
        [
            core.Unreached == 0 ? null : $"no entries reach {Name(core.Unreached, group.Configuration)}; check the "
                + "bulk connections and the path's MTU",
            core.StalledDisks == 0 ? null
                : $"the disk is stalled or full on {Name(core.StalledDisks, group.Configuration)}",
        ];
        return "nothing commits: " + string.Join(
            "; ", causes.OfType<string>().DefaultIfEmpty("entries are on their way, but the links or disks are slow"));
    }

    /// <summary>The shard's thread: logs a wait once, when it has become long.</summary>
    internal static void Log(GroupContext group, in CoreStatus status, in ProgressSample before, in ProgressSample now)
    {
        long due = now.CommitWaitsSinceNs == 0 ? long.MaxValue : now.CommitWaitsSinceNs + TimeoutNs(group);
        if (now.TurnNs >= due && before.TurnNs < due)
        {
            group.Report(LogEvent.CommitStalled, Describe(group, status, now.Core));
        }
    }

    /// <summary>Lists the replicas of a mask of member indexes.</summary>
    internal static string Name(ulong members, Configuration configuration) => string.Join(
        ", ",
        configuration.Members.ToArray().Where((_, index) => ((members >> index) & 1) != 0)
            .Select(static member => $"replica {member.Replica}"));
}
