using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>Lets a leader that is reachable but of no use make way for another, without flapping.</summary>
internal static class Handover
{
    /// <summary>In the flags of AppendReply: the follower has recently stalled as leader.</summary>
    internal const ushort StalledFlag = 0x1000;

    private const int DoublingsMax = 4;

    /// <summary>Five minutes with the default election timeout.</summary>
    private const int DeclinedTimeouts = 1000;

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
    internal static bool IsPossible(RaftState state) =>
        state.Quorum.IsElectionQuorum(OthersInContact(state)) && LeaderTransfer.Fittest(state) != 0;

    /// <summary>A replica can follow well and still be unable to lead, which only it has seen.</summary>
    internal static void RecordStall(RaftState state) =>
        state.Stall.DeclinesUntilNs = state.NowNs + (DeclinedTimeouts * state.Options.ElectionMinNs);

    internal static ushort ReplyFlags(RaftState state) =>
        state.NowNs < state.Stall.DeclinesUntilNs ? StalledFlag : (ushort)0;

    internal static ulong OthersInContact(RaftState state)
    {
        ulong others = 0;
        for (int i = 0; i < state.Peers.Length; i++)
        {
            if (i != state.Self && CatchUp.Answers(state, i))
            {
                others |= 1UL << i;
            }
        }

        return others;
    }

    /// <summary>Steps down, and lets the others campaign first if they can elect a leader.</summary>
    internal static void StepDown(RaftState state, StepDownCause cause, Refusal refusal, Outputs outputs)
    {
        state.Stall.LeftNs = IsPossible(state) ? state.NowNs : 0;
        Election.LeaveLeadership(state, refusal, outputs);
        state.Stall.Cause = cause;
        RecordStall(state);
    }

    /// <summary>
    /// True after such a step-down until another leader is heard, or until the others have had time for several
    /// elections. With the longest log, the former leader would often win again.
    /// </summary>
    internal static bool IsStandingBack(RaftState state) =>
        state.Stall.LeftNs != 0 && state.LeaderContactNs <= state.Stall.LeftNs
        && state.NowNs - state.Stall.LeftNs < (2 * state.Options.CommitStallNs) + (8 * state.RoundTripNs);
}
