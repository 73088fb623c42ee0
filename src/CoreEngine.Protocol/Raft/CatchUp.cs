using CoreEngine.Model;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Protocol.Raft;

/// <summary>Decides whether a member keeps up, for promotions, demotions and the choice of a leader.</summary>
/// <remarks>Each round replicates what was committed when it began (Raft thesis, 4.2.1). A member keeps up if it is in
/// contact, and its rounds take at most an election timeout longer than its path and disk explain.</remarks>
internal static class CatchUp
{
    /// <summary>Ends the member's round if it is complete, and begins the next if it lacks anything.</summary>
    internal static void Advance(RaftState state, Progress peer)
    {
        if (peer.Match < peer.RoundEnd)
        {
            return;
        }

        bool hasAll = peer.Match >= state.CommitIndex;
        peer.IsCaughtUp = hasAll || IsInTime(state, peer);
        peer.RoundEnd = hasAll ? 0 : state.CommitIndex;
        peer.RoundStartNs = state.NowNs;
    }

    internal static bool KeepsUp(RaftState state, int member)
    {
        Progress peer = state.Peers[member];
        Advance(state, peer);
        return peer is { IsCaughtUp: true, Incarnation: not 0 } && Answers(state, member) && IsInTime(state, peer);
    }

    /// <summary>A group that has just woken counts every member as in contact, and a node with quiescence turned off
    /// always seems silent. So neither sign is enough.</summary>
    internal static bool Answers(RaftState state, int member)
    {
        Progress peer = state.Peers[member];
        if (state.IsQuiescent)
        {
            return !peer.IsNodeSilent;
        }

        return LeaderTransfer.IsInContact(state, member)
            && (!peer.IsNodeSilent || peer.LastMessageNs >= peer.ContactNs);
    }

    /// <summary>Whether the replica is a learner that keeps up.</summary>
    internal static bool IsReady(RaftState state, uint replica)
    {
        int member = state.Quorum.IndexOf(replica);
        return member >= 0 && state.Configuration.Members[member].Kind == MemberKind.Learner && KeepsUp(state, member);
    }

    /// <summary>The number of entries that a replica lacks.</summary>
    internal static ulong LagOf(RaftState state, uint replica)
    {
        int member = state.Quorum.IndexOf(replica);
        return member < 0 ? state.LastIndex : state.LastIndex - ulong.Min(state.Peers[member].Match, state.LastIndex);
    }

    /// <summary>The new rows of the learners to promote now; often none.</summary>
    internal static ConfigurationMember[] FindPromotion(RaftState state)
    {
        ulong ready = 0;
        for (int i = 0; i < state.Configuration.Members.Length; i++)
        {
            ConfigurationMember member = state.Configuration.Members[i];
            bool lacksZone = member.Zone is null && state.Configuration.GridFailures is not null;
            if (member.IsPromoted && !lacksZone && IsReady(state, member.Replica))
            {
                ready |= 1UL << i;
            }
        }

        // The search allocates, and a learner may be held back for as long as another is down.
        if (ready == 0 || ready == state.HeldBack)
        {
            return [];
        }

        ConfigurationMember[] rows = InSyncRules.FindPromotion(state.Configuration, ready);
        state.HeldBack = rows is [] ? ready : 0;
        return rows;
    }

    /// <summary>An entry waits for the member's write in flight, then for its own.</summary>
    private static bool IsInTime(RaftState state, Progress peer)
    {
        long flushNs = long.Min(1000L * peer.FlushMicros, state.Options.StallNs);
        return peer.RoundEnd == 0
            || state.NowNs - peer.RoundStartNs < state.Options.ElectionMinNs + peer.RoundTripNs + (2 * flushNs);
    }
}
