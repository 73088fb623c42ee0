using System;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>Gets batches to the leader, and notices when the leader leaves one out.</summary>
/// <remarks>An origin sends to the leader alone. If its next batch does not commit, it sends that batch to everyone.
/// They forward it and time the leader, so an origin cannot depose a leader by hiding a batch from it.</remarks>
internal sealed class BatchRelay(ReplicaState state, BatchPool pool)
{
    /// <summary>A batch travels to the leader, waits for the current round, and commits after two more.</summary>
    internal const int PathsPerCommit = 4;

    private ulong _term;
    private ulong _failedTerm;
    private ulong _sent;
    private ulong _height;

    private bool IsRotating => state.Options.RoundsPerLeader > 0;

    internal void Tick(long timeoutNs)
    {
        DropRejectedBatches();
        bool isNewTerm = _term != state.Term;
        _term = state.Term;
        _sent = isNewTerm && !IsRotating ? 0 : _sent;
        for (int origin = 0; origin < state.Committee.Count; origin++)
        {
            BatchQueue queue = pool[origin];
            bool isOwn = origin == state.Committee.Self;
            ReadOnlySpan<byte> next = queue.Following(state.Root.Sequences[origin]);
            if (next.IsEmpty || (isOwn && !state.Safety.EnsureDurable()))
            {
                continue;
            }

            // The origin keeps sending it, so that the others' rejections make it withdraw the batch.
            if (!isOwn && state.Host.IsOverdue(next[BatchHeader.Bytes..]))
            {
                queue.RemoveThrough(new BatchHeader(next).Sequence);
                continue;
            }

            bool shouldWait = isOwn && next.Length > CoreOptions.SmallBytes;
            if (IsRetryDue(queue, isNewTerm, shouldWait, state.Options.RetryNsFor(next.Length, timeoutNs)))
            {
                Retransmit(queue, next, isOwn);
            }

            if (isOwn)
            {
                SendNew(queue);
            }
        }

        _height = state.Root.Height;
    }

    /// <summary>Whether a batch has waited for a given time while every origin could have had a full block, or for
    /// that time and longer than any caller does.</summary>
    internal bool IsCensored(long waitNs)
    {
        for (int origin = 0; origin < state.Committee.Count; origin++)
        {
            (Wait wait, ulong height) = pool[origin].WaitingSince;
            bool isPassedOver = state.Elapsed(wait, PathsPerCommit) >= waitNs
                && state.Root.Height > height + (ulong)state.Committee.Count + 4;
            bool isTooLate = state.Now - wait.StartNs >= long.Max(waitNs, state.Options.BatchWaitNsMax);
            if (pool[origin].RetryAt != 0 && (isPassedOver || isTooLate))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>A batch that too few members accept would end every term, and its origin may be gone or faulty. An
    /// origin that still wants it sends it again.</summary>
    private void DropRejectedBatches()
    {
        if (_failedTerm == state.Safety.HighTC.View.Term)
        {
            return;
        }

        _failedTerm = state.Safety.HighTC.View.Term;
        for (int origin = 0; origin < state.Committee.Count; origin++)
        {
            BatchQueue queue = pool[origin];
            queue.FailedTerms += queue.RetryAt == 0 ? 0 : 1;
            if (origin != state.Committee.Self && queue.FailedTerms > state.Committee.Quorum)
            {
                queue.RemoveThrough(ulong.MaxValue);
            }
        }
    }

    /// <param name="shouldWait">Whether to wait while other origins have their turn. A relay must not, because the
    /// origin may have hidden the batch from the leader.</param>
    private bool IsRetryDue(BatchQueue queue, bool isNewTerm, bool shouldWait, long intervalNs)
    {
        if (queue.RetryAt == 0 || isNewTerm)
        {
            (queue.WaitingSince, queue.CopyToAllAt) = ((state.BeginWait(), state.Root.Height), 0);
        }

        bool isAdvancing = _height != state.Root.Height
            && state.Root.Height <= queue.WaitingSince.Height + (ulong)state.Committee.Count;
        if (queue.RetryAt == 0 || (shouldWait && isAdvancing))
        {
            queue.RetryAt = state.Now + (shouldWait ? intervalNs : state.Options.RetryNs);
            queue.DueSince = state.BeginWait();
        }

        long dueNs = (shouldWait ? intervalNs : state.Options.RetryNs) + (PathsPerCommit * state.PathNs);
        if (!state.IsDue(ref queue.RetryAt, intervalNs))
        {
            return false;
        }

        // Transfers have stopped the clock, so look again when the rest of the wait has passed.
        long restNs = dueNs - state.Elapsed(queue.DueSince, PathsPerCommit);
        queue.RetryAt = restNs > 0 ? state.Now + restNs : queue.RetryAt;
        state.WakeAt(queue.RetryAt);
        return restNs <= 0;
    }

    private void Retransmit(BatchQueue queue, ReadOnlySpan<byte> next, bool isOwn)
    {
        bool isFirst = state.Now >= queue.CopyToAllAt;
        ulong leader = 1UL << state.Leader;
        ulong targets = isFirst ? ulong.MaxValue : state.LostSince(queue.CopiedNs);
        targets &= isOwn ? ulong.MaxValue : leader;
        queue.CopiedNs = state.Now;
        queue.CopyToAllAt = isFirst ? state.Now + (PathsPerCommit * state.TransferNsMax) : queue.CopyToAllAt;
        state.Outbox.Broadcast(MessageType.HotStuffBatch, next, except: ~targets);
        if (isOwn && (targets & leader) != 0)
        {
            // Later batches are sent again now if that is cheap, and otherwise when each is overdue.
            ulong sequence = new BatchHeader(next).Sequence;
            _sent = queue.Bytes <= CoreOptions.SmallBytes ? sequence : ulong.Max(_sent, sequence);
        }
    }

    private void SendNew(BatchQueue own)
    {
        ulong except = IsRotating ? 0 : ~(1UL << state.Leader);
        for (ReadOnlySpan<byte> batch = own.After(_sent); !batch.IsEmpty; batch = own.After(_sent))
        {
            state.Outbox.Broadcast(MessageType.HotStuffBatch, batch, except);
            _sent = new BatchHeader(batch).Sequence;
        }
    }
}
