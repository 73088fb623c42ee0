using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Raft;

/// <summary>Decides what a configuration survives.</summary>
/// <remarks>Pure. An area is a zone or a region.</remarks>
internal static class LayoutRules
{
    internal static bool Survives(Configuration members, string area, HashSet<uint> running) =>
        QuorumSystem.HasQuorum(members, row => running.Contains(row.Replica) && IsOutside(row, area));

    /// <summary>A member that has not stored its zone yet may be in any.</summary>
    internal static bool IsOutside(ConfigurationMember row, string area) =>
        row.Zone is not null && !LeaderRank.IsIn(row.Zone, area);

    internal static IEnumerable<string> AreasOf(IEnumerable<ConfigurationMember> rows) => rows
        .Select(static row => row.Zone).OfType<string>()
        .SelectMany(static zone => new[] { LeaderRank.RegionOf(zone).ToString(), zone }).Distinct();

    internal static bool MayPromoteAny(Configuration now, ulong ready) =>
        InSyncRules.FindPromotion(now, ready) is not [];

    internal static Configuration With(Configuration now, ConfigurationMember changed) => InSyncRules.Plan(
        now,
        Array.ConvertAll(now.Members.ToArray(), row => row.Replica == changed.Replica ? changed : row),
        now.GridFailures);

    internal static Configuration WithGrid(Configuration now, int? failures) =>
        InSyncRules.Plan(now, now.Members.ToArray(), failures == MembershipChange.NoGrid ? null : failures);
}
