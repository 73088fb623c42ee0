using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>Summarizes the progress of a log repair.</summary>
internal static class RepairReport
{
    internal static RepairStatus Of(RaftState state)
    {
        if (!CorruptionRules.NeedsRepair(state))
        {
            return default;
        }

        RepairState repair = state.Repair;
        Hole hole = state.Log.Holes.Count > 0 ? state.Log.Holes.Wanted(state.Frontiers.Applied) : default;

        // Replies about another hole do not apply to this one.
        bool isRequested = hole.First != 0 && hole.First == repair.Wanted;
        return new RepairStatus(
            hole.First,
            hole.Last,
            hole.Term,
            state.Log.Holes.Count,
            repair.PossibleLoss,
            Count(state, RepairVerdict.Corrupt),
            Count(state, RepairVerdict.NeverHad),
            Count(state, RepairVerdict.Trimmed),
            isRequested && RepairClient.IsExhausted(state),
            isRequested && RepairClient.IsUnavailable(state));
    }

    private static int Count(RaftState state, RepairVerdict wanted)
    {
        int count = 0;
        foreach (RepairVerdict verdict in state.Repair.Verdicts)
        {
            count += verdict == wanted ? 1 : 0;
        }

        return count;
    }
}
