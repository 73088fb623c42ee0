using CoreEngine.Context;
using CoreEngine.Protocol.Releases;
using CoreEngine.Snapshots;
using CoreEngine.Typed;

namespace CoreEngine.Releases;

/// <summary>Takes a snapshot of an in-memory state when the engine stops, so that the next release and its settings
/// replay no command that this one has acknowledged. Shard's thread only.</summary>
internal sealed class StopSnapshot(GroupContext group, GroupSnapshots snapshots, IReleasedMachine machine)
{
    /// <summary>A slow serializer manages this much, so a larger state might outlast the close timeout.</summary>
    private const long BytesPerSecond = 10 * 1024 * 1024;

    private bool? _isTaking;

    /// <summary>Decides at the first call. Returns whether the stop must wait for the snapshot.</summary>
    /// <param name="own">The announcement of this start; null if there is none yet, or the state is in doubt.</param>
    internal bool DelaysStop(LedgerMember? own)
    {
        if (_isTaking is null)
        {
            _isTaking = own is not null && IsWanted() && AllowsRollback(own);
            if (_isTaking.Value)
            {
                snapshots.Request(null);
            }
        }

        return _isTaking.Value && snapshots.IsRequested;
    }

    /// <remarks>Signed snapshots need a quorum, which a stopping cluster may not have.</remarks>
    private bool IsWanted() => snapshots is { Size.Growth: > 0, Signed: null, IsSupported: true, IsInstalling: false }
        && group is { Pause: null, Options.Snapshots.LogBytes: not 0, Shard.IsLogFull: false }
        && snapshots.Size.Bytes + snapshots.Size.Growth
            < BytesPerSecond * group.EngineOptions.CloseTimeout.TotalSeconds;

    /// <summary>The release before this one can read the snapshot, or already depends on one of this release.</summary>
    private bool AllowsRollback(LedgerMember own) => own.ChangedAt == 0 || machine.HasRestoredOwnLayout
        || group.Shard.Snapshots.Newest(group.Id)?.Manifest.Index > own.ChangedAt;
}
