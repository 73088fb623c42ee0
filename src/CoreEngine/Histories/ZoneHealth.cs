using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Lifecycle;
using CoreEngine.Loop;
using CoreEngine.Protocol.Membership;
using CoreEngine.Raft;

namespace CoreEngine.Histories;

/// <summary>What health reports say about the zones and in-sync sets of this replica's groups. Any thread.</summary>
internal sealed class ZoneHealth
{
    private readonly string _unplaced;

    /// <param name="ranges">The replicas of the stores' ranges that this replica does not host.</param>
    internal ZoneHealth(IEngineHost host, IEnumerable<ReplicaStatus> peers, params IReadOnlyList<uint>[] ranges)
    {
        GroupRuntime[] open =
        [
            .. host.Shards.ToArray().SelectMany(static shard => shard.ObservedGroups).Where(static it =>
                it is { Fault: null, Options.IsLocal: false, Context.HasLeft: false, Configuration.Epoch: > 0 }),
        ];
        Configuration[] groups = [.. open.Select(static it => it.Configuration).Distinct()];
        ConfigurationMember[] rows = [.. groups.SelectMany(static it => it.Members.ToArray()).Distinct()];
        uint[] moved = IdsOf(rows.Where(host.Loop.PeerMonitor!.HasMoved));

        // A replica that has moved may be in any zone.
        HashSet<uint> up = [host.Options.Replica, .. from peer in peers where peer.IsReachable select peer.Replica];
        up.ExceptWith(moved);
        foreach (string area in LayoutRules.AreasOf(rows))
        {
            uint[] left = IdsOf(rows.Where(row => up.Contains(row.Replica) && LayoutRules.IsOutside(row, area)));
            Survives[area] = groups.All(members => LayoutRules.Survives(members, area, up))
                && ranges.All(range => 2 * range.Intersect(left).Count() > range.Count);
        }

        _unplaced = Name(IdsOf(rows.Where(static row => row.Zone is null)), "; replica ", " has no zone") ?? "";
        uint[] demoted = IdsOf(rows.Where(row => row.IsPromoted && host.Options.InSyncTimeout is not null));
        string?[] problems =
        [
            Name(demoted, "replica ", " is outside the in-sync set until it keeps up and the zones allow its vote"),
            Name(moved, "the Zone of replica ", " is not the one under which it votes. Its own health says why"),
            _unplaced is "" || host.Options.Zone is null ? FindUnusedPreference(open, host.Options) : null,
        ];
        Problem = string.Join("; ", problems.OfType<string>()) is not "" and var text ? text : null;
    }

    /// <summary>By zone and region, whether the reachable replicas outside it are a quorum of every group.</summary>
    internal SortedDictionary<string, bool> Survives { get; } = new(StringComparer.Ordinal);

    internal string? Problem { get; }

    /// <summary>Null without zones.</summary>
    internal string? Summary => Survives.Count == 0 ? null : string.Join(
        "; ",
        from area in Survives
        orderby area.Value descending
        group area.Key by area.Value into areas
        select $"{(areas.Key ? "survives" : "does not survive")} the loss of {string.Join(" or ", areas)}")
        + _unplaced;

    private static uint[] IdsOf(IEnumerable<ConfigurationMember> rows) =>
        [.. rows.Select(static row => row.Replica).Distinct().Order()];

    private static string? Name(uint[] replicas, string before, string after) =>
        replicas is [] ? null : before + string.Join(", ", replicas) + after;

    private string? FindUnusedPreference(GroupRuntime[] groups, EngineOptions options) => groups
        .Select(group => group.Options.PreferredZones ?? options.PreferredZones)
        .Where(zones => zones.Count > 0 && !zones.Any(Survives.ContainsKey))
        .Select(static zones => $"no member is in PreferredZones [{string.Join(", ", zones)}]. Compare it with Zone")
        .FirstOrDefault();
}
