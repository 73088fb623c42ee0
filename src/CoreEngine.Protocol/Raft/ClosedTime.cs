using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Closed timestamps: once an entry commits, no later entry has the same or a lower timestamp. An idle leader appends
/// no-op entries to keep the closed timestamp advancing.
/// </summary>
/// <remarks>
/// Timestamps increase along the log across leaders, because a leader has every committed entry and its clock has
/// observed them. Entries close time because they survive restarts; a quorum could forget a mere message.
/// </remarks>
internal static class ClosedTime
{
    /// <summary>Appends a no-op entry if the newest entry is older than the target.</summary>
    internal static void Tick(RaftState state, Outputs outputs)
    {
        Invariant.Holds(state.Role == Role.Leader);
        if (IsIdle(state) && state.NowNs >= Deadline(state))
        {
            _ = EmptyEntry.TryAppend(state, EntryFlags.NoOp, outputs);
        }
    }

    internal static long Deadline(RaftState state) =>
        state.Role == Role.Leader && IsIdle(state)
            ? state.Lease.SeenNs + state.Options.CloseTargetNs
            : long.MaxValue;

    private static bool IsIdle(RaftState state) =>
        state.Options.CloseTargetNs > 0 && state.LastIndex == state.CommitIndex;
}
