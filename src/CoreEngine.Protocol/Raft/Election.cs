using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>Leader election (Raft paper, 5.2 and 5.4.1) with pre-vote and stickiness (Raft thesis, 9.6).</summary>
internal static class Election
{
    /// <summary>On election timeout, asks whether an election could be won, without changing the term.</summary>
    internal static void StartPreVote(RaftState state, Outputs outputs)
    {
        Invariant.Holds(state.Role != Role.Leader);
        state.Role = Role.PreCandidate;
        state.Leader = 0;
        state.IsQuiescent = false;
        state.Campaign++;
        state.Grants = state.SelfBit;
        RestartTimer(state);
        FollowerReads.RefuseAll(state, new Refusal(RefusalCode.NoLeader), outputs);
        SendPreVotes(state, state.Term + 1, outputs);
        if (state.Quorum.IsElectionQuorum(state.Grants))
        {
            StartVote(state, isTransfer: false, outputs);
        }
    }

    /// <summary>Handles an election timeout on a replica that may not campaign.</summary>
    internal static void Abstain(RaftState state, Outputs outputs)
    {
        Invariant.Holds(state.Role != Role.Leader);
        state.Role = Role.Follower;
        state.Leader = 0;
        state.IsQuiescent = false;
        RestartTimer(state);
        Quiescence.SendWakes(state, outputs);
        FollowerReads.RefuseAll(state, new Refusal(RefusalCode.NoLeader), outputs);
        if (state.Self >= 0 && !state.Configuration.Members[state.Self].MayLead && Removal.EpochOf(state) == 0)
        {
            // Only a pre-vote is answered with the notice of a removal. A follower ignores grants.
            SendPreVotes(state, state.Term, outputs);
        }
    }

    internal static void SendPreVotes(RaftState state, ulong term, Outputs outputs)
    {
        for (int i = 0; i < state.Quorum.Count; i++)
        {
            if (i != state.Self && state.Quorum.IsVoter(i))
            {
                ref OutboundMessage message = ref outputs.Send();
                FillRequest(state, ref message, MessageType.PreVoteRequest, i);
                message.Header = message.Header with { Term = term };
            }
        }
    }

    /// <summary>Replies whether this replica would vote for the sender. Promises and writes nothing.</summary>
    internal static ReceiveResult OnPreVoteRequest(RaftState state, in Message message, Outputs outputs)
    {
        if (!VoteRequestBody.TryRead(message.Body, out VoteRequestBody body))
        {
            return ReceiveResult.Malformed;
        }

        ulong term = message.Header.Term;
        bool granted = term > state.Term && !IsLeaderAlive(state) && IsUpToDate(state, body);
        ref OutboundMessage reply = ref Durability.Reply(state, outputs);
        FillReply(state, ref reply, MessageType.PreVoteReply, message.Header.From, message.Header.Sequence, granted);
        ushort flags = (ushort)(SuccessorTrial.PreVoteFlags(state) | ColdStart.PreVoteFlags(state));
        reply.Header = reply.Header with { Flags = flags };
        if (granted)
        {
            reply.Header = reply.Header with { Term = term };
            YieldToBetterRival(state, message.Header.From, body);
            ElectionTimer.OnPreVoteGranted(state, message.Header.From);
        }
        else if (!IsUpToDate(state, body))
        {
            Removal.NotifyIfRemoved(state, message.Header.From, body.Incarnation, outputs);
        }

        return ReceiveResult.Accepted;
    }

    internal static ReceiveResult OnPreVoteReply(RaftState state, int member, in Message message, Outputs outputs)
    {
        if (!VoteReplyBody.TryRead(message.Body, out VoteReplyBody body))
        {
            return ReceiveResult.Malformed;
        }

        if (!ConfigurationRule.HasIncarnation(state, member, body.Incarnation))
        {
            return ReceiveResult.Stranger;
        }

        if (!body.Granted && message.Header.Term > state.Term)
        {
            AdoptTerm(state, message.Header.Term, 0, outputs);
            return ReceiveResult.Accepted;
        }

        SuccessorTrial.OnPreVoteReply(state, member, message.Header);
        bool isCurrent = state.Role == Role.PreCandidate && message.Header.Sequence == state.Campaign;
        if (!isCurrent && body.Granted && state.Role == Role.PreCandidate)
        {
            // The grant took longer than the timeout.
            ElectionTimer.CountElection(state);
        }

        if (!isCurrent || !body.Granted || message.Header.Term != state.Term + 1)
        {
            return ReceiveResult.Stale;
        }

        state.Grants |= 1UL << member;
        ColdStart.OnGrant(state, message.Header.Flags);
        if (state.Quorum.IsElectionQuorum(state.Grants) && !ColdStart.Waits(state))
        {
            StartVote(state, isTransfer: false, outputs);
        }

        return ReceiveResult.Accepted;
    }

    /// <summary>Handles a vote request. The reply is sent only after term and vote are fsynced.</summary>
    internal static ReceiveResult OnVoteRequest(RaftState state, in Message message, Outputs outputs)
    {
        if (!VoteRequestBody.TryRead(message.Body, out VoteRequestBody body))
        {
            return ReceiveResult.Malformed;
        }

        MessageHeader header = message.Header;
        if (header.Term < state.Term)
        {
            ref OutboundMessage refusal = ref Durability.Reply(state, outputs);
            FillReply(state, ref refusal, MessageType.VoteReply, header.From, header.Sequence, false);
            return ReceiveResult.Stale;
        }

        bool isUpToDate = IsUpToDate(state, body);
        if (header.Term > state.Term)
        {
            // A candidate that merely cannot reach a live leader must not depose it. The exception is the target of a
            // leadership transfer, in the next term and with an up-to-date log (Raft thesis, 4.2.3).
            bool isRequested = body.IsTransfer && header.Term == state.Term + 1 && isUpToDate;
            if (IsLeaderAlive(state) && !isRequested)
            {
                return ReceiveResult.Accepted;
            }

            AdoptTerm(state, header.Term, isUpToDate ? header.From : 0, outputs);
        }
        else if (state.Vote == 0 && isUpToDate)
        {
            Invariant.Holds(state.Role is Role.Follower or Role.PreCandidate);
            state.Role = Role.Follower;
            state.Vote = header.From;
            Durability.WriteHardState(state, outputs);
        }

        bool granted = state.Vote == header.From && isUpToDate;
        if (granted)
        {
            RestartTimer(state);
        }

        ref OutboundMessage reply = ref Durability.Reply(state, outputs);
        FillReply(state, ref reply, MessageType.VoteReply, header.From, header.Sequence, granted);
        return ReceiveResult.Accepted;
    }

    internal static ReceiveResult OnVoteReply(RaftState state, int member, in Message message, Outputs outputs)
    {
        if (!VoteReplyBody.TryRead(message.Body, out VoteReplyBody body))
        {
            return ReceiveResult.Malformed;
        }

        if (!ConfigurationRule.HasIncarnation(state, member, body.Incarnation))
        {
            return ReceiveResult.Stranger;
        }

        if (message.Header.Term > state.Term)
        {
            AdoptTerm(state, message.Header.Term, 0, outputs);
            return ReceiveResult.Accepted;
        }

        // Also after the election: a leader that hands over and stops may send nothing else.
        state.Peers[member].VoteTerm = ulong.Max(state.Peers[member].VoteTerm, message.Header.Term);
        if (message.Header.Term < state.Term || state.Role != Role.Candidate)
        {
            return ReceiveResult.Stale;
        }

        if (body.Granted)
        {
            state.Grants |= 1UL << member;
            WinIfGranted(state, outputs);
        }

        return ReceiveResult.Accepted;
    }

    /// <summary>Counts the candidate's own vote once it is fsynced.</summary>
    internal static void OnVoteDurable(RaftState state, Outputs outputs)
    {
        Invariant.Holds(state.Role == Role.Candidate);
        if (state.HardStateTicket <= state.DurableTicket)
        {
            state.Grants |= state.SelfBit;
            WinIfGranted(state, outputs);
        }
    }

    /// <summary>Becomes a follower in a newer term, with the given vote (0 for none).</summary>
    internal static void AdoptTerm(RaftState state, ulong term, uint vote, Outputs outputs)
    {
        Invariant.Holds(term > state.Term);
        if (state.Role == Role.Leader)
        {
            LeaveLeadership(state, new Refusal(RefusalCode.NotLeader), outputs);
        }

        FollowerReads.RefuseAll(state, new Refusal(RefusalCode.NoLeader), outputs);
        EnterTerm(state, term, vote);
        state.Role = Role.Follower;
        Durability.WriteHardState(state, outputs);
    }

    /// <summary>Steps down without changing the term, and refuses pending reads.</summary>
    internal static void LeaveLeadership(RaftState state, Refusal refusal, Outputs outputs)
    {
        Invariant.Holds(state.Role == Role.Leader);
        RoleCauses.RecordStepDown(state, refusal.Code);
        outputs.CancelEntries();
        LeaderReads.RefuseAll(state, refusal, outputs);
        state.Role = Role.Follower;
        state.Leader = 0;
        Lease.RefuseAll(state, outputs);
        state.LeaderContactNs = state.NowNs;
        state.Authority = default;
        state.IsNoticeOwed = false;
        state.IsNoticeAwaited = false;
        state.IsQuiescent = false;

        // No other leader exists in this term, so there is nothing to acknowledge.
        state.Matched = 0;
        RestartTimer(state);
    }

    /// <summary>Restarts the election timer with a new random timeout.</summary>
    internal static void RestartTimer(RaftState state) => ElectionTimer.Restart(state, state.NowNs);

    /// <summary>Of two replicas that ask for pre-votes at once, one withdraws, or they would split the vote.</summary>
    private static void YieldToBetterRival(RaftState state, uint rival, in VoteRequestBody body)
    {
        bool hasSameLog = body.LastTerm == state.Log.LastTerm && body.LastIndex == state.LastIndex;
        if (state.Role != Role.PreCandidate || state.Configuration.Find(rival) is not { } other || state.Self < 0)
        {
            return;
        }

        byte priority = state.Configuration.Members[state.Self].Priority;
        if (!hasSameLog || (other.Priority == priority ? rival < state.Options.Replica : other.Priority > priority))
        {
            state.Role = Role.Follower;
        }
    }

    internal static bool IsLeaderAlive(RaftState state) =>
        state.Role == Role.Leader
        || ((state.IsQuiescent || state.TrustsLeaderNode) && state.Leader != 0)
        || (state.Leader != 0 && state.NowNs - state.LeaderContactNs < state.Options.ElectionMinNs);

    // Term first: a shorter log with a newer last term wins (Raft paper, 5.4.1).
    private static bool IsUpToDate(RaftState state, in VoteRequestBody candidate)
    {
        if (!CorruptionRules.MayVote(state))
        {
            return false;
        }

        return candidate.LastTerm != state.Log.LastTerm
            ? candidate.LastTerm > state.Log.LastTerm
            : candidate.LastIndex >= state.LastIndex;
    }

    /// <summary>Starts an election in a new term.</summary>
    /// <param name="isTransfer">Whether the leader requested it, so that voters ignore leader stickiness.</param>
    internal static void StartVote(RaftState state, bool isTransfer, Outputs outputs)
    {
        Invariant.Holds(state.Role is Role.PreCandidate or Role.Follower);
        EnterTerm(state, state.Term + 1, state.Options.Replica);
        state.Role = Role.Candidate;
        state.Grants = 0;
        RestartTimer(state);
        Durability.WriteHardState(state, outputs);

        // The requests wait for fsync: a candidate that lost its term could campaign in it again with another log.
        for (int i = 0; i < state.Quorum.Count; i++)
        {
            if (i != state.Self && state.Quorum.IsVoter(i))
            {
                FillRequest(
                    state, ref outputs.SendAfter(state.HardStateTicket), MessageType.VoteRequest, i, isTransfer);
            }
        }
    }

    private static void EnterTerm(RaftState state, ulong term, uint vote)
    {
        ElectionTimer.CountElection(state);
        state.Term = term;
        state.Vote = vote;
        state.Leader = 0;
        state.LeaderOfTerm = 0;
        state.Matched = 0;
        state.Acknowledged = 0;
        state.LeaderDurable = 0;
        state.RoundSeen = 0;
        state.Stall.PollEndsNs = 0;
        state.EarlyProof = default;
        state.IsQuiescent = false;
        if (state.TrustsLeaderNode)
        {
            RestartTimer(state);
        }
    }

    private static void WinIfGranted(RaftState state, Outputs outputs)
    {
        if (!state.Quorum.IsElectionQuorum(state.Grants))
        {
            return;
        }

        // A term starts with a no-op entry. If the in-memory log is full, stay candidate until the timeout.
        if (!state.Log.Append(state.Term, state.Clock.Next(state.WallNs), EntryFlags.NoOp, default, default))
        {
            return;
        }

        ulong noOp = state.LastIndex;
        state.Role = Role.Leader;
        state.Leader = state.Options.Replica;
        state.LeaderOfTerm = state.Options.Replica;
        state.WasLed = true;
        state.Authority = new AuthorityCertificate(
            state.Options.Contract,
            state.Options.Group,
            state.ConfigEpoch,
            state.Term,
            state.Options.Replica,
            state.Grants);
        state.ElectionsWithoutLeader = 0;
        state.Round = 0;
        state.RoundTurn = 0;
        state.HeartbeatDeadlineNs = state.NowNs + state.Options.HeartbeatNs;
        state.FullSinceNs = state.NowNs;
        state.QuietSinceNs = state.NowNs;
        foreach (Progress peer in state.Peers)
        {
            peer.Reset(noOp, state.NowNs);
        }

        state.SlowSinceNs = 0;
        LeaderTransfer.OnLeaderKnown(state, outputs);
        Lease.OnElected(state, noOp);
        Durability.WriteEntries(state, noOp, outputs);
        Replication.PumpAll(state, outputs);
        Invariant.Holds(state.Authority.IsValid);
        Invariant.Holds(!LeaderTransfer.IsHolding(state));
    }

    private static void FillRequest(
        RaftState state, ref OutboundMessage message, MessageType type, int member, bool isTransfer = false)
    {
        message.Header = state.HeaderTo(type, member, state.Campaign);
        new VoteRequestBody(state.LastIndex, state.Log.LastTerm, state.Incarnation, isTransfer)
            .Write(message.Body);
        message.BodyLength = VoteRequestBody.Bytes;
    }

    private static void FillReply(
        RaftState state, ref OutboundMessage message, MessageType type, uint replica, ulong campaign, bool granted)
    {
        message.Header = state.HeaderTo(type, replica, campaign);
        new VoteReplyBody(state.Incarnation, granted).Write(message.Body);
        message.BodyLength = VoteReplyBody.Bytes;
    }
}
