using System;
using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;
using CoreEngine.Recovery;

namespace CoreEngine.Maintenance;

/// <summary>Makes one group release the log before an LSN: by a snapshot and a trim if possible, otherwise by copying
/// its entries forward.</summary>
internal sealed class ReclaimJob(
    EngineLoop loop,
    GroupRecovery recovery,
    ReclaimPolicy policy,
    LogIndex.GroupIndex line,
    ulong beforeLsn,
    bool keepsEntries)
{
    private readonly (long Ns, ulong Lsn) _deadline = policy.NewDeadline();
    private readonly bool _skipsSnapshot = keepsEntries || policy.SkipsSnapshot(line);
    private bool _isSnapshotRequested;
    private bool _isRelocating;

    /// <summary>Why the entries cannot be copied; null if nothing prevents it.</summary>
    internal string? Obstacle { get; private set; }

    internal uint Group => line.Group;

    /// <summary>Returns true when the job has ended, whether or not it succeeded.</summary>
    internal bool Step()
    {
        if (_isRelocating)
        {
            return StepRelocation();
        }

        if (line.Needed >= beforeLsn)
        {
            return true;
        }

        if (recovery.Closed.RequestReplay(line.Group))
        {
            Obstacle = recovery.Closed.Errors.TryGetValue(line.Group, out string? error) ? error : null;
            return true;
        }

        GroupRuntime? group = loop.Find(line.Group);
        if (group is { Fault: null } && !_skipsSnapshot && IsWaitingForSnapshot(group))
        {
            return false;
        }

        RecoveredGroup? closed = group is null ? recovery.Peek(line.Group) : null;
        return !loop.Shard.Log.Relocation.IsRunning
            && (group is null ? TryTrimClosed(closed) : TryMarkBase(group))
            && BeginRelocation(group, closed);
    }

    private bool BeginRelocation(GroupRuntime? group, RecoveredGroup? closed)
    {
        if (line.Needed >= beforeLsn || !policy.ShouldRelocate(line, out ulong target))
        {
            return true;
        }

        if (!(group is null ? IsIntact(closed) : IsIntact(group)))
        {
            Obstacle = "its log is corrupt and has not been repaired yet";
            return true;
        }

        _isRelocating = loop.Shard.Log.Relocation.TryBegin(line, target, policy.RelocationDeadline(line));
        return _isRelocating && StepRelocation();
    }

    private bool StepRelocation()
    {
        // Runs end only here, so another job cannot have started one in between.
        EntryRelocation relocation = loop.Shard.Log.Relocation;
        relocation.Step();
        Obstacle = relocation.Fault is { } fault ? $"an entry is unreadable ({fault})" : null;
        return !relocation.IsRunning;
    }

    private bool IsWaitingForSnapshot(GroupRuntime group)
    {
        if (!_isSnapshotRequested)
        {
            _isSnapshotRequested = true;
            loop.Activate(group);
            group.Snapshots.Reclaim(LastToTrim(group), ReclaimPolicy.MaySnapshot(group));
            loop.Shard.TurnAgain = true;
            return true;
        }

        // A group that was just opened applies its entries only once it has a leader.
        bool isPending = group.Snapshots.ReclaimIndex > 0 || group.Suffix.BaseIndex > line.Trimmed;
        return isPending && !policy.HasPassed(_deadline);
    }

    /// <summary>Retained entries are relocated instead of trimmed, unless the disk is full.</summary>
    private ulong LastToTrim(GroupRuntime group)
    {
        ulong last = line.LastBefore(beforeLsn);
        ulong allowed = ulong.Min(last, group.Snapshots.Retention?.Expired ?? last);
        if (allowed < last && loop.Shard.Log.IsFull && ReclaimPolicy.MaySnapshot(group))
        {
            group.Context.Report(
                LogEvent.RetentionShortened,
                $"the disk is full, so the log up to index {last} is trimmed before its retention ends; "
                + "enlarge the volume, or lower SnapshotOptions.RetainBytes or RetainFor");
        }

        return loop.Shard.Log.IsFull ? last : allowed;
    }

    /// <summary>A group that is not open serves no lagging member, so it needs nothing that its snapshot covers.
    /// </summary>
    private bool TryTrimClosed(RecoveredGroup? closed)
    {
        if (closed is not { Error: null, Snapshot.Manifest: var manifest })
        {
            return true;
        }

        if (closed.NeedsSnapshotMarker)
        {
            closed.NeedsSnapshotMarker = !GroupOpening.TryMark(loop, line.Group, closed.Suffix);
            return !closed.NeedsSnapshotMarker;
        }

        if (policy.RetainsWhileClosed(line))
        {
            return true;
        }

        closed.Suffix.TrimTo(manifest.Index);
        closed.Base = manifest.Certificate with { Index = manifest.Index };
        return TryMarkBase(closed.Suffix);
    }

    /// <summary>Recovery can move the base past the last trim marker. A backlog may hold markers that must come first.
    /// </summary>
    private bool TryMarkBase(GroupRuntime group) =>
        group.Fault is not null || IsPersisting(group) || RetainsFirstEntry(group) || TryMarkBase(group.Suffix);

    /// <summary>Recovery puts the base at 1 if nothing was trimmed. A feed needs that entry to start without a
    /// snapshot.</summary>
    private bool RetainsFirstEntry(GroupRuntime group) =>
        group is { Suffix.BaseIndex: 1, Snapshots.Retention.Expired: 0 }
        && loop.Shard.Log is { IsFull: false, Corrupt.Count: 0 };

    private bool TryMarkBase(LogSuffix suffix) =>
        suffix.BaseIndex <= line.Trimmed || TryAppendTrim(loop.Shard.Log, line.Group, suffix);

    internal static bool TryAppendTrim(SegmentedLog log, uint group, LogSuffix suffix)
    {
        ulong index = suffix.BaseIndex;
        Span<byte> marker = stackalloc byte[RecordHeader.Bytes];
        RecordHeader.Seal(marker, 0, RecordType.Trim, 0, group, index, suffix.TermAt(index));
        return log.TryAppend(marker);
    }

    internal static bool IsPersisting(GroupRuntime group) =>
        !group.Backlog.IsEmpty || (group.Schedule.IsActive && !group.Outputs.Persist.IsEmpty);

    /// <summary>In place of a corrupt entry, the log can return a truncated one with the same index.</summary>
    private bool IsIntact(GroupRuntime group) =>
        loop.Shard.Log.Corrupt.Count == 0
            || (IsIntact(group.Suffix) && !group.Driver.IsRewriting && !IsPersisting(group));

    private bool IsIntact(RecoveredGroup? closed) =>
        closed is { Error: null, IsDisconnected: false }
        && (loop.Shard.Log.Corrupt.Count == 0 || IsIntact(closed.Suffix));

    private bool IsIntact(LogSuffix suffix) =>
        suffix.Holes.Count == 0 && suffix.LastIndex == line.Last && suffix.BaseIndex <= line.Trimmed;
}
