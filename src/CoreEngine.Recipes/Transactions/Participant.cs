using System.Collections.Generic;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>The checks and writes of a transaction that one request carries to one group.</summary>
internal sealed class Participant(uint group, KeyRange first)
{
    internal uint Group => group;

    internal List<RangeCheck> Checks { get; } = [];

    internal List<KeyWrite> Writes { get; } = [];

    /// <summary>The smallest range that contains all checks and writes.</summary>
    internal KeyRange Cover { get; private set; } = first;

    /// <summary>Divides checks and writes by the ranges of the cached map.</summary>
    internal static List<Participant> Divide(
        IStoreRouter router, IEnumerable<RangeCheck> checks, IEnumerable<KeyWrite> writes)
    {
        var parts = new List<Participant>();
        var byRoute = new Dictionary<Route, Participant>();
        foreach (RangeCheck check in checks)
        {
            for (KeyRange? rest = check.Range; rest is { } range;)
            {
                (Participant part, KeyRange piece) = Place(range);
                part.Checks.Add(check with { Range = piece });
                rest = range.After(piece);
            }
        }

        foreach (KeyWrite write in writes)
        {
            Place(KeyRange.Of(write.Key)).Part.Writes.Add(write);
        }

        return parts;

        (Participant Part, KeyRange Piece) Place(KeyRange range)
        {
            Route route = router.Locate(range.Start);
            KeyRange piece = range.Intersect(route.Range);
            if (!byRoute.TryGetValue(route, out Participant? part))
            {
                byRoute.Add(route, part = new Participant(route.Group, piece));
                parts.Add(part);
            }

            part.Cover = part.Cover.Cover(piece);
            return (part, piece);
        }
    }
}
