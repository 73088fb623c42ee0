using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Membership;
using CoreEngine.Raft;

namespace CoreEngine.Shards;

/// <summary>What health reports say about the zones and in-sync sets of this replica's groups. Any thread.</summary>
internal sealed class ZoneHealth
{
    internal ZoneHealth(EngineHost host, IEnumerable<ReplicaStatus> peers)
    {
        HashSet<uint> up = [.. peers.Where(static it => it.IsReachable).Select(static it => it.Replica)];
        _ = up.Add(host.Options.Replica);
        Configuration[] groups =
        [
            .. host.Shards.ToArray().SelectMany(static shard => shard.ObservedGroups)
                .Where(static it => it is { Fault: null, Options.IsLocal: false, Context.HasLeft: false })
                .Select(static it => it.Configuration).Where(static it => it.Epoch > 0).Distinct(),
        ];
        ConfigurationMember[] rows = [.. groups.SelectMany(static it => it.Members.ToArray()).Distinct()];
        foreach (string area in LayoutRules.AreasOf(rows))
        {
            Survives[area] = groups.All(members => LayoutRules.Survives(members, area, up));
        }

        uint[] outside = [.. rows.Where(static row => row.IsPromoted).Select(static row => row.Replica).Distinct()];
        Problem = outside is [] || host.Options.InSyncTimeout is null ? null
            : $"replica {string.Join(", ", outside.Order())} is outside the in-sync set until it has caught up";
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
        select $"{(areas.Key ? "survives" : "does not survive")} the loss of {string.Join(" or ", areas)}");
}
