using System.Collections.Generic;
using System.Linq;
using CoreEngine.IO;
using CoreEngine.Model;

namespace CoreEngine.Context;

/// <summary>Names the initial members that a group is waiting for before it can elect its first leader.</summary>
internal static class BootstrapWait
{
    /// <param name="missing">See <see cref="Protocol.CoreProgress.MissingInitialMembers"/>.</param>
    internal static string Describe(GroupContext group, ulong missing) =>
        "bootstrap needs every initial member and is waiting for "
        + string.Join(", ", IdsOf(group, missing).Select(static id => $"replica {id}"))
        + "; each must be running and reachable, and must open this group with the same name and the same members"
        + " (after a restore, all must come from the same backup)";

    /// <summary>The shard's thread: adds the first missing member to a NoLeader refusal.</summary>
    internal static Refusal Annotate(GroupContext group, in Refusal refusal) =>
        refusal.Code == RefusalCode.NoLeader && group.Core.Progress.MissingInitialMembers is var missing and not 0
            ? refusal with { Second = IdsOf(group, missing).FirstOrDefault() }
            : refusal;

    /// <summary>The shard's thread: logs a wait that has become long, and again when the missing set changes.</summary>
    internal static void Log(ShardContext shard, GroupContext group, in ProgressSample before, in ProgressSample now)
    {
        ulong missing = now.Core.MissingInitialMembers;
        long warning = now.LeaderlessSinceNs + ShardContext.Nanoseconds(shard.Options.PeerWarningAfter);
        long due = now.TurnNs >= warning ? warning : now.LeaderlessSinceNs + shard.LeaderlessTimeoutNs;
        if (missing != 0 && now.TurnNs >= due && (before.TurnNs < due || before.Core.MissingInitialMembers != missing))
        {
            LogEvent kind = due == warning ? LogEvent.BootstrapWaiting : LogEvent.BootstrapPending;
            group.Report(kind, Describe(group, missing));
        }

        if (missing != 0 && group.BootstrapConflict is null
            && shard is { WasWiped: true, Roster.HasGroups: false, Options.Layout: null })
        {
            ReportConflict(
                group,
                "a peer knows this replica with an earlier data directory. If its data was lost, run 'coreengine "
                + $"admin replace {shard.Replica} {shard.Replica} ADDRESS' against a member");
        }
    }

    /// <summary>The shard's thread: reports, once, that a peer tries to bootstrap the group differently.</summary>
    internal static void ReportDisagreement(GroupContext group, uint peer) => ReportConflict(
        group,
        $"replica {peer} does not agree with the initial members [{string.Join(", ", InitialMembers(group))}], or has "
        + "another feature level or backup. If the members differ, create the group under a new ID with the same "
        + "GroupOptions.InitialMembers on every replica");

    /// <summary>The shard's thread: reports, once, that the group exists and this replica is not a member.</summary>
    internal static void ReportExclusion(GroupContext group, uint peer) => ReportConflict(
        group,
        $"this replica expected the initial members [{string.Join(", ", InitialMembers(group))}], but the group "
        + $"already exists on replica {peer} without it. It takes part only if a member adds it");

    private static void ReportConflict(GroupContext group, string message)
    {
        if (group.BootstrapConflict is null)
        {
            group.BootstrapConflict = message;
            group.Report(LogEvent.IdentityMismatch, message);
        }
    }

    private static IEnumerable<uint> IdsOf(GroupContext group, ulong missing) =>
        InitialMembers(group).Where((_, index) => ((missing >> index) & 1) != 0);

    private static IReadOnlyList<uint> InitialMembers(GroupContext group) => group.Options.InitialMembers
        ?? group.Shard.Roster?.InitialMembers
        ?? [.. group.EngineOptions.Peers.Select(static peer => peer.Replica).Append(group.Shard.Replica).Order()];
}
