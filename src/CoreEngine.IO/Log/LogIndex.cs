using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>A part of the log from which consecutive entries of a group can be read.</summary>
/// <param name="BatchLsn">The first batch to read.</param>
/// <param name="CopiesFrom">For repaired or relocated copies, the LSN of their marker; 0 for originals.</param>
/// <param name="Until">The last entry index that can be read from here.</param>
internal readonly record struct LogExtent(ulong BatchLsn, ulong CopiesFrom, ulong Until);

/// <summary>A sparse in-memory map from each group's entry indexes to LSNs, rebuilt at opening.</summary>
/// <remarks>
/// Shard's thread only. A group has at most <see cref="PointsMax"/> points; when it runs out, every other point is
/// dropped. A truncation drops the points above it and gives the next entry its own point, so an overwritten entry is
/// never mistaken for the current one.
/// </remarks>
internal sealed partial class LogIndex
{
    internal const int PointsMax = 4096;

    /// <summary>Many groups share this many points, but each may have <see cref="PointsMin"/>.</summary>
    private const int PointsShared = 32 * 1024;
    private const int PointsMin = 32;
    private const int PointsFirst = 2;
    private const int PointsQuiet = 128;
    private const ulong SpacingFirst = 64 * 1024;

    private readonly Dictionary<uint, GroupIndex> _groups = [];

    /// <summary>Caches the last lookup; null or an element of <see cref="_groups"/>.</summary>
    private GroupIndex? _recent;

    /// <summary>The lowest LSN of lost records whose groups are unknown; the maximum if there are none.</summary>
    private ulong _unknownAt = ulong.MaxValue;

    /// <summary>The groups that the log holds, open or not.</summary>
    internal Dictionary<uint, GroupIndex>.ValueCollection Groups => _groups.Values;

    /// <summary>Indexes a record. Records must be added in log order.</summary>
    internal void Add(in RecordHeader header, ulong batchLsn, ulong lsn)
    {
        switch (header.Type)
        {
            case RecordType.Entry or RecordType.Configuration when header.Index == 0:
                // A descriptor is not an entry. It is written again after corruption.
                break;
            case RecordType.Entry or RecordType.Configuration:
                GroupOf(header.Group).Add(
                    header.Index, batchLsn, lsn, RecordHeader.SizeOf(header.BodyLength), _groups.Count);
                break;
            case RecordType.Truncate:
                GroupOf(header.Group).Truncate(header.Index);
                break;
            case RecordType.Snapshot:
                GroupOf(header.Group).Restart(header.Index);
                break;
            case RecordType.Tombstone:
                Remove(header.Group);
                break;
            case RecordType.Trim:
                GroupOf(header.Group).Trim(header.Index);
                break;
            case RecordType.Repair when header.Flags == RepairFlags.Cut:
                GroupOf(header.Group).Truncate(header.Index);
                break;
            case RecordType.Repair when header.Flags == RepairFlags.Relocated:
                GroupOf(header.Group).IsRelocating = true;
                break;
            case RecordType.Repair when header.Flags == RepairFlags.Copies:
                GroupOf(header.Group).Repair(header.Index, header.Term, batchLsn, lsn);
                break;
            default:
                break;
        }
    }

    /// <summary>Adds entries that directly follow the group's last one in the same batch.</summary>
    internal void Extend(uint group, ulong last, int bytes) => GroupOf(group).Extend(last, bytes);

    /// <summary>Accounts for unreadable records, and gives each group's next entry its own point.</summary>
    /// <remarks>
    /// The corrupt range stays needed until its entries are trimmed, even if they have been repaired: recovery reads in
    /// order, and learns there which entries the copies replace.
    /// </remarks>
    internal void AddCorruption(LogCorruption corruption)
    {
        if (corruption.Lost is null)
        {
            _unknownAt = ulong.Min(_unknownAt, corruption.Lsn);
        }

        foreach (GroupIndex groupIndex in _groups.Values)
        {
            groupIndex.Break();
            groupIndex.Need(_unknownAt);
        }

        foreach (Run run in corruption.Lost ?? [])
        {
            bool isTruncation = run.Type == RecordType.Repair && run.Term == ulong.MaxValue;
            if (run.Type == RecordType.Truncate || isTruncation)
            {
                GroupOf(run.Group).Truncate(run.First);
            }
            else if (run.Type == RecordType.Entry && run.First > 0)
            {
                GroupOf(run.Group).Lose(run.First, run.Last);
                GroupOf(run.Group).Need(corruption.Lsn);
            }
            else if (run.Type == RecordType.Repair && run.First > 0)
            {
                GroupOf(run.Group).Reach(run.Term);
                GroupOf(run.Group).Need(corruption.Lsn);
            }
            else if (run.Type == RecordType.Snapshot)
            {
                GroupOf(run.Group).Restart(run.First);
            }
            else if (run.Type == RecordType.Tombstone)
            {
                Remove(run.Group);
            }
        }
    }

    /// <summary>The oldest LSN that any group needs; <see cref="ulong.MaxValue"/> if none needs any.</summary>
    internal ulong Needed()
    {
        ulong needed = ulong.MaxValue;
        foreach (GroupIndex groupIndex in _groups.Values)
        {
            needed = ulong.Min(needed, groupIndex.Needed);
        }

        return needed;
    }

    /// <summary>Makes a group's trimmed entries needed again, because no snapshot covers them.</summary>
    internal void Untrim(uint group, ulong baseIndex = 0)
    {
        if (_groups.TryGetValue(group, out GroupIndex? groupIndex))
        {
            groupIndex.Untrim(baseIndex);
        }
    }

    /// <summary>Forgets everything before an LSN, after its segments were deleted.</summary>
    internal void DropBelow(ulong lsn)
    {
        foreach (GroupIndex groupIndex in _groups.Values)
        {
            groupIndex.DropBelow(lsn);
        }
    }

    /// <summary>The last index stored at least this many log bytes before another; 0 if none is known.</summary>
    internal ulong IndexBefore(uint group, ulong index, ulong bytes) =>
        _groups.TryGetValue(group, out GroupIndex? groupIndex) ? groupIndex.IndexBefore(index, bytes) : 0;

    /// <summary>The approximate record bytes of a group's entries after one index and up to another.</summary>
    internal long BytesBetween(uint group, ulong after, ulong last) =>
        _groups.TryGetValue(group, out GroupIndex? groupIndex)
            ? long.Max(0, groupIndex.BytesAfter(after) - groupIndex.BytesAfter(last))
            : 0;

    /// <summary>The LSN of the group's newest point; 0 if it has none.</summary>
    internal ulong NewestPointOf(uint group) =>
        _groups.TryGetValue(group, out GroupIndex? groupIndex) ? groupIndex.NewestPoint : 0;

    /// <summary>The group's last log index; 0 if it has none.</summary>
    internal ulong LastOf(uint group) => _groups.TryGetValue(group, out GroupIndex? groupIndex) ? groupIndex.Last : 0;

    /// <summary>The index up to which the group is trimmed; 0 if it has no entries.</summary>
    internal ulong TrimmedOf(uint group) => _groups.GetValueOrDefault(group)?.Trimmed ?? 0;

    /// <summary>Finds the batch from which to scan for an original entry; false if it is not indexed.</summary>
    internal bool TryFind(uint group, ulong index, out ulong batchLsn)
    {
        batchLsn = 0;
        return _groups.TryGetValue(group, out GroupIndex? groupIndex) && groupIndex.TryFind(index, out batchLsn);
    }

    /// <summary>Whether the entry at an LSN is current, that is, neither truncated nor overwritten.</summary>
    internal bool IsCurrent(uint group, ulong index, ulong lsn) =>
        _groups.TryGetValue(group, out GroupIndex? groupIndex) && groupIndex.IsCurrent(index, lsn);

    /// <summary>Finds where to read an entry or its newest copy; false if it is not indexed.</summary>
    internal bool TryFind(uint group, ulong index, out LogExtent extent)
    {
        extent = default;
        return _groups.TryGetValue(group, out GroupIndex? groupIndex) && groupIndex.TryFindExtent(index, out extent);
    }

    /// <summary>Collects the entries that may be in an LSN range, with up to one spacing extra per side.</summary>
    internal void AddWithin(ulong lsn, ulong end, List<(uint Group, ulong First, ulong Last)> found)
    {
        foreach (GroupIndex groupIndex in _groups.Values)
        {
            groupIndex.AddWithin(lsn, end, found);
        }
    }

    /// <summary>Whether an entry may be read from a corrupt range.</summary>
    /// <param name="until">The last index for which the result holds.</param>
    internal bool MayBeWithin(uint group, ulong index, LogCorruption corruption, out ulong until)
    {
        until = ulong.MaxValue;
        if (!TryFind(group, index, out LogExtent extent))
        {
            return true;
        }

        // An entry is unaffected if it was rewritten after the range, or is read from a copy outside it.
        until = extent.Until;
        bool isCopied = extent.CopiesFrom > 0;
        return extent.BatchLsn < corruption.EndLsn && (!isCopied || extent.BatchLsn >= corruption.Lsn);
    }

    /// <summary>Changes whenever some of a group's entries are repaired.</summary>
    internal int RepairsOf(uint group) =>
        _groups.TryGetValue(group, out GroupIndex? groupIndex) ? groupIndex.Repairs : 0;

    private void Remove(uint group)
    {
        _recent = null;
        if (_groups.Remove(group, out GroupIndex? groupIndex))
        {
            // Ends a relocation that still refers to it.
            groupIndex.Restart(0);
        }
    }

    private GroupIndex GroupOf(uint group)
    {
        if (_recent is { } recent && recent.Group == group)
        {
            return recent;
        }

        if (!_groups.TryGetValue(group, out GroupIndex? groupIndex))
        {
            groupIndex = new GroupIndex(group);
            groupIndex.Need(_unknownAt);
            _groups.Add(group, groupIndex);
        }

        _recent = groupIndex;
        return groupIndex;
    }

    /// <param name="First">The entry's index.</param>
    /// <param name="Lsn">The entry's LSN.</param>
    /// <param name="BatchLsn">The LSN of its batch.</param>
    /// <param name="BytesBefore">Record bytes of the group's earlier entries.</param>
    /// <param name="IsBreak">Thinning must keep this point: a scan from the previous one may miss the entry.</param>
    private readonly record struct Point(ulong First, ulong Lsn, ulong BatchLsn, long BytesBefore, bool IsBreak);

    /// <summary>The position and size of one append of repaired or relocated entries.</summary>
    private sealed record Copies(ulong BatchLsn, ulong Lsn, long Count)
    {
        internal long Bytes { get; set; }
    }
}
