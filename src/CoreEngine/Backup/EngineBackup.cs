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
        IEngineHost host,
        DocumentCatalog catalog,
        Stream target,
        HashSet<string>? names,
        bool allowStale,
        CancellationToken cancellationToken)
    {
        var info = new BackupSummary
        {
            Cluster = host.Cluster,
            Replica = host.Options.Replica,
            CreatedAt = DateTimeOffset.FromUnixTimeMilliseconds(Ambient.UtcNow.ToUnixTimeMilliseconds()),
            Shards = host.Options.Shards,
        };
        await catalog.AwaitOpeningsAsync(cancellationToken).ConfigureAwait(false);
        List<string> omitted = [];
        (List<GroupBackup> groups, List<DocumentReplication> documents, IGroupOwner[] owners) =
            await SelectAsync(host, names, omitted, cancellationToken).ConfigureAwait(false);
        using var captures = new Captures(groups);

        // Refusals come before the first byte, while an HTTP handler can still report them.
        var pace = new ParallelOptions
        {
            MaxDegreeOfParallelism = ConcurrentSnapshotsMax,
            TaskScheduler = Ambient.ParallelScheduler,
            CancellationToken = cancellationToken,
        };
        await Parallel.ForEachAsync(groups, pace, (group, stop) => group.PrepareAsync(allowStale, stop))
            .ConfigureAwait(false);
        await Parallel.ForEachAsync(allowStale ? [] : documents, pace, DocumentBackup.CatchUpAsync)
            .ConfigureAwait(false);

        // After the quorums have answered, because a replica that has just started is not connected before.
        // A Byzantine peer could prevent every backup with a false answer.
        if (names is null && !groups.Exists(static group => group.Kind == ItemKind.HotStuff))
        {
            IEnumerable<uint> ids = groups.Select(static it => it.Id).Concat(documents.Select(static it => it.Id));
            omitted.AddRange(await RemoteGroups.CheckAsync(host, ids, owners, cancellationToken).ConfigureAwait(false));
        }

        var owned = new OwnerBackup(cancellationToken);
        await using ConfiguredAsyncDisposable release = owned.ConfigureAwait(false);
        foreach (IGroupOwner owner in owners)
        {
            await owned.PrepareAsync(owner).ConfigureAwait(false);
        }

        // Owners come first, because they keep old versions until they are written.
        using var writer = new BackupWriter(target, info, cancellationToken);
        await writer.BeginAsync(VersionFor(groups, documents, owned)).ConfigureAwait(false);
        await owned.WriteAsync(writer, info.Shards).ConfigureAwait(false);
        foreach (GroupBackup group in groups)
        {
            await group.WriteAsync(writer, cancellationToken).ConfigureAwait(false);
        }

        await new DocumentBackup(writer).WriteAsync(documents).ConfigureAwait(false);
        await writer.EndAsync().ConfigureAwait(false);
        info.Warnings = [.. info.Warnings, .. names is null ? omitted : []];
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
        IEngineHost host, HashSet<string>? names, List<string> omitted, CancellationToken cancellationToken)
    {
        List<GroupBackup> groups = [];
        List<DocumentReplication> documents = [];
        List<(uint Id, string Name)> unopened = [];
        int? moves = host.CountMoves();
        foreach (IEngineShard shard in host.Shards.ToArray())
        {
            unopened.AddRange(await OnShardAsync(shard.Loop, () => Collect(shard, groups, documents, omitted))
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

        // The application knows nothing of these, and they close by themselves.
        DocumentMarkers spares = host.Loop.Service<DocumentTurns>().Spares;
        omitted.AddRange(unopened.Concat(documents.Select(static it => (it.Id, it.Name)))
            .Where(it => spares.Contains(it.Id))
            .Select(static it => $"'{it.Name}' is left out, because this replica only keeps a spare copy of it."));
        _ = unopened.RemoveAll(it => spares.Contains(it.Id));
        _ = documents.RemoveAll(it => spares.Contains(it.Id));
        if (unopened.Where(item => !IsOwned(item.Name)).Order().ToArray() is [var (id, name), ..])
        {
            throw new BackupException(
                $"'{name}' with ID {id} is stored on this replica but is not open, so the backup would be incomplete. "
                + "Open this group or document, or the sharded store that it belongs to. If the application has "
                + $"dropped the group, delete it with Engine.DeleteGroupAsync({id}) or the host's Delete setting. Or "
                + "pass the names to back up.");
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
        IEngineShard shard, List<GroupBackup> groups, List<DocumentReplication> documents, List<string> omitted)
    {
        GroupCatalog catalog = shard.Loop.Service<GroupCatalog>();
        HashSet<uint> unopened = [.. catalog.Unopened.Except(catalog.Dropped)];
        omitted.AddRange(catalog.Unopened.Intersect(catalog.Dropped)
            .Select(id => $"'{catalog.NameOf(id)}' is left out, because the application no longer adds it."));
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
