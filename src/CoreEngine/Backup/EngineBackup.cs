using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.IO;
using CoreEngine.Lifecycle;
using CoreEngine.Loop;
using CoreEngine.Model;

namespace CoreEngine.Backup;

/// <summary>Selects the groups and documents of a running engine and writes them into one backup.</summary>
internal static class EngineBackup
{
    private const int ConcurrentSnapshotsMax = 4;

    internal static async Task<BackupSummary> RunAsync(
        EngineHost host, Stream target, HashSet<string>? names, bool allowStale, CancellationToken cancellationToken)
    {
        var info = new BackupSummary
        {
            Cluster = host.Cluster,
            Replica = host.Options.Replica,
            CreatedAt = DateTimeOffset.FromUnixTimeMilliseconds(DateTimeOffset.UtcNow.ToUnixTimeMilliseconds()),
            Shards = host.Options.Shards,
        };
        await host.Catalog.SettleAsync(cancellationToken).ConfigureAwait(false);
        List<GroupBackup> groups = [];
        List<DocumentReplication> documents = [];
        foreach (EngineShard shard in host.Shards.ToArray())
        {
            _ = await OnShardAsync(shard.Loop, () => Collect(shard, names, groups, documents))
                .WaitAsync(cancellationToken).ConfigureAwait(false);
        }

        IEnumerable<string> found = groups.Select(static group => group.Name)
            .Concat(documents.Select(static document => document.Name));
        if (names?.Except(found).ToArray() is [var missing, ..])
        {
            throw new BackupException($"No open group or document is named '{missing}'. Open it, or leave it out.");
        }

        // Refusals come before the first byte, while an HTTP handler can still report them.
        var pace = new ParallelOptions
        {
            MaxDegreeOfParallelism = ConcurrentSnapshotsMax,
            CancellationToken = cancellationToken,
        };
        await Parallel.ForEachAsync(groups, pace, (group, stop) => group.PrepareAsync(allowStale, stop))
            .ConfigureAwait(false);
        await Parallel.ForEachAsync(allowStale ? [] : documents, pace, DocumentBackup.CatchUpAsync)
            .ConfigureAwait(false);
        using var writer = new BackupWriter(target, info, cancellationToken);
        await writer.BeginAsync().ConfigureAwait(false);
        foreach (GroupBackup group in groups)
        {
            await group.WriteAsync(writer, cancellationToken).ConfigureAwait(false);
        }

        await new DocumentBackup(writer, cancellationToken).WriteAsync(documents).ConfigureAwait(false);
        await writer.EndAsync().ConfigureAwait(false);
        return info;
    }

    /// <summary>Runs a function between two turns of a shard. Its exceptions reach only the caller.</summary>
    internal static Task<T> OnShardAsync<T>(EngineLoop loop, Func<T> function) => OnShardAsync(loop.Post, function);

    internal static Task<T> OnShardAsync<T>(Action<Action, Action> post, Func<T> function)
    {
        var done = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
        post(Run, () => done.SetException(new BackupException("Cannot take a backup: the engine has stopped.")
        {
            Refusal = new Refusal(RefusalCode.GroupFaulted),
        }));
        return done.Task;

        void Run()
        {
            try
            {
                done.SetResult(function());
            }
            catch (Exception error)
            {
                done.SetException(error);
            }
        }
    }

    internal static void ThrowIfRefused(GroupRuntime group, Refusal refusal)
    {
        if (refusal.Code != RefusalCode.None)
        {
            string? cause = refusal.Code switch
            {
                RefusalCode.SnapshotFailed => group.Context.Problems.GetValueOrDefault(LogEvent.SnapshotFailed),
                RefusalCode.ReplicaPaused => group.Context.Problems.GetValueOrDefault(LogEvent.ReplicaPaused),
                _ => null,
            };
            throw new BackupException($"Cannot back up {group.Context.Identity}: {cause ?? refusal.ToString()}")
            {
                Refusal = refusal,
            };
        }
    }

    private static bool Collect(
        EngineShard shard, HashSet<string>? names, List<GroupBackup> groups, List<DocumentReplication> documents)
    {
        HashSet<uint> unopened = [.. shard.Loop.Service<GroupCatalog>().Unopened];
        foreach (GroupRuntime group in shard.Loop.Groups)
        {
            if (group.Options.IsLocal)
            {
                _ = unopened.Add(group.Number);
            }
            else if (group.Number != ControlGroup.Number && names?.Contains(group.Name) != false)
            {
                groups.Add(new GroupBackup(shard, group));
            }
        }

        IReadOnlyList<DocumentReplication> open = shard.Loop.Service<DocumentTurns>().All;
        documents.AddRange(open.Where(document => names?.Contains(document.Name) != false));
        unopened.ExceptWith([ControlGroup.Number, .. open.Select(static document => document.Number)]);
        return names is not null || unopened.Count == 0 ? true : throw new BackupException(
            $"Group or document {unopened.Min()} is stored on this replica but is not open, so the backup would be "
            + "incomplete. Open it first, or pass the names to back up.");
    }
}
