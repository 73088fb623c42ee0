using System;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Threading;

namespace CoreEngine.HotStuff;

/// <summary>Submits this replica's approval of a new membership and reports the outcome to the caller.</summary>
internal sealed class Reconfigurations(ShardContext shard, ShardRequests requests, Ledger ledger, OwnBatches batches)
{
    private TaskCompletionSource<MembershipOutcome>? _caller;
    private Roster? _wanted;
    private long _deadline;

    /// <summary>The epoch in which the current call's approval was submitted, or 0.</summary>
    private ulong _epoch;

    /// <summary>The newest batch with an approval.</summary>
    private ulong _batch;

    /// <summary>A member has one approval at a time, so a call ends the previous one.</summary>
    internal void Start(Roster wanted, TaskCompletionSource<MembershipOutcome> caller)
    {
        Fail(new Refusal(RefusalCode.QueueFull, 1));
        (_wanted, _caller, _epoch, _deadline) = (wanted, caller, 0, shard.Now + shard.ProposalTimeoutNs);
    }

    /// <param name="obstacle">Why this replica cannot submit batches, or default.</param>
    internal void Step(Refusal obstacle)
    {
        if (_wanted is null)
        {
            return;
        }

        LedgerState state = ledger.State;
        bool isBlocked = obstacle.Code != RefusalCode.None;
        bool isSettled = (batches.IsEmpty || batches.LastCommitted >= _batch) && !state.HasApproval(shard.Replica);
        if (isSettled && _wanted.Encoded.SequenceEqual(state.Roster.Encoded))
        {
            Complete(new MembershipOutcome(Outcome.Committed, state.EpochIndex, default));
        }
        else if (shard.Now >= _deadline)
        {
            Fail(isBlocked ? obstacle : new Refusal(RefusalCode.QueueFull, 1));
        }
        else if (_epoch != state.Ring.Epoch && !isBlocked && batches.HasControlCapacity)
        {
            Approve(state, _wanted);
        }
    }

    /// <summary>Ends the call. It counts as refused only if no approval has been submitted.</summary>
    internal void Fail(Refusal refusal) =>
        Complete(_epoch == 0 ? new(Outcome.Refused, 0, refusal) : new(Outcome.Unknown, 0, default));

    private void Approve(LedgerState state, Roster wanted)
    {
        if (state.Roster.CheckSuccessor(wanted) is { Code: not RefusalCode.None } refusal)
        {
            Fail(refusal);
            return;
        }

        batches.Add(default, state.ApprovalOf(wanted));
        (_epoch, _batch) = (state.Ring.Epoch, batches.LastCreated);
    }

    private void Complete(MembershipOutcome outcome)
    {
        // Group.Members is published at the end of this turn, and the caller must see the change there.
        if (_caller is { } caller)
        {
            requests.Add(() => caller.TrySetResult(outcome), () => caller.TrySetResult(outcome));
        }

        (_caller, _wanted) = (null, null);
    }
}
