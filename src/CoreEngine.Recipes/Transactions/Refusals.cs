using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>The refusals of reads and transactions, with their causes and remedies.</summary>
internal static class Refusals
{
    internal static StoreRefusal Unavailable => new(
        StoreRefusalCode.Unavailable,
        "A group did not answer in time. Check that a majority of its replicas is running and reachable.");

    internal static StoreRefusal IdReused => new(
        StoreRefusalCode.IdReused,
        "The transaction ID was already used for other writes. Resolve it to learn their outcome, or use a new ID.");

    internal static StoreRefusal HistoryChanged => new(
        StoreRefusalCode.HistoryChanged,
        "The store was restored, formatted or recovered by force after this transaction ID was made, and the ID can "
        + "no longer commit. Read the keys to learn whether its writes are there.");

    internal static StoreRefusal TooManyPins => new(
        StoreRefusalCode.Busy,
        $"A group has reached its limit of {StoreLimits.Default.PinsMax} pinned snapshots, counting those of all "
        + "replicas. Dispose one, or wait until one expires.");

    internal static StoreRefusal Of(StoreStatus status) => status switch
    {
        StoreStatus.Conflict => new(
            StoreRefusalCode.Conflict, "Another transaction changed a key that this one depends on. Run it again."),
        StoreStatus.Aborted => new(
            StoreRefusalCode.Aborted,
            "The transaction was aborted because it lost a conflict, held its locks too long or was resolved before "
            + "it committed. Run it again with a new ID."),
        StoreStatus.TooOld => new(
            StoreRefusalCode.SnapshotTooOld,
            "The versions at this timestamp were collected. Start again, and pin the snapshot if it is needed long."),
        StoreStatus.Expired => new(
            StoreRefusalCode.Expired,
            "The transaction ID is older than the outcomes that its group retains, or than a restore, and can no "
            + "longer commit. Read the keys to learn what happened, or use a new ID."),
        StoreStatus.Locked => new(
            StoreRefusalCode.Unavailable,
            "A key stayed locked by other transactions. Retry, and check that all groups of the store have a quorum."),
        StoreStatus.ClockSkew => new(
            StoreRefusalCode.ClockSkew,
            $"A timestamp is more than {StoreLimits.ClockSkewMax.TotalMilliseconds} ms ahead of a group's clock. "
            + "Synchronize the clocks of all nodes."),
        StoreStatus.Busy => new(
            StoreRefusalCode.Busy,
            "A group has reached its limit of locks or unfinished transactions, or must first free deleted keys. "
            + "Check that all groups have a quorum and free disk space, and retry."),
        StoreStatus.Full => new(
            StoreRefusalCode.StoreFull,
            "A replica has used up its memory budget, or the group holds 4 GiB. Delete keys, raise the heap limit or "
            + "MemoryBudgetBytes, or split the range onto other replicas."),
        StoreStatus.TooLarge => new(
            StoreRefusalCode.TooLarge,
            $"The transaction spans too many ranges of the map (at most {StoreLimits.ParticipantsMax}). Divide it."),
        _ => new(
            StoreRefusalCode.Unavailable,
            "A group and this node do not understand each other's messages. Run the same version on all replicas."),
    };

    /// <summary>Whether running the transaction again, with a new ID, can succeed at once.</summary>
    internal static bool IsTransient(StoreRefusal refusal) => refusal.Code
        is StoreRefusalCode.Conflict or StoreRefusalCode.Aborted or StoreRefusalCode.SnapshotTooOld
        or StoreRefusalCode.Expired;

    internal static StoreRefusal? IfTooLarge(StoreKey key, int valueBytes = 0) =>
        IfOver(key.Length, StoreLimits.KeyBytesMax, "bytes in a key", "Use a shorter key.")
        ?? IfOver(valueBytes, StoreLimits.ValueBytesMax, "bytes in a value", "Divide it among several keys.");

    internal static StoreRefusal? IfOver(long amount, int limit, string what, string remedy) => amount > limit
        ? new StoreRefusal(StoreRefusalCode.TooLarge, $"There are {amount} {what}; the limit is {limit}. {remedy}")
        : null;

    internal static void ThrowIf(StoreRefusal? refusal)
    {
        if (refusal is { } reason)
        {
            throw new StoreException(reason);
        }
    }
}
