using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.IO;
using CoreEngine.Lifecycle;
using CoreEngine.Loop;
using CoreEngine.Model;

namespace CoreEngine.Backup;

/// <summary>Selects the groups, documents and owners of a running engine and writes them into one backup.</summary>
internal static class EngineBackup
{
    private const int ConcurrentSnapshotsMax = 4;

    internal static async Task<BackupSummary> RunAsync(
        StoredItems stored, Stream target, HashSet<string>? names, bool allowStale, CancellationToken cancellationToken)
    {
        IEngineHost host = stored.Host;
        var info = new BackupSummary
        {
            Cluster = host.Cluster,
            Replica = host.Options.Replica,
            CreatedAt = DateTimeOffset.FromUnixTimeMilliseconds(Ambient.UtcNow.ToUnixTimeMilliseconds()),
            Shards = host.Options.Shards,
        };
        var plan = new UnopenedPlan(stored, allowStale);
        await (names is null ? plan.OpenControlAsync(cancellationToken) : Task.CompletedTask).ConfigureAwait(false);
        await stored.Documents.Catalog.AwaitOpeningsAsync(cancellationToken).ConfigureAwait(false);
        (List<GroupBackup> groups, List<DocumentReplication> documents, IGroupOwner[] owners) =
            await SelectAsync(stored, names, plan, cancellationToken).ConfigureAwait(false);
        using var captures = new Captures(groups);

        // Refusals come before the first byte, while an HTTP handler can still report them.
        await PrepareAsync(groups, documents, allowStale, cancellationToken).ConfigureAwait(false);
        if (names is null)
        {
            // After the quorums have answered, because a replica that has just started is not connected before.
            await plan.FindAsync(groups, documents, owners, cancellationToken).ConfigureAwait(false);
            _ = documents.RemoveAll(open => Array.Exists(plan.Documents, wanted => wanted.Id == open.Id));
        }

        var fetched = new FetchedDocuments(stored, plan.Documents, allowStale);
        await using ConfiguredAsyncDisposable close = fetched.ConfigureAwait(false);
        await fetched.FetchNextAsync(cancellationToken).ConfigureAwait(false);
        var owned = new OwnerBackup(cancellationToken);
        await using ConfiguredAsyncDisposable release = owned.ConfigureAwait(false);
        foreach (IGroupOwner owner in owners)
        {
            await owned.PrepareAsync(owner).ConfigureAwait(false);
        }

        // Owners come first, because they keep old versions until they are written.
        using var writer = new BackupWriter(target, info, cancellationToken);
        bool hasLogs = Array.Exists(plan.Groups, static group => group.HasLog);
        await writer.BeginAsync(hasLogs ? BackupFormat.LoggedVersion : VersionFor(groups, documents, owned))
            .ConfigureAwait(false);
        await owned.WriteAsync(writer, info.Shards).ConfigureAwait(false);
        foreach (GroupBackup group in groups)
        {
            await group.WriteAsync(writer, cancellationToken).ConfigureAwait(false);
        }

        foreach (UnopenedBackup group in plan.Groups)
        {
            await group.WriteAsync(writer, cancellationToken).ConfigureAwait(false);
        }

        var saved = new DocumentBackup(writer);
        await fetched.WriteAsync(saved, cancellationToken).ConfigureAwait(false);
        await saved.EndAsync(documents).ConfigureAwait(false);
        await writer.EndAsync().ConfigureAwait(false);
        info.Warnings = [.. info.Warnings, .. plan.Warnings];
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
                // The error goes to the caller of the backup and must not stop the shard.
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

    private static async Task PrepareAsync(
        List<GroupBackup> groups, List<DocumentReplication> documents, bool allowStale, CancellationToken token)
    {
        var pace = new ParallelOptions
        {
            MaxDegreeOfParallelism = ConcurrentSnapshotsMax,
            TaskScheduler = Ambient.ParallelScheduler,
            CancellationToken = token,
        };
        await Parallel.ForEachAsync(groups, pace, (group, stop) => group.PrepareAsync(allowStale, stop))
            .ConfigureAwait(false);
        await Parallel.ForEachAsync(
            allowStale ? [] : documents, pace, static (it, stop) => DocumentBackup.CatchUpAsync(it, [], stop))
            .ConfigureAwait(false);
    }

    /// <summary>The oldest format that can hold the items.</summary>
    private static byte VersionFor(List<GroupBackup> groups, List<DocumentReplication> documents, OwnerBackup owned)
    {
        if (documents.Exists(NamePacking.MayHavePacked))
        {
            return BackupFormat.PackedVersion;
        }

        if (groups.Exists(static group => group.IsBehind))
        {
            return BackupFormat.BehindVersion;
        }

        return owned.IsEmpty ? BackupFormat.Version : BackupFormat.OwnedVersion;
    }

    private static async Task<(List<GroupBackup>, List<DocumentReplication>, IGroupOwner[])> SelectAsync(
        StoredItems stored, HashSet<string>? names, UnopenedPlan plan, CancellationToken cancellationToken)
    {
        IEngineHost host = stored.Host;
        List<GroupBackup> groups = [];
        List<DocumentReplication> documents = [];
        List<(uint Id, string Name)> unopened = [];
        int? moves = host.CountMoves();
        foreach (IEngineShard shard in host.Shards.ToArray())
        {
            unopened.AddRange(await OnShardAsync(shard.Loop, () => Collect(shard, groups, documents))
                .WaitAsync(cancellationToken).ConfigureAwait(false));
        }

        if (moves is null || moves != host.CountMoves())
        {
            throw new BackupException("A restored group is moving to its shard. Try again once it is open.");
        }

        // Read after the groups, because an owner registers before it opens any.
        IGroupOwner[] owners = host.Owners.All;
        string[] open = [.. groups.Select(static group => group.Name)];
        _ = groups.RemoveAll(group => IsOwned(group.Name));
        if (names is not null)
        {
            IEnumerable<string> found = open.Concat(documents.Select(static document => document.Name))
                .Concat(owners.Select(static owner => owner.Name));
            return names.Except(found).FirstOrDefault() is { } missing
                ? throw new BackupException(
                    $"No open group, document or store is named '{missing}'. Open it, or leave it out.")
                : (groups.FindAll(group => names.Contains(group.Name)),
                    documents.FindAll(document => names.Contains(document.Name)),
                    Array.FindAll(owners, owner => IsSelected(owner, names, open)));
        }

        // These may close at any time, so the backup holds them open like the closed ones.
        _ = documents.RemoveAll(it => stored.Documents.Find(it.Id) is { IsBorrowed: true });
        plan.Expected.AddRange(unopened.Where(it => !IsOwned(it.Name)));
        if (unopened.Find(static it => DocumentPartitions.IsPartition(it.Id, it.Name)).Name is { } name)
        {
            throw new BackupException(
                $"'{name}' is stored on this replica but is not open, so the backup would lack the named documents. "
                + "Try again once Engine.Documents serves, or pass the names to back up.");
        }

        return (groups, documents, owners);

        bool IsOwned(string group) => Array.Exists(owners, owner => owner.Owns(group));
    }

    /// <summary>Naming all the groups that an owner has open here selects it too.</summary>
    private static bool IsSelected(IGroupOwner owner, HashSet<string> names, string[] open) =>
        names.Contains(owner.Name) || (names.FirstOrDefault(owner.Owns) is { } part
            && (names.IsSupersetOf(open.Where(owner.Owns)) ? true : throw new BackupException(
                $"'{part}' is only a part of '{owner.Name}', which is saved whole. Pass the name '{owner.Name}'.")));

    /// <returns>What is stored in the shard but not open.</returns>
    private static (uint Id, string Name)[] Collect(
        IEngineShard shard, List<GroupBackup> groups, List<DocumentReplication> documents)
    {
        GroupCatalog catalog = shard.Loop.Service<GroupCatalog>();
        HashSet<uint> unopened = [.. catalog.Unopened];
        foreach (GroupRuntime group in shard.Loop.Groups)
        {
            if (group.Options.IsLocal)
            {
                _ = unopened.Add(group.Id);
            }
            else if (group.Id != ControlGroup.Id)
            {
                groups.Add(new GroupBackup(shard, group));
            }
        }

        IReadOnlyList<DocumentReplication> open = shard.Loop.Service<DocumentTurns>().All;
        documents.AddRange(open);
        unopened.ExceptWith([ControlGroup.Id, .. open.Select(static document => document.Id)]);
        return [.. unopened.Select(id => (id, catalog.NameOf(id) ?? "?"))];
    }

    /// <summary>Releases what the groups have captured, however the backup ends.</summary>
    private sealed class Captures(List<GroupBackup> groups) : IDisposable
    {
        public void Dispose() => groups.ForEach(static group => group.Dispose());
    }
}
