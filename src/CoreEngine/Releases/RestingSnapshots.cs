using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Protocol.Releases;
using CoreEngine.Snapshots;
using CoreEngine.Typed;

namespace CoreEngine.Releases;

/// <summary>Takes a snapshot of an in-memory state when the engine stops, and of a small one when its group falls
/// idle. The next release and its settings then replay no command that this one has acknowledged.</summary>
/// <remarks>Shard's thread only.</remarks>
internal sealed class RestingSnapshots(
    GroupContext group, GroupSnapshots snapshots, IReleasedMachine machine, StateComparison comparison)
{
    /// <summary>A slow serializer manages this much, so a larger state might outlast the close timeout.</summary>
    private const long BytesPerSecond = 10 * 1024 * 1024;

    /// <summary>An idle group writes this much at most once in five seconds.</summary>
    private const long IdleBytesMax = 256 * 1024;

    private bool? _isTaking;

    /// <summary>The time of the last command before the last idle period.</summary>
    private long _idleSinceNs;

    /// <summary>Assumes that the state has grown by its commands since its last snapshot or comparison.</summary>
    private long StateBytes => long.Min(
        snapshots.Size.Bytes + snapshots.Size.Growth,
        comparison.Measured is { } probe ? probe.Bytes + machine.CommandBytes - probe.CommandBytes : long.MaxValue);

    /// <summary>Decides once. Returns whether the stop must wait for the snapshot.</summary>
    /// <param name="own">The announcement of this start; null if there is none yet.</param>
    internal bool DelaysStop(LedgerMember? own)
    {
        _isTaking ??= snapshots.Size.Growth > 0 && TryRequest(own);
        return _isTaking.Value && snapshots.IsRequested;
    }

    /// <inheritdoc cref="DelaysStop" path="/param"/>
    internal void TakeIfIdle(LedgerMember? own, ReleaseOutbox outbox)
    {
        if (comparison.LastCommandNs == _idleSinceNs || own is null || !comparison.IsRecorded
            || !outbox.HasReached(comparison.LastCommandNs + StateComparison.IdleNs))
        {
            return;
        }

        // The file also has the keys and sessions.
        _idleSinceNs = comparison.LastCommandNs;
        long bytes = long.Max(StateBytes, group.Shard.Snapshots.Newest(group.Id)?.Manifest.RawBytes ?? 0);
        if (FindObstacle(own, bytes > IdleBytesMax ? "it is large" : null) is null)
        {
            snapshots.Request(null);
        }
    }

    private bool TryRequest(LedgerMember? own)
    {
        string? excess = StateBytes < BytesPerSecond * group.EngineOptions.CloseTimeout.TotalSeconds ? null
            : $"about {StateBytes} bytes of state need a CloseTimeout of {(StateBytes / BytesPerSecond) + 1} s";
        if (FindObstacle(own, excess) is { } obstacle)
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

    private string? FindObstacle(LedgerMember? own, string? excess) =>
        !snapshots.IsSupported || group.Options.Snapshots.LogBytes == 0 ? "automatic snapshots are off"
        : snapshots.Signed is not null ? "a quorum must sign it, and a stopping cluster may have none"
        : group.Pause is not null || !comparison.IsTrusted ? "this replica has paused, or its state is in doubt"
        : own is null || snapshots.IsInstalling ? "this replica has not caught up, or its feature level is too low"
        : group.Shard.IsLogFull ? "the log or the disk is full"
        : excess ?? (AllowsRollback(own) ? null : "the previous release might not read it after a rollback");

    /// <summary>The release before this one can read the snapshot, or already depends on one of this release.</summary>
    private bool AllowsRollback(LedgerMember own) => own.ChangedAt == 0 || machine.HasRestoredOwnLayout
        || group.Shard.Snapshots.Newest(group.Id)?.Manifest.Index > own.ChangedAt;
}
