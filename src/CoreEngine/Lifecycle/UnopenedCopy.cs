namespace CoreEngine.Lifecycle;

/// <summary>What a replica's disk holds of a group that is not open. Backups exchange it as JSON.</summary>
/// <param name="SnapshotIndex">0 if it has no snapshot.</param>
/// <param name="IsIntact">No part of it is known to be corrupt or missing.</param>
/// <param name="IsSigned">It is known to have keys. Otherwise only its snapshot and entries can tell.</param>
internal sealed record UnopenedCopy(
    uint Id,
    string Name,
    int Shard,
    ulong Contract,
    ulong SnapshotIndex,
    ulong LastIndex,
    ulong LastTerm,
    uint[] Voters,
    bool IsIntact,
    bool IsSigned,
    bool MayBeDocument);
