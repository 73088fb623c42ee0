using System;
using System.IO;
using System.Threading.Tasks;
using CoreEngine.Backup;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.Recovery;

namespace CoreEngine.Shards;

/// <summary>Moves a restored group to the shard that its first opening requests, which a restore cannot know.</summary>
/// <remarks>Until then the group is one snapshot file, and no log has a record of it.</remarks>
internal static class RestoredGroupMove
{
    internal static async Task RunAsync(uint group, EngineShard source, EngineShard target)
    {
        try
        {
            SnapshotFile file = await EngineBackup.OnShardAsync(
                source.Loop, () => source.Recovery.TakeRestored(group, source.Loop.Shard.Snapshots))
                .ConfigureAwait(false);
            await Task.Run(() => MoveFile(source.Loop.Shard.Options, file.Name, source.Number, target.Number))
                .ConfigureAwait(false);
            target.Loop.Post(() => target.Recovery.AddRestored(file, target.Loop.Shard.Snapshots));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or BackupException)
        {
            // No shard lists the group now, so a backup must not succeed without it.
            string reason = $"cannot move restored group {group} to shard {target.Number}; restart the engine. "
                + (error is BackupException ? $"Shard {source.Number} has stopped." : error.Message);
            source.Loop.Post(() => source.Loop.Stop(new EngineFault(reason, error)));
            throw new EngineOpenException(reason, error);
        }
    }

    private static void MoveFile(EngineOptions options, string name, int source, int target)
    {
        if (options.Memory is { } node)
        {
            node.Move(name, source, target);
            return;
        }

        string root = options.Directory;
        DurableFile.Move(name, ShardStorage.DirectoryOf(root, source), ShardStorage.DirectoryOf(root, target));
    }
}
