using System;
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

    /// <summary>The end of the millisecond in which it began, since earlier commits can have any counter.</summary>
    private readonly ulong _begin =
        ulong.Max(client.Clock.Wall + HybridTime.Of(TimeSpan.FromMilliseconds(1)) - 1, client.Clock.Groups);

    private ulong _from;
    private ulong _to = HybridTime.Max;

    /// <summary>An earlier read was overwritten, so the snapshot stays at <see cref="_to"/>.</summary>
    private bool _isFixed;

    internal int Count => _reads.Count;

    internal bool IsFixed => _isFixed;

    /// <summary>A timestamp at which all reads hold, or 0 without reads.</summary>
    internal ulong Timestamp => Count == 0 ? 0 : _to;

    /// <summary>The timestamp at which to make the next read.</summary>
    internal ulong Next => _isFixed ? _to : HybridTime.Latest;

    /// <summary>Records what a result depends on. It must follow each <see cref="ReconcileAsync"/>.</summary>
    /// <returns>Whether the range is new.</returns>
    internal bool Add(KeyRange range, ulong validTo)
    {
        bool isKnown = _reads.TryGetValue(range, out ulong known);
        _reads[range] = ulong.Max(validTo, known);
        return !isKnown;
    }

    /// <summary>Returns a page that was just read, or reads it again if it does not fit the earlier reads.</summary>
    /// <exception cref="StoreException">The read was refused, or might miss an earlier commit.</exception>
    internal async ValueTask<ReadPage> ReconcileAsync(
        StoreCall call, ReadPage page, KeyRange range, int limit, StoreKey[]? keys, StartBound? start)
    {
        if (!_isFixed && page.ValidFrom > _to)
        {
            await ExtendAsync(call, page.ValidFrom).ConfigureAwait(false);
        }

        if (_isFixed && page.ValidTo != _to)
        {
            page = await client.ReadAsync(call, range, _to, limit, keys).ConfigureAwait(false);
        }
        else if (page.ValidTo < _from)
        {
            page = await client.ReadAsync(call, range, _from, limit, keys).ConfigureAwait(false);
        }

        if (_isFixed && (_to < _floor
            || (start is not null && !await start.IsReachedByAsync(_to).ConfigureAwait(false))))
        {
            throw new StoreException(Refusals.Of(StoreStatus.Conflict));
        }

        _from = ulong.Max(_from, page.ValidFrom);
        _to = ulong.Min(_to, page.ValidTo);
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

        // What was committed before this transaction began is not concurrent, even if the clock of a group that it
        // read was older: the group was idle, or had not resolved that commit yet.
        RangeCheck[] unread =
        [
            .. writes.Select(write => new RangeCheck(KeyRange.Of(write.Key), _to))
                .Where(check => !_reads.ContainsKey(check.Range)),
        ];
        if (!_isFixed && _to < _begin && unread.Length > 0
            && !await IsUnchangedAsync(call, unread).ConfigureAwait(false))
        {
            await ExtendAsync(call, _begin).ConfigureAwait(false);
        }

        return
        [
            .. writes.Select(static write => KeyRange.Of(write.Key))
                .Select(key => new RangeCheck(key, ulong.Max(_reads.GetValueOrDefault(key), _to))),
        ];
    }

    /// <summary>Whether one group confirms that keys have no newer version and no intent. It needs no log entry.
    /// </summary>
    private static async ValueTask<bool> IsUnchangedAsync(StoreCall call, RangeCheck[] keys)
    {
        var validate = new StoreRequest(StoreOperation.Validate) { Checks = keys, Timestamp = HybridTime.Latest };
        (_, StoreReply? reply) =
            await call.SendAsync(call.Router.Locate(keys[0].Range.Start).Group, validate).ConfigureAwait(false);
        return reply is { Status: StoreStatus.Ok, Timestamp: HybridTime.Latest };
    }

    /// <summary>Moves the end of the interval to a target, or fixes it just before the first change.</summary>
    private async ValueTask ExtendAsync(StoreCall call, ulong target)
    {
        _to = await client.ValidateAsync(call, ReadChecks().Where(check => check.Since < target), target)
            .ConfigureAwait(false);
        _isFixed = _to < target;
    }
}
