using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>The liveness of another replica's node, as seen by the loop.</summary>
internal enum PeerLiveness : byte
{
    /// <summary>Nothing was received from the node for an election timeout.</summary>
    Silent = 0,

    /// <summary>The node's messages arrive, but it does not receive ours.</summary>
    OneWay,

    /// <summary>Messages arrive in both directions.</summary>
    Alive,
}

/// <summary>
/// Silences idle groups: the leader stops its heartbeats, and followers rely on the liveness of the leader's node
/// instead (after CockroachDB's quiescence and store liveness).
/// </summary>
/// <remarks>
/// Only liveness depends on this: a mistaken follower campaigns late or needlessly.
/// A leader quiesces once its whole log is committed and every member on a live node has agreed that it has the whole
/// log. A follower wakes if the leader's node falls silent or restarts, or if the former leader requests votes or sends
/// <see cref="QuiesceKind.Wake"/>, which it repeats while it knows no leader. A lost message costs one timeout: a
/// follower that has not agreed keeps its timer, and its campaign wakes the leader. The leader also wakes when a silent
/// node returns, because that member may lag.
/// </remarks>
internal static class Quiescence
{
    /// <summary>
    /// Leader: wakes if no longer idle, or quiesces if a heartbeat is due and all have agreed. Returns whether the
    /// group is now quiescent.
    /// </summary>
    internal static bool UpdateLeader(RaftState state)
    {
        Invariant.Holds(state.Role == Role.Leader);
        if (state.IsQuiescent && !IsIdle(state))
        {
            Touch(state);
        }
        else if (!state.IsQuiescent && SlowHeartbeats.IsDue(state) && MayRequest(state))
        {
            QuiesceIfAgreed(state);
        }

        return state.IsQuiescent;
    }

    /// <summary>Leader: replaces every other heartbeat of a long-idle group with a quiesce request.</summary>
    /// <remarks>
    /// A heartbeat sent with the request could arrive later and wake the follower. Heartbeats cannot stop entirely
    /// either, because a follower that missed the last commit cannot agree.
    /// </remarks>
    /// <returns>False if a heartbeat must be sent.</returns>
    internal static bool TryRequest(RaftState state, Outputs outputs)
    {
        Invariant.Holds(state.Role == Role.Leader);
        state.WasQuiesceRequested = !state.WasQuiesceRequested && MayRequest(state);
        if (!state.WasQuiesceRequested)
        {
            return false;
        }

        state.MayBeTrusted = true;
        for (int i = 0; i < state.Peers.Length; i++)
        {
            SlowHeartbeats.End(state, state.Peers[i], state.NowNs);
            if (i != state.Self && !state.Peers[i].IsNodeSilent)
            {
                Request(state, i, outputs);
            }
        }

        return true;
    }

    /// <summary>Whether the follower has agreed to quiesce. A heartbeat would wake it.</summary>
    internal static bool HasAgreed(RaftState state, Progress peer) =>
        peer.AgreedAt != 0 && peer.AgreedAt == state.LastIndex;

    /// <summary>
    /// Records activity. A quiescent leader resumes its heartbeats, and a follower its election timer.
    /// </summary>
    internal static void Touch(RaftState state)
    {
        state.QuietSinceNs = state.NowNs;
        if (!state.IsQuiescent)
        {
            ClearAgreements(state);
            return;
        }

        state.IsQuiescent = false;
        if (state.Role != Role.Leader)
        {
            state.LeaderContactNs = state.NowNs;
            Election.RestartTimer(state);
            return;
        }

        // No replies were expected while quiescent, so count silence from now.
        ClearAgreements(state);
        state.HeartbeatDeadlineNs = state.NowNs;
        foreach (Progress peer in state.Peers)
        {
            peer.ContactNs = state.NowNs;
            peer.AcceptsSlowHeartbeats = false;
        }
    }

    /// <summary>Wakes a quiescent leader that has something to send.</summary>
    internal static void TouchLeader(RaftState state)
    {
        if (state.Role == Role.Leader && state.IsQuiescent)
        {
            Touch(state);
        }
    }

    /// <summary>
    /// Follower: asks a quiescent leader for heartbeats before it forwards proposals, which may take longer than an
    /// election timeout to arrive.
    /// </summary>
    internal static void WakeLeader(RaftState state, Outputs outputs)
    {
        if (state.IsQuiescent && state.Role != Role.Leader && state.Leader != 0)
        {
            Send(state, state.Leader, QuiesceKind.Wake, 0, outputs);
        }
    }

    /// <summary>Follower: gives up a distant leader whose connection has ended.</summary>
    internal static void OnLinkLost(RaftState state, int member)
    {
        if (state.Role != Role.Leader && state.Leader == state.Quorum.ReplicaAt(member)
            && ElectionTimer.OutlastsTimeout(state.Peers[member].RoundTripNs, state.Options.ElectionMinNs))
        {
            LoseLeader(state);
        }
    }

    /// <summary>Wakes the group if an incoming message requires it. Called before the message is handled.</summary>
    internal static void OnReceive(RaftState state, int member, in MessageHeader header)
    {
        if (state.Role == Role.Leader)
        {
            // A non-member may request pre-votes forever, and gets no heartbeats that would stop it.
            bool isPassive = header.Type is MessageType.AppendReply or MessageType.Quiesce
                || (member < 0 && header.Type == MessageType.PreVoteRequest);

            // An append that waited behind other groups' data has woken a follower that had agreed.
            bool hasWoken = header.Type == MessageType.AppendReply && member >= 0
                && HasAgreed(state, state.Peers[member]) && state.Peers[member].OpenRequests == 0;
            if (!isPassive || hasWoken
                || (state.IsQuiescent && member >= 0 && state.Peers[member].Match != state.LastIndex))
            {
                Touch(state);
            }
        }
        else if (Trusts(state, header.From) && header.Type is MessageType.PreVoteRequest or MessageType.VoteRequest)
        {
            // The leader that we rely on is campaigning, so it has stepped down.
            LoseLeader(state);
        }
    }

    internal static ReceiveResult OnQuiesce(RaftState state, int member, in Message message, Outputs outputs)
    {
        MessageHeader header = message.Header;
        if (!QuiesceBody.TryRead(message.Body, out QuiesceBody body))
        {
            return ReceiveResult.Malformed;
        }

        if (header.Term != state.Term)
        {
            return OnOtherTerm(state, header, body, outputs);
        }

        switch (body.Kind)
        {
            case QuiesceKind.Request:
                return OnRequest(state, member, header, outputs);
            case QuiesceKind.Agree:
                return OnAgree(state, member, header, body, outputs);
            default:
                if (Trusts(state, header.From))
                {
                    LoseLeader(state);
                }
                else if (state.Role == Role.Leader)
                {
                    Touch(state);
                }

                return ReceiveResult.Accepted;
        }
    }

    /// <summary>Handles a change in the liveness of a member's node.</summary>
    /// <param name="wasLost">Whether the node was silent or restarted since the last report.</param>
    internal static void OnPeerChanged(RaftState state, uint peer, PeerLiveness level, bool wasLost)
    {
        int member = state.Quorum.IndexOf(peer);
        if (member < 0 || member == state.Self)
        {
            return;
        }

        Progress progress = state.Peers[member];
        bool wasSilent = progress.IsNodeSilent || wasLost;
        SlowHeartbeats.OnPeerChanged(state, progress, wasLost || level != PeerLiveness.Alive);
        progress.IsNodeSilent = level != PeerLiveness.Alive;
        if (!state.IsQuiescent && !state.TrustsLeaderNode)
        {
            return;
        }

        if (state.Role != Role.Leader)
        {
            if (state.Leader == peer && (wasLost || level == PeerLiveness.Silent))
            {
                LoseLeader(state);
            }
        }
        else if ((wasSilent && !progress.IsNodeSilent) || !HasQuorumAlive(state))
        {
            Touch(state);
        }
    }

    /// <summary>Wakes followers that may still rely on this former leader, which cannot campaign.</summary>
    internal static void SendWakes(RaftState state, Outputs outputs)
    {
        Invariant.Holds(state.Role != Role.Leader);
        for (int i = 0; state.MayBeTrusted && i < state.Peers.Length; i++)
        {
            if (i != state.Self)
            {
                Send(state, state.Quorum.ReplicaAt(i), QuiesceKind.Wake, 0, outputs);
            }
        }
    }

    private static ReceiveResult OnOtherTerm(
        RaftState state, in MessageHeader header, in QuiesceBody body, Outputs outputs)
    {
        // A Wake means that the sender has stepped down, whatever its term is now.
        if (Trusts(state, header.From) && body.Kind == QuiesceKind.Wake)
        {
            LoseLeader(state);
        }

        if (header.Term < state.Term)
        {
            if (body.Kind == QuiesceKind.Request)
            {
                // The sender leads an old term. Our term in the reply makes it step down.
                Send(state, header.From, QuiesceKind.Wake, 0, outputs);
            }

            return ReceiveResult.Stale;
        }

        if (body.Kind == QuiesceKind.Wake && state.Role == Role.Leader)
        {
            Election.AdoptTerm(state, header.Term, 0, outputs);
        }

        // Otherwise wait for the newer leader's appends.
        return ReceiveResult.Accepted;
    }

    private static ReceiveResult OnRequest(RaftState state, int member, in MessageHeader header, Outputs outputs)
    {
        if (state.Role != Role.Follower || state.Leader != header.From)
        {
            return ReceiveResult.Stale;
        }

        state.LeaderContactNs = state.NowNs;
        state.TrustsLeaderNode = false;
        ElectionTimer.OnLeaderHeard(state);
        bool hasAll = header.LogIndex == state.LastIndex
            && state.CommitIndex == state.LastIndex
            && state.Matched == state.LastIndex
            && !CorruptionRules.NeedsRepair(state)
            && state.Frontiers.Durable == state.LastIndex;

        // Ignore a delayed request from a node that is already silent: no liveness change would wake us.
        bool canBeTrusted = member >= 0 && !state.Peers[member].IsNodeSilent;
        if (hasAll && canBeTrusted && state.Options.QuiesceAfterNs > 0 && state.ForwardedReads.Count == 0)
        {
            state.IsQuiescent = true;
            state.ReleaseBuffers();
            Send(state, header.From, QuiesceKind.Agree, state.LastIndex, outputs);
        }

        return ReceiveResult.Accepted;
    }

    private static ReceiveResult OnAgree(
        RaftState state, int member, in MessageHeader header, in QuiesceBody body, Outputs outputs)
    {
        if (state.Role != Role.Leader)
        {
            return ReceiveResult.Stale;
        }

        Progress peer = state.Peers[member];
        if (peer.Incarnation != body.Incarnation)
        {
            return ReceiveResult.Stranger;
        }

        // A delayed agreement may belong to an earlier idle period.
        bool isIdle = IsIdle(state) && header.LogIndex == state.LastIndex
            && state.NowNs - state.QuietSinceNs >= state.Options.QuiesceAfterNs;
        if (!isIdle)
        {
            return ReceiveResult.Stale;
        }

        if (!state.WasQuiesceRequested && !state.IsQuiescent && !HasAgreed(state, peer))
        {
            // A heartbeat has followed the request, and wakes the follower. The last word must be a request.
            Request(state, member, outputs);
        }

        peer.AgreedAt = header.LogIndex;
        peer.OpenRequests = int.Max(0, peer.OpenRequests - 1);
        peer.ContactNs = state.NowNs;
        QuiesceIfAgreed(state);
        return ReceiveResult.Accepted;
    }

    private static bool MayRequest(RaftState state)
    {
        if (state.Options.QuiesceAfterNs == 0)
        {
            return false;
        }

        if (!IsIdle(state))
        {
            state.QuietSinceNs = state.NowNs;
            ClearAgreements(state);
        }

        // On a busy shard a group may look idle only because its callers wait in other groups. Quiescing and waking
        // cost several writes' worth of messages, which would make them wait longer still.
        int stretch = state.BusyNoticeDelayNs > 0 ? SlowHeartbeats.Factor : 1;
        return (state.NowNs - state.QuietSinceNs) / stretch >= state.Options.QuiesceAfterNs;
    }

    private static void QuiesceIfAgreed(RaftState state)
    {
        for (int i = 0; i < state.Peers.Length; i++)
        {
            Progress peer = state.Peers[i];
            if (i != state.Self && !peer.IsNodeSilent && !HasAgreed(state, peer))
            {
                return;
            }
        }

        Invariant.Holds(state.CommitIndex == state.LastIndex);
        state.IsQuiescent = true;
        state.IsNoticeOwed = false;
        state.IsNoticeAwaited = false;
        state.ReleaseBuffers();
    }

    /// <summary>This follower relies on the heartbeats of that replica's node.</summary>
    private static bool Trusts(RaftState state, uint replica) =>
        (state.IsQuiescent || state.TrustsLeaderNode) && state.Role != Role.Leader && replica == state.Leader;

    /// <summary>
    /// Wakes a follower whose leader is gone. Campaigns are spread as widely as after missed heartbeats.
    /// </summary>
    private static void LoseLeader(RaftState state)
    {
        Invariant.Holds(state.Role != Role.Leader);
        state.IsQuiescent = false;
        state.TrustsLeaderNode = false;
        state.Stall.IsLeaderLost = true;
        state.LeaderContactNs = state.NowNs - state.Options.ElectionMinNs;
        long spread = state.Options.ElectionMaxNs - state.Options.ElectionMinNs;
        state.ElectionDeadlineNs = state.NowNs + state.Random.Between(0, spread);
    }

    /// <summary>Leader: nothing is in flight, and every live member has the whole log and the commit index.</summary>
    private static bool IsIdle(RaftState state)
    {
        bool isDone = state.HasCommittedInTerm
            && state.CommitIndex == state.LastIndex
            && state.Frontiers.Durable == state.LastIndex
            && state.Reads.Count == 0
            && !state.Configuration.IsJoint
            && LevelRule.Reachable(state) == state.Configuration.Level
            && ConfigurationRule.MayCampaign(state)
            && !IsTimed(state)
            && HasQuorumAlive(state);
        for (int i = 0; isDone && i < state.Peers.Length; i++)
        {
            isDone = i == state.Self || state.Peers[i].IsNodeSilent || NeedsNothing(state, i);
        }

        return isDone;
    }

    private static bool NeedsNothing(RaftState state, int member)
    {
        Progress peer = state.Peers[member];
        bool hasAll = peer.Match == state.LastIndex && peer.CommitSent == state.CommitIndex;
        bool awaitsVote = state.Configuration.Members[member].IsPromoted && ((state.HeldBack >> member) & 1) == 0;
        return hasAll && !awaitsVote;
    }

    /// <summary>Whether repair, a transfer, a lease or closed timestamps need ticks.</summary>
    private static bool IsTimed(RaftState state) => CorruptionRules.NeedsRepair(state)
        || LeaderTransfer.Deadline(state) != long.MaxValue
        || Lease.Deadline(state) != long.MaxValue
        || ClosedTime.Deadline(state) != long.MaxValue;

    private static bool HasQuorumAlive(RaftState state)
    {
        ulong alive = state.SelfBit;
        for (int i = 0; i < state.Peers.Length; i++)
        {
            alive |= i != state.Self && !state.Peers[i].IsNodeSilent ? 1UL << i : 0;
        }

        return state.Quorum.IsQuorum(alive) && state.Quorum.IsElectionQuorum(alive);
    }

    private static void ClearAgreements(RaftState state)
    {
        foreach (Progress peer in state.Peers)
        {
            (peer.AgreedAt, peer.OpenRequests) = (0, 0);
        }
    }

    private static void Request(RaftState state, int member, Outputs outputs)
    {
        state.Peers[member].OpenRequests++;
        Send(state, state.Quorum.ReplicaAt(member), QuiesceKind.Request, state.LastIndex, outputs);
    }

    private static void Send(RaftState state, uint replica, QuiesceKind kind, ulong index, Outputs outputs)
    {
        ref OutboundMessage message = ref Durability.Reply(state, outputs);
        message.Header = state.HeaderTo(MessageType.Quiesce, replica, index);
        new QuiesceBody(state.Incarnation, kind).Write(message.Body);
        message.BodyLength = QuiesceBody.Bytes;
    }
}
