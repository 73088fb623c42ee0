using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>A transaction's reads, and the interval of timestamps at which they all hold.</summary>
/// <remarks>The snapshot is chosen lazily (Riegel, Felber and Fetzer, "A lazy snapshot algorithm with eager
/// validation", 2006): a read takes the latest version while that is consistent with the earlier reads. So reading
/// needs no wall clock, and within one group no log entry.</remarks>
internal sealed class ReadSet(StoreClient client)
{
    /// <summary>Each range that was read, and the highest timestamp at which it is known to be unchanged.</summary>
    private readonly Dictionary<KeyRange, ulong> _reads = [];

    /// <summary>The snapshot must not miss a commit that the client has seen before the transaction began.</summary>
    private readonly ulong _floor = client.Clock.Observed;

    private readonly ulong _begin = client.Clock.Now;
    private ulong _from;
    private ulong _to = HybridTime.Max;

    /// <summary>An earlier read was overwritten, so the snapshot stays at <see cref="_to"/>.</summary>
    private bool _isFixed;

    internal int Count => _reads.Count;

    /// <summary>A timestamp at which all reads hold, or 0 without reads.</summary>
    internal ulong Timestamp => Count == 0 ? 0 : _to;

    internal bool Contains(KeyRange range) => _reads.ContainsKey(range);

    /// <exception cref="StoreException">The read was refused.</exception>
    internal async ValueTask<ReadPage> ReadAsync(StoreCall call, KeyRange range, int limit)
    {
        ReadPage page = await client.ReadAsync(call, range, _isFixed ? _to : HybridTime.Latest, limit)
            .ConfigureAwait(false);
        if (!_isFixed && page.ValidFrom > _to)
        {
            await ExtendAsync(call, page.ValidFrom).ConfigureAwait(false);
            page = _isFixed ? await client.ReadAsync(call, range, _to, limit).ConfigureAwait(false) : page;
        }
        else if (page.ValidTo < _from)
        {
            page = await client.ReadAsync(call, range, _from, limit).ConfigureAwait(false);
        }

        if (_isFixed && _to < _floor)
        {
            throw new StoreException(Refusals.Of(StoreStatus.Conflict));
        }

        _from = ulong.Max(_from, page.ValidFrom);
        _to = ulong.Min(_to, page.ValidTo);
        _reads[page.Range] = ulong.Max(page.ValidTo, _reads.GetValueOrDefault(page.Range));
        return page;
    }

    /// <summary>The conditions for a serializable commit.</summary>
    internal RangeCheck[] ReadChecks()
    {
        var checks = new RangeCheck[Count];
        int next = 0;
        foreach ((KeyRange range, ulong validTo) in _reads)
        {
            checks[next++] = new RangeCheck(range, ulong.Max(validTo, _to));
        }

        return checks;
    }

    /// <summary>The conditions for a commit under snapshot isolation. Without reads, the snapshot is the commit.
    /// </summary>
    /// <exception cref="StoreException">A group refused.</exception>
    internal async ValueTask<RangeCheck[]> WriteChecksAsync(StoreCall call, KeyWrite[] writes)
    {
        if (Count == 0)
        {
            return [];
        }

        // An idle group's clock is old, but what other groups committed before this transaction is not concurrent.
        KeyWrite[] unread = [.. writes.Where(write => !Contains(KeyRange.Of(write.Key)))];
        if (!_isFixed && unread.Length > 0
            && !call.Router.IsAllIn(call.Router.Locate(unread[0].Key).Group, ReadChecks(), unread))
        {
            await ExtendAsync(call, ulong.Max(_to, _begin)).ConfigureAwait(false);
        }

        return
        [
            .. writes.Select(static write => KeyRange.Of(write.Key))
                .Select(key => new RangeCheck(key, ulong.Max(_reads.GetValueOrDefault(key), _to))),
        ];
    }

    /// <summary>Moves the end of the interval to a target, or fixes it just before the first change.</summary>
    private async ValueTask ExtendAsync(StoreCall call, ulong target)
    {
        _to = await client.ValidateAsync(call, ReadChecks().Where(check => check.Since < target), target)
            .ConfigureAwait(false);
        _isFixed = _to < target;
    }
}
