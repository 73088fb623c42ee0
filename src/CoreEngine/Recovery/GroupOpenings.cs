using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Log;
using CoreEngine.Loop;

namespace CoreEngine.Recovery;

/// <summary>Opens requested groups in order, as log space permits. Thousands may take several batches.</summary>
/// <remarks>Shard's thread only. The queue is bounded by the application's pending calls.</remarks>
internal sealed class GroupOpenings(EngineLoop loop, GroupRecovery recovery, Action<GroupRuntime> opened)
{
    private readonly Queue<Opening> _waiting = new();

    /// <summary>Any thread: the application's open groups, without documents and the control group.</summary>
    internal ConcurrentDictionary<uint, Group> Handles { get; } = new();

    internal void Add(Opening opening)
    {
        // Requested here, so that one replay serves all waiting openings.
        _ = recovery.Closed.Errors.Remove(opening.Request.Options.Group);
        _ = recovery.Closed.RequestReplay(opening.Request.Options.Group);
        _waiting.Enqueue(opening);
    }

    /// <summary>Opens as many groups as the log has space for now.</summary>
    /// <returns>True if any call has completed, so that its staged records must be submitted.</returns>
    internal bool Step()
    {
        bool any = false;
        while (_waiting.TryPeek(out Opening? next) && TryEnd(next))
        {
            _ = _waiting.Dequeue();
            any = true;
        }

        return any;
    }

    private bool TryEnd(Opening opening)
    {
        lock (opening.Gate)
        {
            return opening.Done.Task.IsCanceled || TryComplete(opening);
        }
    }

    private bool TryComplete(Opening opening)
    {
        try
        {
            GroupRuntime? group = TryOpen(opening);
            if (group is not null)
            {
                Group handle = group.Options.Replaces ?? new Group(group);
                handle.Runtime = group;
                _ = group is { Id: not 0, Options.IsLocal: false } && Handles.TryAdd(group.Id, handle);
                opening.Done.SetResult(handle);
            }

            return group is not null;
        }
        catch (Exception error) when (error is ArgumentException or EngineOpenException)
        {
            opening.Done.SetException(error);
            return true;
        }
    }

    private GroupRuntime? TryOpen(Opening opening)
    {
        uint id = opening.Request.Options.Group;
        if (!IsLoaded(id))
        {
            return null;
        }

        if (loop.Find(id) is { } open)
        {
            throw new ArgumentException(
                $"group {id} is open already, as '{open.Name}'; reuse its handle, or give '{opening.Request.Name}' "
                + "an ID of its own with GroupOptions.Group (DocumentOptions.Number for a document)");
        }

        if (opening.Request.Options.IsLocal)
        {
            loop.Shard.Log.RequireFeature(LogFormat.TimedDocuments | LogFormat.RevisedDocuments);
        }

        RecoveredGroup recovered = opening.Recovered ??= recovery.Find(id);
        ref OpeningStep step = ref opening.Step;
        if (!GroupOpening.TryStage(loop, recovered, opening.Request, opening.Membership, ref step))
        {
            return loop.Shard.Log.IsExhausted
                ? throw new EngineOpenException(
                    $"the disk is full: the log has no space for the first records of group '{opening.Request.Name}'; "
                    + "free some space, then open it again")
                : null;
        }

        GroupRuntime group = GroupOpening.Make(loop, recovered, opening.Request, opening.Membership);
        recovery.Release(id);
        opened(group);
        return group;
    }

    /// <returns>False while a closed group is being read back from disk.</returns>
    private bool IsLoaded(uint id)
    {
        string? error = recovery.Deleted.Contains(id)
            ? "it was deleted on this replica, which has forgotten its votes. Use a new group ID"
            : loop.Find(id) is { IsClosing: true }
                ? "it is still closing. Await CloseGroupAsync first"
                : recovery.Closed.Errors.GetValueOrDefault(id);
        return error is null
            ? !recovery.Closed.RequestReplay(id)
            : throw new EngineOpenException($"Cannot open group {id}: {error}.");
    }

    /// <summary>One call to open a group.</summary>
    internal sealed class Opening(GroupRequest request, GroupMembership membership)
    {
        internal OpeningStep Step;

        internal GroupRequest Request => request;

        internal GroupMembership Membership => membership;

        internal TaskCompletionSource<Group> Done { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        internal Lock Gate { get; } = new();

        internal RecoveredGroup? Recovered { get; set; }

        /// <summary>Any thread. Has no effect once a record is staged: a group must not open without its caller
        /// getting the handle.</summary>
        internal void Cancel(CancellationToken token)
        {
            lock (Gate)
            {
                _ = Step == OpeningStep.None && Done.TrySetCanceled(token);
            }
        }
    }
}
