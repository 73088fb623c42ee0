using System;
using System.Collections.Generic;
using System.Threading;

namespace CoreEngine.Recipes.Sharding;

/// <summary>A store's part in operations on the whole cluster.</summary>
internal sealed class StoreOwner(StoreSettings settings, StoreBackup backup) : IGroupOwner
{
    public string Name => settings.Name;

    public bool Owns(string group) => group.StartsWith(Name + "@", StringComparison.Ordinal);

    public IAsyncEnumerable<SavedGroup> BackupAsync(CancellationToken cancellationToken) =>
        backup.RunAsync(cancellationToken);
}
