using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Protocol.Releases;
using CoreEngine.Snapshots;
using CoreEngine.Typed;

namespace CoreEngine.Releases;

/// <summary>Takes a snapshot of an in-memory state when the engine stops, so that the next release and its settings
/// replay no command that this one has acknowledged. Shard's thread only.</summary>
internal sealed class StopSnapshot(
    GroupContext group, GroupSnapshots snapshots, IReleasedMachine machine, StateComparison comparison)
{
    /// <summary>A slow serializer manages this much, so a larger state might outlast the close timeout.</summary>
    private const long BytesPerSecond = 10 * 1024 * 1024;

    private bool? _isTaking;

    /// <summary>Assumes that the state has grown by its commands since its last snapshot or comparison.</summary>
    private long StateBytes => long.Min(
        snapshots.Size.Bytes + snapshots.Size.Growth,
        comparison.Measured is { } probe ? probe.Bytes + machine.CommandBytes - probe.CommandBytes : long.MaxValue);

    /// <summary>Decides once. Returns whether the stop must wait for the snapshot.</summary>
    /// <param name="own">The announcement of this start; null if there is none yet.</param>
    internal bool DelaysStop(LedgerMember? own)
    {
        // A snapshot would make a replay final before anybody has learned that it differs.
        if (comparison.IsCheckingReplay && snapshots.Size.Growth > 0)
        {
            return true;
        }

        _isTaking ??= snapshots.Size.Growth > 0 && TryRequest(own);
        return _isTaking.Value && snapshots.IsRequested;
    }

    private bool TryRequest(LedgerMember? own)
    {
        if (FindObstacle(own) is { } obstacle)
        {
            group.Report(
                LogEvent.SnapshotSkipped,
                $"stopping without a snapshot, because {obstacle}. The next start replays the commands since the last "
                + "one");
            return false;
        }

        snapshots.Request(null);
        return true;
    }

    private string? FindObstacle(LedgerMember? own) =>
        !snapshots.IsSupported || group.Options.Snapshots.LogBytes == 0 ? "automatic snapshots are off"
        : snapshots.Signed is not null ? "a quorum must sign it, and a stopping cluster may have none"
        : group.Pause is not null || !comparison.IsTrusted ? "this replica has paused, or its state is in doubt"
        : own is null || snapshots.IsInstalling ? "this replica has not caught up, or its feature level is too low"
        : group.Shard.IsLogFull ? "the log or the disk is full"
        : StateBytes >= BytesPerSecond * group.EngineOptions.CloseTimeout.TotalSeconds
            ? $"about {StateBytes} bytes of state need a CloseTimeout of {(StateBytes / BytesPerSecond) + 1} s"
        : !AllowsRollback(own) ? "the previous release might not read it after a rollback"
        : null;

    /// <summary>The release before this one can read the snapshot, or already depends on one of this release.</summary>
    private bool AllowsRollback(LedgerMember own) => own.ChangedAt == 0 || machine.HasRestoredOwnLayout
        || group.Shard.Snapshots.Newest(group.Id)?.Manifest.Index > own.ChangedAt;
}
