using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Transfers leadership (Raft thesis, 3.10): the leader stops accepting proposals, waits until the target has its whole
/// log and sends TimeoutNow. If the deadline passes first, the leader resumes.
/// </summary>
/// <remarks>Safety does not depend on this: the target must win an ordinary election.</remarks>
internal static class LeaderTransfer
{
    /// <summary>
    /// Whether the leader refuses proposals, so that its log does not grow while the target campaigns.
    /// </summary>
    internal static bool IsHolding(RaftState state) =>
        state.Transfer.IsHolding && state.Role == Role.Leader && state.Transfer.Term == state.Term;

    /// <summary>
    /// False while a target may be, or may have been, told to campaign (Raft S37). After an abort, true again once an
    /// entry after the target's log commits, because a late TimeoutNow can then no longer win.
    /// </summary>
    internal static bool AllowsLease(RaftState state)
    {
        TransferState transfer = state.Transfer;
        return !IsHolding(state) && (transfer.BarrierTerm != state.Term || state.CommitIndex > transfer.BarrierIndex);
    }

    /// <summary>Starts a transfer for a local caller. A follower forwards the request to the leader.</summary>
    internal static void Request(
        RaftState state, ulong id, uint target, long withinNs, TransferKind kind, Outputs outputs)
    {
        Invariant.Holds(id != 0);
        Invariant.Holds(withinNs > 0);
        Refusal refusal = default;
        if (kind == TransferKind.Stalled)
        {
            Handover.RecordStall(state);
        }

        bool isDone = target != 0 && target == state.Leader;
        if (state.Transfer.IsOpen)
        {
            refusal = new Refusal(RefusalCode.TransferInProgress, state.Transfer.Target);
        }
        else if (isDone)
        {
            outputs.CompleteTransfer(new TransferOutcome(id, target, state.Term, default));
        }
        else if (state.Role == Role.Leader)
        {
            refusal = TryBegin(state, target, withinNs, kind, outputs);
        }
        else if (state.Leader == 0)
        {
            refusal = new Refusal(RefusalCode.NoLeader);
        }
        else if (kind != TransferKind.Requested)
        {
            refusal = new Refusal(RefusalCode.NotLeader, state.Leader);
        }
        else
        {
            Open(state, target, withinNs);
            ref OutboundMessage message = ref outputs.Send();

            // Address the leader by ID: it may not be in our configuration yet (Raft S11).
            message.Header = state.HeaderTo(MessageType.Transfer, state.Leader, correlation: id);
            new TransferBody(target, (ulong)withinNs, default).Write(message.Body);
            message.BodyLength = TransferBody.Bytes;
        }

        if (refusal.Code != RefusalCode.None)
        {
            outputs.CompleteTransfer(new TransferOutcome(id, state.Leader, state.Term, refusal));
        }
        else if (!isDone)
        {
            state.Transfer.Id = id;
        }
    }

    /// <summary>Starts a transfer on the leader, or returns the reason why it cannot.</summary>
    internal static Refusal TryBegin(RaftState state, uint target, long withinNs, TransferKind kind, Outputs outputs)
    {
        Invariant.Holds(state.Role == Role.Leader);
        if (state.Transfer.IsOpen)
        {
            return new Refusal(RefusalCode.TransferInProgress, state.Transfer.Target);
        }

        uint chosen = target == 0 ? Fittest(state) : target;
        if (chosen == 0)
        {
            return new Refusal(RefusalCode.TransferTargetSilent);
        }

        int member = state.Quorum.IndexOf(chosen);
        if (member < 0 || member == state.Self || !MayLead(state, member))
        {
            return new Refusal(RefusalCode.TransferTargetUnfit, chosen);
        }

        if (!IsInContact(state, member))
        {
            return new Refusal(RefusalCode.TransferTargetSilent, chosen);
        }

        Open(state, target, withinNs);
        state.Transfer.Target = chosen;
        state.Transfer.Kind = kind;
        if (kind != TransferKind.Requested)
        {
            SuccessorTrial.Begin(state, member);
        }

        Advance(state, outputs);
        return default;
    }

    /// <summary>Starts a transfer on the leader's own initiative, unless one is open or no target is fit.</summary>
    internal static void Yield(RaftState state, uint target, StepDownCause cause, Outputs outputs)
    {
        if (TryBegin(state, target, UsualNs(state), TransferKind.Automatic, outputs).Code == RefusalCode.None)
        {
            state.Transfer.Cause = cause;
        }
    }

    /// <summary>Enough time for the target to catch up, persist its vote and ask for the others.</summary>
    internal static long UsualNs(RaftState state) =>
        state.Options.ElectionMaxNs + (4 * state.RoundTripNs) + (6000 * (long)SlowFlush.SlowerHalfMicros(state));

    /// <summary>Handles a follower's transfer request or the leader's refusal of one.</summary>
    internal static ReceiveResult OnTransfer(RaftState state, in Message message, Outputs outputs)
    {
        MessageHeader header = message.Header;
        if (!TransferBody.TryRead(message.Body, out TransferBody body))
        {
            return ReceiveResult.Malformed;
        }

        TransferState transfer = state.Transfer;
        if (body.IsReply)
        {
            bool isOurs = transfer.IsOpen && transfer.Id != 0 && transfer.Id == header.Correlation
                && transfer.From == header.From;
            if (!isOurs)
            {
                return ReceiveResult.Stale;
            }

            Close(state, body.Refusal, outputs);
            return ReceiveResult.Accepted;
        }

        bool isRepeated =
            transfer.IsOpen && transfer.Requester == header.From && transfer.RequestId == header.Correlation;
        if (header.Term != state.Term || state.Role != Role.Leader || isRepeated)
        {
            return ReceiveResult.Stale;
        }

        Refusal refusal = body.Target == state.Options.Replica
            ? new Refusal(RefusalCode.LeadershipMoved, body.Target, body.Target)
            : TryBegin(state, body.Target, (long)body.WithinNs, TransferKind.Requested, outputs);
        if (refusal.Code == RefusalCode.None)
        {
            transfer.Requester = header.From;
            transfer.RequestId = header.Correlation;
        }
        else
        {
            Refuse(state, header.From, header.Correlation, refusal, outputs);
        }

        return ReceiveResult.Accepted;
    }

    /// <summary>Campaigns at once, unless the message is stale: the leader may have resumed since sending it.</summary>
    internal static ReceiveResult OnTimeoutNow(RaftState state, in Message message, Outputs outputs)
    {
        MessageHeader header = message.Header;
        if (!TimeoutNowBody.TryRead(message.Body, out TimeoutNowBody body))
        {
            return ReceiveResult.Malformed;
        }

        bool isRequested = state.Role == Role.Follower
            && header.Term == state.Term
            && header.From == state.Leader
            && body.Incarnation == state.Incarnation;
        bool isUpToDate = body.LastIndex == state.LastIndex && state.Matched == state.LastIndex;
        bool mayLead = MayLead(state, state.Self) && CorruptionRules.MayLead(state);
        if (!isRequested || !isUpToDate || !mayLead || !DiskStepDown.MayCampaign(state))
        {
            return ReceiveResult.Stale;
        }

        FollowerReads.RefuseAll(state, new Refusal(RefusalCode.NoLeader), outputs);
        Election.StartVote(state, isTransfer: true, outputs);
        state.Transfer.CampaignTerm = state.Term;
        return ReceiveResult.Accepted;
    }

    internal static void Tick(RaftState state, Outputs outputs)
    {
        TransferState transfer = state.Transfer;
        if (!transfer.IsOpen)
        {
            return;
        }

        if (state.NowNs >= transfer.DeadlineNs)
        {
            uint wanted = transfer.Target != 0 ? transfer.Target : transfer.Wanted;
            ulong milliseconds = (ulong)(transfer.WithinNs / 1_000_000);
            Abort(state, new Refusal(RefusalCode.TransferTimedOut, wanted, milliseconds), outputs);
            return;
        }

        if (HasTargetStopped(state))
        {
            uint other = transfer is { Wanted: 0, Kind: TransferKind.Requested } ? Fittest(state) : 0;
            if (other == 0)
            {
                Abort(state, new Refusal(RefusalCode.TransferTargetSilent, transfer.Target), outputs);
                return;
            }

            transfer.Target = other;
        }

        Advance(state, outputs);
    }

    /// <summary>When <see cref="Tick"/> is next needed.</summary>
    internal static long Deadline(RaftState state)
    {
        TransferState transfer = state.Transfer;
        return !transfer.IsOpen ? long.MaxValue
            : (IsHolding(state) && transfer.IsSent) || SuccessorTrial.IsPending(state)
                ? long.Min(transfer.DeadlineNs, transfer.ResendNs)
            : transfer.DeadlineNs;
    }

    /// <summary>Leader: holds proposals when the target is close, and sends TimeoutNow when it has caught up.</summary>
    internal static void Advance(RaftState state, Outputs outputs)
    {
        TransferState transfer = state.Transfer;
        if (!transfer.IsOpen || state.Role != Role.Leader || transfer.Term != state.Term)
        {
            return;
        }

        int member = state.Quorum.IndexOf(transfer.Target);
        if (member < 0 || !MayLead(state, member))
        {
            Abort(state, new Refusal(RefusalCode.TransferTargetUnfit, transfer.Target), outputs);
            return;
        }

        if (!transfer.NeedsProof)
        {
            HoldAndSend(state, member, outputs);
        }
        else if (state.NowNs >= transfer.ResendNs)
        {
            // A crowded shard's heartbeats are too rare to carry the trial.
            transfer.ResendNs = state.NowNs + state.Options.HeartbeatNs;
            Replication.SendEmpty(state, member, outputs);
        }
    }

    private static void HoldAndSend(RaftState state, int member, Outputs outputs)
    {
        TransferState transfer = state.Transfer;
        ulong lag = state.LastIndex - state.Peers[member].Match;
        transfer.IsHolding |= lag <= (ulong)state.Options.AppendEntriesMax || state.NowNs >= transfer.HoldNs;
        if (transfer.IsHolding)
        {
            // Appends an entry that spares the target from waiting for our lease to expire.
            Lease.Renounce(state, outputs);
            lag = state.LastIndex - state.Peers[member].Match;
        }

        if (!transfer.IsHolding || lag > 0 || (transfer.IsSent && state.NowNs < transfer.ResendNs))
        {
            // A membership change may have appended an entry since TimeoutNow. Resend only after it is acknowledged.
            transfer.ResendNs = lag > 0 ? state.NowNs + state.Options.HeartbeatNs : transfer.ResendNs;
            return;
        }

        transfer.IsSent = true;
        transfer.ResendNs = state.NowNs + state.Options.HeartbeatNs;
        transfer.BarrierIndex = state.LastIndex;
        transfer.BarrierTerm = state.Term;
        ref OutboundMessage message = ref outputs.Send();
        message.Header = state.HeaderTo(MessageType.TimeoutNow, member);
        new TimeoutNowBody(state.LastIndex, state.Peers[member].Incarnation).Write(message.Body);
        message.BodyLength = TimeoutNowBody.Bytes;
        Invariant.Holds(!AllowsLease(state));
    }

    /// <summary>Completes the transfer once the leader of a newer term is known.</summary>
    internal static void OnLeaderKnown(RaftState state, Outputs outputs)
    {
        Invariant.Holds(state.Leader != 0);
        Succession.OnLeaderKnown(state);
        TransferState transfer = state.Transfer;
        if (!transfer.IsOpen || state.Term <= transfer.Term)
        {
            return;
        }

        bool isAsWanted = transfer.Wanted == 0 ? state.Leader != transfer.From : state.Leader == transfer.Wanted;
        Close(
            state,
            isAsWanted ? default : new Refusal(RefusalCode.LeadershipMoved, transfer.Wanted, state.Leader),
            outputs);
    }

    /// <summary>Aborts the transfer if the lost link is the target's.</summary>
    internal static void OnLinkLost(RaftState state, uint peer, Outputs outputs)
    {
        if (state.Transfer.IsOpen && state.Role == Role.Leader && state.Transfer.Target == peer)
        {
            Abort(state, new Refusal(RefusalCode.TransferTargetSilent, peer), outputs);
        }
    }

    /// <summary>
    /// Picks the responsive, nearly caught-up voter with the best <see cref="LeaderRank"/>, then the fastest disk or,
    /// if disk speeds are unknown, the longest log. Returns 0 if there is none.
    /// </summary>
    /// <param name="flushMicrosMax">The rank of a member with a slower disk does not count.</param>
    internal static uint Fittest(RaftState state, long flushMicrosMax = long.MaxValue)
    {
        ulong best = 0;
        for (int i = 0; i < state.Quorum.Count; i++)
        {
            best = IsFit(state, i) ? ulong.Max(best, state.Peers[i].Match) : best;
        }

        int chosen = -1;
        for (int i = 0; i < state.Quorum.Count; i++)
        {
            if (!IsFit(state, i) || state.Peers[i].Match + (ulong)state.Options.AppendEntriesMax < best)
            {
                continue;
            }

            if (chosen < 0 || IsBetter(state, i, chosen, flushMicrosMax))
            {
                chosen = i;
            }
        }

        return chosen < 0 ? 0 : state.Quorum.ReplicaAt(chosen);
    }

    /// <summary>Whether the member is a voter that holds data and is not being removed.</summary>
    internal static bool MayLead(RaftState state, int member) =>
        member >= 0 && state.Configuration.Members[member] is { Kind: MemberKind.Voter, MayLead: true };

    internal static bool IsInContact(RaftState state, int member) =>
        state.NowNs - SlowHeartbeats.ContactNs(state, state.Peers[member])
        < state.Options.ElectionMinNs + (2 * state.Peers[member].RoundTripNs);

    /// <summary>A campaigning target is silent too, but only until it has stored its vote.</summary>
    private static bool HasTargetStopped(RaftState state) =>
        IsHolding(state) && state.Quorum.IndexOf(state.Transfer.Target) is >= 0 and var member
        && state.NowNs - SlowHeartbeats.ContactNs(state, state.Peers[member]) > 2 * UsualNs(state);

    private static bool IsFit(RaftState state, int member) =>
        member != state.Self && MayLead(state, member) && IsInContact(state, member)
        && state.Peers[member].Incarnation != 0;

    private static bool IsBetter(RaftState state, int one, int other, long flushMicrosMax)
    {
        bool isAnySlow = LeaderRank.HasSlowDisk(state, one) || LeaderRank.HasSlowDisk(state, other)
            || uint.Max(state.Peers[one].FlushMicros, state.Peers[other].FlushMicros) > flushMicrosMax;
        int order = isAnySlow
            ? state.Peers[one].HasFailedTrial.CompareTo(state.Peers[other].HasFailedTrial)
            : LeaderRank.Compare(state, one, other);
        return order == 0 ? IsFitter(state.Peers[one], state.Peers[other]) : order < 0;
    }

    private static bool IsFitter(Progress one, Progress other) =>
        one.FlushMicros == 0 || other.FlushMicros == 0
            ? one.Match > other.Match
            : one.FlushMicros < other.FlushMicros;

    private static void Open(RaftState state, uint wanted, long withinNs)
    {
        TransferState transfer = state.Transfer;
        Invariant.Holds(!transfer.IsOpen);
        transfer.IsOpen = true;
        transfer.Id = 0;
        transfer.Requester = 0;
        transfer.RequestId = 0;
        transfer.Cause = StepDownCause.Requested;
        transfer.Wanted = wanted;
        transfer.Target = 0;
        transfer.From = state.Leader;
        transfer.Term = state.Term;
        transfer.WithinNs = withinNs;
        transfer.StartTimers(state.NowNs);
        transfer.Kind = TransferKind.Requested;
        transfer.NeedsProof = false;
        transfer.IsHolding = false;
        transfer.IsSent = false;
        transfer.ResendNs = 0;
    }

    /// <summary>Ends a failed transfer and accepts proposals again.</summary>
    private static void Abort(RaftState state, Refusal refusal, Outputs outputs)
    {
        bool sentTimeoutNow = state.Transfer.IsSent && state.Role == Role.Leader && state.Transfer.Term == state.Term;
        Close(state, refusal, outputs);

        // Once a quorum has an entry that the target lacks, a late TimeoutNow cannot win an election.
        if (sentTimeoutNow && state.Log.Append(
            state.Term, state.Clock.Next(state.WallNs), EntryFlags.NoOp, default, default))
        {
            Durability.WriteEntries(state, state.LastIndex, outputs);
            Replication.PumpAll(state, outputs);
        }
    }

    private static void Close(RaftState state, Refusal refusal, Outputs outputs)
    {
        Lease.Resume(state);
        TransferState transfer = state.Transfer;
        Invariant.Holds(transfer.IsOpen);
        transfer.IsOpen = false;
        transfer.IsHolding = false;
        if (transfer.Id != 0)
        {
            outputs.CompleteTransfer(new TransferOutcome(transfer.Id, state.Leader, state.Term, refusal));
        }
        else if (transfer.Requester != 0 && refusal.Code != RefusalCode.None && state.Role == Role.Leader)
        {
            Refuse(state, transfer.Requester, transfer.RequestId, refusal, outputs);
        }
    }

    private static void Refuse(RaftState state, uint requester, ulong requestId, Refusal refusal, Outputs outputs)
    {
        int member = state.Quorum.IndexOf(requester);
        if (member < 0)
        {
            return;
        }

        ref OutboundMessage message = ref outputs.Send();
        message.Header = state.HeaderTo(MessageType.Transfer, member, correlation: requestId);
        new TransferBody(0, 0, refusal).Write(message.Body);
        message.BodyLength = TransferBody.Bytes;
    }
}
