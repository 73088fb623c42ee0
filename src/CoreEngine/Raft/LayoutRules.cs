using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Raft;

/// <summary>Decides what a configuration survives, and which voter may leave its in-sync set.</summary>
/// <remarks>Pure. An area is a zone or a region. Masks are by member index.</remarks>
internal static class LayoutRules
{
    /// <returns>The new row of an overdue voter, or null. The core promotes it once it has caught up.</returns>
    internal static ConfigurationMember? FindDemotion(Configuration now, ulong overdue, ulong inSync, int votersMin)
    {
        int voters = 0;
        foreach (ConfigurationMember member in now.Members)
        {
            voters += member.Kind == MemberKind.Voter ? 1 : 0;
        }

        // Fixed quorum sizes would not shrink, and a promotion restores neither a weight nor a witness.
        bool mayShrink = voters > votersMin && now is { ElectionSize: 0, CommitSize: 0 };
        for (int i = 0; mayShrink && i < now.Members.Length; i++)
        {
            if (((overdue >> i) & 1) != 0 && now.Members[i] is { Kind: MemberKind.Voter, Weight: 1 } voter)
            {
                ConfigurationMember learner = voter with { Kind = MemberKind.Learner, Weight = 0, IsPromoted = true };
                Configuration next = With(now, learner);
                if (Works(now, next, inSync) && KeepsZoneRules(now, next))
                {
                    return learner;
                }
            }
        }

        return null;
    }

    /// <summary>Whether a change is valid, and these members can elect a leader and commit after it.</summary>
    internal static bool Works(Configuration now, Configuration next, ulong running) =>
        ConfigurationCheck.ValidateChange(now, next).Code == RefusalCode.None
        && new QuorumSystem(next) is var quorums && quorums.IsQuorum(running) && quorums.IsElectionQuorum(running);

    internal static bool Survives(Configuration members, string area, HashSet<uint> running) =>
        QuorumSystem.HasQuorum(members, row => running.Contains(row.Replica) && IsOutside(row, area));

    /// <summary>A member that has not stored its zone yet may be in any.</summary>
    internal static bool IsOutside(ConfigurationMember row, string area) =>
        row.Zone is not null && !LeaderRank.IsIn(row.Zone, area);

    internal static IEnumerable<string> AreasOf(IEnumerable<ConfigurationMember> rows) => rows
        .Select(static row => row.Zone).OfType<string>()
        .SelectMany(static zone => new[] { LeaderRank.RegionOf(zone).ToString(), zone }).Distinct();

    internal static Configuration With(Configuration now, ConfigurationMember changed) => Plan(
        now, now.Members.ToArray().Select(row => row.Replica == changed.Replica ? changed : row), now.GridFailures);

    internal static Configuration WithGrid(Configuration now, int? failures) =>
        Plan(now, now.Members.ToArray(), failures == MembershipChange.NoGrid ? null : failures);

    /// <summary>A grid keeps all its zones, and no area becomes able to commit alone: its loss would lose data.
    /// </summary>
    private static bool KeepsZoneRules(Configuration now, Configuration next) =>
        AreasOf(now.Members.ToArray().Where(static row => row.IsVoter)).All(area =>
        {
            (QuorumSystem before, QuorumSystem after) = (new(now), new(next));
            ulong inside = MaskOf(now, area);
            return (before.IsQuorum(inside) || !after.IsQuorum(inside))
                && (now.GridFailures is null || (after.Voters & inside) != 0);
        });

    private static ulong MaskOf(Configuration members, string area) => members.Members.ToArray()
        .Select((row, at) => LeaderRank.IsIn(row.Zone, area) ? 1UL << at : 0).Aggregate(static (all, bit) => all | bit);

    private static Configuration Plan(Configuration now, IEnumerable<ConfigurationMember> rows, int? gridFailures) =>
        new(now.Epoch, [.. rows])
        {
            Level = FeatureLevels.Zones,
            ElectionSize = now.ElectionSize,
            CommitSize = now.CommitSize,
            GridFailures = gridFailures,
        };
}
