namespace CoreEngine.Protocol.Raft;

/// <summary>Lets the target of an automatic handover show that it can be elected, while the leader still serves.
/// </summary>
/// <remarks>
/// The leader flags its appends, and the target polls the voters with a pre-vote for the current term. Nobody grants
/// that, so it disturbs nothing, but every release answers it. A follower flags its replies unless an election quorum
/// has just answered. An older one never does, and passes on the leader's view alone.
/// </remarks>
internal static class SuccessorTrial
{
    /// <summary>In the flags of AppendEntries.</summary>
    internal const ushort RequestFlag = 0x800;

    /// <summary>In the flags of AppendReply.</summary>
    internal const ushort UnprovenFlag = 0x800;

    /// <summary>In the flags of PreVoteReply: the sender's disk or log would keep it from voting.</summary>
    private const ushort UnableFlag = 1;

    /// <summary>Leader: whether it waits for the target's proof.</summary>
    internal static bool IsPending(RaftState state) =>
        state.Transfer is { IsOpen: true, NeedsProof: true } && state.Role == Role.Leader
        && state.Transfer.Term == state.Term;

    /// <summary>Leader: a failed trial counts against the member until it passes one.</summary>
    internal static void Begin(RaftState state, int member)
    {
        state.Transfer.NeedsProof = true;
        state.Peers[member].HasFailedTrial = true;
    }

    /// <summary>Leader: the handover gets its whole time from the proof on.</summary>
    internal static void OnAppendReply(RaftState state, int member, ushort flags)
    {
        TransferState transfer = state.Transfer;
        if ((flags & UnprovenFlag) == 0 && IsPending(state) && state.Quorum.ReplicaAt(member) == transfer.Target
            && state.Quorum.IsElectionQuorum(Handover.OthersInContact(state) | state.SelfBit))
        {
            transfer.NeedsProof = false;
            transfer.StartTimers(state.NowNs);
            state.Peers[member].HasFailedTrial = false;
        }
    }

    internal static ushort AppendFlags(RaftState state, int member) =>
        IsPending(state) && state.Quorum.ReplicaAt(member) == state.Transfer.Target ? RequestFlag : (ushort)0;

    /// <summary>Follower: polls the voters if the leader asks, unless a poll is still valid.</summary>
    internal static void OnAppend(RaftState state, ushort flags, Outputs outputs)
    {
        if ((flags & RequestFlag) != 0 && !IsPolling(state) && CorruptionRules.MayLead(state)
            && DiskStepDown.MayCampaign(state))
        {
            state.Campaign++;
            state.Grants = state.SelfBit;
            state.Stall.PollEndsNs = state.NowNs + state.Options.ElectionMinNs + (2 * state.RoundTripNs);
            Election.SendPreVotes(state, state.Term, outputs);
        }
    }

    /// <summary>A leader that yields because of its disk gains nothing if the successor needs that disk.</summary>
    internal static ushort PreVoteFlags(RaftState state)
    {
        bool isSlow = IsPending(state) && state.Transfer.Cause is StepDownCause.SlowFlush or StepDownCause.DiskBehind;
        return CorruptionRules.MayVote(state) && !DiskStepDown.IsStalled(state) && !isSlow ? (ushort)0 : UnableFlag;
    }

    internal static void OnPreVoteReply(RaftState state, int member, in MessageHeader header)
    {
        if (IsPolling(state) && header.Sequence == state.Campaign && (header.Flags & UnableFlag) == 0)
        {
            state.Grants |= 1UL << member;
        }
    }

    internal static ushort ReplyFlags(RaftState state) =>
        IsPolling(state) && state.Quorum.IsElectionQuorum(state.Grants) && state.Quorum.IsQuorum(state.Grants)
            ? (ushort)0
            : UnprovenFlag;

    /// <summary>Only a follower polls, and a campaign resets the grants, so these never count as votes.</summary>
    internal static bool IsPolling(RaftState state) =>
        state.NowNs < state.Stall.PollEndsNs && state.Role == Role.Follower;
}
