using System;
using CoreEngine.Context;
using CoreEngine.IO.Log;

namespace CoreEngine.Maintenance;

/// <summary>Erases a shard's log once entries that must leave the disk have been trimmed.</summary>
/// <remarks>Shard's thread only. An erasure rewrites up to the whole log, so the next one waits a period for each
/// segment of it.</remarks>
internal sealed class LogErasure(ShardContext shard)
{
    private const int PeriodsMax = 24;

    private static readonly TimeSpan DefaultPeriod = new SnapshotOptions().Age;

    /// <summary>The group that has a request; null if none has.</summary>
    private GroupContext? _group;

    /// <summary>An erasure is due once this index is trimmed. At most <see cref="_last"/>.</summary>
    private ulong _first;

    /// <summary>The index of the latest request.</summary>
    private ulong _last;
    private long _nextAtNs;

    /// <summary>Requests that a group's entries up to an index leave the disk once they are trimmed.</summary>
    /// <param name="group">The shard's partition of the named documents.</param>
    internal void Request(GroupContext group, ulong index)
    {
        if (_group != group)
        {
            _group = group;
            _first = index;
        }

        _last = index;
    }

    /// <returns>True if an erasure has begun.</returns>
    internal bool TryBegin()
    {
        if (_group is null || shard.Now < _nextAtNs)
        {
            return false;
        }

        // The trim must have reached the log, or the entries would be copied forward.
        SegmentedLog log = shard.Log;
        ulong trimmed = log.Index.TrimmedOf(_group.Id);
        if (trimmed < _first)
        {
            return false;
        }

        log.Erase();
        long periods = long.Min(1 + ((long)log.HeldBytes / log.SegmentBytes), PeriodsMax);
        _nextAtNs = shard.Now + (periods * ShardContext.Nanoseconds(PeriodOf(_group.Options.Snapshots)));
        _first = trimmed + 1;
        if (trimmed >= _last)
        {
            _group = null;
        }

        return true;
    }

    private static TimeSpan PeriodOf(SnapshotOptions options) =>
        options.Age > TimeSpan.Zero && options.Age < DefaultPeriod ? options.Age : DefaultPeriod;
}
