using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.Loop;
using CoreEngine.Snapshots;

namespace CoreEngine.Maintenance;

/// <summary>Removes a group's history up to an index from this replica's files.</summary>
/// <remarks>Shard's thread only. Each step may be repeated, so a restart simply begins again.</remarks>
internal sealed class ErasureJob(EngineLoop loop, GroupRuntime group, ulong index)
{
    private const long FollowerWaitNs = 5_000_000_000;
    private const long RetryNs = 5_000_000_000;
    private const long ReaderRetryNs = 250_000_000;

    /// <summary>A rewrite that fails has held up the commands, and has probably filled the disk.</summary>
    private const long RewriteRetryNs = 60_000_000_000;

    private ShardContext Shard => loop.Shard;

    /// <summary>Yields whenever it must wait.</summary>
    internal IEnumerable<ErasureStep> Run() => IsRecorded()
        ? []
        : AwaitFollowers().Concat(TrimLog()).Concat(DeleteSnapshots()).Concat(EraseLog()).Concat(RewriteDatabase())
            .Concat(Record());

    private bool IsRecorded()
    {
        try
        {
            return ErasureRecord.Read(Shard.Options, group.Id) == index;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Erasing again is safe, and replaces the file.
            return false;
        }
    }

    /// <summary>After the trim, a member that lacks only a few entries would need the whole snapshot.</summary>
    private IEnumerable<ErasureStep> AwaitFollowers()
    {
        long endNs = Shard.Now + FollowerWaitNs;
        while (group.IsLeader && group.Snapshots.Transfer.SlowestNeed < index && Shard.Now < endNs)
        {
            yield return new("is sending the request to the other members");
        }
    }

    /// <summary>Overrides the retention, and the needs of members that lag.</summary>
    private IEnumerable<ErasureStep> TrimLog()
    {
        GroupSnapshots snapshots = group.Snapshots;
        for (long retryAtNs = 0; Shard.Log.Index.TrimmedOf(group.Id) < index;)
        {
            string? failure = !snapshots.IsSupported
                ? "its state machine has no snapshots"
                : group.Context.Problems.GetValueOrDefault(LogEvent.SnapshotFailed);
            if (group.Suffix.BaseIndex >= index)
            {
                // Recovery can move the base past the last trim marker.
                _ = ReclaimJob.IsPersisting(group) || ReclaimJob.TryAppendTrim(Shard.Log, group.Id, group.Suffix);
            }
            else if (!snapshots.IsTaking && (failure is null || Shard.Now >= retryAtNs))
            {
                retryAtNs = Shard.Now + RetryNs;
                loop.Activate(group);
                snapshots.Reclaim(ulong.Max(index, snapshots.ReclaimIndex), maySnapshot: true);
            }

            yield return failure is null ? new("is taking a snapshot") : new($"has no snapshot: {failure}", true);
        }
    }

    private IEnumerable<ErasureStep> DeleteSnapshots()
    {
        while (!Shard.Snapshots.TryDeleteBefore(group.Id, index))
        {
            group.Snapshots.Transfer.AbortBefore(index);
            yield return new("is deleting its older snapshots");
        }
    }

    private IEnumerable<ErasureStep> EraseLog()
    {
        // A copy that began before the trim may still append the group's old entries.
        (SegmentedLog log, LogReclaimer reclaimer) = (Shard.Log, loop.Service<LogReclaimer>());
        while (log.Relocation.IsRunning)
        {
            yield return Describe();
        }

        for (ulong end = log.StagedEnd; !reclaimer.Erasure.TryEraseBefore(end);)
        {
            yield return Describe();
        }

        ErasureStep Describe() =>
            log.LacksSpaceToErase ? new("has no space for a new log segment; free space on its volume", true)
            : reclaimer.IsStuck ? new("cannot move another group's entries; see the event ReclaimBlocked", true)
            : new("is rewriting its log, or waits for a backup that reads it");
    }

    private IEnumerable<ErasureStep> RewriteDatabase()
    {
        var step = new ErasureStep("is rewriting its database");
        while (group.Machine is IErasableDatabase database)
        {
            Task<bool> attempt = StartRewrite(database);
            while (!attempt.IsCompleted)
            {
                yield return step;
            }

            if (attempt is { IsCompletedSuccessfully: true, Result: true })
            {
                yield break;
            }

            string? error = attempt.Exception?.InnerException?.Message;
            step = error is null ? new("waits for a reader of its database to finish", true)
                : new($"could not rewrite its database: {error}", true);
            for (long retryAtNs = Shard.Now + (error is null ? ReaderRetryNs : RewriteRetryNs); Shard.Now < retryAtNs;)
            {
                yield return step;
            }
        }
    }

    private Task<bool> StartRewrite(IErasableDatabase database)
    {
        var attempt = new TaskCompletionSource<bool>();
        group.Applier.Store!.Chore = async token =>
        {
            try
            {
                attempt.SetResult(await database.TryEraseAsync(index, token).ConfigureAwait(false));
            }
            catch (Exception error) when (!token.IsCancellationRequested)
            {
                // The driver may throw anything. The contents are unchanged, so the group continues.
                attempt.SetException(error);
            }
        };
        group.Signal();
        return attempt.Task;
    }

    private IEnumerable<ErasureStep> Record()
    {
        while (TryRecord() is { } error)
        {
            for (long retryAtNs = Shard.Now + RetryNs; Shard.Now < retryAtNs;)
            {
                yield return new($"cannot record that it has finished: {error}", true);
            }
        }

        group.Context.Report(LogEvent.HistoryErased, $"this replica has erased the history up to index {index}");
    }

    /// <returns>The error, or null.</returns>
    private string? TryRecord()
    {
        try
        {
            ErasureRecord.Write(Shard.Options, group.Id, index);
            return null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return error.Message;
        }
    }
}
