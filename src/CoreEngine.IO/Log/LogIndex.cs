using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Where entries can be read on, one after another.</summary>
/// <param name="BatchLsn">The batch to begin with.</param>
/// <param name="CopiesFrom">They are copies of damaged ones, behind this position; 0 for entries in their first
/// place.</param>
/// <param name="Until">Last entry that can be read on from there.</param>
internal readonly record struct LogPiece(ulong BatchLsn, ulong CopiesFrom, ulong Until);

/// <summary>
/// Where the entries of each group stand: a sparse map from index to LSN, kept in memory and rebuilt by the scan at
/// open.
/// </summary>
/// <remarks>
/// Shard's thread only. Bounded: a point for at most every <c>spacing</c> bytes of the log, at most
/// <see cref="PointsMax"/> per group (then the
/// spacing doubles). A truncate marker drops the points above it, and the entry that follows gets a point of its own,
/// so that an entry
/// that was overwritten is never taken for the one in force.
/// </remarks>
internal sealed partial class LogIndex
{
    /// <summary>Points of one group at most.</summary>
    internal const int PointsMax = 4096;

    /// <summary>Many groups share this many points, but each may have <see cref="PointsMin"/>.</summary>
    private const int PointsShared = 32 * 1024;
    private const int PointsMin = 32;
    private const int PointsFirst = 2;
    private const int PointsQuiet = 128;
    private const ulong SpacingFirst = 64 * 1024;

    private readonly Dictionary<uint, Line> _lines = [];
    private Line? _recent;

    /// <summary>The first place where records are lost of which not even the groups are known.</summary>
    private ulong _unknownAt = ulong.MaxValue;

    /// <summary>The groups that the log holds, open or not.</summary>
    internal Dictionary<uint, Line>.ValueCollection Lines => _lines.Values;

    /// <summary>Takes note of a record at its place in the log. Records come in the order of the log.</summary>
    internal void Add(in RecordHeader header, ulong batchLsn, ulong lsn)
    {
        switch (header.Type)
        {
            case RecordType.Entry or RecordType.Configuration when header.Index == 0:
                // A descriptor stands on no line; after damage it is written again.
                break;
            case RecordType.Entry or RecordType.Configuration:
                LineOf(header.Group).Add(
                    header.Index, batchLsn, lsn, RecordHeader.SizeOf(header.BodyLength), _lines.Count);
                break;
            case RecordType.Truncate:
                LineOf(header.Group).Truncate(header.Index);
                break;
            case RecordType.Snapshot:
                LineOf(header.Group).Restart(header.Index);
                break;
            case RecordType.Tombstone:
                Remove(header.Group);
                break;
            case RecordType.Trim:
                LineOf(header.Group).Trim(header.Index);
                break;
            case RecordType.Repair when header.Flags == RepairFlags.Cut:
                LineOf(header.Group).Truncate(header.Index);
                break;
            case RecordType.Repair when header.Flags == RepairFlags.Relocated:
                LineOf(header.Group).IsRelocating = true;
                break;
            case RecordType.Repair when header.Flags == RepairFlags.Copies:
                LineOf(header.Group).Repair(header.Index, header.Term, batchLsn, lsn);
                break;
            default:
                break;
        }
    }

    /// <summary>Takes note of entries that follow the one added last without a gap, in the same batch.</summary>
    /// <param name="group">Theirs.</param>
    /// <param name="last">The last of them.</param>
    /// <param name="bytes">Their record bytes.</param>
    internal void Extend(uint group, ulong last, int bytes) => LineOf(group).Extend(last, bytes);

    /// <summary>Takes note of records that cannot be read: what follows them has a place of its own.</summary>
    /// <remarks>
    /// The damaged place stays needed while its entries are not trimmed, also when copies of them stand further on:
    /// recovery reads in order, and meets there what the copies stand for.
    /// </remarks>
    internal void AddDamage(LogDamage damage)
    {
        if (damage.Lost is null)
        {
            _unknownAt = ulong.Min(_unknownAt, damage.Lsn);
        }

        foreach (Line line in _lines.Values)
        {
            line.Break();
            line.Need(_unknownAt);
        }

        foreach (Run run in damage.Lost ?? [])
        {
            bool isCut = run.Type == RecordType.Repair && run.Term == ulong.MaxValue;
            if (run.Type == RecordType.Truncate || isCut)
            {
                LineOf(run.Group).Truncate(run.First);
            }
            else if (run.Type == RecordType.Entry && run.First > 0)
            {
                LineOf(run.Group).Lose(run.First, run.Last);
                LineOf(run.Group).Need(damage.Lsn);
            }
            else if (run.Type == RecordType.Repair && run.First > 0)
            {
                LineOf(run.Group).Reach(run.Term);
                LineOf(run.Group).Need(damage.Lsn);
            }
            else if (run.Type == RecordType.Snapshot)
            {
                LineOf(run.Group).Restart(run.First);
            }
            else if (run.Type == RecordType.Tombstone)
            {
                Remove(run.Group);
            }
        }
    }

    /// <summary>Everything before this position is of no use to any group's line.</summary>
    internal ulong Needed()
    {
        ulong needed = ulong.MaxValue;
        foreach (Line line in _lines.Values)
        {
            needed = ulong.Min(needed, line.Needed);
        }

        return needed;
    }

    /// <summary>A group goes on from its first entry in the log, whatever was trimmed: no snapshot stands for
    /// it.</summary>
    internal void Untrim(uint group, ulong baseIndex = 0)
    {
        if (_lines.TryGetValue(group, out Line? line))
        {
            line.Untrim(baseIndex);
        }
    }

    /// <summary>Segments were given up: the log begins at this position.</summary>
    internal void DropBelow(ulong lsn)
    {
        foreach (Line line in _lines.Values)
        {
            line.DropBelow(lsn);
        }
    }

    /// <summary>
    /// The last index that stands at least so many bytes of the log before another one; 0 when none is known to.
    /// </summary>
    internal ulong IndexBefore(uint group, ulong index, ulong bytes) =>
        _lines.TryGetValue(group, out Line? line) ? line.IndexBefore(index, bytes) : 0;

    /// <summary>The approximate record bytes of a group's entries after one index and up to another.</summary>
    internal long BytesBetween(uint group, ulong after, ulong last) =>
        _lines.TryGetValue(group, out Line? line) ? long.Max(0, line.BytesAfter(after) - line.BytesAfter(last)) : 0;

    /// <summary>Where the group's newest point is; 0 if it has none.</summary>
    internal ulong NewestPointOf(uint group) => _lines.TryGetValue(group, out Line? line) ? line.NewestPoint : 0;

    /// <summary>Index of the last entry in force; zero when the group has none.</summary>
    internal ulong LastOf(uint group) => _lines.TryGetValue(group, out Line? line) ? line.Last : 0;

    /// <summary>Finds where to start reading so that <paramref name="index"/> is met.</summary>
    /// <returns>False when the log holds no such entry, or none that the map still reaches.</returns>
    internal bool TryFind(uint group, ulong index, out ulong batchLsn)
    {
        batchLsn = 0;
        return _lines.TryGetValue(group, out Line? line) && line.TryFind(index, out batchLsn);
    }

    /// <summary>
    /// True when the entry at <paramref name="lsn"/> is in force: not truncated away, not overwritten since.
    /// </summary>
    internal bool IsInForce(uint group, ulong index, ulong lsn) =>
        _lines.TryGetValue(group, out Line? line) && line.IsInForce(index, lsn);

    /// <summary>Where to read an entry, and up to which index the entries can be read on from there.</summary>
    /// <returns>False when the log holds no such entry, or none that the map still reaches.</returns>
    internal bool TryFind(uint group, ulong index, out LogPiece piece)
    {
        piece = default;
        return _lines.TryGetValue(group, out Line? line) && line.TryFindPiece(index, out piece);
    }

    /// <summary>
    /// The entries in force that may stand between two positions: at most a point's spacing too many on either side.
    /// </summary>
    internal void AddWithin(ulong lsn, ulong end, List<(uint Group, ulong First, ulong Last)> found)
    {
        foreach (Line line in _lines.Values)
        {
            line.AddWithin(lsn, end, found);
        }
    }

    /// <summary>Whether a damaged place may be where an entry is read from.</summary>
    /// <param name="until">The same holds for the entries up to here.</param>
    internal bool MayStandWithin(uint group, ulong index, LogDamage damage, out ulong until)
    {
        until = ulong.MaxValue;
        if (!TryFind(group, index, out LogPiece piece))
        {
            return true;
        }

        // An entry that was written again behind the place, or is read as a copy elsewhere, has lost nothing there.
        until = piece.Until;
        bool isCopied = piece.CopiesFrom > 0;
        return piece.BatchLsn < damage.EndLsn && (!isCopied || piece.BatchLsn >= damage.Lsn);
    }

    /// <summary>Changes whenever entries of a group can be read elsewhere than before.</summary>
    internal int RepairsOf(uint group) => _lines.TryGetValue(group, out Line? line) ? line.Repairs : 0;

    private void Remove(uint group)
    {
        _recent = null;
        if (_lines.Remove(group, out Line? line))
        {
            // Ends a relocation that still refers to it.
            line.Restart(0);
        }
    }

    private Line LineOf(uint group)
    {
        if (_recent is { } recent && recent.Group == group)
        {
            return recent;
        }

        if (!_lines.TryGetValue(group, out Line? line))
        {
            line = new Line(group);
            line.Need(_unknownAt);
            _lines.Add(group, line);
        }

        _recent = line;
        return line;
    }

    /// <param name="First">Index of the entry.</param>
    /// <param name="Lsn">Where the entry stands.</param>
    /// <param name="BatchLsn">Where its batch starts.</param>
    /// <param name="BytesBefore">Record bytes of the group's entries before it.</param>
    /// <param name="IsBreak">The entry does not continue the one before it in the log: the point must stay.</param>
    private readonly record struct Point(ulong First, ulong Lsn, ulong BatchLsn, long BytesBefore, bool IsBreak);

    /// <summary>The position and size of one append of repaired or relocated entries.</summary>
    private sealed record Copies(ulong BatchLsn, ulong Lsn, long Count)
    {
        internal long Bytes { get; set; }
    }
}
