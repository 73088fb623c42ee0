using System;
using CoreEngine.IO;

namespace CoreEngine.Context;

/// <summary>The wall clock, held back while it is ahead of the clocks of most replicas.</summary>
/// <remarks>Timestamps never decrease, so one entry from a clock that has jumped would expire every idempotency key,
/// and a retry would run again. An offset is a wall clock minus this replica's monotonic clock.</remarks>
internal sealed class ConfirmedClock(ShardContext shard)
{
    /// <summary>Covers a message's delay, and the whole seconds in which peers report their clocks.</summary>
    private const long ToleranceNs = 5_000_000_000;

    /// <summary>The highest offset that this replica and a majority have reached; null if no peer reports.</summary>
    private long? _offsetNs;
    private bool _wasAhead;

    internal long NowNs => shard.WallNs - shard.Now - _offsetNs > ToleranceNs
        ? shard.Now + _offsetNs!.Value
        : shard.WallNs;

    /// <param name="peers">The offsets of the reachable peers, which this call sorts.</param>
    internal void Compare(Span<long> peers)
    {
        peers.Sort();
        _offsetNs = peers.IsEmpty
            ? null
            : long.Min(shard.WallNs - shard.Now, long.Max(_offsetNs ?? long.MinValue, peers[peers.Length / 2]));
        long aheadNs = shard.WallNs - NowNs;
        if (aheadNs > 0 && !_wasAhead)
        {
            shard.Options.Report(
                LogEvent.ClockSkewed,
                $"this replica's clock is {aheadNs / 1_000_000_000} s ahead of its peers', so the timestamps of Raft "
                + "entries follow theirs. Synchronize the clocks");
        }

        _wasAhead = aheadNs > 0;
    }
}
