using System;
using System.Collections.Generic;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Diagnostics;
using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Recovery;

namespace CoreEngine.Backup;

/// <summary>Creates a data directory from a backup: validates all of it, writes snapshots, then formats.</summary>
/// <remarks>Formatting writes the superblock last, so an interrupted restore cannot be opened. Log entries can only
/// follow that, and a marker file covers them.</remarks>
internal sealed class DirectoryRestore(EngineOptions options, ClusterId? source, CancellationToken cancellationToken)
{
    /// <summary>Throws if the application cannot use these items.</summary>
    internal Action<IReadOnlyList<ItemHeader>>? Validate { get; init; }

    /// <inheritdoc cref="RestoredSnapshots.Omitted"/>
    internal string? Omitted { get; init; }

    internal async Task<BackupSummary> RunAsync(Stream backup)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(options.Directory);
        ArgumentOutOfRangeException.ThrowIfZero(options.Replica);
        OptionsCheck.VerifySegment(options.SegmentBytes);
        OptionsCheck.VerifyShards(options.Shards);
        OptionsCheck.Require(!options.Join, nameof(options.Join), "must be false: only initial members are restored");
        RequireUnused();
        if (backup.CanSeek)
        {
            return await RestoreAsync(backup).ConfigureAwait(false);
        }

        // The system's temporary directory may be read-only, or kept in memory.
        DataVolume.CreateDirectory(options.Directory);
        using FileStream copy = PrivateFiles.CreateScratch(options.Directory);
        await backup.CopyToAsync(copy, cancellationToken).ConfigureAwait(false);
        copy.Position = 0;
        return await RestoreAsync(copy).ConfigureAwait(false);
    }

    private async Task<BackupSummary> RestoreAsync(Stream backup)
    {
        long start = backup.Position;
        var reader = new BackupReader(backup, null, cancellationToken);
        BackupSummary info = await reader.ReadAsync().ConfigureAwait(false);
        Validate?.Invoke(reader.Items);
        RequireMatch(info, reader.Items.Exists(static item => item.IsSigned));
        backup.Position = start;
        DataVolume.CreateDirectory(options.Directory);
        using var directoryLock = DirectoryLock.Acquire(options.Directory);
        RequireUnused();
        try
        {
            LogIdentity identity = ShardStorage.NewIdentity(options.Cluster ?? info.Cluster, options.Replica);
            ulong id = Convert.ToUInt64(info.Id[..16], 16);
            using var snapshots = new RestoredSnapshots(options.Directory, id, identity.Incarnation)
            {
                IsForTest = options.Memory is not null,
                RaisedShards = options.Shards > info.Shards ? options.Shards : null,
                Omitted = Omitted,
            };
            await ReadAgainAsync(new BackupReader(backup, snapshots, cancellationToken), info).ConfigureAwait(false);
            snapshots.Publish();
            bool hasLogs = reader.Items.Exists(static item => item.Kind == ItemKind.Logged);
            if (hasLogs)
            {
                DurableFile.Write(options.Directory, ShardStorage.RestoringFile, "A restore has not finished.");
            }

            ShardStorage.FormatLocked(
                options.Directory, identity, options.SegmentBytes, options.Shards, snapshots.Features);
            if (hasLogs)
            {
                backup.Position = start;
                using var logs = new RestoredLogs(options, snapshots);
                await ReadAgainAsync(new(backup, null, cancellationToken) { OnEntry = logs.Add }, info)
                    .ConfigureAwait(false);
                DurableFile.Delete(options.Directory, ShardStorage.RestoringFile);
            }

            Warn(info.Warnings);
            return info;
        }
        catch
        {
            // None of these existed when the lock was taken.
            EngineFiles().ForEach(File.Delete);
            throw;
        }
    }

    private static async Task ReadAgainAsync(BackupReader reader, BackupSummary info)
    {
        if ((await reader.ReadAsync().ConfigureAwait(false)).Id != info.Id)
        {
            throw new BackupException("The backup changed while it was being restored. Restore it again.");
        }
    }

    private void Warn(IReadOnlyList<string> warnings)
    {
        using var log = new HostLog(options.Log, options.LoggerFactory is { } it ? new(it, options.Replica) : null);
        foreach (string warning in warnings)
        {
            log.Write(new LogLine(LogEvent.BackupInconsistent, warning));
        }
    }

    private void RequireMatch(BackupSummary info, bool isSigned)
    {
        string? problem = (source ?? options.Cluster) is { } expected && expected != info.Cluster
            ? $"The backup is from cluster {info.Cluster}, not {expected}. If it is the right backup, name its cluster "
                + "with sourceCluster (--from-cluster, RestoreFromCluster)."
            : info.Shards > options.Shards
            ? $"The backup has {info.Shards} shard(s), but {options.Shards} are configured. The count can only rise: "
                + $"set Shards (--shards) to at least {info.Shards}."
            : isSigned && (options.Cluster ?? info.Cluster) == info.Cluster
            ? "The backup has groups with signing keys, which must not sign two histories under one cluster ID. "
                + $"Configure a new cluster ID, and pass {info.Cluster} as sourceCluster (--from-cluster, "
                + "RestoreFromCluster)."
            : null;
        if (problem is not null)
        {
            throw new BackupException(problem);
        }
    }

    private void RequireUnused()
    {
        if (EngineFiles() is [var file, ..])
        {
            throw new BackupException(
                $"{options.Directory} contains a replica or an interrupted restore ({file}). A restore never "
                + "overwrites data: move the directory away, and do not format the new one.");
        }
    }

    private List<string> EngineFiles() => ShardStorage.FindFiles(
        options.Directory, LogFormat.SuperblockFile, "seg-*", "snap-*", ShardStorage.RestoringFile);
}
