using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.IO.Log;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;

namespace CoreEngine.Simulation;

/// <summary>One replica's directory: its files, and the directory entries that would survive power loss.</summary>
internal sealed class SimulatedDisk(PageArena arena)
{
    /// <summary>A generous bound on the pages at the log's end that in-flight writes may cover.</summary>
    private const int NewPages = 32;

    private readonly SortedDictionary<string, SimulatedFile> _names = new(StringComparer.Ordinal);
    private readonly List<Action<SortedDictionary<string, SimulatedFile>>> _unsynced = [];
    private SortedDictionary<string, SimulatedFile> _durableNames = new(StringComparer.Ordinal);

    /// <summary>Bytes that may still be added before the disk is full.</summary>
    internal long BytesFree { get; set; } = long.MaxValue;

    /// <summary>The size of the volume, or null. Only deleting files frees space on it.</summary>
    internal long? CapacityBytes { get; set; }

    /// <summary>How often a file could not grow because of <see cref="CapacityBytes"/>.</summary>
    internal long Overflows { get; private set; }

    /// <summary>Whether segment files can be recycled while the disk is full. If not, as with copy-on-write, deleting
    /// old segments does not help and the log stays full.</summary>
    internal bool RecyclesWhenFull { get; set; }

    /// <summary>Whether there may be no space for another segment.</summary>
    internal bool IsFull => BytesFree < long.MaxValue;

    /// <summary>Outside the fault model: acknowledges durable writes and keeps them in its cache only.</summary>
    internal bool IsLying { get; set; }

    /// <summary>The disk's faults other than crashes.</summary>
    internal DiskFaults Faults { get; } = new();

    internal IReadOnlyCollection<string> Names => _names.Keys;

    /// <summary>Bits have flipped in a file that is still there.</summary>
    internal bool IsRotten => _names.Values.Any(static file => file.IsRotten);

    /// <summary>The number of the segment that a file holds; 0 for another file.</summary>
    internal ulong SegmentOf(SimulatedFile file)
    {
        foreach ((string name, SimulatedFile each) in _names)
        {
            if (each == file && LogFormat.TryParseSegment(name, out ulong segment))
            {
                return segment;
            }
        }

        return 0;
    }

    /// <summary>Checks that the volume has space for a file to reach a length, and counts it if not.</summary>
    internal bool TryGrow(SimulatedFile file, long length)
    {
        bool fits = CapacityBytes is null || length <= file.Length
            || _names.Values.Sum(static each => each.Length) + length - file.Length <= CapacityBytes;
        Overflows += fits ? 0 : 1;
        return fits;
    }

    internal SimulatedFile? Find(string name) => _names.GetValueOrDefault(name);

    internal SimulatedFile Create(string name)
    {
        var file = new SimulatedFile(arena);
        Change(names => names[name] = file);
        return file;
    }

    internal bool Rename(string name, string target)
    {
        if (!_names.TryGetValue(name, out SimulatedFile? file))
        {
            return false;
        }

        Change(names =>
        {
            names.Remove(name);
            names[target] = file;
        });
        return true;
    }

    internal bool Delete(string name)
    {
        if (!_names.ContainsKey(name))
        {
            return false;
        }

        Change(names => names.Remove(name));
        return true;
    }

    /// <summary>Makes all directory entries durable.</summary>
    internal void SyncNames()
    {
        _durableNames = new SortedDictionary<string, SimulatedFile>(_names, StringComparer.Ordinal);
        _unsynced.Clear();
    }

    /// <summary>Simulates power loss. A prefix of the unsynced directory changes survives, and each file keeps only
    /// what reached the disk.</summary>
    internal void PowerCut(Prng random)
    {
        int kept = (int)random.Between(0, _unsynced.Count + 1);
        for (int i = 0; i < kept; i++)
        {
            _unsynced[i](_durableNames);
        }

        _names.Clear();
        foreach ((string name, SimulatedFile file) in _durableNames)
        {
            file.PowerCut(random);
            _names[name] = file;
        }

        SyncNames();
    }

    /// <summary>Flips some bits in pages of log segments that were written a while ago, and of snapshots.</summary>
    /// <returns>False if no page qualifies. The log's end is excluded, because corruption there looks like a torn
    /// write.</returns>
    internal bool TryRot(Prng random)
    {
        var pages = new List<(SimulatedFile File, long Offset)>();
        foreach ((string name, SimulatedFile file) in _durableNames)
        {
            if (LogFormat.TryParseSegment(name, out _))
            {
                file.AddWritten(pages);
            }
        }

        RemoveLeftovers(pages);
        pages.RemoveRange(int.Max(0, pages.Count - NewPages), int.Min(pages.Count, NewPages));
        if (pages.Count == 0 || random.Chance(1, 2))
        {
            AddSnapshots(pages);
        }

        int old = pages.Count;
        if (old == 0)
        {
            return false;
        }

        for (long flips = random.Between(1, 9); flips > 0; flips--)
        {
            (SimulatedFile file, long offset) = pages[(int)random.Between(0, old)];
            file.FlipBit((offset * 8) + random.Between(0, SimulatedFile.PageBytes * 8));
        }

        Faults.Harm |= DiskHarm.Rotten;
        return true;
    }

    /// <summary>Excludes stale pages of recycled segment files. They lie after the log's end and would be mistaken for
    /// the tail that must stay intact.</summary>
    private static void RemoveLeftovers(List<(SimulatedFile File, long Offset)> pages)
    {
        byte[] page = new byte[LogFormat.PageBytes];
        ulong newest = 0;
        pages.RemoveAll(place =>
        {
            _ = place.File.Read(place.Offset, page);
            if (!Page.TryReadGeneration(page, out PreviousGeneration use))
            {
                return false;
            }

            bool isLeft = use.Base < newest;
            newest = ulong.Max(newest, use.Base);
            return isLeft;
        });
    }

    /// <summary>Replaces the log's pages with snapshot pages, if there are any.</summary>
    private void AddSnapshots(List<(SimulatedFile File, long Offset)> pages)
    {
        bool any = false;
        foreach ((string name, SimulatedFile file) in _durableNames)
        {
            if (SnapshotFormat.TryParse(name, out _, out _))
            {
                pages.RemoveRange(0, any ? 0 : pages.Count);
                any = true;
                file.AddWritten(pages);
            }
        }
    }

    /// <summary>A copy of the disk with only its durable contents.</summary>
    internal SimulatedDisk OfDisk()
    {
        var copy = new SimulatedDisk(arena);
        foreach ((string name, SimulatedFile file) in _durableNames)
        {
            copy._names[name] = file.OfDisk();
        }

        copy.SyncNames();
        return copy;
    }

    private void Change(Action<SortedDictionary<string, SimulatedFile>> change)
    {
        change(_names);
        _unsynced.Add(change);
    }
}
