using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Maintenance;
using CoreEngine.Recovery;
using CoreEngine.Releases;

namespace CoreEngine.Lifecycle;

/// <summary>Closes one group, and deletes it if requested. Shard's thread only.</summary>
/// <remarks>The tombstone is the only atomic step of a deletion. Nothing is removed from the disk before it is durable,
/// so after a crash the group is either whole or deleted.</remarks>
internal sealed class GroupRemoval(EngineLoop loop, GroupRecovery recovery, uint id)
{
    private static readonly EngineFault Closed = new("the group was closed", null) { IsOrderly = true };

    private readonly long _deadlineNs = loop.Shard.Now + ShardContext.Nanoseconds(loop.Shard.Options.CloseTimeout);

    /// <summary>The end of the group's last record; 0 while it may still write.</summary>
    private ulong _lastLsn;

    internal bool Deletes { get; set; }

    internal TaskCompletionSource Done { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Returns true once the group has stopped, its records are durable and its callbacks have returned.
    /// </summary>
    internal bool TryStop(GroupRuntime group)
    {
        if (!group.IsClosing)
        {
            _lastLsn = 0;
            group.BeginClose();
            loop.Activate(group);
        }

        if (loop.Shard.Now >= _deadlineNs)
        {
            group.Interrupt();
        }
        else if (!IsDrained(group))
        {
            return false;
        }

        if (!Deletes && !Persister.TryStageStop(loop, group) && loop.Shard.Now < _deadlineNs)
        {
            return false;
        }

        loop.Fail(group, Closed);
        _lastLsn = _lastLsn == 0 ? loop.Shard.Log.StagedEnd : _lastLsn;
        return loop.Shard.Log.DurableEnd >= _lastLsn && !loop.Shard.Calls.IsRunning(group.Context)
            && !loop.Shard.Snapshots.IsWriting(id);
    }

    /// <summary>Returns true once the tombstone is durable and the snapshots are gone.</summary>
    internal bool TryDelete()
    {
        if (!recovery.Deleted.Contains(id))
        {
            if (!loop.StateLosses.TryStage(loop.Shard.Log) || !loop.Shard.Log.TryAppendTombstone(id))
            {
                return false;
            }

            recovery.Delete(id);
            ReplayRecord.Delete(loop.Shard.Options, id);
            CommandMarker.Delete(loop.Shard.Options, id);
            ErasureRecord.Delete(loop.Shard.Options, id);
            _lastLsn = loop.Shard.Log.StagedEnd;
            loop.Shard.Options.Report(LogEvent.GroupDeleted, $"group {id} is deleted on this replica");
        }

        return loop.Shard.Log.DurableEnd >= _lastLsn && loop.Shard.Snapshots.TryDeleteAll(id);
    }

    private static bool IsDrained(GroupRuntime group) =>
        group.Fault is not null
        || (group.OwesPeers?.Invoke() != true && !group.Driver.DelaysClose && group.Queue.Bytes == 0
            && group.Backlog.IsEmpty
            && !group.Proposals.HasRetries
            && group.Pending.Undecided + group.Proposals.TrackedInLog + group.Proposals.Forwarded == 0);
}
