namespace CoreEngine.Recipes.Storage;

/// <summary>What one replica of a group has applied about a key.</summary>
/// <param name="Value">A copy of the latest committed value, or null.</param>
/// <param name="ValidFrom">The timestamp from which the key has that value.</param>
/// <param name="Clock">The group's clock.</param>
/// <param name="IntentAt">The timestamp of the key's intent, whose transaction may have committed; or null.</param>
internal readonly record struct KeyState(byte[]? Value, ulong ValidFrom, ulong Clock, ulong? IntentAt)
{
    internal static KeyState Of(StoreState state, StoreKey key)
    {
        (ulong validFrom, byte[]? value) =
            state.Versions.Chains.Find(key.Span)?.Latest ?? new KeyVersion(state.Versions.Horizon, null);
        return new(value is null ? null : [.. value], validFrom, state.Clock, state.Locks.Intents.Find(key)?.Timestamp);
    }

    /// <summary>Whether no commit up to a timestamp can be missing. A group that takes the key over adopts this
    /// clock, so that holds after a move too.</summary>
    internal bool Includes(ulong timestamp) => Clock >= timestamp && !(IntentAt <= timestamp);
}
