using System;
using System.Collections.Generic;
using System.Numerics;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Protocol.Raft;

/// <summary>Decides which voters may be demoted, and which learners promoted, without weakening the layout.</summary>
/// <remarks>The layout is the configuration in which all of those learners vote. An area is a zone or a region, and
/// masks are by member index. Allocates.</remarks>
internal static class InSyncRules
{
    /// <returns>The new rows of some overdue voters. The core promotes them once they keep up.</returns>
    internal static ConfigurationMember[] FindDemotion(Configuration now, ulong overdue, ulong inSync, int votersMin)
    {
        if (overdue == 0)
        {
            return [];
        }

        foreach (ulong some in Choices(overdue & DemotableOf(now)))
        {
            if (MayDemote(now, some, inSync, votersMin))
            {
                return RowsOf(now, some);
            }
        }

        return [];
    }

    internal static bool MayDemote(Configuration now, ulong some, ulong inSync, int votersMin)
    {
        ulong voters = QuorumSystem.MaskOf(now, static row => row.Kind == MemberKind.Voter);
        return BitOperations.PopCount(voters & ~some) >= votersMin && Works(now, Switch(now, some), inSync)
            && KeepsLayout(now, some);
    }

    internal static bool MayPromote(Configuration now, ulong some) => KeepsLayout(now, some);

    /// <returns>The new rows of some ready learners. If all learners are ready, there are always some.</returns>
    internal static ConfigurationMember[] FindPromotion(Configuration now, ulong ready)
    {
        foreach (ulong some in Choices(ready))
        {
            if (MayPromote(now, some))
            {
                return RowsOf(now, some);
            }
        }

        return [];
    }

    /// <summary>Adding or removing members while others are demoted can make an area vital that the layout can lose.
    /// </summary>
    /// <returns>The new rows of some of the candidates, whose demotion ends that.</returns>
    internal static ConfigurationMember[] FindBalance(Configuration now, ulong candidates, ulong inSync, int votersMin)
    {
        if (!now.HasZones || LearnersOf(now) == 0 || KeepsLayout(now, 0, LearnersOf(now)))
        {
            return [];
        }

        foreach (ulong some in Choices(candidates & DemotableOf(now)))
        {
            if (MayDemote(now, some, inSync, votersMin) && KeepsLayout(now, some, LearnersOf(now)))
            {
                return RowsOf(now, some);
            }
        }

        return [];
    }

    /// <summary>Whether a change is valid, and these members can elect a leader and commit after it.</summary>
    internal static bool Works(Configuration now, Configuration next, ulong running) =>
        ConfigurationCheck.ValidateChange(now, next).Code == RefusalCode.None && Serves(new(next), running);

    internal static Configuration Plan(Configuration now, ConfigurationMember[] rows, int? gridFailures) =>
        new(now.Epoch, rows)
        {
            Level = FeatureLevels.Zones,
            ElectionSize = now.ElectionSize,
            CommitSize = now.CommitSize,
            GridFailures = gridFailures,
        };

    /// <summary>Each member, each pair, and all. From 2 + 2 + 1 to 1 + 1 + 1, for example, two must go together.
    /// </summary>
    private static List<ulong> Choices(ulong members)
    {
        List<ulong> choices = [];
        for (ulong rest = members; rest != 0; rest &= rest - 1)
        {
            choices.Add(Lowest(rest));
        }

        for (ulong rest = members; rest != 0; rest &= rest - 1)
        {
            for (ulong later = rest & (rest - 1); later != 0; later &= later - 1)
            {
                choices.Add(Lowest(rest) | Lowest(later));
            }
        }

        if (BitOperations.PopCount(members) > 2)
        {
            choices.Add(members);
        }

        return choices;

        static ulong Lowest(ulong mask) => 1UL << BitOperations.TrailingZeroCount(mask);
    }

    /// <summary>Fixed quorum sizes would not shrink, and a promotion restores neither a weight nor a witness.</summary>
    private static ulong DemotableOf(Configuration now) => now is { ElectionSize: 0, CommitSize: 0 }
        ? QuorumSystem.MaskOf(now, static row => row is { Kind: MemberKind.Voter, Weight: 1 })
        : 0;

    private static ulong LearnersOf(Configuration now) => now.GridFailures is null
        ? QuorumSystem.MaskOf(now, static row => row.IsPromoted)
        : QuorumSystem.MaskOf(now, static row => row is { IsPromoted: true, Zone: not null });

    /// <param name="baseline">Switched in the configuration that the result is compared with.</param>
    private static bool KeepsLayout(Configuration now, ulong switched, ulong baseline = 0)
    {
        QuorumSystem layout = new(Switch(now, LearnersOf(now)));
        (QuorumSystem before, QuorumSystem after) = (new(Switch(now, baseline)), new(Switch(now, switched)));
        return Array.TrueForAll(
            now.Members.ToArray(),
            row => row.Zone is null || (Keeps(row.Zone) && Keeps(LeaderRank.RegionOf(row.Zone).ToString())));

        bool Keeps(string area)
        {
            ulong inside = QuorumSystem.MaskOf(now, row => LeaderRank.IsIn(row.Zone, area));
            ulong outside = layout.Voters & ~inside;
            bool becomesVital = Serves(layout, outside) && Serves(before, outside) && !Serves(after, outside);
            bool commitsAlone = !layout.IsQuorum(inside) && !before.IsQuorum(inside) && after.IsQuorum(inside);
            bool leavesGrid =
                now.GridFailures is not null && (before.Voters & inside) != 0 && (after.Voters & inside) == 0;
            return !becomesVital && !commitsAlone && !leavesGrid;
        }
    }

    private static bool Serves(QuorumSystem quorums, ulong running) =>
        quorums.IsQuorum(running) && quorums.IsElectionQuorum(running);

    private static ConfigurationMember[] RowsOf(Configuration now, ulong switched) => Array.FindAll(
        Switch(now, switched).Members.ToArray(), row => ((switched >> now.IndexOf(row.Replica)) & 1) != 0);

    /// <summary>Demotes the voters in a mask, and promotes the learners.</summary>
    private static Configuration Switch(Configuration now, ulong members)
    {
        ConfigurationMember[] rows = now.Members.ToArray();
        for (ulong rest = members; rest != 0; rest &= rest - 1)
        {
            ref ConfigurationMember row = ref rows[BitOperations.TrailingZeroCount(rest)];
            row = row.IsPromoted
                ? row with { Kind = MemberKind.Voter, Weight = 1, IsPromoted = false }
                : row with { Kind = MemberKind.Learner, Weight = 0, IsPromoted = true };
        }

        return Plan(now, rows, now.GridFailures);
    }
}
