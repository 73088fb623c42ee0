using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>The ranges for which a group has reported waiters. Only callers that use them ask for their turn.</summary>
/// <remarks>It is thread-safe without a lock: a range that a race loses is reported again by the next commit.</remarks>
internal sealed class ContendedKeys(TimeProvider time)
{
    private const int RangesMax = 64;

    private static readonly TimeSpan Retention = TimeSpan.FromSeconds(10);

    private volatile KeyRange[] _ranges = [];
    private long _reportedAt;

    internal bool IsEmpty => _ranges.Length == 0 || time.GetElapsedTime(_reportedAt) > Retention;

    /// <remarks>Every put calls it, so it does not allocate.</remarks>
    internal bool Contains(StoreKey key)
    {
        foreach (KeyRange range in _ranges)
        {
            if (range.Contains(key))
            {
                return !IsEmpty;
            }
        }

        return false;
    }

    internal bool Overlaps(KeyRange keys) => !IsEmpty && _ranges.Any(keys.Overlaps);

    /// <summary>Learns from the reply to a commit, a prepare or a query for a turn.</summary>
    internal void Learn(StoreReply? reply)
    {
        if (reply is { Status: StoreStatus.Ok or StoreStatus.Decided, Locks: [var claim] })
        {
            KeyRange[] known = IsEmpty ? [] : _ranges;
            _reportedAt = time.GetTimestamp();
            _ranges = known.Contains(claim.Range) ? known : [claim.Range, .. known.Take(RangesMax - 1)];
        }
    }

    /// <summary>Forgets the ranges that overlap keys for which nobody waits.</summary>
    internal void Forget(IReadOnlyList<RangeCheck> free) =>
        _ranges = Array.FindAll(_ranges, range => !free.Any(keys => keys.Range.Overlaps(range)));
}
