using System.Linq;
using CoreEngine.IO.Log;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>Checks that the files on a replica's disk stay proportional to its snapshots and untrimmed entries.
/// </summary>
internal sealed class DiskChecker(World world)
{
    /// <summary>Four segments of slack, the oldest and the newest, and two spares.</summary>
    private const int FixedSegments = 8;

    /// <summary>Segments that a running replica may write while it works off an excess.</summary>
    private const int GraceSegments = 4;

    private readonly (int BootId, ulong Segment, int TimesOver)[] _seen =
        new (int, ulong, int)[world.Options.Replicas + 1];

    /// <summary>Measures after each new segment.</summary>
    internal void Observe(SimulatedReplica replica)
    {
        SegmentedLog log = replica.Loop!.Shard.Log;
        ref (int BootId, ulong Segment, int TimesOver) seen = ref _seen[replica.Id];
        if (seen.Segment == log.Segments.Newest.Sequence)
        {
            return;
        }

        // Files that were recycled after a peak stay as spares.
        SimulatedDisk disk = replica.Disk;
        long recycled = int.Max(0, log.SpareSegmentCount - 2) * log.SegmentBytes;
        long used = disk.Names.Sum(name => disk.Find(name)!.Length) - recycled;
        long live = log.Index.Groups.Sum(line =>
            line.BytesAfter(line.Trimmed) + (replica.Loop.Shard.Snapshots.Newest(line.Group)?.Manifest.FileBytes ?? 0));
        long bound = (FixedSegments * log.SegmentBytes) + (4 * live);

        // Corrupt entries cannot be copied before they are repaired.
        bool isOver = used > bound && !disk.Faults.WasHarmed && !disk.Faults.HasFailedReads;
        int timesOver = isOver && seen.BootId == replica.BootId ? seen.TimesOver + 1 : 0;
        seen = (replica.BootId, log.Segments.Newest.Sequence, timesOver);
        world.Check(
            Monitor.BoundedDisk,
            seen.TimesOver <= GraceSegments,
            $"replica {replica.Id} uses {used} bytes of disk for {live} bytes of live state; the bound is {bound}");
    }
}
