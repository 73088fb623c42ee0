namespace CoreEngine.Protocol.Raft;

/// <summary>After all replicas have crashed, lets the longest log win the first election.</summary>
/// <remarks>
/// Volumes that are restored from snapshots look like a crash, but only the newest copy has all that was committed.
/// Any other leader would overwrite entries that the databases and documents of that copy have applied. So a candidate
/// waits for the pre-votes of all voters, for a bounded time. Raft's safety does not depend on it.
/// </remarks>
internal static class ColdStart
{
    /// <summary>On a pre-vote reply: the sender has had no leader since a crash.</summary>
    internal const ushort Flag = 2;

    /// <summary>The wait, in election timeouts. Three seconds by default.</summary>
    private const int Timeouts = 5;

    internal static ushort PreVoteFlags(RaftState state) => IsCold(state) ? Flag : default;

    /// <summary>A voter that has not crashed is no copy, so there is nothing to wait for.</summary>
    internal static void OnGrant(RaftState state, ushort flags) =>
        state.ColdUntilNs = (flags & Flag) == 0 ? state.NowNs : state.ColdUntilNs;

    /// <summary>Whether a quorum of pre-votes is not enough yet. The first such quorum starts the wait.</summary>
    internal static bool Waits(RaftState state)
    {
        if (!IsCold(state))
        {
            return false;
        }

        state.ColdUntilNs ??= state.NowNs + (Timeouts * state.Options.ElectionMaxNs);
        bool lacksGrant = false;
        for (int i = 0; i < state.Quorum.Count; i++)
        {
            lacksGrant |= state.Quorum.IsVoter(i) && (state.Grants & (1UL << i)) == 0;
        }

        return lacksGrant && state.NowNs < state.ColdUntilNs;
    }

    private static bool IsCold(RaftState state) => state.Options.MayBeCopy && !state.WasLed;
}
