using System.Collections.Generic;
using CoreEngine.IO.Log;
using CoreEngine.Loop;
using CoreEngine.Snapshots;

namespace CoreEngine.Maintenance;

/// <summary>A group that must keep nothing before an LSN.</summary>
/// <param name="KeepsEntries">They are copied instead of trimmed, because space is not the reason.</param>
internal readonly record struct DueGroup(LogIndex.GroupIndex Line, ulong BeforeLsn, bool KeepsEntries);

/// <summary>Decides which groups must release the old end of the shared log.</summary>
/// <remarks>
/// Releasing a group costs a snapshot, or a copy of its entries. A group is due once the log after its oldest entry
/// exceeds four segments plus twice the cost of releasing all groups, which bounds both disk use and write
/// amplification. Groups much cheaper than the average are due earlier.
/// </remarks>
internal sealed class ReclaimPolicy(EngineLoop loop)
{
    private const int SlackSegments = 4;
    private const long SnapshotBytesMin = 8 * 1024;
    private const long SnapshotTimeoutNs = 5_000_000_000;

    /// <summary>On a full disk, so few bytes are copied even if that takes a short segment.</summary>
    private const long SmallCopyBytes = 256 * 1024;

    private readonly List<(ulong Lsn, LogIndex.GroupIndex Line)> _pins = new(16);
    private long _totalCost;
    private (long Ns, ulong Lsn) _roundDeadline;

    private SegmentedLog Log => loop.Shard.Log;

    /// <summary>Whether the engine may take snapshots of a group to save space.</summary>
    internal static bool MaySnapshot(GroupRuntime? group) =>
        group is { Fault: null, Snapshots.IsSupported: true, Options.Snapshots.LogBytes: > 0 };

    /// <summary>Queues the groups that are due, oldest first.</summary>
    internal void Plan(Queue<DueGroup> due)
    {
        _pins.Clear();
        _totalCost = 0;
        _roundDeadline = NewDeadline();
        foreach (LogIndex.GroupIndex line in Log.Index.Groups)
        {
            ulong needed = line.Needed;
            if (needed != ulong.MaxValue)
            {
                _pins.Add((needed, line));
                _totalCost += CostOf(line);
            }
        }

        _pins.Sort(static (a, b) => (a.Lsn, a.Line.Group).CompareTo((b.Lsn, b.Line.Group)));
        AnticipateSnapshots();
        ulong erasingBefore = Log.ErasingBefore;
        foreach ((ulong lsn, LogIndex.GroupIndex line) in _pins)
        {
            long window = WindowOf(CostOf(line));
            long span = (long)(Log.StagedEnd - lsn);
            bool needsSpace = Log.IsFull || (span > window && !IsWithinOwnLimits(line, span));
            if (needsSpace && lsn < Log.Segments.Newest.Base)
            {
                ulong beforeLsn = Log.IsFull ? Log.Segments.Newest.Base : Log.StagedEnd - (ulong)(window / 2);
                due.Enqueue(new(line, beforeLsn, KeepsEntries: false));
            }
            else if (lsn < erasingBefore)
            {
                due.Enqueue(new(line, erasingBefore, KeepsEntries: true));
            }
            else
            {
                // Segments are deleted in order, so releasing newer entries would free nothing.
                return;
            }
        }
    }

    /// <summary>Decides whether copying a group's old entries frees enough, and fits on the disk.</summary>
    /// <param name="line">The group's entries.</param>
    /// <param name="beforeLsn">Entries before this LSN are to be copied.</param>
    internal bool ShouldRelocate(LogIndex.GroupIndex line, out ulong beforeLsn)
    {
        long live = line.BytesAfter(line.Trimmed);
        ulong newest = Log.Segments.Newest.Base;
        SegmentEntry oldest = Log.Segments.TryFind(line.Needed, out SegmentEntry found) ? found : Log.Segments.Oldest;

        // A large group moves one segment at a time, so that it is never on the disk twice.
        beforeLsn = live <= Log.SegmentBytes / 4 ? newest : ulong.Min(newest, oldest.End);
        if (!Log.IsFull)
        {
            return line.Needed < Log.ErasingBefore || (long)(Log.StagedEnd - oldest.Base) > WindowOf(live);
        }

        long copied = live - line.BytesAfter(ulong.Max(line.Trimmed, line.LastBefore(beforeLsn)));
        return oldest.Base <= Log.Index.Needed()
            && (long)(newest - oldest.Base) > 2 * SharedCost(live)
            && (live <= SmallCopyBytes || long.Min(copied, Log.SegmentBytes) + SmallCopyBytes <= Log.BytesLeft);
    }

    /// <summary>The end of the log at which a group's relocation starts to slow the writers down.</summary>
    internal ulong RelocationDeadline(LogIndex.GroupIndex line) =>
        line.Needed + (ulong)(WindowOf(line.BytesAfter(line.Trimmed)) + (2 * Log.SegmentBytes));

    /// <summary>Once a round has taken too long, its remaining small groups are copied without trying a snapshot.
    /// </summary>
    internal bool SkipsSnapshot(LogIndex.GroupIndex line) =>
        HasPassed(_roundDeadline) && line.BytesAfter(line.Trimmed) <= SmallCopyBytes;

    /// <summary>Limits a wait for snapshots, which the application or a lost quorum can delay indefinitely.</summary>
    internal (long Ns, ulong Lsn) NewDeadline() =>
        (loop.Shard.Now + SnapshotTimeoutNs, Log.StagedEnd + (ulong)Log.SegmentBytes);

    internal bool HasPassed((long Ns, ulong Lsn) deadline) =>
        loop.Shard.Now >= deadline.Ns || Log.StagedEnd >= deadline.Lsn;

    /// <summary>A retention that the group had must last until it is opened again.</summary>
    internal bool RetainsWhileClosed(LogIndex.GroupIndex line) =>
        !Log.IsFull && LogRetention.IsWrittenFor(loop.Shard.Snapshots.Newest(line.Group));

    /// <summary>Gives the groups that are due after one more segment the time to stagger their snapshots.</summary>
    private void AnticipateSnapshots()
    {
        foreach ((ulong lsn, LogIndex.GroupIndex line) in _pins)
        {
            if (loop.Find(line.Group) is not { Snapshots.IsCaptureSlow: true } group || !MaySnapshot(group))
            {
                continue;
            }

            long window = WindowOf(CostOf(line));
            long span = (long)(Log.StagedEnd - lsn) + Log.SegmentBytes;
            if (span > window && !IsWithinOwnLimits(line, span))
            {
                group.Snapshots.Anticipate(line.LastBefore(lsn + (ulong)(span - (window / 2))));
            }
        }
    }

    private long WindowOf(long cost) => (SlackSegments * Log.SegmentBytes) + (2 * SharedCost(cost));

    private long SharedCost(long cost) => long.Clamp(_totalCost, cost, cost * _pins.Count);

    private long CostOf(LogIndex.GroupIndex line)
    {
        GroupRuntime? group = loop.Find(line.Group);
        IO.Snapshots.SnapshotManifest snapshot = loop.Shard.Snapshots.Newest(line.Group)?.Manifest ?? default;

        // Entries that were copied because snapshots failed count as live, or they would be copied endlessly.
        bool trimsToSnapshot = group is null && !RetainsWhileClosed(line);
        return MaySnapshot(group) && !line.HasCopies
            ? long.Max(SnapshotBytesMin, snapshot.FileBytes) + RetainedBytes(group!, line)
            : line.BytesAfter(trimsToSnapshot ? ulong.Max(line.Trimmed, snapshot.Index) : line.Trimmed);
    }

    private static long RetainedBytes(GroupRuntime group, LogIndex.GroupIndex line) =>
        group.Snapshots.Retention is { } retention ? line.BytesAfter(ulong.Max(line.Trimmed, retention.Expired)) : 0;

    /// <summary>A group that wrote most of the log itself follows its own snapshot options.</summary>
    /// <remarks>Half of what a HotStuff group writes is voted blocks, which do not count as entries.</remarks>
    private bool IsWithinOwnLimits(LogIndex.GroupIndex line, long span) =>
        loop.Find(line.Group) is { } group
        && MaySnapshot(group)
        && line.BytesAfter(line.Trimmed) >= span / (2 * group.Options.Protocol.Rounds)
        && span - group.Options.Snapshots.LogBytes - Log.SegmentBytes <= group.Options.Snapshots.KeptLogBytes;
}
