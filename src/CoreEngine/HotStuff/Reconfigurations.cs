using System.Threading.Tasks;
using CoreEngine.Checkpoints;
using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.HotStuff;

/// <summary>A call that asks this replica to approve a membership.</summary>
/// <param name="Basis">The members when the call was made.</param>
/// <param name="Change">The call's options. Null for a complete list, whose approval outlasts the call.</param>
/// <param name="MayWithdraw">If false, a list that changes nothing leaves this replica's approval alone.</param>
internal sealed record ApprovalRequest(Roster Wanted, Roster Basis, MembershipChange? Change, bool MayWithdraw);

/// <summary>Approves a new membership once it is safe, and reports the outcome after the signers' handover.</summary>
internal sealed class Reconfigurations(EngineLoop loop, GroupRuntime group, HotStuffDriver driver)
{
    private Call? _call;

    /// <summary>The newest batch with an approval.</summary>
    private ulong _batch;
    private bool _mustWithdraw;

    /// <summary>The checks of the newest call. They outlast it, so that new members keep catching up.</summary>
    internal ChangeReadiness? Readiness { get; private set; }

    private ShardContext Shard => loop.Shard;

    private LedgerState State => driver.Ledger.State;

    private KeyRing Signers => GroupCheckpoints.Of(group)!.Handover.Current;

    /// <summary>A member has one approval at a time, so a call ends the previous one.</summary>
    internal void Start(ApprovalRequest request, TaskCompletionSource<MembershipOutcome> caller)
    {
        Roster wanted = request.Wanted.WithAddressesOf(State.Roster);
        if (!request.MayWithdraw && wanted.IsSameAs(State.Roster) && State.Ring.IndexOf(Shard.Replica) >= 0)
        {
            var inEffect = new MembershipOutcome(Outcome.Committed, State.EpochIndex, default);
            GroupCheckpoints.Of(group)!.Handover.Defer(
                () => Answer(caller, inEffect), _ => Answer(caller, new(Outcome.Unknown, 0, default)));
            return;
        }

        if (Readiness?.Wanted.IsSameAs(wanted) != true)
        {
            EndReadiness();
        }
        else if (_call is null)
        {
            Readiness.Restart();
        }

        Fail(new Refusal(RefusalCode.QueueFull, 1));
        _call = new Call(request, caller) { DeadlineNs = Shard.Now + Shard.ProposalTimeoutNs };
    }

    /// <param name="obstacle">Why this replica cannot submit batches, or default.</param>
    internal void Step(Refusal obstacle)
    {
        if (Readiness is { IsOver: true })
        {
            EndReadiness();
        }

        bool maySubmit = obstacle.Code == RefusalCode.None && driver.Batches.HasControlCapacity;
        if (_call is { } call)
        {
            Advance(call, maySubmit);
        }

        if (Shard.Now >= _call?.DeadlineNs)
        {
            Fail(obstacle.Code != RefusalCode.None ? obstacle : new Refusal(RefusalCode.QueueFull, 1));
        }

        if (_mustWithdraw && (driver.Batches.IsEmpty || driver.Batches.LastCommitted >= _batch))
        {
            _mustWithdraw = State.HasApproval(Shard.Replica);
            if (_mustWithdraw && maySubmit)
            {
                Submit(State.Roster);
            }
        }
    }

    /// <summary>Ends the call. It counts as refused only if it can have had no effect.</summary>
    internal void Fail(Refusal refusal)
    {
        if (_call is { } call)
        {
            _mustWithdraw |= call.ApprovedIn != 0 && call.Request.Change is not null;
            bool isRefused = call.ApprovedIn == 0 && call.EffectiveFrom == 0;
            Complete(call, isRefused ? new(Outcome.Refused, 0, refusal) : new(Outcome.Unknown, 0, default));
        }
    }

    private void Advance(Call call, bool maySubmit)
    {
        if (call.Seen != State.Roster && call.EffectiveFrom == 0)
        {
            EnterEpoch(call);
        }

        if (call.EffectiveFrom != 0)
        {
            // A removed member receives no later entries, and has no part in the handover.
            bool isHandedOver = Signers.Digest == State.Ring.Digest || State.Ring.IndexOf(Shard.Replica) < 0;
            if (isHandedOver && !_mustWithdraw)
            {
                Complete(call, new MembershipOutcome(Outcome.Committed, call.EffectiveFrom, default));
            }
        }
        else if (IsOutdated(call))
        {
            ulong expected = call.Request.Change is { ExpectedEpoch: > 0 and var epoch } ? epoch : call.FirstSeenIndex;
            Fail(new Refusal(RefusalCode.ConfigurationChanged, expected, State.EpochIndex));
        }
        else if (call.ApprovedIn != State.Ring.Epoch && maySubmit)
        {
            TryApprove(call);
        }
    }

    private void EnterEpoch(Call call)
    {
        call.FirstSeenIndex = call.Seen is null ? State.EpochIndex : call.FirstSeenIndex;
        call.Seen = State.Roster;
        call.Wanted = call.Request.Wanted.WithAddressesOf(State.Roster);
        call.UndoesChange = !call.Wanted.KeepsChange(call.Request.Basis, State.Roster);
        if (call.Wanted.IsSameAs(State.Roster))
        {
            (call.EffectiveFrom, call.DeadlineNs) = (State.EpochIndex, Shard.Now + Shard.ProposalTimeoutNs);
            _mustWithdraw = true;
        }
        else if (call.ApprovedIn + 1 == State.Ring.Epoch)
        {
            // Another list ended the epoch, and an approval counts in no other.
            call.ApprovedIn = 0;
        }
    }

    private bool IsOutdated(Call call) => call.Request.Change is { ExpectedEpoch: > 0 and var expected }
        ? expected != State.EpochIndex
        : call.UndoesChange;

    private void TryApprove(Call call)
    {
        Refusal refusal = State.Roster.CheckSuccessor(call.Wanted);
        if (refusal.Code == RefusalCode.None && call.Wanted.KeyOf(Shard.Replica) is { } own
            && driver.Consensus.StateOf(own.Key) != KeyState.Usable)
        {
            refusal = new Refusal(RefusalCode.KeyNotLoaded, Shard.Replica);
        }

        if (refusal.Code != RefusalCode.None)
        {
            Fail(refusal);
            return;
        }

        Readiness ??= new ChangeReadiness(loop, group, driver, call.Wanted);
        if (!Readiness.TryDecide(call.Request.Change?.AllowLagging == true, out refusal))
        {
            return;
        }

        if (refusal.Code != RefusalCode.None)
        {
            Fail(refusal);
            return;
        }

        Submit(call.Wanted);
        (call.ApprovedIn, _mustWithdraw) = (State.Ring.Epoch, false);
    }

    private void Submit(Roster roster)
    {
        driver.Batches.Add(default, State.ApprovalOf(roster));
        _batch = driver.Batches.LastCreated;
    }

    private void EndReadiness()
    {
        Readiness?.End();
        Readiness = null;
    }

    private void Complete(Call call, MembershipOutcome outcome)
    {
        Answer(call.Caller, outcome);
        _call = null;
    }

    /// <summary>Group.Members is published at the end of this turn, and the caller must see the change there.</summary>
    private void Answer(TaskCompletionSource<MembershipOutcome> caller, MembershipOutcome outcome) =>
        loop.Requests.Add(() => caller.TrySetResult(outcome), () => caller.TrySetResult(outcome));

    private sealed record Call(ApprovalRequest Request, TaskCompletionSource<MembershipOutcome> Caller)
    {
        internal long DeadlineNs { get; set; }

        /// <summary>The members for which <see cref="Wanted"/> and <see cref="UndoesChange"/> hold.</summary>
        internal Roster? Seen { get; set; }

        internal ulong FirstSeenIndex { get; set; }

        /// <summary>The requested list, with the stored address where it gives none.</summary>
        internal Roster Wanted { get; set; } = Request.Wanted;

        /// <summary>The list would undo a change that was committed after the call was made.</summary>
        internal bool UndoesChange { get; set; }

        /// <summary>The epoch in which the approval was submitted, or 0.</summary>
        internal ulong ApprovedIn { get; set; }

        /// <summary>The log index from which the list is in effect, or 0.</summary>
        internal ulong EffectiveFrom { get; set; }
    }
}
