using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Hosting.Configuration;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Hosting;

/// <summary>Reports the groups, documents and stores that an earlier release left behind, or deletes them on request.
/// </summary>
internal sealed class Leftovers(Engine engine, HostSettings settings)
{
    /// <summary>The groups without which this replica's application has run, as after a rollback.</summary>
    internal static DocumentMarkers AbsencesOf(EngineOptions options) => new(options, "absent-");

    /// <summary>Call it before any group opens. A new name has a new ID, so a rename would serve an empty state.
    /// </summary>
    /// <returns>Why the host must not start, or null.</returns>
    internal async Task<string?> FindRenameAsync()
    {
        StoredGroup[] stored = await MarkAsync(static _ => false, CancellationToken.None).ConfigureAwait(false);
        string[] added = [.. settings.Added.Where(name => !stored.Any(it => it.Name == name || IsOfStore(it, name)))];
        string[] dropped =
        [
            .. stored.Where(IsDropped).Select(NameOf).Except([.. settings.Dropped, .. settings.Delete])
                .Where(static name => !name.StartsWith("coreengine.", StringComparison.Ordinal)),
        ];
        return added is [] || dropped is [] ? null
            : $"This release would start '{string.Join("', '", added)}' empty, and does not add the stored "
                + $"'{string.Join("', '", dropped)}'. A name is permanent, so if this is a rename, go back to the "
                + $"stored name. Otherwise list what you have dropped in {settings.Path}:Dropped, as in "
                + $"\"Dropped\": [\"{string.Join("\", \"", dropped)}\"]. That keeps its data.";
    }

    internal async Task HandleAsync(ILogger log, CancellationToken token)
    {
        StoredGroup[] unopened = await MarkAsync(IsDropped, token).ConfigureAwait(false);
        DocumentMarkers absences = AbsencesOf(engine.Host.Options);
        foreach (var leftover in unopened.Where(IsLeftover).GroupBy(NameOf))
        {
            if (settings.Delete.Contains(leftover.Key))
            {
                await Task.WhenAll(leftover.Select(it => engine.DeleteGroupAsync(it.Id, token))).ConfigureAwait(false);
                leftover.ToList().ForEach(it => absences.Remove(it.Id));
            }
            else
            {
                leftover.Where(it => it.Name == leftover.Key).ToList().ForEach(it => absences.Add(it.Id));
                bool warns = leftover.Any(IsDropped) && !settings.Dropped.Contains(leftover.Key);
                log.StoredButNotAdded(warns ? LogLevel.Warning : LogLevel.Information, leftover.Key, settings.Path);
            }
        }
    }

    /// <summary>A store's groups are named STORE@SUFFIX, and their default IDs have the top bit set.</summary>
    private static string NameOf(StoredGroup group) => group.Id > int.MaxValue ? group.Name.Split('@')[0] : group.Name;

    private static bool IsOfStore(StoredGroup group, string store) =>
        group.Name.StartsWith($"{store}@", StringComparison.Ordinal);

    /// <returns>All that is stored and not open.</returns>
    private async Task<StoredGroup[]> MarkAsync(Predicate<StoredGroup> isDropped, CancellationToken token)
    {
        StoredGroup[][] unopened = await Task.WhenAll(engine.Host.Shards.ToArray()
            .Select(shard => shard.MarkDroppedAsync(isDropped, token))).ConfigureAwait(false);
        return [.. unopened.SelectMany(static groups => groups)];
    }

    /// <summary>Documents and their internal groups open in the background, and so do a store's restored groups.
    /// </summary>
    private bool IsLeftover(StoredGroup group) => group.Id != ControlGroup.Id
        && !DocumentPartitions.IsPartition(group.Id, group.Name) && !settings.Documents.ContainsKey(group.Name)
        && !settings.Groups.ContainsKey(group.Name)
        && !settings.Stores.Any(store => IsOfStore(group, store));

    /// <summary>The application may open a group with an ID of its own later, so changes of machines must keep it.
    /// </summary>
    private bool IsDropped(StoredGroup group) => IsLeftover(group) && (group.Id == HostSettings.IdOf(group.Name)
        || NameOf(group) != group.Name || settings.Delete.Concat(settings.Dropped).Contains(group.Name));
}
