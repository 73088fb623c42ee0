namespace CoreEngine.Recipes.Storage;

/// <summary>Which keys a group serves. A range is not owned while it is exported, imported or dropped.</summary>
internal interface IKeyOwnership
{
    bool Owns(StoreKey key);

    /// <summary>Whether every key of the range is owned.</summary>
    bool Owns(KeyRange range);
}
