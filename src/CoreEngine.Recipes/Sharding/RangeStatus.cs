using System.Collections.Generic;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>The size and load of a data group on one replica. The counters start when the replica opens the group, and
/// include the log that it replays.</summary>
public sealed class RangeStatus
{
    internal RangeStatus(uint group, IReadOnlyList<KeyRange> ranges, GroupStore store)
    {
        (Group, Ranges) = (group, ranges);
        (Bytes, Keys) = (store.LiveBytes, store.State.Versions.Chains.Count);
        (Reads, Writes) = (store.Counters.Reads, store.Counters.Writes);
        (Conflicts, LockWaits) = (store.Counters.Conflicts, store.Counters.LockWaits);
    }

    /// <summary>The engine's ID of the group.</summary>
    public uint Group { get; }

    /// <summary>The keys that the group serves. It is usually one range.</summary>
    public IReadOnlyList<KeyRange> Ranges { get; }

    /// <summary>The size of the current keys and values, as it counts towards the group's capacity.</summary>
    public long Bytes { get; }

    /// <summary>The number of keys, including deleted ones whose old versions are still kept.</summary>
    public long Keys { get; }

    /// <summary>The queries that this replica has answered.</summary>
    public long Reads { get; }

    /// <summary>The commands that this replica has applied: writes, and the steps of transactions.</summary>
    public long Writes { get; }

    /// <summary>The commands that were refused because a key that they depend on had changed.</summary>
    public long Conflicts { get; }

    /// <summary>The commands and queries that had to wait for another transaction.</summary>
    public long LockWaits { get; }

    /// <summary>Formats the group, its ranges and its figures.</summary>
    public override string ToString() => $"Group {Group} {string.Join(' ', Ranges)}: {Keys} keys, {Bytes} bytes, "
        + $"{Reads} reads, {Writes} writes, {Conflicts} conflicts, {LockWaits} lock waits";
}
