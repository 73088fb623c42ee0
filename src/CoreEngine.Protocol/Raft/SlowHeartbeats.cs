namespace CoreEngine.Protocol.Raft;

/// <summary>On a shard that leads many active groups, node heartbeats replace most of each group's own.</summary>
/// <remarks>
/// The leader offers this with a flag on its appends. A follower that hears the leader's node accepts by stretching its
/// election timeout and echoing the flag. The events that wake a quiescent group end the arrangement
/// too, and the stretched timeouts cover whatever they miss.
/// Only liveness depends on it: votes, commits, read rounds and leases never count a node heartbeat.
/// </remarks>
internal static class SlowHeartbeats
{
    /// <summary>In the flags of AppendEntries, the offer. In those of its reply, the acceptance.</summary>
    internal const ushort Flag = 1;

    /// <summary>Stretches the heartbeat interval and the timeouts.</summary>
    internal const int Factor = 10;

    /// <summary>Leader: the flags of an append to this follower.</summary>
    internal static ushort Offer(RaftState state, Progress peer)
    {
        // Members ignore a removed leader's notice that it has stepped down.
        if (state.IsCrowded && ConfigurationRule.MayCampaign(state))
        {
            state.MayBeTrusted = true;
            return Flag;
        }

        End(state, peer, state.NowNs);
        return 0;
    }

    /// <summary>Follower: answers the offer in an append from the current leader.</summary>
    internal static void Accept(RaftState state, in MessageHeader header)
    {
        if ((header.Flags & Flag) == 0 || state.Options.QuiesceAfterNs == 0)
        {
            return;
        }

        int leader = state.Quorum.IndexOf(header.From);
        if (leader >= 0 && !state.Peers[leader].IsNodeSilent)
        {
            state.TrustsLeaderNode = true;
            state.ElectionDeadlineNs += (Factor - 1) * state.ElectionTimeoutNs;
        }
    }

    /// <summary>Leader: resumes normal heartbeats to the follower and counts its silence from the given time.</summary>
    internal static void End(RaftState state, Progress peer, long contactNs)
    {
        if (IsCovered(state, peer))
        {
            peer.ContactNs = long.Max(peer.ContactNs, contactNs);
        }

        peer.AcceptsSlowHeartbeats = false;
    }

    /// <summary>A node that fell silent has not been heard for an election timeout.</summary>
    internal static void OnPeerChanged(RaftState state, Progress peer, bool wasSilent)
    {
        if (state.Role == Role.Leader && wasSilent)
        {
            End(state, peer, state.NowNs - state.Options.ElectionMinNs);
        }
    }

    /// <summary>Leader: when the follower last answered, or now while its node's heartbeats stand in for it.</summary>
    internal static long ContactNs(RaftState state, Progress peer) =>
        IsCovered(state, peer) ? state.NowNs : peer.ContactNs;

    /// <summary>Leader: every follower whose node is alive has accepted, and there is one.</summary>
    internal static bool AreOn(RaftState state) => state.Role == Role.Leader && DeferredNs(state) != 0;

    /// <summary>Leader: when the next heartbeat is due.</summary>
    internal static long DeadlineNs(RaftState state) => long.Max(state.HeartbeatDeadlineNs, DeferredNs(state));

    internal static bool IsDue(RaftState state) =>
        state.NowNs >= state.HeartbeatDeadlineNs && state.NowNs >= DeferredNs(state);

    /// <summary>Leader: node heartbeats stand in for all followers, so a quorum is in contact.</summary>
    internal static bool CoverAll(RaftState state)
    {
        bool all = state.IsCrowded && state.Role == Role.Leader;
        for (int i = 0; all && i < state.Peers.Length; i++)
        {
            all = i == state.Self || IsCovered(state, state.Peers[i]);
        }

        return all;
    }

    /// <summary>The leader's own write can commit nothing yet, so the next acknowledgement may report it.</summary>
    internal static bool DefersDurable(RaftState state)
    {
        bool defers = state.CommitIndex < state.LastIndex && AreOn(state) && !state.Flush.IsMeasuring;
        for (int i = 0; defers && i < state.Peers.Length; i++)
        {
            defers = (i == state.Self || state.Peers[i].Match <= state.CommitIndex)
                && !PairQuorum.AwaitsNotice(state, i, state.Frontiers.Durable);
        }

        return defers && !state.Quorum.IsQuorum(state.SelfBit) && state.CommitIndex <= state.Frontiers.Durable;
    }

    private static bool IsCovered(RaftState state, Progress peer) => peer.AcceptsSlowHeartbeats && !peer.IsNodeSilent
        && state.NowNs - peer.ContactNs < Factor * state.Options.ElectionMinNs;

    /// <summary>Until when no follower needs a heartbeat; 0 if one needs them all.</summary>
    private static long DeferredNs(RaftState state)
    {
        if (!state.IsCrowded || state.Reads.Count + state.KeyReads.Count > 0 || state.Transfer.IsOpen)
        {
            return 0;
        }

        long due = long.MaxValue;
        for (int i = 0; i < state.Peers.Length; i++)
        {
            Progress peer = state.Peers[i];
            if (i == state.Self || peer.IsNodeSilent)
            {
                continue;
            }

            if (!peer.AcceptsSlowHeartbeats || peer.State != ProgressState.Replicate)
            {
                return 0;
            }

            // Heartbeats also find lost entries and lost acknowledgements.
            due = long.Min(due, peer.ContactNs + (Factor * state.Options.HeartbeatNs));
            if (peer.Match < state.LastIndex)
            {
                due = long.Min(due, peer.CheckDueNs(state.Options.ElectionMinNs));
            }
        }

        return due == long.MaxValue ? 0 : due;
    }
}
