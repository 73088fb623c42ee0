using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>Decides when a replica campaigns. The configured timeouts are floors.</summary>
/// <remarks>
/// Raft needs a timeout that is longer than an election (Raft paper, 5.6). So the timeout includes the measured round
/// trip, does not count the time that votes spend on disks, and doubles with each election that fails.
/// </remarks>
internal static class ElectionTimer
{
    /// <summary>The timeout grows at most eightfold.</summary>
    private const int DoublingsMax = 3;

    /// <summary>A connection, its TLS handshake and its hello take at least this many round trips.</summary>
    private const int ReconnectRoundTrips = 3;

    /// <summary>Restarts the timer with a new random timeout, from this turn's tick or the next one.</summary>
    internal static void Restart(RaftState state, long nowNs)
    {
        Invariant.Holds(nowNs >= state.NowNs);
        state.TrustsLeaderNode = false;
        state.HasDeferredCampaign = false;
        state.ElectionTimeoutNs = state.Random.Between(state.Options.ElectionMinNs, state.Options.ElectionMaxNs);

        // The first election has not failed, and one split vote is bad luck.
        int doublings = int.Clamp(state.ElectionsWithoutLeader - 2, 0, DoublingsMax);
        state.ElectionDeadlineNs =
            nowNs + (state.ElectionTimeoutNs << doublings) + state.RoundTripNs + state.PriorityDelayNs;
    }

    /// <summary>Follower: the leader has been heard. A lost packet can delay the next one by a round trip.</summary>
    internal static void OnLeaderHeard(RaftState state)
    {
        state.ElectionsWithoutLeader = 0;
        state.HasDeferredCampaign = false;
        state.ElectionDeadlineNs = state.NowNs + state.ElectionTimeoutNs + state.PriorityDelayNs
            + state.Options.Paths.RoundTripNs(state.Leader);
    }

    /// <summary>Counts an election, in which this replica may be candidate or voter.</summary>
    internal static void CountElection(RaftState state) =>
        state.ElectionsWithoutLeader = int.Min(state.ElectionsWithoutLeader + 1, DoublingsMax + 2);

    /// <summary>Gives a candidate that got our pre-vote the time to persist its vote and ask for ours.</summary>
    internal static void OnPreVoteGranted(RaftState state, uint candidate)
    {
        long neededNs = state.Options.Paths.RoundTripNs(candidate) + state.VoteWriteNs;
        if (!state.HasDeferredCampaign && state.ElectionDeadlineNs < state.NowNs + (2 * neededNs))
        {
            // Only once for each timeout, because the candidate may be unable to hear us.
            state.HasDeferredCampaign = true;
            state.ElectionDeadlineNs = state.NowNs + (2 * neededNs);
        }
    }

    /// <summary>Whether the election still waits for our own vote to reach a disk that has not hung.</summary>
    internal static bool WaitsForVote(RaftState state) => IsVoting(state) && state.HardStateTicket > state.DurableTicket
        && state.NowNs - state.HardStateNs < state.Options.ElectionMaxNs << DoublingsMax;

    /// <summary>Adds the time that the vote took to write, and as much again for the write that it causes.</summary>
    internal static void OnHardStateDurable(RaftState state)
    {
        state.VoteWriteNs = long.Min(state.NowNs - state.HardStateNs, state.Options.ElectionMaxNs << 1);
        if (IsVoting(state))
        {
            state.ElectionDeadlineNs += 2 * state.VoteWriteNs;
        }
    }

    /// <summary>Whether a broken connection cannot be back within the shortest timeout.</summary>
    internal static bool OutlastsTimeout(long roundTripNs, long timeoutNs) =>
        ReconnectRoundTrips * roundTripNs >= timeoutNs;

    private static bool IsVoting(RaftState state) => state.Leader == 0 && state.Vote != 0 && !state.IsAlone;
}
