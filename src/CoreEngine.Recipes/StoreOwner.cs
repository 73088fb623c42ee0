using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;

namespace CoreEngine.Recipes;

/// <summary>A store's part in operations on the whole cluster.</summary>
internal sealed class StoreOwner(EngineReplica replica, StoreSettings settings, StoreBackup backup, RangePlacer placer)
    : IGroupOwner
{
    public string Name => settings.Name;

    public bool Owns(string group) => group.StartsWith(Name + "@", StringComparison.Ordinal);

    public bool HasFixedMembers(string group) => group != Name + "@map";

    public bool HealsInPlace(string group) => true;

    public async Task<string?> MoveGroupsAsync(
        ReplicaChange change,
        IReadOnlyList<uint> members,
        IReadOnlySet<uint> degraded,
        bool isCheck,
        CancellationToken cancellationToken) => !replica.IsUnformed
        && await placer.StepAsync(change, members, degraded, isCheck, cancellationToken).ConfigureAwait(false)
            is { } left ? $"store '{Name}': {left}" : null;

    public async Task<string?> FindLossAsync(IReadOnlySet<uint> surviving, CancellationToken cancellationToken) =>
        !replica.IsUnformed && await placer.FindLossAsync(surviving, cancellationToken).ConfigureAwait(false)
            is { } loss ? $"store '{Name}': {loss}" : null;

    public IAsyncEnumerable<SavedGroup> BackupAsync(CancellationToken cancellationToken) =>
        backup.RunAsync(cancellationToken);
}
