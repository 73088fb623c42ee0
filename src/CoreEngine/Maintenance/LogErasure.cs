using System;
using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.IO.Log;
using CoreEngine.Loop;

namespace CoreEngine.Maintenance;

/// <summary>Erases a shard's log once entries that must leave the disk have been trimmed.</summary>
/// <remarks>Shard's thread only. An erasure rewrites up to the whole log, so the next one waits a period for each
/// segment of it.</remarks>
internal sealed class LogErasure(EngineLoop loop)
{
    private const int PeriodsMax = 24;

    private static readonly TimeSpan PeriodMax = new SnapshotOptions().Age;

    /// <summary>At most one for each group.</summary>
    private readonly List<Pending> _requests = [];
    private long _periodNs;
    private long _nextAtNs;

    /// <summary>No file has a page from before this LSN.</summary>
    private ulong _erasedBefore;

    /// <summary>Requests that a group's entries up to an index leave the disk once they are trimmed.</summary>
    /// <param name="age">The documents' <see cref="SnapshotOptions.Age"/>, which may shorten the period.</param>
    /// <param name="forcesTrim">The group would keep them for lagging members, so it is snapshotted and trimmed.
    /// </param>
    internal void Request(GroupRuntime group, ulong index, TimeSpan age, bool forcesTrim)
    {
        _periodNs = ShardContext.Nanoseconds(age > TimeSpan.Zero && age < PeriodMax ? age : PeriodMax);
        foreach (Pending request in _requests)
        {
            if (request.Group == group)
            {
                request.Last = index;
                return;
            }
        }

        _requests.Add(new Pending(group, forcesTrim) { First = index, Last = index });
    }

    /// <returns>True if an erasure has begun.</returns>
    internal bool TryBegin()
    {
        if (_requests.Count == 0 || loop.Shard.Now < _nextAtNs)
        {
            return false;
        }

        bool isDue = false;
        foreach (Pending request in _requests)
        {
            isDue |= TakeIfTrimmed(request);
        }

        _ = _requests.RemoveAll(static it => it.First > it.Last || it.Group.Fault is not null);
        if (isDue)
        {
            SegmentedLog log = loop.Shard.Log;
            log.Erase();
            long periods = long.Min(1 + ((long)log.HeldBytes / log.SegmentBytes), PeriodsMax);
            _nextAtNs = loop.Shard.Now + (periods * _periodNs);
        }

        return isDue;
    }

    /// <summary>Erases the log before an LSN without waiting a period. Call it until it returns true.</summary>
    /// <remarks>An erasure that has begun finishes first, so later requests cannot delay it for ever.</remarks>
    internal bool TryEraseBefore(ulong lsn)
    {
        SegmentedLog log = loop.Shard.Log;
        if (log.ErasedBefore is { } erased)
        {
            _erasedBefore = erased;
            if (erased < lsn && log.DurableEnd >= lsn)
            {
                log.Erase();
                loop.Service<LogReclaimer>().Replan();
            }
        }

        return _erasedBefore >= lsn;
    }

    private bool TakeIfTrimmed(Pending request)
    {
        // The trim must have reached the log, or the entries would be copied forward.
        ulong trimmed = loop.Shard.Log.Index.TrimmedOf(request.Group.Id);
        if (trimmed >= request.First)
        {
            request.First = trimmed + 1;
            return true;
        }

        if (request.ForcesTrim && request.Group.Fault is null && loop.Shard.Now >= request.TrimAtNs)
        {
            request.TrimAtNs = loop.Shard.Now + _periodNs;
            loop.Activate(request.Group);
            request.Group.Snapshots.Reclaim(request.Last, maySnapshot: true);
            loop.Shard.TurnAgain = true;
        }

        return false;
    }

    private sealed class Pending(GroupRuntime group, bool forcesTrim)
    {
        internal GroupRuntime Group => group;

        internal bool ForcesTrim => forcesTrim;

        /// <summary>An erasure is due once this index is trimmed. Waiting for <see cref="Last"/> might never end.
        /// </summary>
        internal ulong First { get; set; }

        /// <summary>The index of the latest request.</summary>
        internal ulong Last { get; set; }

        /// <summary>When a trim may next be forced. Monotonic nanoseconds.</summary>
        internal long TrimAtNs { get; set; }
    }
}
