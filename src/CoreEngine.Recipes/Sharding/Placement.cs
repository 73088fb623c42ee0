using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;

namespace CoreEngine.Recipes.Sharding;

/// <summary>A data group and its replicas, which never change.</summary>
internal sealed record Placement(uint Group, uint[] Replicas)
{
    internal const int MaxReplicas = 7;

    internal static Placement None { get; } = new(0, []);

    internal static bool IsValid(IReadOnlyCollection<uint> replicas) =>
        replicas.Count is > 0 and <= MaxReplicas && !replicas.Contains(0u)
        && replicas.Distinct().Count() == replicas.Count;

    /// <summary>Returns null unless the group belongs to the store.</summary>
    internal static Placement? FromName(string store, StoredGroup group)
    {
        string prefix = store + "@";
        if (!group.Name.StartsWith(prefix, StringComparison.Ordinal))
        {
            return null;
        }

        uint[] replicas =
        [
            .. group.Name[prefix.Length..].Split('#')[0].Split(',')
                .Select(static text => uint.TryParse(text, CultureInfo.InvariantCulture, out uint id) ? id : 0),
        ];
        var placement = new Placement(group.Id, replicas);
        return IsValid(replicas) && placement.NameIn(store) == group.Name ? placement : null;
    }

    /// <summary>The name lists the replicas, so that the group can be reopened without the map.</summary>
    internal string NameIn(string store) =>
        string.Create(CultureInfo.InvariantCulture, $"{store}@{string.Join(',', Replicas)}#{Group}");
}
