using System.Linq;
using CoreEngine.IO.Log;
using CoreEngine.IO.Snapshots;
using CoreEngine.Loop;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>
/// Checks that trimming never passes a complete snapshot on disk, that a snapshot covers only durable, committed
/// entries and has the committed term, and that there is no gap between a snapshot and its log.
/// </summary>
internal sealed class SnapshotChecker(World world)
{
    private readonly (int BootId, ulong Trimmed, long Taken, long Restored, long Installed, ulong Dropped)[] _seen =
        new (int, ulong, long, long, long, ulong)[world.Options.Replicas + 1];

    /// <summary>Segments that each replica has compressed since its last start.</summary>
    private readonly ulong[] _compressed = new ulong[world.Options.Replicas + 1];

    /// <summary>Whether each replica's latest capture before this instant was faulty. Writing a snapshot takes
    /// time, but the next capture can follow at the instant at which it is published.</summary>
    private readonly bool[] _wasCaptureFaulty = new bool[world.Options.Replicas + 1];

    /// <summary>Runs the checks after each turn of a replica.</summary>
    internal void Observe(SimulatedReplica replica)
    {
        GroupRuntime group = replica.Runtime;
        (int bootId, ulong trimmed, long taken, long restored, long installed, ulong dropped) = _seen[replica.Id];
        bool isNew = bootId != replica.BootId;
        (taken, restored, installed, dropped) = isNew ? (0, 0, 0, 0) : (taken, restored, installed, dropped);
        var now = (replica.BootId, group.Frontiers.Trimmed, group.Snapshots.Taken, group.Snapshots.Restored,
            group.Snapshots.Installed, replica.Loop!.Shard.Log.SegmentsDropped);
        _seen[replica.Id] = now;
        if (now.Trimmed != 0 && (isNew || now.Trimmed != trimmed))
        {
            CheckTrim(replica, now.Trimmed);
        }

        if (now.Taken > taken)
        {
            CheckTaken(replica);
        }

        _wasCaptureFaulty[replica.Id] = replica.Machine.LastSnapshotMistake is not null;
        RareStates rare = world.Monitors.Rare;
        rare.Sometimes(RareState.SnapshotTaken, now.Taken > taken);
        rare.Sometimes(RareState.SegmentGivenUp, now.SegmentsDropped > dropped);
        SegmentedLog log = replica.Loop!.Shard.Log;
        bool isCompressed = !isNew && log.Compression.Segments > _compressed[replica.Id];
        _compressed[replica.Id] = log.Compression.Segments;
        rare.Sometimes(RareState.SegmentCompressed, isCompressed);
        rare.Sometimes(RareState.OpenedWithCompressedSegment, isNew && !log.Segments.Oldest.IsRecyclable);
        bool isInstalled = now.Installed > installed;
        rare.Sometimes(RareState.SnapshotRestoredAtStart, now.Restored > restored && !isInstalled);
        rare.Sometimes(RareState.SnapshotInstalled, isInstalled);
    }

    /// <summary>A replica crashes.</summary>
    internal void Crashed(SimulatedReplica replica)
    {
        RareStates rare = world.Monitors.Rare;
        rare.Sometimes(RareState.CrashWithSnapshotHalfMade, replica.Disk.Names.Any(SnapshotFormat.IsUnfinished));
        rare.Sometimes(
            RareState.CrashWithSegmentHalfCompressed, replica.Disk.Find(LogFormat.CompressionTemporary) is not null);
    }

    private void CheckTrim(SimulatedReplica replica, ulong trimmed)
    {
        if (replica.Disk.Faults.IsHarmed)
        {
            return;
        }

        using SimulatedRing ring = replica.RingOverDisk();
        using SnapshotStore store = SnapshotStore.Open(ring, world.Memory.Slabs, isReadOnly: true);
        ulong held = store.Newest(1)?.Manifest.Index ?? 0;
        world.Check(
            Monitor.TrimProof,
            held >= trimmed,
            $"replica {replica.Id} has trimmed its log to {trimmed}, its disk holds a snapshot of {held}");
    }

    private void CheckTaken(SimulatedReplica replica)
    {
        if (replica.Runtime.Snapshots.LastTaken is not { } file)
        {
            return;
        }

        SnapshotManifest manifest = file.Manifest;
        world.Check(
            Monitor.TrimProof,
            !_wasCaptureFaulty[replica.Id],
            $"replica {replica.Id} published a snapshot of {manifest.Index} although its writer failed");
        world.Check(
            Monitor.SnapshotDurable,
            manifest.Index <= replica.Runtime.Frontiers.Durable && manifest.Index <= replica.Core.CommitIndex,
            $"replica {replica.Id} took a snapshot of {manifest.Index} at {replica.Runtime.Frontiers.Values}");
        world.Check(
            Monitor.LogMatching,
            world.Monitors.Prefix.TermAt(manifest.Index) == manifest.Term,
            $"replica {replica.Id}'s snapshot says that index {manifest.Index} has term {manifest.Term}");
    }
}
