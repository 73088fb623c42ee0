using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Recipes.Storage;

/// <summary>Executes the queries of <see cref="StoreOperation"/> for keys that the group owns.</summary>
internal static class StoreQueries
{
    private const int ItemOverheadBytes = 8;
    private const int InitialItemsMax = 256;

    // With the longest keys, this many fit in one reply.
    private const int AbandonedLocksMax = 8;
    private const int AbandonedDecisionsMax = 4;

    internal static StoreReply Execute(StoreState state, WaitQueue queue, StoreRequest request) =>
        request.Operation switch
        {
            StoreOperation.Read => Read(state, request),
            StoreOperation.FindDecision => FindDecision(state, request) ?? new StoreReply(StoreStatus.Undecided),
            StoreOperation.Validate => Validate(state, request),
            StoreOperation.FindTurn => queue.FindTurn(WaitQueue.Narrow(request, state)),
            _ => FindAbandoned(state, request),
        };

    /// <returns>Decided or Expired, or null if the ID can still be decided.</returns>
    internal static StoreReply? FindDecision(StoreState state, StoreRequest request)
    {
        if (state.Decisions.Find(request.Owner.Id) is { } decision)
        {
            return StoreReply.Of(decision);
        }

        return request.Owner.Id.Timestamp <= state.Decisions.Floor ? new StoreReply(StoreStatus.Expired) : null;
    }

    private static StoreReply Read(StoreState state, StoreRequest request)
    {
        ulong timestamp = request.Timestamp == HybridTime.Latest ? state.Clock : request.Timestamp;
        if (timestamp > state.Clock || timestamp < state.Versions.Horizon)
        {
            return new StoreReply(timestamp > state.Clock ? StoreStatus.Behind : StoreStatus.TooOld);
        }

        return request.Checks.Count > 0
            ? ReadKeys(state, request.Checks, timestamp)
            : ReadRange(state, request.Range, timestamp, int.Clamp(request.Limit, 1, StoreLimits.PageKeysMax));
    }

    private static StoreReply ReadKeys(StoreState state, IReadOnlyList<RangeCheck> keys, ulong timestamp)
    {
        var items = new List<KeyWrite>();
        (int bytes, ulong validFrom, StoreKey last) = (0, 0, default);
        foreach (RangeCheck key in keys.Take(StoreLimits.PageKeysMax))
        {
            StoreReply one = ReadRange(state, key.Range, timestamp, 1);
            if (one.Status != StoreStatus.Ok)
            {
                return one;
            }

            bytes += one.Items.Sum(static item => ItemOverheadBytes + item.Key.Length + item.Value!.Length);
            if (bytes > StoreLimits.PageBytesMax)
            {
                break;
            }

            items.AddRange(one.Items);
            (validFrom, last) = (ulong.Max(validFrom, one.ValidFrom), key.Range.Start);
        }

        return new(StoreStatus.Ok) { Timestamp = timestamp, ValidFrom = validFrom, Items = items, Next = last };
    }

    private static StoreReply ReadRange(StoreState state, KeyRange range, ulong timestamp, int limit)
    {
        StoreReply page = ReadPage(state.Versions, range, timestamp, limit);
        if (state.Locks.FindReadBlocker(range with { End = page.Next ?? range.End }, timestamp, null) is not { } intent)
        {
            return page;
        }

        bool isAfterPage = page.Items.Count == limit && intent.Range.Start > page.Items[^1].Key;
        return isAfterPage ? page with { Next = intent.Range.Start } : StoreReply.Of(intent);
    }

    private static StoreReply ReadPage(VersionTable versions, KeyRange range, ulong timestamp, int limit)
    {
        var items = new List<KeyWrite>(range.IsSingleKey ? 1 : int.Min(limit, InitialItemsMax));
        (int examined, int bytes, ulong validFrom, StoreKey? next) = (0, 0, 0, default);
        foreach (VersionChain chain in versions.Chains.In(range))
        {
            int visible = chain.CountUpTo(timestamp);
            KeyVersion version = visible == 0 ? default : chain.Versions[visible - 1];
            bytes += version.Value is null ? 0 : ItemOverheadBytes + chain.Key.Length + version.Value.Length;
            if (items.Count == limit || examined++ == StoreLimits.ExaminedKeysMax || bytes > StoreLimits.PageBytesMax)
            {
                next = chain.Key;
                break;
            }

            validFrom = ulong.Max(validFrom, version.Timestamp);
            if (version.Value is not null)
            {
                items.Add(new KeyWrite(chain.Key, version.Value));
            }
        }

        // A key that is absent may have been deleted at any time up to the horizon.
        bool isExact = range.IsSingleKey && validFrom != 0;
        return new StoreReply(StoreStatus.Ok)
        {
            Timestamp = timestamp,
            ValidFrom = isExact ? validFrom : ulong.Max(validFrom, versions.Horizon),
            Items = items,
            Next = next,
        };
    }

    private static StoreReply Validate(StoreState state, StoreRequest request)
    {
        if (request.Timestamp > state.Clock && request.Timestamp != HybridTime.Latest)
        {
            return new StoreReply(StoreStatus.Behind);
        }

        ulong until = request.Timestamp;
        foreach (RangeCheck check in request.Checks)
        {
            if (state.Versions.UnchangedUntil(check) is not { } unchanged)
            {
                return new StoreReply(StoreStatus.TooOld);
            }

            until = ulong.Min(until, unchanged);
        }

        KeyLock[] first = [];
        foreach (RangeCheck check in request.Checks)
        {
            foreach (KeyLock intent in state.Locks.Intents.In(check.Range))
            {
                ulong before = ulong.Max(intent.Timestamp, check.Since + 1) - 1;
                (until, first) = before < until ? (before, [intent with { Value = null }]) : (until, first);
            }
        }

        return new StoreReply(StoreStatus.Ok) { Timestamp = until, Locks = first };
    }

    private static StoreReply FindAbandoned(StoreState state, StoreRequest request) => new(StoreStatus.Ok)
    {
        Locks =
        [
            .. state.Locks.In(request.Range)
                .Where(held => held.Timestamp < request.Timestamp)
                .DistinctBy(static held => held.Owner)
                .Take(AbandonedLocksMax)
                .Select(held => held with { Range = held.Range.Intersect(request.Range), Value = null }),
        ],
        Decisions =
        [
            .. state.Decisions.Unfinished
                .Where(decision => decision.Timestamp < request.Timestamp && request.Range.Contains(decision.Id.Anchor))
                .OrderBy(static decision => decision.Id)
                .Take(AbandonedDecisionsMax),
        ],
    };
}
