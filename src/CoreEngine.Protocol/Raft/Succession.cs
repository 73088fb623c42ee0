using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>Keeps the work that an application does on a leader from overlapping with an earlier leader's.</summary>
/// <remarks>
/// An election takes less time than <see cref="CheckQuorum"/> needs to depose a leader that is cut off. The log is safe
/// all the same, but work outside it would run twice. A member that has answered in the new term has stepped down.
/// The times depend only on the options, because two replicas can measure very different round trips.
/// </remarks>
internal static class Succession
{
    /// <summary>Records the leader that this replica follows, and since when.</summary>
    internal static void OnLeaderKnown(RaftState state)
    {
        TransferState transfer = state.Transfer;
        if (state.Role != Role.Leader && transfer.PredecessorTerm != state.Term)
        {
            transfer.Predecessor = state.Leader;
            transfer.PredecessorTerm = state.Term;
            transfer.PredecessorSinceNs = state.NowNs;
        }
    }

    /// <summary>Whether a leader may keep working. <see cref="CheckQuorum"/> can let it lead for longer.</summary>
    internal static bool IsConfirmed(RaftState state) => state.Role == Role.Leader
        && (state.IsQuiescent || CheckQuorum.SilenceNs(state) < state.Options.ElectionMaxNs);

    /// <summary>The time after its election by which no earlier leader is confirmed; 0 if they have stepped down.
    /// </summary>
    internal static long OverlapNs(RaftState state)
    {
        Invariant.Holds(state.Role == Role.Leader);

        // A quiescent leader wakes only once the other nodes have not answered for up to two election timeouts.
        long overlapNs = (2 * state.Options.ElectionMinNs) + state.Options.ElectionMaxNs;
        TransferState transfer = state.Transfer;
        bool hasLeft = transfer.Predecessor == 0 || HasAnswered(state, state.Quorum.IndexOf(transfer.Predecessor));

        // A leader that hands over soon after its own election may still have a rival.
        bool isHandover = transfer.CampaignTerm == state.Term
            && state.NowNs - transfer.PredecessorSinceNs >= overlapNs;
        return state.IsAlone || (hasLeft && (isHandover || HaveVotersAnswered(state))) ? 0 : overlapNs;
    }

    private static bool HaveVotersAnswered(RaftState state)
    {
        bool all = true;
        for (int i = 0; all && i < state.Quorum.Count; i++)
        {
            all = i == state.Self || !state.Quorum.IsVoter(i) || HasAnswered(state, i);
        }

        return all;
    }

    private static bool HasAnswered(RaftState state, int member) =>
        member >= 0 && (state.Peers[member].Match > 0 || state.Peers[member].VoteTerm == state.Term);
}
