using CoreEngine.Model;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Decides whether a learner is close enough to vote (Raft thesis, 4.2.1). Each round replicates the log as it was when
/// the round began. A round shorter than an election timeout shows that the learner keeps up.
/// </summary>
internal static class CatchUp
{
    /// <summary>Starts the next round if a learner's acknowledgement completes the current one.</summary>
    internal static void OnAcknowledged(RaftState state, int member)
    {
        Progress peer = state.Peers[member];
        if (state.Configuration.Members[member].Kind != MemberKind.Learner || peer.Match < peer.RoundEnd)
        {
            return;
        }

        // A learner that has the whole log would finish the next round at once.
        peer.IsCaughtUp = peer.Match >= state.LastIndex
            || state.NowNs - peer.RoundStartNs < state.Options.ElectionMinNs;
        peer.RoundEnd = state.LastIndex;
        peer.RoundStartNs = state.NowNs;
    }

    /// <summary>Whether the learner is in contact, its last round was short and the current one still is.</summary>
    internal static bool IsReady(RaftState state, uint replica)
    {
        int member = state.Quorum.IndexOf(replica);
        if (member < 0 || state.Configuration.Members[member].Kind != MemberKind.Learner)
        {
            return false;
        }

        Progress peer = state.Peers[member];
        bool isInTime = peer.Match == state.LastIndex
            || state.NowNs - peer.RoundStartNs < state.Options.ElectionMinNs;
        bool isInContact = state.NowNs - SlowHeartbeats.ContactNs(state, peer) < state.Options.ElectionMinNs;
        return peer.IsCaughtUp && isInTime && isInContact;
    }

    /// <summary>The number of entries that a replica lacks.</summary>
    internal static ulong LagOf(RaftState state, uint replica)
    {
        int member = state.Quorum.IndexOf(replica);
        return member < 0 ? state.LastIndex : state.LastIndex - ulong.Min(state.Peers[member].Match, state.LastIndex);
    }

    /// <summary>The member index of a learner that is ready for automatic promotion, or -1.</summary>
    internal static int FindReady(RaftState state)
    {
        for (int i = 0; i < state.Configuration.Members.Length; i++)
        {
            ConfigurationMember member = state.Configuration.Members[i];
            bool lacksZone = member.Zone is null && state.Configuration.GridFailures is not null;
            if (member.IsPromoted && !lacksZone && IsReady(state, member.Replica))
            {
                return i;
            }
        }

        return -1;
    }
}
