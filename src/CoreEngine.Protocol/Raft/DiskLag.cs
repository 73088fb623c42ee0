using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>Replaces a leader whose disk works but is seconds behind a quorum's, as when it is throttled.</summary>
/// <remarks>
/// The commit index passes the leader's durable index only if a quorum is faster without it, so equally slow disks
/// cause no handover.
/// </remarks>
internal static class DiskLag
{
    /// <summary>A disk as fast as the others falls several writes behind them while it starts a segment.</summary>
    private const int WritesMax = 8;

    /// <summary>Starts timing the disk's way to the commit index, once it has reached the previous mark.</summary>
    internal static void BeginTurn(RaftState state)
    {
        if (state.Frontiers.Durable >= state.Stall.LagIndex)
        {
            (state.Stall.LagIndex, state.Stall.LagSinceNs) = (state.CommitIndex, state.NowNs);
        }
    }

    /// <summary>Since when the disk has lacked an entry that is committed; 0 if it lacks none.</summary>
    internal static long SinceNs(RaftState state) =>
        state.Frontiers.Durable < state.Stall.LagIndex ? state.Stall.LagSinceNs : 0;

    /// <summary>Starts a transfer if the disk is too far behind. Steps down, and returns true, if that fails.</summary>
    internal static bool TryStepDown(RaftState state, Outputs outputs)
    {
        Invariant.Holds(state.Role == Role.Leader);
        if (state.Stall.LeaveAtNs == 0 && IsBehind(state) && Handover.IsPossible(state))
        {
            Handover.Count(state);
            Handover.RecordStall(state);
            state.Stall.LeaveAtNs = state.NowNs + LeaderTransfer.UsualNs(state);
            LeaderTransfer.Yield(state, 0, StepDownCause.DiskBehind, outputs);
        }

        if (state.Stall.LeaveAtNs == 0 || state.NowNs < state.Stall.LeaveAtNs || IsYielding(state))
        {
            return false;
        }

        if (SinceNs(state) == 0 || !Handover.IsPossible(state) || state.Transfer.NeedsProof)
        {
            // The disk has caught up, or nobody has shown that it could take over.
            state.Stall.LeaveAtNs = 0;
            return false;
        }

        // The target may need entries that only this disk can supply.
        var refusal = new Refusal(RefusalCode.DiskStalled, (ulong)(state.Options.StallNs / 1_000_000));
        Handover.StepDown(state, StepDownCause.DiskBehind, refusal, outputs);
        return true;
    }

    private static bool IsYielding(RaftState state) =>
        state.Transfer is { IsOpen: true, Cause: StepDownCause.DiskBehind };

    private static bool IsBehind(RaftState state)
    {
        long sinceNs = SinceNs(state);
        long halfNs = sinceNs == 0 ? 0 : (state.NowNs - long.Max(sinceNs, state.Stall.OthersStalledNs)) / 2;
        return halfNs >= state.Options.StallNs
            && halfNs / Handover.Factor(state)
                >= long.Max(state.Options.StallNs, WritesMax / 2 * 1000 * (long)SlowFlush.SlowerHalfMicros(state));
    }
}
