using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.IO.Pools;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;

namespace CoreEngine.Recovery;

/// <summary>One shard's I/O ring, log and snapshots, opened and recovered.</summary>
/// <remarks>Shard 0 lives in the data directory itself, the others each in a directory below it.</remarks>
internal sealed class ShardStorage : IDisposable
{
    /// <summary>Exists while a restore appends entries to logs that it has formatted.</summary>
    internal const string RestoringFile = "restoring.txt";

    private SegmentedLog? _log;
    private SnapshotStore? _snapshots;

    private ShardStorage(int number, RetryingRing ring, IReadOnlyList<IProtocolRecovery> protocols)
    {
        Recovery = new(protocols, capacityBytes: HeapLimit.CacheBytes(LogSuffix.DefaultCapacityBytes));
        Number = number;
        Ring = ring;
    }

    /// <summary>The shard index, from 0.</summary>
    internal int Number { get; }

    internal RetryingRing Ring { get; }

    /// <summary>The failures that a durable write to the directory survives.</summary>
    internal MediumClass Medium { get; private init; }

    /// <summary>The io_uring behind <see cref="Ring"/>; null for other backends.</summary>
    internal UringIoRing? Uring { get; private init; }

    /// <summary>io_uring was preferred for the disk, but is unavailable.</summary>
    internal bool IsDiskFallback { get; private init; }

    /// <summary>io_uring was preferred for the network, but is unavailable.</summary>
    internal bool IsNetworkFallback { get; set; }

    /// <summary>Opens a second, read-only ring on the same files. Any thread.</summary>
    internal required Func<IIoRing> OpenReader { get; init; }

    /// <summary>Null if the storage is in memory.</summary>
    internal string? FullPath { get; init; }

    internal SegmentedLog Log => _log!;

    internal SnapshotStore Snapshots => _snapshots!;

    internal GroupRecovery Recovery { get; }

    /// <summary>A readable summary of recovery.</summary>
    internal string Report { get; private set; } = string.Empty;

    internal static string DirectoryOf(string directory, int shard) =>
        shard == 0 ? directory : Path.Combine(directory, $"shard-{shard}");

    /// <summary>Formats a replica's directory. Shard 0 is last, so its log implies that the others exist.</summary>
    /// <exception cref="EngineOpenException">The directory cannot be used.</exception>
    internal static void Format(string directory, ClusterId cluster, uint replica, long segmentBytes, int shards)
    {
        try
        {
            DataVolume.CreateDirectory(directory);
            using var directoryLock = DirectoryLock.Acquire(directory);
            if (FindFiles(directory, "snap-*") is [var snapshot, ..]
                && !File.Exists(Path.Combine(directory, LogFormat.SuperblockFile)))
            {
                throw new EngineOpenException(
                    $"cannot format {directory}: {snapshot} is left from another replica or an interrupted restore; "
                    + "move the directory away");
            }

            FormatLocked(directory, NewIdentity(cluster, replica), segmentBytes, shards);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new EngineOpenException($"cannot format {directory}: {error.Message}", error);
        }
    }

    internal static LogIdentity NewIdentity(ClusterId cluster, uint replica) =>
        new(cluster, replica, Ambient.NextRandom() | 1);

    /// <summary>Creates the logs in a directory that the caller has locked.</summary>
    internal static void FormatLocked(
        string directory, LogIdentity identity, long segmentBytes, int shards, uint features = 0)
    {
        for (int shard = shards - 1; shard >= 0; shard--)
        {
            string home = DirectoryOf(directory, shard);
            _ = PrivateFiles.CreateDirectory(home);
            _ = DataVolume.Prepare(home);
            using IIoRing ring = Ambient.OpenRing(home);
            ulong seed = identity.Incarnation + (uint)shard;
            LogOptions options = OptionsOf(segmentBytes, shard, shards) with { Seed = seed, Features = features };
            LogOpenResult result = SegmentedLog.Format(ring, identity, options);
            if (result.Status != LogOpenStatus.Formatted)
            {
                throw new EngineOpenException($"cannot format {home}: {result.Message}");
            }
        }
    }

    /// <summary>Opens a shard's log to append to it without an engine. Blocking.</summary>
    internal static SegmentedLog OpenLog(IIoRing ring, EngineOptions options, int shard)
    {
        LogOptions log = OptionsOf(options.SegmentBytes, shard, options.Shards) with { Seed = Ambient.NextRandom() };
        LogOpenResult result = SegmentedLog.Open(ring, log, options.Replica, null, new GroupRecovery([]));
        return result.Log ?? throw new EngineOpenException($"cannot open {options.Directory}: {result.Message}");
    }

    /// <summary>The files of all shards that match any of the patterns.</summary>
    internal static List<string> FindFiles(string directory, params string[] patterns) =>
    [
        .. Enumerable.Range(0, ShardPlacement.ShardsMax).Select(shard => DirectoryOf(directory, shard))
            .Where(Directory.Exists).SelectMany(home => patterns.SelectMany(name => Directory.GetFiles(home, name))),
    ];

    /// <summary>Opens and replays a shard's log. Blocking.</summary>
    /// <exception cref="EngineOpenException">The directory cannot be used; the message says why.</exception>
    internal static ShardStorage Open(EngineOptions options, int shard, IReadOnlyList<IProtocolRecovery> protocols)
    {
        string home = DirectoryOf(options.Directory, shard);
        if (!Directory.Exists(home))
        {
            throw new EngineOpenException(
                $"replica {options.Replica} cannot open {options.Directory}: the directory of shard {shard}, {home}, "
                + "is missing. Mount it, or remove this replica from its groups and add it with an empty directory");
        }

        if (File.Exists(Path.Combine(options.Directory, RestoringFile)))
        {
            throw new EngineOpenException(
                $"replica {options.Replica} cannot open {options.Directory}: its restore was interrupted. Delete the "
                + "directory, and restore the backup again");
        }

        if (PrivateFiles.CloseDirectoryOf(Path.Combine(home, LogFormat.SuperblockFile)) is { } exposure)
        {
            options.Report(LogEvent.DataExposed, $"disk: {exposure}");
        }

        DataVolume volume = DataVolume.Prepare(home);
        if (volume.VolatileKind is { } kind)
        {
            options.Report(
                LogEvent.VolatileStorage,
                $"disk: {home} is on {kind}: its data survives a process crash, but not a reboot or power loss. "
                + "Receipts and status report 'os' instead of 'power'. For durability, use a persistent volume");
        }

#pragma warning disable CA2000 // The storage owns the ring from here on.
        IIoRing ring = DiskRingChoice.Open(options, home);
        var retrying = new RetryingRing(
            options.Taps?.Ring(shard, ring) ?? ring,
            line => options.Report(LogEvent.ResourcesExhausted, line));
#pragma warning restore CA2000
        string fullPath = Path.GetFullPath(home);
        var storage = new ShardStorage(shard, retrying, protocols)
        {
            Medium = volume.VolatileKind is null ? MediumClass.Power : MediumClass.Os,
            Uring = ring as UringIoRing,
            OpenReader = () => Ambient.OpenRing(fullPath, isReadOnly: true),
            FullPath = fullPath,
            IsDiskFallback = options.DiskRing == DiskRing.Auto && ring is PortableIoRing,
        };
        bool isOpen = false;
        try
        {
            storage.Open(options, home);
            retrying.IsEnabled = true;
            isOpen = true;
            return storage;
        }
        finally
        {
            if (!isOpen)
            {
                storage.Dispose();
            }
        }
    }

    /// <summary>Opens a shard whose files are in memory, and formats it on first use.</summary>
    internal static ShardStorage Open(
        EngineOptions options, int shard, IReadOnlyList<IProtocolRecovery> protocols, MemoryNode node)
    {
#pragma warning disable CA2000 // The storage owns the ring from here on.
        var ring = new RetryingRing(node.OpenRing(shard), null);
#pragma warning restore CA2000
        var identity = new LogIdentity(node.Cluster, options.Replica, options.Replica);
        _ = SegmentedLog.Format(ring, identity, OptionsOf(options.SegmentBytes, shard, options.Shards));
        var storage = new ShardStorage(shard, ring, protocols)
        {
            Medium = MediumClass.Process,
            OpenReader = () => node.OpenRing(shard),
        };
        storage.Open(options, options.Directory);
        return storage;
    }

    /// <summary>Disposes the ring first, because its threads may use the log's buffers until they end.</summary>
    public void Dispose()
    {
        Ring.Dispose();
        _log?.Dispose();
        _snapshots?.Dispose();
    }

    private static LogOptions OptionsOf(long segmentBytes, int shard, int shards) =>
        new() { SegmentBytes = segmentBytes, Shard = (uint)shard, Shards = (uint)shards };

    private void Open(EngineOptions options, string home)
    {
        ulong seed = Ambient.NextRandom();
        LogOptions logOptions = OptionsOf(options.SegmentBytes, Number, options.Shards);
        logOptions = logOptions with
        {
            Seed = seed,
            UncompressedBytes = options.UncompressedLogBytes,
            CompressionBytesPerSecond = logOptions.CompressionBytesPerSecond / options.Shards,
        };
        LogOpenResult result = SegmentedLog.Open(Ring, logOptions, options.Replica, options.Cluster, Recovery);
        _log = result.Log ?? throw new EngineOpenException(
            $"replica {options.Replica} cannot open {home}: {result.Message}");
        Report = result.Report.ToString();
        _snapshots = SnapshotStore.Open(Ring);
        Recovery.Join(_snapshots, _log.Index);
        _snapshots.Notes.ForEach(note => options.Report(LogEvent.CorruptionFound, note));
    }
}
