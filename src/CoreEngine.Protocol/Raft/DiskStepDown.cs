using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Makes a leader step down if its disk is stalled or full. Otherwise its heartbeats would prevent a healthy replica
/// from taking over (Raft S20: hashicorp/raft#503, ravendb#13406).
/// </summary>
internal static class DiskStepDown
{
    private const int TimeoutFactorMax = 64;

    /// <summary>Restarts the stall timer if no write is pending.</summary>
    internal static void BeginTurn(RaftState state)
    {
        Invariant.Holds(state.DurableTicket < state.NextTicket);
        if (state.DurableTicket + 1 == state.NextTicket)
        {
            state.DiskProgressNs = state.NowNs;
        }
    }

    /// <summary>Records whether the disk has space for more entries.</summary>
    internal static void RecordSpace(RaftState state, bool hasSpace)
    {
        if (hasSpace)
        {
            state.FullTimeoutNs = state.Options.StallNs;
        }
        else if (state.HasSpace)
        {
            state.FullSinceNs = state.NowNs;
        }

        state.HasSpace = hasSpace;
    }

    /// <summary>Steps down, and returns true, if the disk has been stalled or full for too long.</summary>
    internal static bool TryStepDown(RaftState state, Outputs outputs)
    {
        Invariant.Holds(state.Role == Role.Leader);
        if (state.IsAlone)
        {
            // No other replica could lead.
            return false;
        }

        NoteOthers(state);
        if (IsStalled(state) && state.NowNs - state.Stall.OthersStalledNs >= state.Options.StallNs)
        {
            ulong stallMs = (ulong)(state.Options.StallNs / 1_000_000);
            Handover.StepDown(state, StepDownCause.DiskStalled, new Refusal(RefusalCode.DiskStalled, stallMs), outputs);
            return true;
        }

        if (state.HasSpace || state.NowNs - state.FullSinceNs < state.FullTimeoutNs)
        {
            return false;
        }

        // If every disk is full, some replica must still lead to serve reads, so stay longer each time.
        state.FullTimeoutNs = long.Min(2 * state.FullTimeoutNs, TimeoutFactorMax * state.Options.StallNs);
        Election.LeaveLeadership(state, new Refusal(RefusalCode.LogFull), outputs);
        return true;
    }

    /// <summary>
    /// False while the disk is stalled, because no vote or entry could become durable. A replica with a full disk lets
    /// the others campaign first.
    /// </summary>
    internal static bool MayCampaign(RaftState state)
    {
        Invariant.Holds(state.Role != Role.Leader);
        if (state.IsAlone)
        {
            return true;
        }

        return !IsStalled(state) && (state.HasSpace || state.NowNs - state.LeaderContactNs >= state.Options.StallNs);
    }

    /// <summary>The usual time for a write, bounded so that a sick disk cannot stretch timeouts without end.</summary>
    internal static long UsualFlushNs(RaftState state) => long.Min(state.Flush.UsualNs, state.Options.StallNs);

    /// <summary>If too many followers are down or stalled to elect another, the leader stays to serve reads.</summary>
    private static void NoteOthers(RaftState state)
    {
        bool isSuspect = state.NowNs - state.DiskProgressNs >= state.Options.StallNs / 2;
        if (isSuspect
            && !state.Quorum.IsElectionQuorum(Handover.OthersInContact(state) & ~CommitStall.StalledDisks(state)))
        {
            state.Stall.OthersStalledNs = state.NowNs;
        }
    }

    // A write may wait for the one before it and for a new segment's header.
    internal static bool IsStalled(RaftState state) =>
        state.NowNs - state.DiskProgressNs >= long.Max(state.Options.StallNs, 4 * UsualFlushNs(state));
}
