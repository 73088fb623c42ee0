using System;

namespace CoreEngine.Recipes.Sharding;

/// <summary>A store's part in operations on the whole cluster.</summary>
internal sealed class StoreOwner(StoreSettings settings) : IGroupOwner
{
    public string Name => settings.Name;

    public bool Owns(string group) => group.StartsWith(Name + "@", StringComparison.Ordinal);
}
