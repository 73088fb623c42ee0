using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Hosting.Configuration;
using CoreEngine.Recipes;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Hosting;

/// <summary>Reports the groups, documents and stores that an earlier release left behind, or deletes them on request.
/// </summary>
internal static class Leftovers
{
    /// <summary>The groups without which this replica's application has run, as after a rollback.</summary>
    internal static DocumentMarkers AbsencesOf(EngineOptions options) => new(options, "absent-");

    internal static async Task HandleAsync(
        Engine engine, ShardedStore[] stores, HostSettings settings, ILogger log, CancellationToken token)
    {
        StoredGroup[][] unopened = await Task.WhenAll(engine.Host.Shards.ToArray()
            .Select(shard => shard.MarkDroppedAsync(IsDropped, token))).ConfigureAwait(false);
        DocumentMarkers absences = AbsencesOf(engine.Host.Options);
        foreach (var leftover in unopened.SelectMany(groups => groups.Where(IsLeftover)).GroupBy(NameOf))
        {
            if (settings.Delete.Contains(leftover.Key))
            {
                await Task.WhenAll(leftover.Select(it => engine.DeleteGroupAsync(it.Id, token))).ConfigureAwait(false);
                leftover.ToList().ForEach(it => absences.Remove(it.Id));
            }
            else
            {
                leftover.Where(it => it.Id == HostSettings.IdOf(it.Name)).ToList().ForEach(it => absences.Add(it.Id));
                LogLevel level = leftover.Any(IsDropped) ? LogLevel.Warning : LogLevel.Information;
                log.StoredButNotAdded(level, leftover.Key, settings.Path);
            }
        }

        // Documents and their internal groups open in the background, and so do the restored groups of a store.
        bool IsLeftover(StoredGroup group) => group.Id != ControlGroup.Id
            && !DocumentPartitions.IsPartition(group.Id, group.Name) && !settings.Documents.ContainsKey(group.Name)
            && !stores.Any(store => group.Name.StartsWith($"{store.Name}@", StringComparison.Ordinal));

        // The application may open a group with an ID of its own later, so changes of machines must keep it.
        bool IsDropped(StoredGroup group) => IsLeftover(group) && (group.Id == HostSettings.IdOf(group.Name)
            || NameOf(group) != group.Name || settings.Delete.Contains(group.Name));
    }

    /// <summary>A store's groups are named STORE@SUFFIX, and their default IDs have the top bit set.</summary>
    private static string NameOf(StoredGroup group) => group.Id > int.MaxValue ? group.Name.Split('@')[0] : group.Name;
}
