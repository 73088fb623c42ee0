using System.Linq;
using CoreEngine.IO;
using CoreEngine.Model;

namespace CoreEngine.Context;

/// <summary>Names the initial members that a group is waiting for before it can elect its first leader.</summary>
internal static class BootstrapWait
{
    /// <param name="missing">See <see cref="Protocol.CoreProgress.MissingInitialMembers"/>.</param>
    internal static string Describe(EngineOptions options, ulong missing) =>
        "bootstrap needs every initial member and is waiting for "
        + string.Join(", ", IdsOf(options, missing).Select(static id => $"replica {id}"))
        + "; each must be running and reachable, and must open this group with the same name and the same members"
        + " (after a restore, all must come from the same backup)";

    /// <summary>The shard's thread: adds the first missing member to a NoLeader refusal.</summary>
    internal static Refusal Annotate(GroupContext group, in Refusal refusal) =>
        refusal.Code == RefusalCode.NoLeader && group.Core.Progress.MissingInitialMembers is var missing and not 0
            ? refusal with { Second = IdsOf(group.EngineOptions, missing).FirstOrDefault() }
            : refusal;

    /// <summary>The shard's thread: logs a wait that has become long, and again when the missing set changes.</summary>
    internal static void Log(ShardContext shard, GroupContext group, in ProgressSample before, in ProgressSample now)
    {
        ulong missing = now.Core.MissingInitialMembers;
        long due = now.LeaderlessSinceNs + shard.LeaderlessPatienceNs;
        if (missing != 0 && now.TurnNs >= due && (before.TurnNs < due || before.Core.MissingInitialMembers != missing))
        {
            group.Report(LogEvent.BootstrapWaiting, Describe(shard.Options, missing));
        }
    }

    private static uint[] IdsOf(EngineOptions options, ulong missing) =>
    [
        .. options.Peers.Select(static peer => peer.Replica).Append(options.Replica).Order()
            .Where((_, index) => ((missing >> index) & 1) != 0),
    ];
}
