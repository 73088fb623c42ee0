using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>Lets a leader that is reachable but of no use make way for another, without flapping.</summary>
internal static class Handover
{
    private const int DoublingsMax = 4;

    /// <summary>Handovers are forgotten after this many of the lengthened timeouts without another.</summary>
    private const int ForgetAfter = 16;

    /// <summary>Multiplies the timeouts that lead to a handover. It doubles with each recent one.</summary>
    internal static int Factor(RaftState state)
    {
        int factor = 1 << state.Stall.Handovers;
        return (state.NowNs - state.Stall.HandoverNs) / (ForgetAfter * factor) < state.Options.CommitStallNs
            ? factor
            : 1;
    }

    internal static void Count(RaftState state)
    {
        state.Stall.Handovers = (byte)(Factor(state) == 1 ? 1 : int.Min(state.Stall.Handovers + 1, DoublingsMax));
        state.Stall.HandoverNs = state.NowNs;
    }

    /// <summary>Whether the followers that are in contact could elect one of themselves without this replica.</summary>
    internal static bool IsPossible(RaftState state)
    {
        ulong others = 0;
        for (int i = 0; i < state.Peers.Length; i++)
        {
            others |= i != state.Self && LeaderTransfer.IsInContact(state, i) ? 1UL << i : 0;
        }

        return state.Quorum.IsElectionQuorum(others) && LeaderTransfer.Fittest(state) != 0;
    }

    /// <summary>Steps down, and lets the others campaign first if they can elect a leader.</summary>
    internal static void StepDown(RaftState state, StepDownCause cause, Refusal refusal, Outputs outputs)
    {
        state.Stall.LeftNs = IsPossible(state) ? state.NowNs : 0;
        Election.LeaveLeadership(state, refusal, outputs);
        state.Stall.Cause = cause;
    }

    /// <summary>
    /// True after such a step-down until another leader is heard, or until the others have had time for several
    /// elections. With the longest log, the former leader would often win again.
    /// </summary>
    internal static bool IsStandingBack(RaftState state) =>
        state.Stall.LeftNs != 0 && state.LeaderContactNs <= state.Stall.LeftNs
        && state.NowNs - state.Stall.LeftNs < (2 * state.Options.CommitStallNs) + (8 * state.RoundTripNs);
}
