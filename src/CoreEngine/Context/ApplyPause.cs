using CoreEngine.Model;

namespace CoreEngine.Context;

/// <summary>Where a replica has stopped applying because it cannot have the group's state.</summary>
/// <param name="Index">The entry that it cannot apply.</param>
/// <param name="SnapshotIndexMin">Its state may include a part of the entries below this index, so only a snapshot at
/// or above it can replace that state.</param>
internal sealed record ApplyPause(ulong Index, ulong SnapshotIndexMin)
{
    /// <summary>It asks its peers for a snapshot, as an operator or a doubt about its state has decided.</summary>
    internal bool IsRequested { get; init; }

    internal Refusal Refusal => new(RefusalCode.ReplicaPaused, Index);
}
