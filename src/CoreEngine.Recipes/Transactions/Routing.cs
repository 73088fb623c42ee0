using System.Collections.Generic;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>Looks ranges up in the cached map.</summary>
internal static class Routing
{
    /// <summary>Returns the owner of a range's first key, and how much of the range it owns without a gap.</summary>
    internal static (uint Group, KeyRange Part) FirstPart(this IStoreRouter router, KeyRange range)
    {
        Route route = router.Locate(range.Start);
        return (route.Group, range.Intersect(route.Range));
    }

    /// <summary>Whether one group owns all the keys.</summary>
    internal static bool IsAllIn(
        this IStoreRouter router, uint group, IReadOnlyList<RangeCheck> checks, IReadOnlyList<KeyWrite> writes)
    {
        bool isAll = true;
        for (int i = 0; isAll && i < checks.Count; i++)
        {
            isAll = router.FirstPart(checks[i].Range) == (group, checks[i].Range);
        }

        for (int i = 0; isAll && i < writes.Count; i++)
        {
            isAll = router.Locate(writes[i].Key).Group == group;
        }

        return isAll;
    }
}
